"""A PySpark program that writes the JSON files of a directory to Iceberg tables, in each output mode."""
import sys

from pyspark.sql import SparkSession

source, warehouse = sys.argv[1:]
spark = (SparkSession.builder.config("spark.sql.catalog.lake", "org.apache.iceberg.spark.SparkCatalog")
         .config("spark.sql.catalog.lake.type", "hadoop").config("spark.sql.catalog.lake.warehouse", warehouse).getOrCreate())
rows = spark.readStream.schema("id long, word string").json(source)
counts = rows.groupBy("word").count()


def writer(frame, mode):
    return (frame.writeStream.format("iceberg").outputMode(mode).trigger(availableNow=True)
            .option("checkpointLocation", f"{source}-{mode}"))


for query in [writer(rows, "append").partitionBy("word").toTable("lake.default.appended"),
              writer(counts, "complete").start(f"{warehouse}/default/replaced"),
              writer(counts, "update").option("identifier-fields", "word").start("lake.default.updated")]:
    query.awaitTermination()
