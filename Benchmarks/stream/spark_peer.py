"""Run a workload in Spark Structured Streaming. See `Peer` in common/peers.py for the protocol."""
import json
import sys
from typing import Any

from pyspark.sql import SparkSession

from Benchmarks.stream.workloads import GAP_SECONDS, OUT_OF_ORDERNESS_SECONDS, WITHIN_SECONDS, WORKLOADS

QUERIES = {
    "join": f"""
        SELECT v.ad, v.id AS view, c.id AS click FROM views v JOIN clicks c ON v.ad = c.ad
        AND c.ts BETWEEN v.ts - INTERVAL {WITHIN_SECONDS} SECONDS AND v.ts + INTERVAL {WITHIN_SECONDS} SECONDS""",
    "sessions": f"""
        SELECT user, unix_millis(session_window.start) AS start, unix_millis(session_window.end) AS end, count(*) AS visits
        FROM visits GROUP BY user, session_window(ts, '{GAP_SECONDS} seconds')""",
}


def run_query(spark: Any, name: str, source: str, target: str) -> None:
    workload = WORKLOADS[name]
    for topic in workload.inputs:
        records = spark.readStream.schema(f"id LONG, {workload.key_field} STRING, time LONG").option("maxFilesPerTrigger", 1)
        events = records.json(f"{source}/{topic}").selectExpr("id", workload.key_field, "timestamp_millis(time) AS ts")
        events.withWatermark("ts", f"{OUT_OF_ORDERNESS_SECONDS} seconds").createOrReplaceTempView(topic)
    writer = spark.sql(QUERIES[name]).writeStream.format("json").option("checkpointLocation", f"{target}/checkpoints")
    writer.trigger(availableNow=True).start(f"{target}/results").awaitTermination()


def convert_to_parquet(spark: Any, source: str, target: str) -> None:
    rows = spark.readStream.schema("id LONG, customer STRING, cents LONG, note STRING").option("header", True).csv(source)
    writer = rows.writeStream.format("parquet").option("checkpointLocation", f"{target}/checkpoints")
    writer.trigger(availableNow=True).start(f"{target}/results").awaitTermination()


def main() -> None:
    name, parallelism = sys.argv[1:]
    settings = {
        "spark.driver.host": "127.0.0.1",
        "spark.driver.bindAddress": "127.0.0.1",
        "spark.driver.memory": "4g",
        "spark.ui.enabled": "false",
        "spark.sql.shuffle.partitions": parallelism,
    }
    spark = SparkSession.builder.master("local[2]").config(map=settings).getOrCreate()
    print(f"ready {spark.version}", flush=True)
    for line in sys.stdin:
        source, target = json.loads(line)
        if name == "parquet":
            convert_to_parquet(spark, source, target)
        else:
            run_query(spark, name, source, target)
        print("done", flush=True)
    spark.stop()


if __name__ == "__main__":
    main()
