"""Runs the workload that each line of its input names, with the directory for its output."""
import sys
import threading
import uuid

from pyspark import RDD
from pyspark.ml.classification import RandomForestClassifier
from pyspark.ml.feature import VectorAssembler
from pyspark.sql import DataFrame, SparkSession, Window
from pyspark.sql import functions as F
from pyspark.streaming import StreamingContext
from pyspark.streaming.kafka import KafkaUtils

SCHEMA = "id long, user long, amount double, note string"
NOTE_WORDS = 3
spark = SparkSession.builder.getOrCreate()
root, records = sys.argv[1], int(sys.argv[2])


def prepare(_: str) -> None:
    rows = spark.range(records).selectExpr(
        "id", "pmod(hash(id), 100000) user", "pmod(hash(id, 1), 10000) / 100 amount",
        "concat_ws(' ', concat('a', id % 997), concat('b', id % 89), concat('c', pmod(hash(id), 5000))) note")
    rows.repartition(40).write.json(f"{root}/json")
    rows.repartition(40).write.parquet(f"{root}/orders")
    rows.selectExpr("id", "amount * 2 paid").repartition(40).write.parquet(f"{root}/payments")
    for topic, value in [("events", "to_json(struct(*))"), ("lines", "note")]:
        rows.selectExpr(f"{value} value").write.save(format="kafka", topic=topic)


def events() -> DataFrame:
    source = spark.readStream.load(format="kafka", subscribe="events", startingOffsets="earliest")
    return source.select(F.from_json(F.col("value").cast("string"), SCHEMA).alias("event")).select("event.*")


def stream(rows: DataFrame, kind: str, mode: str = "append", **options: str) -> None:
    writer = rows.writeStream.trigger(availableNow=True).outputMode(mode)
    writer.start(format=kind, checkpointLocation=uuid.uuid4().hex, **options).awaitTermination()


def files(target: str) -> None:
    stream(spark.readStream.json(f"{root}/json", SCHEMA).where("amount > 1"), "parquet", path=target)


def join(target: str) -> None:
    spark.read.parquet(f"{root}/orders").join(spark.read.parquet(f"{root}/payments"), "id").write.parquet(target)


def delta(target: str) -> None:
    stream(events(), "delta", path=target)


def aggregate(_: str) -> None:
    sums = events().groupBy("user").agg(F.sum("amount").alias("total"))
    stream(sums.selectExpr("string(user) key", "string(total) value"), "kafka", "update", topic="sums")


def words(_: str) -> None:
    done = threading.Event()

    def report(counts: "RDD[tuple[str, int]]") -> None:
        if counts.values().sum() == NOTE_WORDS * records:
            done.set()

    def create() -> StreamingContext:
        new = StreamingContext(spark.sparkContext, 1)
        lines = KafkaUtils.createDirectStream(new, ["lines"], {"auto.offset.reset": "smallest"})
        lines.flatMap(lambda line: line[1].split(" ")).map(lambda word: (word, 1)).reduceByKey(int.__add__).foreachRDD(report)
        return new

    context = StreamingContext.getOrCreate(uuid.uuid4().hex, create)
    context.start()
    done.wait()
    context.stop(False)


def forest(_: str) -> None:
    rows = spark.read.parquet(f"{root}/orders").where("id % 4 = 0").withColumn("label", F.expr("int(amount > user % 100)"))
    RandomForestClassifier(seed=1).fit(VectorAssembler(inputCols=["id", "user", "amount"], outputCol="features").transform(rows))


def backfill(target: str) -> None:
    rows = spark.read.parquet(f"{root}/orders").dropDuplicates(["id"])
    rows.withColumn("previous", F.lag("amount").over(Window.partitionBy("user").orderBy("id"))).write.save(target, "delta")


for line in sys.stdin:
    name, target = line.split()
    globals()[name](target)
    print("done", flush=True)
