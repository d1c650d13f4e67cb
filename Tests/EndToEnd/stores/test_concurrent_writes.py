"""A write never removes a commit that it has not seen. deltalake and pyiceberg are the other writers, and the readers."""
import collections
import contextlib
import glob
import itertools
import os
import random
import re
import sys
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from connectors.rest_catalog import RestCatalog
from pyspark.errors import PySparkException
from pyspark.sql import functions as F

from stores.lake_writers import CONFLICTS, SCHEMA, DeltaPeer, IcebergPeer

FIRST = [(1, 1, 0), (2, 0, 0), (3, 1, 0)]
CONFLICT = r"\[(DELTA|ICEBERG)_CONCURRENT_"
only_delta = pytest.mark.parametrize("table", ["delta"], indirect=True)


@pytest.fixture(scope="module")
def spark_python():
    return sys.executable


@pytest.fixture(scope="module")
def catalog(spark):
    server = RestCatalog(Path.cwd())
    for key, value in {"type": "rest", "uri": server.uri, "token": server.token}.items():
        spark.conf.set(f"spark.sql.catalog.web.{key}", value)

    return server


@pytest.fixture(params=["delta", "iceberg"])
def table(request, spark, catalog):
    name = f"t{uuid.uuid4().hex}"
    peer = DeltaPeer(name) if request.param == "delta" else IcebergPeer(name, catalog)
    spark.createDataFrame(FIRST, SCHEMA).write.format(peer.format).partitionBy("p").save(peer.path)
    return peer


def load(spark, table):
    return spark.read.format(table.format).load(table.path)


def overwriting(rows, table):
    return rows.write.format(table.format).mode("overwrite")


def interrupt(rows, write, other):
    """Call `other` while the query of `write(rows)` runs."""
    marker = str(Path(uuid.uuid4().hex).absolute())

    def wait(value):
        Path(marker).touch()
        while not os.path.exists(marker + ".done"):
            time.sleep(0.01)
        return value

    with ThreadPoolExecutor(1) as thread:
        result = thread.submit(write, rows.withColumn("n", F.udf(wait, "long")("n")))
        try:
            while not os.path.exists(marker) and not result.done():
                time.sleep(0.01)
            other()
        finally:
            Path(marker + ".done").touch()

        result.result()


WRITES = {
    "save": lambda rows, table: overwriting(rows, table).save(table.path),
    "dynamic": lambda rows, table: rows.writeTo(table.name).overwritePartitions(),
    "saveAsTable": lambda rows, table: overwriting(rows, table).saveAsTable(table.name),
    "insertInto": lambda rows, table: rows.write.insertInto(table.name, overwrite=True),
    "replace": lambda rows, table: rows.writeTo(table.name).using(table.format).createOrReplace(),
    "sql": lambda rows, table: rows.sparkSession.sql(f"INSERT OVERWRITE {table.name} SELECT * FROM {{rows}}", rows=rows),
}


@pytest.mark.parametrize("api", [pytest.param(api, marks=[] if api == "save" else pytest.mark.slow) for api in WRITES])
def test_an_overwrite_from_its_own_table_keeps_later_commits(spark, table, api):
    earlier = load(spark, table)
    interrupt(earlier, lambda rows: WRITES[api](rows, table), lambda: table.append([(5, 1, 0)]))
    assert table.rows() == [*FIRST, (5, 1, 0)]

    interrupt(earlier, lambda rows: WRITES[api](rows, table), lambda: table.delete(FIRST))
    assert table.rows() == [*FIRST[1:], (5, 1, 0)]


def test_an_overwrite_uses_a_cache_only_of_the_latest_version(spark, table):
    cached = load(spark, table).cache()
    assert cached.count() == 3
    table.append([(5, 1, 0)])
    overwriting(cached, table).save(table.path)
    assert table.rows() == [*FIRST, (5, 1, 0)]

    drawn = cached.withColumn("n", F.udf(lambda _: time.time_ns(), "long")("n")).cache()
    expected = sorted(drawn.collect())
    overwriting(drawn, table).save(table.path)
    assert table.rows() == expected


