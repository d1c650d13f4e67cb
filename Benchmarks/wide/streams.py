"""Structured Streaming, in eight triggers."""
import os
from collections.abc import Iterator

import pandas
from pyspark.sql import DataFrame, Row
from pyspark.sql import functions as F
from pyspark.sql.streaming.state import GroupState

from Benchmarks.wide.workload import CLICKS, LAST_WINDOW, Group, Run, result_directory

workload = Group("streams")
FILTER = "SELECT id, user_id, product * quantity FROM events WHERE action <> 'view'"
WINDOWS = f"""SELECT minute(start), hour(start), key, count(*), sum(quantity)
    FROM (SELECT date_trunc('minute', ts) AS start, product % 200 AS key, quantity FROM events)
    WHERE start < {LAST_WINDOW} GROUP BY start, key"""
JOIN = """SELECT id, click, user_id FROM events JOIN clicks
    ON id = event AND clicks.ts BETWEEN events.ts AND events.ts + INTERVAL 1 HOUR"""
POSTGRES_PORT = "BENCH_POSTGRES_PORT"


@workload(FILTER, writes_topic=True)
def topic_filter(run: Run) -> None:
    run.write_topic(run.topic_stream().where("action <> 'view'").selectExpr("id", "user_id", "product * quantity AS weight"))


@workload(WINDOWS, writes_topic=True)
def topic_windows(run: Run) -> None:
    events = run.topic_stream().withWatermark("ts", "1 minute")
    totals = events.groupBy(F.window("ts", "1 minute"), F.expr("product % 200 AS key")).agg(
        F.count("*").alias("events"), F.sum("quantity").alias("items"))
    closed = totals.where(f"window.start < {LAST_WINDOW}")
    run.write_topic(closed.selectExpr("minute(window.start) AS m", "hour(window.start) AS h", "key", "events", "items"))


@workload(JOIN, writes_topic=True)
def topic_join(run: Run) -> None:
    events = run.topic_stream().withWatermark("ts", "1 minute").alias("e")
    clicks = run.topic_stream("clicks", CLICKS).withWatermark("ts", "1 minute").alias("c")
    joined = events.join(clicks, F.expr("id = event AND c.ts BETWEEN e.ts AND e.ts + INTERVAL 1 HOUR"))
    run.write_topic(joined.select("id", "click", "user_id"))


@workload("SELECT id, lower(country), quantity > 5, len(string_split(coalesce(note, ''), ' ')) FROM events")
def nested_udfs(run: Run) -> None:
    describe = F.udf(lambda country, quantity: (country.lower(), quantity > 5), "country string, is_bulk boolean")
    words = F.udf(lambda note: (note or "").split(" "), "array<string>")
    described = run.topic_stream().select("id", describe("country", "quantity").alias("order"), words("note").alias("words"))
    run.write(described.select("id", "order.*", F.size("words").alias("words")))


class Summing:
    """A writer for `foreach`, which leaves one file for each partition and trigger."""

    def __init__(self, directory: str) -> None:
        self.directory, self.name, self.total = directory, "", 0

    def open(self, partition: int, epoch: int) -> bool:
        self.name, self.total = f"{partition}-{epoch}", 0
        return True

    def process(self, row: Row) -> None:
        self.total += row.quantity

    def close(self, error: Exception | None) -> None:
        with open(os.path.join(self.directory, self.name), "w", encoding="ascii") as file:
            file.write(str(self.total))


@workload("SELECT sum(quantity) FROM events")
def foreach(run: Run) -> None:
    (directory := run.target / "totals").mkdir(parents=True)
    run.finish(run.topic_stream().writeStream.foreach(Summing(str(directory))))
    run.save([(sum(int(path.read_text(encoding="ascii")) for path in directory.iterdir()),)])


