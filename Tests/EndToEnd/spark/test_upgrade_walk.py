"""Seeded edits of a running program: each upgrade is refused, or every result equals that of an uninterrupted run."""
import collections
import copy
import dataclasses
import json
import random

import pytest
from spark.test_jobs import PYTHON, pool  # noqa: F401

KEYS = ["src", "dst", "via"]
AMOUNTS = ["fare", "tip", "toll"]

# A query starts at the latest offsets, so one that loses its checkpoint cannot recompute its results.
PROGRAM = """from pyspark.sql import SparkSession, functions as F
spark = SparkSession.builder.config("spark.millrace.lanes", 1).getOrCreate()
rows = spark.readStream.format("kafka").option("subscribe", "in").load()
schema = "id int, src string, dst string, via string, fare int, tip int, toll int"
rows = rows.select(F.from_json(F.col("value").cast("string"), schema).alias("trip")).select("trip.*")
def start(number, name, topic, keys, amounts, suffix):
    groups = rows.filter(F.col("id") % (number + 2) != 0).groupBy(*[F.col(key).alias(key + suffix) for key in keys])
    totals = groups.agg(*[F.sum(amount).alias(amount + suffix) for amount in amounts])
    writer = totals.select(F.lit(str(number)).alias("key"), F.to_json(F.struct("*")).alias("value")).writeStream
    (writer.queryName(name) if name else writer).outputMode("update").format("kafka").option("topic", topic).start()
{}
spark.streams.awaitAnyTermination()
"""


@dataclasses.dataclass
class Query:
    number: int
    name: str | None
    topic: str
    keys: list
    amounts: list
    suffix: str = ""


class Walk:
    EDITS = [(verb, part) for verb in ("reorder", "add", "remove", "rename") for part in ("queries", "keys", "amounts")]

    def __init__(self, workers, seed):
        self.pool = workers
        self.random = random.Random(seed)
        self.trips = []
        # The first trip of each query, by its number.
        self.starts = []
        self.queries = [self.new_query(is_named) for is_named in (True, False, True, False)]

    def new_query(self, is_named):
        number = len(self.starts)
        self.starts.append(len(self.trips))
        return Query(number, f"q{number}" if is_named else None, self.random.choice("ab"), self.random.sample(KEYS, 2),
                     self.random.sample(AMOUNTS, 2))

    def write(self, queries):
        calls = "\n".join(f"start{dataclasses.astuple(query)}" for query in queries)
        (self.pool.directory / "app.py").write_text(PROGRAM.format(calls))
        return "app.py"

    def edited(self, verb, part):
        queries = copy.deepcopy(self.queries)
        query = self.random.choice(queries)
        items = queries if part == "queries" else getattr(query, part)
        index = self.random.randrange(len(items))

        if verb == "reorder":
            items.reverse()
        elif verb == "remove":
            del items[index]
        elif part == "queries" and verb == "add":
            items.insert(index, self.new_query(self.random.random() < 0.5))
        elif part == "queries":
            query.name = f"{query.name}x"
        elif verb == "add":
            unused = next(name for name in (KEYS if part == "keys" else AMOUNTS) if name not in items)
            items[index:index + self.random.randrange(2)] = [unused]
        else:
            query.suffix += "_"
        return queries

    def expected(self):
        totals = collections.Counter()
        for query in self.queries:
            for trip in self.trips[self.starts[query.number]:]:
                for amount in query.amounts if trip["id"] % (query.number + 2) else []:
                    totals[query.number, frozenset((key, trip[key]) for key in query.keys), amount] += trip[amount]
        return dict(totals)

    def results(self):
        totals = {}
        running = {str(query.number) for query in self.queries}
        for number, text in self.pool.records("a") + self.pool.records("b"):
            row = {name.rstrip("_"): value for name, value in json.loads(text).items()}
            group = frozenset(item for item in row.items() if item[0] in KEYS)
            totals |= {(int(number), group, name): row[name] for name in AMOUNTS if name in row and number in running}
        return totals

    def send(self):
        for _ in range(20):
            trip = {key: self.random.choice(["Oslo", "Rome"]) for key in KEYS}
            self.trips.append(trip | {name: self.random.randrange(1000) for name in AMOUNTS} | {"id": len(self.trips)})

        self.pool.admin("produce", "in", text="".join(json.dumps(trip) + "\n" for trip in self.trips[-20:]))

    def send_and_check(self, step):
        self.pool.wait_for_job("app", "all queries", lambda job: len(job["queries"]) == len(self.queries) and job["caught_up"])
        self.send()
        self.pool.wait("app", f"exact results after {step}", self.results, self.expected().__eq__)


@pytest.mark.parametrize("seed", [1, pytest.param(2, marks=pytest.mark.soak), pytest.param(3, marks=pytest.mark.soak)])
def test_each_edit_is_refused_or_exact(pool, seed):  # noqa: F811
    pool.start(nodes=1, workers=1)
    pool.admin("topic", "create", "in", "a", "b", "--partitions=1")
    pool.grant("app", "--input=in", "--output=a", "--output=b")
    walk = Walk(pool, seed)
    pool.job("submit", walk.write(walk.queries), *PYTHON)
    walk.send_and_check("the start")

    accepted = set()
    for edit in walk.random.sample(Walk.EDITS, len(Walk.EDITS)):
        queries = walk.edited(*edit)
        result = pool.job("upgrade", "app", walk.write(queries), status=None)
        print(edit, result.stdout, result.stderr)
        if result.returncode:
            assert "was not upgraded" in result.stderr
            assert "STATE_STORE_SCHEMA_NOT_COMPATIBLE" in result.stderr or "AMBIGUOUS_CHECKPOINT" in result.stderr
        else:
            walk.queries = queries
            accepted.add(edit)
        walk.send_and_check(edit)

    assert accepted >= {("reorder", "queries"), ("remove", "queries")}


def test_resubmitted_edit_is_refused_before_a_new_query_reads_from_an_old_checkpoint(pool):  # noqa: F811
    pool.start(nodes=1, workers=1)
    pool.admin("topic", "create", "in", "a", "b", "--partitions=1")
    pool.grant("app", "--input=in", "--output=a", "--output=b")
    walk = Walk(pool, 1)
    old = walk.queries[1]
    walk.queries = [old]
    pool.job("submit", walk.write([old]), *PYTHON)
    walk.send_and_check("the start")

    def cancel():
        pool.job("scale", "app", "0")
        pool.wait_for_job("app", "the halt", lambda job: job["state"] == "halted")
        pool.job("cancel", "app")

    # The new query has rows waiting, and time to read them before the old one starts.
    cancel()
    walk.send()
    new = dataclasses.replace(old, number=2)
    program = pool.directory / walk.write([new, old])
    program.write_text(program.read_text().replace("\nstart(1,", "\nimport time; time.sleep(3)\nstart(1,"))
    pool.job("submit", "app.py", *PYTHON, "--no-wait")
    pool.wait_for_job("app", "the refusal", lambda job: "AMBIGUOUS_CHECKPOINT" in str(job["trouble"]))
    assert {number for number, _ in pool.records(old.topic)} == {"1"}

    cancel()
    old.suffix = "_"
    pool.job("submit", walk.write([old]), *PYTHON)
    walk.send_and_check("an unambiguous edit")
