"""A word count that commits every ten records. Its arguments are the checkpoint, a trigger interval and a number of batches.

It prints a line after the first batches, and another one when that many more have been committed.
"""
import sys
import time

from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()
lines = spark.readStream.format("kafka").options(subscribe="lines", startingOffsets="earliest", maxOffsetsPerTrigger=10).load()
counts = lines.selectExpr("CAST(value AS STRING) AS key").groupBy("key").count()
writer = counts.selectExpr("key", "CAST(count AS STRING) AS value").writeStream.outputMode("update").format("kafka")
query = writer.options(topic="words", checkpointLocation=sys.argv[1]).trigger(processingTime=sys.argv[2]).start()

wanted = 3
for _ in range(2):
    while not (progress := query.lastProgress) or progress["batchId"] < wanted:
        time.sleep(0.002)
    print(progress["batchId"], flush=True)
    wanted = progress["batchId"] + int(sys.argv[3])
query.stop()
