"""The program of write_lakes.py. Each run appends to a Delta and an Iceberg table, and streams each into the other format."""
import json
import sys

from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()
ids = spark.range(4) if sys.argv[1] == "write" else spark.range(4, 7)

for source, sink in [("delta", "iceberg"), ("iceberg", "delta")]:
    ids.write.saveAsTable(f"in_{source}", format=source, mode="append")

    writer = spark.readStream.table(f"in_{source}").writeStream.format(sink).trigger(availableNow=True)
    writer.option("checkpointLocation", f"checkpoints/{source}").toTable(f"from_{source}").awaitTermination()
    print(json.dumps([source, [row.id for row in spark.table(f"from_{source}").collect()]]))
