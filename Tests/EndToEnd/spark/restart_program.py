"""Count the keys of the files in `input` with a checkpoint, and print the changed counts as JSON.

With the argument `wait`, the sink prints `waiting` and never returns.
"""
import json
import sys
import threading

from pyspark.sql import SparkSession

counts = {}


def sink(batch, _):
    if sys.argv[1:] == ["wait"]:
        print("waiting", flush=True)
        threading.Event().wait()
    counts.update(batch.collect())


totals = SparkSession.builder.getOrCreate().readStream.text("input").groupBy("value").count()
writer = totals.writeStream.outputMode("update").foreachBatch(sink).option("checkpointLocation", "checkpoint")
writer.trigger(availableNow=True).start().awaitTermination()
print(json.dumps(counts))