@pytest.mark.slow
@pytest.mark.parametrize("write", [
    WRITES["dynamic"],
    lambda rows, table: rows.writeTo(table.name).overwrite(F.col("p") == 1),
    lambda rows, table: rows.sparkSession.sql(f"INSERT OVERWRITE {table.name} PARTITION (p = 1) SELECT id, n FROM {{r}}", r=rows),
], ids=["dynamic", "condition", "partition"])
def test_a_partial_overwrite_conflicts_only_with_changes_of_its_rows(spark, table, write):
    new = spark.createDataFrame([(7, 1, 7)], SCHEMA)
    with pytest.raises(PySparkException, match=CONFLICT):
        interrupt(new, lambda rows: write(rows, table), lambda: table.delete(FIRST))
    assert table.rows() == FIRST[1:]

    interrupt(new, lambda rows: write(rows, table), lambda: table.delete(FIRST[1:]))
    assert table.rows() == [(7, 1, 7)]


@only_delta
@pytest.mark.parametrize("options", [{}, {"replaceWhere": "p = 1"}], ids=["table", "partition"])
def test_a_compaction_succeeds_beside_appends_and_their_compaction(spark, table, options):
    def append_and_compact():
        for key in (4, 6):
            table.append([(key, 0, 0), (key + 1, 1, 0)])
            table.compact()

    # A query that does not read the table is not repeated.
    rows = spark.createDataFrame(FIRST, SCHEMA).where(options.get("replaceWhere", "true"))
    interrupt(rows, lambda rows: overwriting(rows, table).save(table.path, dataChange=False, **options), append_and_compact)
    assert table.rows() == [(key, key % 2, 0) for key in range(1, 8)]


@only_delta
@pytest.mark.slow
def test_the_compaction_of_deltas_guide_beside_a_stream(spark, table):
    source = spark.readStream.format("rate-micro-batch").option("rowsPerBatch", 20).load()
    query = (source.selectExpr("value + 4 AS id", "value % 2 AS p", "0L AS n").writeStream.format("delta")
             .trigger(processingTime="100 milliseconds").start(table.path, checkpointLocation="guide"))

    compactions = 0
    while query.isActive and (compactions < 5 or len(query.recentProgress) < 30):
        overwriting(load(spark, table).repartition(2), table).option("dataChange", "false").save(table.path)
        compactions += 1

    query.stop()
    assert query.exception() is None
    ids = [row[0] for row in table.rows()]
    assert len(ids) > 600 and ids == list(range(1, len(ids) + 1))


@pytest.mark.slow
def test_racing_creations_keep_all_columns(spark):
    def append(path, column):
        spark.range(1).withColumn(column, F.lit(1)).write.format("delta").mode("append").save(path, mergeSchema=True)

    for number in range(4):
        peer = DeltaPeer(f"race{number}")
        with ThreadPoolExecutor() as threads:
            list(threads.map(append, [peer.path] * 2, "ab"))

        assert set(load(spark, peer).select("a", "b").collect()) == {(1, None), (None, 1)}


def test_an_overwrite_does_not_replace_a_table_that_was_created_meanwhile(spark):
    peer = DeltaPeer("created")
    with pytest.raises(PySparkException, match="DELTA_PROTOCOL_CHANGED"):
        interrupt(spark.createDataFrame([(7, 1, 7)], SCHEMA), lambda rows: WRITES["save"](rows, peer), lambda: peer.append(FIRST))

    assert peer.rows() == FIRST


def test_an_overwrite_of_a_parquet_table_keeps_later_files(spark):
    spark.createDataFrame(FIRST, SCHEMA).write.saveAsTable("plain")
    earlier = spark.table("plain")

    with pytest.raises(PySparkException, match="CONCURRENT_WRITE"):
        interrupt(earlier, lambda rows: rows.write.insertInto("plain", overwrite=True),
                  lambda: spark.sql("INSERT INTO plain VALUES (5, 1, 0)"))

    earlier.write.insertInto("plain", overwrite=True)
    assert sorted(spark.table("plain").collect()) == [*FIRST, (5, 1, 0)]


