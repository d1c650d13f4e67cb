"""The PySpark format postgres-cdc."""
# ruff: noqa: F811
import contextlib
import io
import json
import math
from datetime import date, datetime
from decimal import Decimal

import pytest
from spark.database_support import PASSWORD, refused
from spark.database_support import postgres, secrets, shared_node, spark_flags, without_password  # noqa: F401

pytestmark = pytest.mark.core


@pytest.fixture(autouse=True)
def typed_table(postgres):
    postgres.execute("""
        CREATE TABLE typed (id int PRIMARY KEY, n numeric(5,2), d float8, b bytea, day date, wall timestamp,
            at timestamptz, clock time, words text[], doc jsonb, twice int GENERATED ALWAYS AS (2 * id) STORED);
        INSERT INTO typed VALUES (1, 1.5, 'NaN', '\\x00ff', '2026-03-01', '2026-03-29 02:30', '1970-01-01 00:00:07+00',
            '01:02', '{a,NULL}', '{"x": 3}'), (2, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL)""")
    yield
    postgres.execute("DROP TABLE typed")


@pytest.fixture
def changes(spark, postgres):
    def load(table, schema=None, **options):
        reader = spark.readStream.schema(schema) if schema else spark.readStream
        login = {"host": "127.0.0.1", "port": postgres.port, "user": "millrace", "password": PASSWORD, "database": "postgres"}
        return reader.format("postgres-cdc").options(**{**login, "table": table, **options}).load()

    return load


def permanent_slots(postgres):
    return set(postgres.execute("SELECT slot_name FROM pg_replication_slots WHERE NOT temporary"))


def read(frame, checkpoint=None, **trigger):
    """The rows of a run that ends when it has caught up."""
    batches = []
    writer = frame.writeStream.foreachBatch(lambda batch, _: batches.append([tuple(row) for row in batch.collect()]))
    if checkpoint:
        writer.option("checkpointLocation", checkpoint)
    query = writer.trigger(**trigger or {"availableNow": True}).start()
    query.awaitTermination()
    assert all(batches[1:]) and "horse" not in "".join(report.json for report in query.recentProgress), batches
    return sum(batches, [])


def test_types_are_inferred_or_declared(postgres, changes):
    slots = permanent_slots(postgres)
    frame = changes("typed")
    assert frame.schema.simpleString() == (
        "struct<id:int,n:decimal(5,2),d:double,b:binary,day:date,wall:timestamp_ntz,at:timestamp,clock:string,"
        "words:array<string>,doc:string,_change_type:string,_change_sequence:bigint,_commit_timestamp:timestamp>"), frame.schema

    full, empty = read(frame.selectExpr("d", "n", "b", "day", "wall", "unix_seconds(at)", "clock", "words", "doc"), once=True)
    assert math.isnan(full[0]) and empty == (None,) * 9, (full, empty)
    assert full[1:] == (Decimal("1.5"), b"\0\xff", date(2026, 3, 1), datetime(2026, 3, 29, 2, 30), 7, "01:02:00", ["a", None],
                        '{"x": 3}'), full

    assert read(changes("typed", "ID long, doc struct<x: int>").select("id", "doc.x")) == [(1, 3), (2, None)]
    refused(lambda: read(changes("typed", "id int, d decimal(5,2)")), "NaN", "as a string")
    refused(lambda: changes("typed", "n string").schema, "`id` is in the key")
    refused(lambda: changes("typed", "id int, wall timestamp").schema, "timestamp_ntz")
    refused(lambda: changes("typed", "id int, twice int").schema, "no column `twice`")

    with contextlib.redirect_stdout(io.StringIO()) as plan:
        frame.explain(True)
    assert plan.getvalue() and "horse" not in plan.getvalue()
    assert permanent_slots(postgres) == slots


