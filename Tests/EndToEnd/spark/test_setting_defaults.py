"""The defaults of settings, and those that a package of an earlier Spark selects."""
from datetime import date, datetime
from pathlib import Path

import pytest
from pyspark.sql import SparkSession
from pyspark.sql import functions as F

KAFKA = "org.apache.spark:spark-sql-kafka-0-10_"


def test_a_program_can_save_and_restore_a_default(spark, spark_server):
    assert spark.conf.get("spark.sql.sources.partitionOverwriteMode") == "STATIC"
    assert spark.conf.get("spark.sql.warehouse.dir") == f"file:{Path.cwd()}/spark-warehouse"
    assert spark.conf.get("spark.app.id") == spark.sparkContext.applicationId

    spark.conf.set("spark.sql.pivotMaxValues", spark.conf.get("spark.sql.pivotMaxValues"))
    assert "pivotMaxValues" not in spark_server.output()


@pytest.mark.usefixtures("spark")
@pytest.mark.parametrize("version", ["2.11:2.4.5", "2.12:2.4.8", "2.12:3.5.1"])
def test_a_package_selects_the_defaults_of_its_version(version, monkeypatch):
    session = SparkSession.builder.config("spark.jars.packages", KAFKA + version).create()
    monkeypatch.setattr(type(session)._active_session, "session", session)  # A udf reads the setting there.

    five = session.range(5, 6)
    functions = [F.udf(lambda x: x / 2, "int"), F.udf(lambda x: [x, "a"]), F.udf(lambda _: "n/a", "double")]
    assert five.select([function("id") for function in functions]).first() == (None, "[5, a]", None)

    if ":3." in version:
        assert session.conf.get("spark.sql.legacy.timeParserPolicy") == "CORRECTED"
        return

    times = five.selectExpr("to_date('5/6/2020', 'MM/dd/yyyy')", "to_timestamp('2020-05-06 07:08:09.123', 'yyyy-MM-dd HH:mm:ss')")
    assert times.first() == (date(2020, 5, 6), datetime(2020, 5, 6, 7, 8, 9))

    Path("days.csv").write_text("5/6/2020\n")
    assert session.read.csv("days.csv", "day DATE", dateFormat="MM/dd/yyyy").first() == (date(2020, 5, 6),)


def test_a_checkpoint_in_ansi_mode_keeps_its_time_parser(spark, spark_server):
    Path("days").mkdir()
    with_package = SparkSession.builder.config("spark.jars.packages", KAFKA + "2.11:2.4.5").create()

    for count, session in enumerate([spark, with_package], 1):
        Path(f"days/{count}").write_text("05/06/2020")
        counts = session.readStream.text("days").groupBy(F.to_date("value", "MM/dd/yyyy")).count()
        writer = counts.writeStream.outputMode("complete").format("memory").queryName("days").trigger(availableNow=True)
        writer.start(checkpointLocation="counts").awaitTermination()
        assert session.table("days").collect() == [(date(2020, 5, 6), count)]

    assert "the query has changed" not in spark_server.output()
