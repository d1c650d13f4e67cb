"""The batch program of test_shared_work.py. It copies the inputs below its argument, and prints the errors that it expects."""
import json
import sys

from pyspark.errors import PySparkException
from pyspark.sql import SparkSession
from pyspark.sql import functions as F

SCHEMA = "id long, name string"
spark = SparkSession.builder.getOrCreate()
root = sys.argv[1]


def read(name, kind, **options):
    return spark.read.load(f"{root}/in/{name}", kind, SCHEMA, **options)


def texts():
    sources = {
        "csv": read("plain.csv", "csv", header=True, comment="#"), "latin": read("latin.csv", "csv", encoding="ISO-8859-1"),
        "json": read("plain.json", "json"), "gzip": read("gzip", "json"), "quoted": read("quoted", "csv", multiLine=True),
        "groups": read("groups.parquet", "parquet")}
    for name, frame in sources.items():
        frame.write.parquet(f"{root}/out/{name}")

    days = spark.read.parquet(f"{root}/in/days").where("day > 0 AND id >= 600")
    days.select("*", F.col("_metadata.file_name").alias("file")).write.json(f"{root}/out/days")
    try:
        read("bad.json", "json", mode="FAILFAST").write.parquet(f"{root}/out/bad")
    except PySparkException as error:
        print(json.dumps(str(error)))


def layouts():
    rows = read("groups.parquet", "parquet")
    rows.coalesce(1).write.parquet(f"{root}/out/single")
    rows.orderBy(F.desc("id")).write.parquet(f"{root}/out/sorted")
    rows.orderBy(F.desc("id")).localCheckpoint().select(F.udf(abs, "long")("id").alias("id")).write.parquet(f"{root}/out/kept")
    rows.where("id % 2 = 0").join(read("plain.json", "json").where("id % 3 = 0"), ["id", "name"], "full").write.parquet(
        f"{root}/out/joined")

    parted = rows.withColumn("part", F.col("id") % 3)
    rows.repartition(7).write.parquet(f"{root}/out/seven")
    rows.repartition(5, F.col("id") % 11).write.parquet(f"{root}/out/hashed")
    parted.repartition("part").write.parquet(f"{root}/out/grouped", partitionBy="part")
    rows.union(rows).dropDuplicates(["id"]).write.parquet(f"{root}/out/distinct")
    parted.write.parquet(f"{root}/out/parted", partitionBy="part")
    parted.where("id > 9").write.parquet(f"{root}/out/parted", "overwrite", "part")
    parted.where("part = 1").write.option("partitionOverwriteMode", "dynamic").parquet(f"{root}/out/parted", "overwrite", "part")
    rows.write.format("avro").save(f"{root}/out/avro")
    rows.write.format("avro").save(f"{root}/out/avro", mode="append")
    spark.read.load(f"{root}/out/avro", "avro").write.parquet(f"{root}/out/twice")


def tables():
    rows = read("groups.parquet", "parquet").withColumn("part", F.col("id") % 8)
    for kind in ("delta", "iceberg"):
        rows.where("id % 2 = 0").write.save(f"{root}/out/db/{kind}", kind, partitionBy="part")
        rows.write.save(f"{root}/out/db/{kind}", kind, "overwrite", "part")

    spark.conf.set("spark.sql.catalog.lake.type", "hadoop")
    spark.conf.set("spark.sql.catalog.lake.warehouse", f"{root}/out")
    typed = rows.selectExpr("*", "CAST(id AS DECIMAL(9, 2)) price", "CAST(id AS DECIMAL(20, 5)) total",
                            "date_from_unix_date(int(part)) day")
    typed.writeTo("lake.db.typed").partitionedBy(F.partitioning.bucket(5, "id"), F.partitioning.days("day")).create()
    spark.table("lake.db.typed").where("price = id AND total = id").write.parquet(f"{root}/out/from_iceberg")

    spark.read.load(f"{root}/in/delta", "delta").where("id % 5 > 0").write.parquet(f"{root}/out/from_delta")
    spark.sql(f"ALTER TABLE delta.`{root}/out/db/delta` ADD CONSTRAINT small CHECK (id < 6000)")
    try:
        rows.withColumn("id", F.col("id") + 1).write.save(f"{root}/out/db/delta", "delta", "append")
    except PySparkException as error:
        print(json.dumps(str(error)))


