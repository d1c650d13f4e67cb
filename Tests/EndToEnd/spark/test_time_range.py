"""Dates and timestamps outside the years 0 to 9999 pass through files and streams. The expected values are Spark's."""
import pytest
from harness.spark_session import settings
from pyspark.sql import functions as F

TIMES = [("+10000-01-01", "+55840-11-08 22:13:20"), ("-0044-03-15", "-20000-01-01 00:00:00")]
SCHEMA = "d date, t timestamp"


def texts(frame):
    return sorted(map(tuple, frame.select([F.col(name).cast("string") for name in frame.columns]).collect()))


@pytest.mark.parametrize("expression, expected", [
    ("date_add(DATE'9999-12-31', 1)", "+10000-01-01"),
    ("try_cast('10000-01-01' AS DATE)", "+10000-01-01"),
    ("cast(1700000000000 AS TIMESTAMP)", "+55840-11-08 22:13:20"),
    ("cast(1700000000000000 AS TIMESTAMP)", "+294247-01-10 04:00:54.775807"),
    ("from_unixtime(1700000000000)", "+55840-11-08 22:13:20"),
    ("""from_json('{"t": 1700000000000}', 't timestamp').t""", "+55840-11-08 22:13:20"),
    ("from_utc_timestamp('9000-07-01', 'Europe/Paris')", "9000-07-01 02:00:00"),
])
def test_expression(spark, expression, expected):
    assert texts(spark.sql(f"SELECT {expression} AS x")) == [(expected,)]


def test_legacy_patterns(spark):
    with settings(spark, {"spark.sql.legacy.timeParserPolicy": "LEGACY"}):
        frame = spark.sql("SELECT from_unixtime(1700000000000) a, to_date('55840-11-08', 'yyyy-MM-dd') b, "
                          "date_format(DATE'-0044-03-15', 'yyyy G') c")
        assert texts(frame) == [("55840-11-08 22:13:20", "55840-11-08", "0045 BC")]


@pytest.mark.parametrize("form", ["json", "csv", "parquet", "avro"])
def test_files_keep_the_values(spark, directory, form):
    path = str(directory / "times")
    spark.createDataFrame(TIMES, "d string, t string").selectExpr("date(d) d", "timestamp(t) t").write.save(path, form)
    assert texts(spark.read.load(path, form, SCHEMA)) == TIMES

    stream = spark.readStream.load(path, form, SCHEMA)
    stream.writeStream.format("memory").queryName(f"times_{form}").trigger(availableNow=True).start().awaitTermination()
    assert texts(spark.table(f"times_{form}")) == TIMES


@pytest.mark.parametrize("window", ["window", "session_window"])
@pytest.mark.parametrize("seconds", [1_700_000_000_000, 9_000_000_000_000])
def test_watermark_closes_windows(spark, directory, window, seconds):
    (directory / "events.csv").write_text(f"{seconds}\n{seconds + 1}\n{seconds + 100}\n")
    events = spark.readStream.csv(str(directory), "n long").selectExpr("timestamp(n) t", "n > 0 k").withWatermark("t", "1 second")
    counts = events.groupBy("k", getattr(F, window)("t", "10 seconds")).count().selectExpr(f"bigint({window}.start)", "count")

    name = f"{window}_{seconds}"
    counts.writeStream.format("memory").queryName(name).trigger(availableNow=True).start().awaitTermination()
    assert spark.table(name).collect() == [(seconds, 2)]
