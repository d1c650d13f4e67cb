"""Which changes of a static DataFrame a running stream sees.

The expected rows are those of Spark 4.3 with the URL `jdbc:derby:memory:d;create=true`, except in the last two tests.
"""
# ruff: noqa: F811
import itertools
import os
import time
from pathlib import Path

import pytest
from pyspark.sql import SparkSession
from pyspark.sql import functions as F
from spark.database_support import PASSWORD
from spark.database_support import postgres, secrets, shared_node, spark_flags, url, without_password  # noqa: F401

LOGIN = {"user": "millrace", "password": PASSWORD}
SCHEMA = "k int, v int"
numbers = itertools.count()

pytestmark = [pytest.mark.core, pytest.mark.usefixtures("spark")]


def write(path, text):
    Path(path).parent.mkdir(exist_ok=True)
    Path("draft").write_text(text)
    os.replace("draft", path)


@pytest.fixture
def save(spark, url):
    return lambda table, *rows: spark.createDataFrame(rows, SCHEMA).write.jdbc(url, table, "overwrite", LOGIN)


@pytest.fixture
def table(spark, url):
    return lambda name: spark.read.jdbc(url, name, properties=LOGIN)


class Stream:
    """A query over a stream with the column k."""

    def __init__(self, build):
        self.directory, self.rows = f"keys-{next(numbers)}", []
        os.mkdir(self.directory)
        frame = build(SparkSession.active().readStream.schema("k int").csv(self.directory))
        self.query = frame.writeStream.foreachBatch(lambda batch, _: self.rows.extend(map(tuple, batch.collect()))).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.query.stop()

    def send(self, *keys):
        self.rows = []
        write(f"{self.directory}/{next(numbers)}", "".join(f"{key}\n" for key in keys))
        self.query.processAllAvailable()
        return sorted(self.rows)

    def expect(self, *rows, keys=(1, 2)):
        found = self.send(*keys)
        assert found == list(rows)


def test_table_in_every_position(spark, save, table):
    save("prices", (1, 10))
    prices = table("prices")
    prices.createOrReplaceTempView("prices")

    def build(keys):
        keys.createOrReplaceTempView("keys")
        both = prices.union(spark.createDataFrame([(2, 5)], SCHEMA)).groupBy("k").agg(F.sum("v").alias("v"))
        parts = [keys.join(prices, "k"), prices.join(keys, "k", "right").select("k", F.coalesce("v", F.lit(0))),
                 keys.join(both, "k"), keys.join(prices, "k", "left_anti").select("k", "k"),
                 spark.sql("SELECT k, k FROM keys WHERE k IN (SELECT k FROM prices WHERE v > 10)"),
                 spark.sql("SELECT k, (SELECT max(v) FROM prices) FROM keys WHERE k = 1")]
        first, *rest = [part.toDF("k", "v").select(F.lit(index), "k", "v") for index, part in enumerate(parts)]
        for part in rest:
            first = first.union(part)
        return first

    with Stream(build) as stream:
        stream.expect((0, 1, 10), (1, 1, 10), (1, 2, 0), (2, 1, 10), (2, 2, 5), (3, 2, 2), (5, 1, 10))
        save("prices", (1, 11), (2, 20))
        stream.expect((0, 1, 11), (0, 2, 20), (1, 1, 11), (1, 2, 20), (2, 1, 11), (2, 2, 25), (4, 1, 1), (4, 2, 2), (5, 1, 20))
        save("prices", (3, 1))
        stream.expect((1, 1, 0), (1, 2, 0), (2, 2, 5), (3, 1, 1), (3, 2, 2), (5, 1, 1))


def test_trigger_without_data(spark, save, table):
    """The watermark closes a window in a trigger without data, whose join reads the table too."""
    save("late", (1, 10))
    late = table("late")
    rows = []

    def collect(batch, number):
        rows.extend(map(tuple, batch.collect()))
        if number == 0:
            save("late", (1, 11))

    write("times/first", "1\n100\n")
    windows = (spark.readStream.schema("k int").csv("times").withColumn("t", F.timestamp_seconds("k"))
               .withWatermark("t", "0 seconds").groupBy(F.window("t", "10 seconds"), "k").count())
    query = windows.join(late, "k").select("k", "v").writeStream.foreachBatch(collect).start()
    query.processAllAvailable()
    query.stop()
    assert rows == [(1, 11)]