def changes():
    table = f"delta.`{root}/in/delta`"
    spark.range(5990, 6010).selectExpr("id", "'new' name", "id DIV 8 part").createOrReplaceTempView("arrivals")
    spark.sql(f"""MERGE INTO {table} t USING arrivals s ON t.id = s.id
                  WHEN MATCHED THEN UPDATE SET * WHEN NOT MATCHED THEN INSERT *""")
    spark.sql(f"DELETE FROM {table} WHERE id % 1000 = 1")
    spark.table(table).drop("part").write.save(f"{root}/out/copy", "delta")
    spark.table(table).where("id < 5000").write.save(f"{root}/in/delta", "delta", "overwrite", overwriteSchema=True)

    read("groups.parquet", "parquet").write.parquet(f"{root}/out/own")
    spark.read.parquet(f"{root}/out/own").where("id > 99").write.parquet(f"{root}/out/own", "overwrite")


def streams():
    for kind in ("parquet", "delta", "iceberg"):
        source = spark.readStream.load(f"{root}/in/gzip", "json", SCHEMA, maxFilesPerTrigger=6)
        source.writeStream.trigger(availableNow=True).start(f"{root}/out/stream_{kind}", kind,
                                                            checkpointLocation=kind).awaitTermination()


def function():
    def write(batch, _):
        batch.write.parquet(f"{root}/out/each", "append")
        batch.write.save(f"{root}/out/each_delta", "delta", "append")
        batch.withColumn("part", F.col("id") % 4).repartition("part").write.parquet(f"{root}/out/each_part", "append", "part")

    source = spark.readStream.load(f"{root}/in/gzip", "json", SCHEMA).selectExpr("id", "rpad(name, 1000, '.') name")
    source.writeStream.trigger(availableNow=True).foreachBatch(write).start().awaitTermination()


def documents():
    """Each id is in four places of the input, and the last one counts."""
    options = json.loads(spark.conf.get("spark.test.store"))
    kind, target = options.pop("format"), options.pop("target")
    keyed = {**options, "idFieldList": "_id"} if kind == "mongodb" else {**options, "opensearch.mapping.id": "_id"}
    rows = read("groups.parquet", "parquet").selectExpr("id % 1500 AS _id", "id AS last")
    rows.write.save(format=kind, mode="append", **{**keyed, target: "keyed"})

    source = spark.readStream.load(f"{root}/in/gzip", "json", SCHEMA, maxFilesPerTrigger=6).selectExpr("id % 1500 _id", "id last")
    writer = source.writeStream.trigger(availableNow=True)
    writer.start(format=kind, checkpointLocation="documents", **{**keyed, target: "streamed"}).awaitTermination()

    for _ in range(2):
        spark.range(160_000).selectExpr("id", "'x' name").write.save(format=kind, mode="overwrite", **{**options, target: "many"})
    many = spark.read.load(format=kind, **{**options, target: "many"})
    many.select("id", "name").where("id > 9").write.parquet(f"{root}/out/many")


def ranges():
    url = spark.conf.get("spark.test.url")
    bounds = {"id": (1000, 4000), "at": ("2026-01-02 03:00:00", "2026-01-20")}
    for column, (lower, upper) in bounds.items():
        rows = spark.read.jdbc(url, "items", column, lower, upper, 7)
        rows.where("name <> 'é7'").write.parquet(f"{root}/out/{column}")

    halves = spark.read.jdbc(url, "items", predicates=["id < 10", "id >= 5000", "id IS NULL"])
    halves.write.parquet(f"{root}/out/predicates")


for part in sys.argv[2:]:
    globals()[part]()
