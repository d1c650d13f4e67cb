"""The suite's PySpark queries, with default triggers. The arguments are JOB DIRECTORY [SINK_OPTION=VALUE...]."""
import json
import sys
from pathlib import Path

from pyspark.sql import DataFrame, SparkSession, functions
from pyspark.sql.streaming import DataStreamWriter

JOB = sys.argv[1]
OUTPUT = Path(sys.argv[2], JOB)


def to_topic(rows: DataFrame, mode: str) -> DataStreamWriter:
    records = rows.select("key", functions.to_json(functions.struct(*rows.columns)).alias("value"))
    return records.writeStream.outputMode(mode).format("kafka").option("topic", f"{JOB}-out")


def append_batch(batch: DataFrame, number: int) -> None:
    line = json.dumps({"batch": number, "rows": [row.asDict() for row in batch.collect()]})
    with OUTPUT.open("a", encoding="utf-8") as file:
        file.write(line + "\n")


def writer(events: DataFrame) -> DataStreamWriter:
    count = functions.count("*").alias("n")

    if JOB == "filter":
        return to_topic(events.where("id % 2 = 0"), "append")

    if JOB in ("count", "complete"):
        return to_topic(events.groupBy("key").agg(count), "update" if JOB == "count" else "complete")

    if JOB == "window":
        timed = events.withColumn("ts", functions.timestamp_millis("ms")).withWatermark("ts", "5 seconds")
        windows = timed.groupBy(functions.window("ts", "20 seconds"), "key").agg(count, functions.min("id").alias("id"))
        return to_topic(windows.drop("window"), "append")

    if JOB == "foreach":
        return events.writeStream.foreachBatch(append_batch)

    return events.writeStream.format(JOB).option("path", str(OUTPUT))


def main() -> None:
    spark = SparkSession.builder.getOrCreate()
    records = spark.readStream.format("kafka").option("subscribe", "events").option("startingOffsets", "earliest").load()
    event = functions.from_json(functions.col("value").cast("string"), "id LONG, key STRING, ms LONG")
    events = records.select(event.alias("event")).select("event.*")

    options = dict(argument.split("=", 1) for argument in sys.argv[3:])
    writer(events).options(checkpointLocation=JOB, **options).start().awaitTermination()


if __name__ == "__main__":
    main()
