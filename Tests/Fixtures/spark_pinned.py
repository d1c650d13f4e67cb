"""The submitted program of write_pins.py. It needs a secret, and its results depend on the pinned settings."""
import json

from pyspark.sql import SparkSession
from pyspark.sql import functions as F
from pyspark.sql.avro.functions import from_avro

spark = SparkSession.builder.config("spark.millrace.exactFunctions", "false").getOrCreate()
records = spark.readStream.format("kafka").options(subscribe="pinned-numbers", startingOffsets="earliest").load()
numbers = records.selectExpr("bigint(get_json_object(string(value), '$.n')) AS n")

times = numbers.selectExpr("n", "timestamp_seconds(3600 * n) AS at")
times.writeStream.start(format="jdbc", url="jdbc:sqlite:/var/opt/${secret:database}", date_class="TEXT", dbtable="times")

record = from_avro(F.expr("binary(substring(string(n), 1, 0))"), json.dumps({"type": "record", "name": "empty", "fields": []}))
counts = numbers.groupBy(F.to_json(F.struct(record.alias("r"))).alias("key")).agg(F.expr("string(count(*)) AS value"))
counts.writeStream.outputMode("update").format("kafka").options(topic="pinned-counts", checkpointLocation="counts").start()
spark.streams.awaitAnyTermination()
