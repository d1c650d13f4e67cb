"""Counts the views of each page in a sliding window, and writes the counts to files, to PostgreSQL and to a dashboard.

page_views.md creates the table and runs this program as a job.
"""
import argparse
import json
import sys
from datetime import datetime
from operator import add

from pyspark import RDD
from pyspark.sql import DataFrame, SparkSession
from pyspark.sql import functions as F
from pyspark.streaming import StreamingContext
from pyspark.streaming.kafka import KafkaUtils

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--prefix", required=True, help="the start of the path of each window's directory")
parser.add_argument("--database", required=True, help="the JDBC URL of the database with the table page_views")
arguments = parser.parse_args()
database = {"url": arguments.database, "user": "counter", "password": "${secret:db-password}"}
spark = SparkSession.builder.getOrCreate()


def pages_of(record: tuple[bytes | None, bytes | None]) -> list[str]:
    """An exception would stop the context, and stop it again when the batch repeats. So a bad record is skipped."""
    try:
        page = json.loads(record[1] or b"")["page"]
    except (ValueError, KeyError, TypeError, RecursionError):
        page = None
    if isinstance(page, str) and page.isprintable() and len(page) <= 500:
        return [page]
    print(f"skipped a record without a valid page: {record[1]!r:.100}", file=sys.stderr)
    return []


def insert_once(rows: DataFrame, end: int) -> None:
    """A write is one transaction, so the table has either all rows of a window or none."""
    query = f"SELECT page FROM page_views WHERE window_end = to_timestamp({end})"
    if spark.read.format("jdbc").options(**database, query=query).load().isEmpty():
        rows.write.format("jdbc").options(**database, dbtable="page_views").mode("append").save()


def publish(time: datetime, rdd: RDD[tuple[str, int]]) -> None:
    if rdd.isEmpty():
        return
    end = int(time.timestamp())
    rows = rdd.toDF("page STRING, views LONG").withColumn("window_end", F.timestamp_seconds(F.lit(end)))
    insert_once(rows, end)
    rows.select(F.to_json(F.struct("*")).alias("value")).write.format("kafka").option("topic", "view-counts").save()


ssc = StreamingContext(spark.sparkContext, 2)
records = KafkaUtils.createDirectStream(ssc, ["views"], {"auto.offset.reset": "smallest"},
                                        keyDecoder=lambda key: key, valueDecoder=lambda value: value)
counts = records.flatMap(pages_of).map(lambda page: (page, 1)).reduceByKeyAndWindow(add, None, 60, 4).cache()
counts.map(lambda pair: f"{pair[0]} {pair[1]}").saveAsTextFiles(arguments.prefix)
counts.foreachRDD(publish)

(spark.readStream.format("kafka").options(subscribe="view-counts", startingOffsets="earliest").load()
 .select(F.from_json(F.col("value").cast("string"), "window_end TIMESTAMP, page STRING, views LONG").alias("row")).select("row.*")
 .writeStream.queryName("views").format("dashboard")
 .options(dashboard="Pages", panel="series", title="Views in the last minute", checkpointLocation="panel").start())

ssc.start()
ssc.awaitTermination()