@pytest.mark.slow
def test_an_overwrite_of_plain_files_keeps_those_that_arrive_at_any_moment(spark, tmp_path):
    def arrive(number):
        (tmp_path / "next").write_text(f"{number}\n")
        while (tmp_path / "next").exists():
            with contextlib.suppress(FileNotFoundError):
                (tmp_path / "next").rename(target / f"{number}.txt")

    def compact():
        try:
            spark.read.text(str(target)).write.mode("overwrite").text(str(target))
        except PySparkException as error:
            assert "CONCURRENT_WRITE" in str(error)

    target = tmp_path / "table"
    target.mkdir()
    arrive(0)
    with ThreadPoolExecutor(1) as thread:
        for number in range(1, 50):
            result = thread.submit(compact)
            # The last check follows this marker.
            while not result.done() and not glob.glob(f"{tmp_path}/.table.*/_SUCCESS"):
                pass
            time.sleep(number * 3e-5)
            arrive(number)
            result.result()

    assert sorted(int(line) for path in target.iterdir() for line in path.read_text().split()) == list(range(50))
    assert list(tmp_path.iterdir()) == [target]


def test_a_query_overwrites_the_single_file_that_it_reads(spark, tmp_path):
    path = tmp_path / "rows.txt"
    path.write_text("a\n")
    spark.read.text(str(path)).selectExpr("upper(value)").write.mode("overwrite").text(str(path))

    assert [part.read_text() for part in path.glob("part-*")] == ["A\n"]


def test_racing_appends_to_a_new_directory_keep_all_rows(spark, tmp_path):
    def append(path, number):
        spark.range(number, number + 1).write.parquet(path, "append")

    for path in (f"{tmp_path}/{number}" for number in range(15)):
        with ThreadPoolExecutor(4) as threads:
            list(threads.map(append, [path] * 4, range(4)))

        assert spark.read.parquet(path).count() == 4


def test_emptying_a_parquet_partition_keeps_later_files(spark, tmp_path):
    def empty(rows):
        spark.sql("INSERT OVERWRITE parts PARTITION (p = 1) SELECT id, n FROM {rows} WHERE n < 0", rows=rows)

    spark.createDataFrame(FIRST, SCHEMA).write.partitionBy("p").saveAsTable("parts", path=str(tmp_path))
    next(tmp_path.glob("p=1/*.parquet")).rename(tmp_path / "p=1/é a%20b.parquet")

    interrupt(spark.table("parts"), empty, lambda: spark.sql("INSERT INTO parts PARTITION (p = 1) VALUES (5, 0)"))
    assert sorted(row.id for row in spark.table("parts").collect()) == [2, 5]


def upsert(rows, table):
    rows.sparkSession.sql(f"MERGE INTO {table.name} t USING {{rows}} s ON t.id = s.id WHEN MATCHED THEN UPDATE SET * "
                          "WHEN NOT MATCHED THEN INSERT *", rows=rows)


def test_a_merge_uses_a_cache_only_of_the_latest_version(spark, table):
    cached = load(spark, table).cache()
    assert cached.count() == 3
    table.overwrite([(1, 1, 10)])
    upsert(cached.withColumn("n", F.col("n") + 1), table)
    assert table.rows() == [(1, 1, 11)]

    drawn = cached.withColumn("n", F.udf(lambda _: time.time_ns(), "long")("n")).cache()
    expected = drawn.collect()
    upsert(drawn, table)
    assert table.rows() == expected


def test_a_merge_from_its_own_table_does_not_duplicate_appended_rows(spark, table):
    # The cached part is computed first, so the source lists the table's files after the append.
    interrupt(spark.createDataFrame([(7, 1, 7)], SCHEMA), lambda rows: upsert(rows.cache().union(load(spark, table)), table),
              lambda: table.append([(5, 1, 0)]))
    assert table.rows() == [*FIRST, (5, 1, 0), (7, 1, 7)]


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:Delete operation did not match")
def test_a_stream_in_complete_mode_beside_other_writers(spark, table, tmp_path):
    source = spark.readStream.format("rate-micro-batch").option("rowsPerBatch", 2).load()
    counts = source.groupBy(F.expr("value % 2 + 10 AS id"), F.expr("value % 2 AS p")).agg(F.count("*").alias("n"))
    query = (counts.writeStream.format(table.format).outputMode("complete").trigger(processingTime="200 milliseconds")
             .start(table.path, checkpointLocation=str(tmp_path)))

    try:
        operations = itertools.cycle(["append", "compact" if table.format == "delta" else "append", "delete"])
        while query.isActive and len(query.recentProgress) < 20:
            succeeds(spark, table, Step(False, next(operations), [(5, 1, 0)], 0.05))
            own = [row for row in table.rows() if row[0] >= 10]
            assert not own or own == [(10, 0, own[0][2]), (11, 1, own[0][2])]

        last = len(query.recentProgress) + 2
        while query.isActive and len(query.recentProgress) < last:
            time.sleep(0.05)
        assert query.exception() is None
    finally:
        query.stop()

    rows = table.rows()
    assert rows == [(10, 0, rows[0][2]), (11, 1, rows[0][2])] and rows[0][2] >= last


