"""Filters below watermarks, CHAR columns, columns of views, window functions and pyspark.pandas, compared with Spark."""
import sys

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


def test_a_window_on_a_column_from_before_the_watermark_warns(spark, spark_server, tmp_path):
    events = spark.readStream.schema("t timestamp").json(str(tmp_path))
    marked = events.withWatermark("t", "1 second")

    for time, warnings in [("t", 0), (marked.t, 0), (events.t, 1)]:
        counts = marked.groupBy(F.window(time, "1 minute")).count().select("count")
        counts.writeStream.outputMode("update").format("noop").start().stop()
        assert spark_server.output().count("from before withWatermark") == warnings
