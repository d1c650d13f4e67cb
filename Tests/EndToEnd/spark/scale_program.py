"""Run one query on the input of harness/large_queries.py, in that input's directory.

    scale_program.py QUERY RECORDS

It writes result.json, and exits at the end of its standard input.
"""
import json
import os
import sys
import time
from pathlib import Path

from pyspark.sql import SparkSession, Window
from pyspark.sql import functions as F

QUERY, RECORDS = sys.argv[1], int(sys.argv[2])
SCHEMA = "id STRING, user LONG, amount LONG, t LONG, url STRING"
spark = SparkSession.builder.config("spark.sql.session.timeZone", "UTC").getOrCreate()


def stream(topics="events", **options):
    records = spark.readStream.format("kafka").options(subscribe=topics, startingOffsets="earliest", **options).load()
    events = records.select(F.from_json(F.col("value").cast("string"), SCHEMA).alias("e")).select("e.*")
    return events.withColumn("ts", F.timestamp_millis("t"))


def files():
    return spark.read.schema(SCHEMA).json("events")


def as_json(frame):
    return frame.select(F.to_json(F.struct("*")).alias("value"))


def finish(writer):
    """Return the number of input rows."""
    query = writer.option("checkpointLocation", "run/checkpoint").trigger(availableNow=True).start()
    query.awaitTermination()
    return sum(progress["numInputRows"] for progress in query.recentProgress)


def to_topic(frame, mode="append"):
    return finish(as_json(frame).writeStream.format("kafka").option("topic", "results").outputMode(mode))


def copy():
    return to_topic(stream())


def aggregation():
    totals = [F.count("*").alias("n"), F.sum("amount").alias("amount"), F.max("ts").alias("ts")]
    return to_topic(stream("events,repeats").groupBy("id").agg(*totals), "update")


def stream_join():
    left, right = (stream().withWatermark("ts", "10 seconds").alias(name) for name in "ab")
    condition = F.expr("a.id = b.id AND b.ts BETWEEN a.ts - INTERVAL 10 SECONDS AND a.ts + INTERVAL 10 SECONDS")
    return to_topic(left.join(right, condition).select("a.id", "a.user", "a.ts", "b.amount", "b.url"))


def deduplication():
    events = stream("events,repeats", maxOffsetsPerTrigger=RECORDS // 20)
    return to_topic(events.withWatermark("ts", "1 day").dropDuplicatesWithinWatermark(["id"]))


def latest():
    def write(batch, _):
        ranked = batch.withColumn("n", F.row_number().over(Window.partitionBy("id").orderBy(F.desc("ts"))))
        as_json(ranked.filter("n = 1").drop("n")).write.format("kafka").option("topic", "results").save()

    return finish(stream("events,repeats").writeStream.foreachBatch(write))


def sort():
    files().orderBy("id").write.parquet("run/sorted")


def batch_join():
    return files().join(files(), "id").count()


def udf(rows=RECORDS):
    parity = F.udf(lambda number: sum(number + step * step for step in range(201)) % 2, "long")
    return spark.range(rows).select(F.sum(parity("id"))).first()[0]


def cpu_of_descendants(pid):
    ticks = 0
    for path in Path(f"/proc/{pid}/task").glob("*/children"):
        try:
            for child in path.read_text().split():
                ticks += sum(map(int, Path(f"/proc/{child}/stat").read_text().rpartition(")")[2].split()[11:15]))
                ticks += cpu_of_descendants(child)
        except (FileNotFoundError, ProcessLookupError):  # the thread has exited
            continue
    return ticks


if QUERY == "udf":
    # This starts the function's processes.
    udf(RECORDS // 10)
ticks, started = cpu_of_descendants("self"), time.monotonic()
value = globals()[QUERY]()
seconds, cpu = time.monotonic() - started, (cpu_of_descendants("self") - ticks) / os.sysconf("SC_CLK_TCK")
Path("result.new").write_text(json.dumps({"value": value, "seconds": seconds, "cpu": cpu}))
Path("result.new").rename("result.json")
sys.stdin.read()