def merged(old, new):
    amounts = {key: n for key, _, n in new}
    return [(key, p, n + amounts.get(key, 0)) for key, p, n in old] + [row for row in new if all(row[0] != o[0] for o in old)]


# The rows after each operation, from those before it and its own.
MODEL = {
    "append": lambda old, new: old + new,
    "overwrite": lambda old, new: new,
    "partition": lambda old, new: [row for row in old if row[1] != new[0][1]] + new[:1],
    "increment": lambda old, new: [(key, p, n + new[0][2]) for key, p, n in old],
    "merge": merged,
    "delete": lambda old, new: [row for row in old if row[0] != new[0][0]],
    "compact": lambda old, new: old,
}


def run_in_millrace(spark, table, operation, rows):
    new = spark.createDataFrame(rows[:1] if operation == "partition" else rows, SCHEMA)
    if operation in ("append", "overwrite"):
        new.write.format(table.format).mode(operation).save(table.path)
    elif operation == "partition":
        WRITES["dynamic"](new, table)
    elif operation == "increment":
        WRITES["save"](load(spark, table).withColumn("n", F.col("n") + rows[0][2]), table)
    elif operation == "merge":
        spark.sql(f"MERGE INTO {table.name} t USING {{new}} s ON t.id = s.id WHEN MATCHED THEN UPDATE SET n = t.n + s.n "
                  "WHEN NOT MATCHED THEN INSERT *", new=new)
    elif operation == "delete":
        spark.sql(f"DELETE FROM {table.name} WHERE id = {rows[0][0]}")
    else:
        overwriting(load(spark, table), table).save(table.path, **{"dataChange": False} if table.format == "delta" else {})


Step = collections.namedtuple("Step", "is_own operation rows delay")


def succeeds(spark, table, step):
    time.sleep(step.delay)
    try:
        if step.is_own:
            run_in_millrace(spark, table, step.operation, step.rows)
        else:
            getattr(table, step.operation)(step.rows)
    except CONFLICTS:
        return False
    except PySparkException as error:
        assert re.search(CONFLICT, str(error)), error
        return False

    return True


def serial_results(rows, steps):
    for order in itertools.permutations(steps):
        result = rows
        for step in order:
            result = MODEL[step.operation](result, step.rows)

        yield sorted(result)


@pytest.mark.filterwarnings("ignore:Delete operation did not match")
@pytest.mark.parametrize(("rounds", "writers"), [(4, 2), pytest.param(10, 3, marks=pytest.mark.slow)])
def test_concurrent_operations_have_a_serial_order(spark, table, rounds, writers):
    """In each round, the library and several threads of Millrace write at once. LAKE_SEED selects other operations."""
    generator = random.Random(int(os.environ.get("LAKE_SEED", "97")))
    own = [operation for _ in range(rounds) for operation in generator.sample(list(MODEL), len(MODEL))]
    before = FIRST

    def step(is_own, operation):
        keys = generator.sample(range(6), 4)
        return Step(is_own, operation, [(key, key % 2, generator.randrange(10**9)) for key in keys], generator.uniform(0, 0.1))

    for number in range(rounds):
        steps = [step(False, generator.choice(table.operations)), *(step(True, own.pop()) for _ in range(writers))]
        with ThreadPoolExecutor(len(steps)) as threads:
            committed = list(itertools.compress(steps, threads.map(lambda each: succeeds(spark, table, each), steps)))

        after = table.rows()
        assert committed and after in serial_results(before, committed), f"round {number}: {before}, {committed}, {after}"
        before = after