def test_files(spark):
    write("files/a.csv", "1,10\n")
    write("files/b.csv", "2,20\n")
    files = spark.read.schema(SCHEMA).csv("files")
    with Stream(lambda keys: keys.join(files, "k")) as stream:
        stream.expect((1, 10), (2, 20), keys=(1, 2, 3))
        write("files/a.csv", "1,11\n")
        write("files/c.csv", "3,30\n")
        stream.expect((1, 11), (2, 20), keys=(1, 2, 3))


def test_cache(spark):
    write("cached/a.csv", "1,10\n")
    cached = spark.read.schema(SCHEMA).csv("cached").cache()
    with Stream(lambda keys: keys.join(cached, "k")) as stream:
        stream.expect((1, 10))
        write("cached/a.csv", "1,11\n")
        stream.expect((1, 10))
        cached.unpersist(blocking=True).persist()
        stream.expect((1, 11))
        write("cached/a.csv", "1,12\n")
        stream.expect((1, 11))


def test_memory_table(spark):
    write("updates/first", "1,10\n")
    updates = spark.readStream.schema(SCHEMA).csv("updates").writeStream.format("memory").queryName("updates").start()
    updates.processAllAvailable()
    with Stream(lambda keys: keys.join(spark.table("updates"), "k")) as stream:
        stream.expect((1, 10))
        write("updates/second", "2,20\n")
        updates.processAllAvailable()
        stream.expect((1, 10), (2, 20))
    updates.stop()


def test_current_timestamp(spark):
    clock = spark.createDataFrame([(1, 1)], SCHEMA).select("k", F.current_timestamp().alias("at"))
    with Stream(lambda keys: keys.join(clock, "k").select(F.col("at") == F.current_timestamp())) as stream:
        stream.expect((True,))
        time.sleep(0.01)
        stream.expect((True,))


def test_python_function(spark):
    path = os.path.abspath("price")
    write(path, "10")
    prices = spark.createDataFrame([(1,)], "k int").withColumn("v", F.udf(lambda _: int(Path(path).read_text()), "int")("k"))
    with Stream(lambda keys: keys.join(prices, "k")) as stream:
        stream.expect((1, 10))
        write(path, "11")
        stream.expect((1, 11))


def test_unchanged_files_are_not_read(spark, save, table):
    """A change that keeps a file's size and time reveals another read. Spark reads the file in every trigger."""
    write("kept/a.csv", "1,10\n")
    write("kept/b.csv", "2,20\n")
    save("factors", (1, 1), (2, 1))
    product = spark.read.schema(SCHEMA).csv("kept").join(table("factors").toDF("k", "f"), "k").selectExpr("k", "v * f")
    with Stream(lambda keys: keys.join(product, "k")) as stream:
        stream.expect((1, 10), (2, 20))
        before = os.stat("kept/a.csv")
        Path("kept/a.csv").write_text("1,99\n")
        os.utime("kept/a.csv", ns=(before.st_atime_ns, before.st_mtime_ns))
        write("kept/b.csv", "2,21\n")
        save("factors", (1, 2), (2, 2))
        stream.expect((1, 20), (2, 42))


def test_triggers_that_read_a_table_are_paced(spark, save, table):
    save("factors", (1, 2), (2, 2))
    batches = spark.readStream.format("rate-micro-batch").option("rowsPerBatch", 1).load()
    starts = []
    query = batches.crossJoin(table("factors")).writeStream.foreachBatch(lambda *_: starts.append(time.monotonic()))
    begin = time.monotonic()
    query = query.start()
    while len(starts) < 4:
        assert not query.awaitTermination(0.05)
    query.stop()
    assert starts[3] - begin >= 0.75, starts
