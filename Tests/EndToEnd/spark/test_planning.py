"""Filters below watermarks, CHAR columns, columns of views, window functions and pyspark.pandas, compared with Spark."""
import os
import sys
import time

import pytest
from pyspark.errors import PySparkException
from pyspark.sql import functions as F
from spark import column_cases, pandas_api_cases, watermark_cases

SECTIONS = {case.section: module.CASES for module in (column_cases, pandas_api_cases, watermark_cases)
            for case in module.CASES.cases}

pytestmark = pytest.mark.filterwarnings("ignore")


@pytest.fixture(scope="module")
def spark_flags():
    return watermark_cases.CASES.flags


@pytest.fixture(scope="module")
def spark_python():
    """This interpreter has the library for Delta tables."""
    return sys.executable


def rows(frame):
    return sorted(map(tuple, frame.collect()))


@pytest.mark.parametrize("section", SECTIONS)
def test_results_match_spark(spark, section):
    SECTIONS[section].check(spark, SECTIONS[section].section(section))


def test_methods_of_the_pandas_api_that_depend_on_row_order(spark):
    numbers = spark.range(5, 9).pandas_api()

    assert numbers.id.searchsorted(7) == 2
    assert numbers.id.is_monotonic_increasing and not (numbers.id % 3).is_monotonic_increasing
    assert numbers.truncate(before=1, after=2).id.to_list() == [6, 7]


def test_a_replaced_column_of_a_view_is_refused(spark):
    numbers = spark.range(1)
    numbers.createOrReplaceTempView("numbers")

    for frame in (spark.sql("SELECT id + 1 id FROM numbers"), spark.table("numbers").withColumn("id", F.lit(1))):
        with pytest.raises(PySparkException, match="CANNOT_RESOLVE_DATAFRAME_COLUMN"):
            frame.select(numbers.id)


def test_char_values_of_another_writer_are_padded(spark, tmp_path):
    (tmp_path / "codes.csv").write_text("ab\nabcde\n")
    spark.sql(f"CREATE TABLE foreign_codes (c CHAR(4)) USING csv LOCATION '{tmp_path}'")

    assert rows(spark.sql("SELECT c, c = 'ab' FROM foreign_codes")) == [("ab  ", True), ("abcde", False)]


@pytest.mark.parametrize("partitions", ["", "PARTITIONED BY (c)"])
def test_char_in_statements_that_change_rows(spark, partitions):
    spark.sql(f"CREATE TABLE stock (n INT, c CHAR(4)) USING delta {partitions}")
    spark.sql("INSERT INTO stock VALUES (1, 'a'), (2, 'b'), (3, 'c'), (4, 'd')")
    spark.sql("UPDATE stock SET c = 'e' WHERE c = 'a'")
    spark.sql("DELETE FROM stock WHERE c IN ('b')")
    spark.sql("MERGE INTO stock USING (SELECT id FROM range(2)) ON c = 'c' AND id = 0 "
              "WHEN MATCHED THEN UPDATE SET n = 30 WHEN NOT MATCHED THEN INSERT (n, c) VALUES (5, 'f')")
    spark.sql("INSERT INTO stock REPLACE WHERE c = 'd' VALUES (40, 'd')")
    with pytest.raises(PySparkException, match="EXCEED_LIMIT_LENGTH"):
        spark.sql("UPDATE stock SET c = 'too long'")

    found = rows(spark.table("stock"))
    spark.sql("DROP TABLE stock")
    assert found == [(1, "e   "), (5, "f   "), (30, "c   "), (40, "d   ")]


def test_a_window_on_a_column_from_before_the_watermark_keeps_late_rows(spark, tmp_path):
    for number, hour in enumerate([10, 11, 12, 1]):
        (tmp_path / f"{number}.json").write_text(f'{{"t": "2026-01-01 {hour:02}:00:00"}}')
        os.utime(tmp_path / f"{number}.json", (number + 1e9,) * 2)
    events = spark.readStream.schema("t timestamp").option("maxFilesPerTrigger", 1).json(str(tmp_path))
    marked = events.withWatermark("t", "1 second")

    for column, mode, windows in [("t", "update", 3), (marked.t, "update", 3), (events.t, "update", 4), (events.t, "append", 2)]:
        counts = marked.groupBy(F.window(column, "1 minute")).count().select("count")
        writer = counts.writeStream.outputMode(mode).format("memory").queryName("windows")
        writer.trigger(availableNow=True).start().awaitTermination()
        assert spark.table("windows").count() == windows


@pytest.mark.parametrize("days, expected", [([0, 365, 0, 0], [1, 1, 2, 3]), ([365, 366, 367, 365], [1, 1, 1]),
                                            ([0, 1, 2, 3, 4, 5, 0], [1] * 6)])
def test_only_a_stream_of_future_times_moves_the_watermark(spark, tmp_path, days, expected):
    now = int(time.time())
    for number, ahead in enumerate(days):
        (tmp_path / f"{number}.csv").write_text(str(now + ahead * 86_400))
        os.utime(tmp_path / f"{number}.csv", (number + 1e9,) * 2)

    seconds = spark.readStream.schema("s long").option("maxFilesPerTrigger", 1).csv(str(tmp_path))
    events = seconds.selectExpr("timestamp_seconds(s) t").withWatermark("t", "1 minute")
    writer = events.groupBy(F.window("t", "1 second")).count().writeStream.outputMode("update").format("memory")
    writer.queryName("future").trigger(availableNow=True).start().awaitTermination()

    assert sorted(row["count"] for row in spark.table("future").collect()) == expected
