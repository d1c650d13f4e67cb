"""The submitted program of write_processes.py: three queries with state. It depends on a file of its bundle."""
from pathlib import Path

from pyspark.sql import SparkSession
from pyspark.sql import functions as F

KEYS = int(Path("keys.txt").read_text())
spark = SparkSession.builder.getOrCreate()
records = spark.readStream.format("kafka").options(subscribe="spread-numbers", startingOffsets="earliest").load()
numbers = records.selectExpr("int(string(value)) AS n")


def start(name, frame, mode):
    line = F.concat_ws(" ", F.lit(name), *frame.columns)
    writer = frame.select(line.alias("key"), line.alias("value")).writeStream.outputMode(mode)
    writer.format("kafka").options(topic="spread-results", checkpointLocation=name).start()


start("sums", numbers.groupBy(F.expr(f"n % {KEYS} AS k")).agg(F.sum("n").alias("total")), "update")
start("distinct", numbers.selectExpr(f"n % {KEYS * 5 // 2} AS rest").distinct(), "append")
start("join", numbers.join(numbers.selectExpr("n AS later"), F.expr(f"n + {KEYS} = later")), "append")
spark.streams.awaitAnyTermination()
