"""Copies the directory `in` with three queries at once, and prints how each ends. test_buckets.py freezes the first run."""
import sys
import time
from pathlib import Path

from pyspark.errors import StreamingQueryException
from pyspark.sql import SparkSession
from pyspark.sql import functions as F

spark = SparkSession.builder.config("spark.hadoop.fs.s3a.secret.key", "${secret:aws-secret-access-key}").getOrCreate()
run, rows_per_file = sys.argv[1:]
directory = Path.cwd()


@F.udf("long")
def held(number):
    if run == "first":
        (directory / "held").touch()
        while not (directory / "resumed").exists():
            time.sleep(0.05)
    return number


numbers = spark.readStream.schema("n long").option("maxFilesPerTrigger", 1).json("in")
queries = [frame.withColumn("run", F.lit(run)).writeStream.trigger(availableNow=True)
           .start(path, "csv", checkpointLocation=f"checkpoint-{index}", maxRecordsPerFile=rows_per_file)
           for index, (frame, path) in enumerate([(numbers.select(held("n")), "computing"), (numbers, "s3a://spark-freeze/writing"),
                                                  (numbers, "s3a://spark-freeze/publishing")])]
for query in queries:
    try:
        query.awaitTermination()
        print("ok")
    except StreamingQueryException as error:
        print("fenced" if "CONCURRENT_STREAM_LOG_UPDATE" in str(error) else error)