def test_a_checkpoint_resumes_from_its_slot(postgres, changes):
    slots = permanent_slots(postgres)
    postgres.execute("""CREATE TABLE stock (shop text, item int, note text, PRIMARY KEY (shop, item));
                        ALTER TABLE stock ALTER note SET STORAGE EXTERNAL; INSERT INTO stock VALUES ('a,"b', 1, 'first')""")

    def run(*columns, **options):
        frame = changes("stock", slotName="stock", **options)
        return read(frame.select("_change_sequence", "_change_type", "shop", "item", *columns), "stock")

    assert run("note") == [(0, "upsert", 'a,"b', 1, "first")]

    postgres.execute("UPDATE stock SET item = 2; DELETE FROM stock; TRUNCATE stock")
    postgres.execute("INSERT INTO stock VALUES ('c', 3, repeat('x', 600000))")
    assert run("note") == [(1, "delete", 'a,"b', 1, None), (2, "upsert", 'a,"b', 2, "first"), (3, "delete", 'a,"b', 2, None),
                           (4, "truncate", None, None, None), (5, "upsert", "c", 3, "x" * 600000)]

    postgres.execute("UPDATE stock SET shop = shop")
    refused(run, "large value of `note`", "includeUnchangedColumns")
    assert run("note", "_unchanged_columns", includeUnchangedColumns=True) == [(6, "upsert", "c", 3, None, ["note"])]

    postgres.execute("""SELECT pg_terminate_backend(active_pid, 60000) FROM pg_replication_slots WHERE slot_name = 'stock';
                        SELECT pg_drop_replication_slot('stock')""")
    refused(run, "slot stock is missing", "failOnDataLoss")
    assert run(failOnDataLoss=False) == [(7, "truncate", None, None), (8, "upsert", "c", 3)]
    assert permanent_slots(postgres) - slots == {("stock",)}


def test_a_failed_batch_repeats(postgres, changes):
    """The batch that has failed comes again with the same rows, although the table has changed."""
    postgres.execute("CREATE TABLE visits (page text); ALTER TABLE visits REPLICA IDENTITY FULL")
    postgres.execute("INSERT INTO visits VALUES ('a'), ('a')")
    seen, slots = [], permanent_slots(postgres)

    def save(batch, number):
        seen.append((number, [(row._change_type, row.page) for row in batch.collect()]))
        if len(seen) == 1:
            raise ValueError("sink is down")

    def run():
        writer = changes("visits").writeStream.foreachBatch(save).option("checkpointLocation", "visits")
        writer.trigger(availableNow=True).start().awaitTermination()

    refused(run, "sink is down")
    postgres.execute("DELETE FROM visits; ALTER TABLE visits ADD hits int")
    run()
    assert seen[:2] == [(0, [("insert", "a")] * 2)] * 2 and seen[2:] == [(1, [("truncate", None)])], seen
    assert len(permanent_slots(postgres) - slots) == 1


def test_a_running_query_sees_changes_and_leaves_no_slot(spark, postgres, changes):
    slots = permanent_slots(postgres)
    query = changes("typed", "id int", startupMode="latest-offset").writeStream.format("memory").queryName("live").start()
    query.processAllAvailable()
    postgres.execute("INSERT INTO typed (id) VALUES (3)")
    query.processAllAvailable()
    query.stop()
    assert [tuple(row) for row in spark.table("live").select("id", "_change_type").collect()] == [(3, "upsert")]
    assert json.loads(query.lastProgress.json)["sources"][0]["description"] == "PostgresChanges[postgres.public.typed]"
    assert permanent_slots(postgres) == slots


def test_bad_options_are_refused(changes):
    refused(lambda: changes("typed", password=f"not {PASSWORD}").schema, "authentication failed", "the option password")
    refused(lambda: changes("absent", password="${secret:database}").schema, '"absent" does not exist')
    refused(lambda: changes("").schema, "requires the option table")
    refused(lambda: changes("typed", startupMode="earliest").schema, "startupMode", "initial, latest-offset")


def test_the_slot_of_another_query_is_refused(postgres, changes):
    postgres.execute("CREATE TABLE owners (id int PRIMARY KEY)")
    read(changes("owners", slotName="taken"), "owner")
    refused(lambda: read(changes("typed", slotName="taken"), "other"), "slot taken exists", "the option slotName")