@workload("SELECT user_id, max(id) FROM events GROUP BY 1")
def merge_batches(run: Run) -> None:
    """Spark's package has no Delta Lake. It does less: a join, and a new copy of the Parquet table."""
    tables = [run.spark.createDataFrame([], "user_id string, id long")]
    path = str(run.target / "table")

    def merge(batch: DataFrame) -> None:
        from delta.tables import DeltaTable

        latest = batch.groupBy("user_id").agg(F.max("id").alias("id")).alias("s")
        merging = DeltaTable.forPath(run.spark, path).alias("t").merge(latest, "t.user_id = s.user_id")
        merging.whenMatchedUpdateAll().whenNotMatchedInsertAll().execute()

    def rewrite(batch: DataFrame) -> None:
        latest = batch.groupBy("user_id").agg(F.max("id").alias("id"))
        tables[-1].join(latest, "user_id", "anti").union(latest).write.parquet(copy := f"{path}{len(tables)}")
        tables.append(run.spark.read.parquet(copy))

    if run.is_millrace:
        tables[0].write.format("delta").save(path)
    run.for_each_batch(run.topic_stream(), merge if run.is_millrace else rewrite)
    run.write(run.spark.read.format("delta").load(path) if run.is_millrace else tables[-1])


@workload("FROM events")
def to_table(run: Run) -> None:
    """Spark writes Parquet files without Delta's log."""
    writer = run.topic_stream().writeStream.format("delta" if run.is_millrace else "parquet")
    run.finish(writer.option("path", str(result_directory(run.target))))


@workload()
def to_postgres(run: Run) -> None:
    """The server's CPU time does not count."""
    url = f"jdbc:postgresql://127.0.0.1:{os.environ[POSTGRES_PORT]}/postgres"
    table, properties = "t" + str(abs(hash(run.target))), {"user": "millrace", "driver": "org.postgresql.Driver"}
    run.for_each_batch(run.topic_stream(), lambda batch: batch.write.jdbc(url, table, "append", properties))
    run.write(run.spark.read.jdbc(url, f"(SELECT count(*) AS events, sum(id) AS ids FROM {table}) t", properties=properties))


def add_quantities(key: tuple[int], tables: Iterator[pandas.DataFrame], state: GroupState) -> Iterator[pandas.DataFrame]:
    total = (state.get[0] if state.exists else 0) + sum(int(table["quantity"].sum()) for table in tables)
    state.update((total,))
    yield pandas.DataFrame({"key": [key[0]], "total": [total]})


@workload()
def pandas_state(run: Run) -> None:
    events = run.topic_stream().where("id % 4 = 0").selectExpr("product % 2000 AS key", "quantity")
    run.write_updates(events.groupBy("key").applyInPandasWithState(
        add_quantities, "key int, total long", "total long", "update", "NoTimeout"))


@workload("SELECT user_id, country, sum(quantity) AS total FROM events GROUP BY ALL ORDER BY total DESC, 1, 2 LIMIT 10")
def top_ten(run: Run) -> None:
    totals = run.topic_stream().groupBy("user_id", "country").agg(F.sum("quantity").alias("total"))
    top = totals.orderBy(F.desc("total"), "user_id", "country").limit(10)
    run.for_each_batch(top, lambda batch: run.save(batch.collect()), "complete")


@workload("SELECT round(approx_quantile(price::DOUBLE + id / 1e9, 0.98) / 50)::INT FROM events")
def running_percentile(run: Run) -> None:
    highest = F.percentile_approx(F.col("price").cast("double") + F.col("id") / 1e9, 0.98)
    result = run.topic_stream().groupBy(F.window("ts", "1000 days")).agg(F.round(highest / 50).cast("int").alias("highest"))
    run.for_each_batch(result.select("highest"), lambda batch: run.save(batch.collect()), "update")


@workload(is_untuned=True)
def session_windows(run: Run) -> None:
    sessions = run.topic_stream().withWatermark("ts", "1 minute").groupBy("user_id", F.session_window("ts", "5 minutes")).count()
    run.write(sessions.select("user_id", "session_window.start", "count"))


@workload("SELECT id, category FROM events LEFT JOIN products USING (product)", is_untuned=True)
def enrich_without_duplicates(run: Run) -> None:
    events = run.topic_stream().withWatermark("ts", "10 minutes").dropDuplicatesWithinWatermark(["id"])
    run.write(events.join(run.parquet("products"), "product", "left").select("id", "category"))


@workload("SELECT id, product * quantity FROM events WHERE quantity > 2", is_untuned=True)
def map_in_pandas(run: Run) -> None:
    def weigh(tables: Iterator[pandas.DataFrame]) -> Iterator[pandas.DataFrame]:
        for table in tables:
            kept = table[table["quantity"] > 2]
            yield pandas.DataFrame({"id": kept["id"], "weight": kept["product"] * kept["quantity"]})

    run.write(run.topic_stream().select("id", "product", "quantity").mapInPandas(weigh, "id long, weight int"))
