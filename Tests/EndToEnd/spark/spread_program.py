"""The job of test_processes.py: it copies numbers to a topic, files and PostgreSQL, and counts them by key.

Arguments: the directory, and the database's JDBC URL or `-`.
"""
import os
import sys

from pyspark.sql import SparkSession
from pyspark.sql import functions as F

directory, database = sys.argv[1:]
spark = SparkSession.builder.config("spark.millrace.splitBytes", "4k").getOrCreate()
numbers = (spark.readStream.format("kafka").option("subscribe", "numbers").option("startingOffsets", "earliest").load()
           .select(F.col("key").cast("string"), F.col("value").cast("string").cast("long").alias("number")))
worker = F.udf(lambda _: os.environ["MILLRACE_WORKER"])

copies = numbers.select("key", F.concat_ws(":", "number", worker("number")).alias("value"))
copies.writeStream.queryName("copies").format("kafka").option("topic", "copies").start()
counts = numbers.groupBy("key").agg(F.count("*").cast("string").alias("value"))
counts.writeStream.queryName("counts").outputMode("update").format("kafka").option("topic", "counts").start()
distinct = numbers.dropDuplicates(["number"])
files = distinct.writeStream.queryName("files").format("json").option("maxRecordsPerFile", 100)
files.trigger(processingTime="0 seconds").start(directory)
if database != "-":
    distinct.writeStream.queryName("table").format("jdbc").options(url=database, dbtable="numbers").start()
spark.streams.awaitAnyTermination()
