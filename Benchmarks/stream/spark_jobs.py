"""spark_jobs: the jobs of Benchmarks/stream in Spark Structured Streaming; prints how many lines they have read, and the CPU seconds of Spark since its
session was there.

    spark_jobs.py lines|events FOLDER

A file of the folder is a batch. Results go nowhere but for their number.
"""
import os
import shutil
import sys
import tempfile

from pyspark.sql import SparkSession
from pyspark.sql import functions as F



def cpu():
    """Of Spark's JVM, which does the work."""
    with open(f"/proc/{spark._jvm.java.lang.ProcessHandle.current().pid()}/stat", encoding="utf-8") as file:
        fields = file.read().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


job, folder = sys.argv[1:]
spark = (SparkSession.builder.master("local[2]").config("spark.ui.enabled", "false").config("spark.driver.memory", "3g")
         .config("spark.sql.shuffle.partitions", "2").getOrCreate())
began = cpu()
checkpoint = tempfile.mkdtemp(prefix="spark-")
source = spark.readStream.option("maxFilesPerTrigger", 1)
if job == "lines":
    results = source.format("text").load(folder).select(F.explode(F.split("value", " ")).alias("word")).groupBy("word").count()
else:
    records = source.schema("time LONG, key STRING, value INT").format("csv").load(folder)
    records = records.withColumn("at", (F.col("time") / 1000).cast("timestamp")).withWatermark("at", "10 seconds")
    results = records.groupBy(F.window("at", "10 seconds"), "key").agg(F.count("*"), F.sum("value"))
query = (results.writeStream.outputMode("update").foreachBatch(lambda frame, _: frame.count())
         .option("checkpointLocation", checkpoint).trigger(availableNow=True).start())
query.awaitTermination()
print(sum(batch["numInputRows"] for batch in query.recentProgress), round(cpu() - began, 2))
spark.stop()
shutil.rmtree(checkpoint, ignore_errors=True)
