"""Which rows advance a watermark. A case of watermark_cases.txt is a streaming DataFrame over the names in `inputs`.

Its result is the watermark, in seconds, and the number of result rows. Later rows of the input pass fewer filters.
"""
import datetime
import json
import tempfile
from pathlib import Path

from harness.recorded import Suite
from pyspark.sql import functions as F

EVENTS = [("a", 1, [1], 100), ("b", 2, [1], 200), ("c", 3, [], 300), (None, None, None, 400)]


def write_events(path, rows):
    path.parent.mkdir(exist_ok=True)
    path.write_text("".join(json.dumps(dict(zip(["k", "v", "items", "t"], row, strict=True))) + "\n" for row in rows))


def inputs(spark, directory):
    def stream(name):
        rows = spark.readStream.schema("k string, v int, items array<int>, t timestamp").json(str(directory / name))
        return rows.withWatermark("t", "0 seconds")

    write_events(directory / "events/first", EVENTS)
    write_events(directory / "others/first", [("a", 1, [], 1000)])
    (directory / "keys").write_text("a,1\nb,1\n")

    frames = {"events": stream("events"), "others": stream("others"),
              "allowed": spark.read.csv(str(directory / "keys"), "name string, most int")}
    for name, frame in frames.items():
        frame.createOrReplaceTempView(name)
    return {**frames, "F": F, "sql": spark.sql, "is_a": lambda: F.udf(lambda key: key == "a", "boolean")}


def result_of(frame):
    counts = []
    writer = frame.writeStream.outputMode("update" if "count" in frame.columns else "append")
    query = writer.foreachBatch(lambda batch, _: counts.append(len(batch.collect()))).trigger(availableNow=True).start()
    query.awaitTermination()

    # Only a stateful query has a second trigger, which reports the watermark of all streams.
    times = query.lastProgress["eventTime"]
    watermark = datetime.datetime.fromisoformat(times.get("max") or times["watermark"])
    return [f"watermark {watermark.timestamp():.0f}, rows {sum(counts)}"]


def run(spark, cases):
    with tempfile.TemporaryDirectory() as directory:
        names = inputs(spark, Path(directory))
        return [result_of(eval(case.source, names)) for case in cases]


CASES = Suite(__file__, run, settings={"spark.sql.shuffle.partitions": 1, "spark.sql.session.timeZone": "UTC"})
