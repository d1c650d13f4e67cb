"""The PySpark sinks for SQLite (compared with Python's sqlite3), PostgreSQL and Kinesis."""
# ruff: noqa: F811
import sqlite3
from contextlib import closing
from datetime import date, datetime, timezone
from decimal import Decimal
from pathlib import Path

import pytest
from harness.moto_server import CREDENTIALS, Moto
from pyspark.sql import SparkSession
from pyspark.sql import functions as F
from spark.database_support import URL_LOGIN, refused
from spark.database_support import postgres, secrets, shared_node, spark_flags, url, without_password  # noqa: F401
from spark.frame_support import rows

URL = "jdbc:sqlite:shop.db"

pytestmark = [pytest.mark.core, pytest.mark.usefixtures("spark")]


@pytest.fixture(autouse=True)
def without_sqlite_file(spark_server):
    for path in Path().glob("shop.db*"):
        path.unlink()


@pytest.fixture
def batches(spark):
    return spark.readStream.format("rate-micro-batch").option("rowsPerBatch", 2).load()


@pytest.fixture
def moto():
    with Moto() as server:
        server.client("kinesis").create_stream(StreamName="out", ShardCount=1)
        yield server
        server.client("kinesis").delete_stream(StreamName="out")


def execute(statement):
    with closing(sqlite3.connect("shop.db", isolation_level=None)) as database:
        return database.execute(statement).fetchall()


def load(**options):
    return SparkSession.active().read.format("jdbc").options(**{"url": URL, **options}).load()


def save(frame, table, mode=None, **options):
    frame.write.jdbc(URL, table, mode, options)


def run_batch(writer, name):
    writer.option("checkpointLocation", f"sinks-{name}").trigger(availableNow=True).start().awaitTermination()


def test_sqlite_types_survive_a_round_trip(spark):
    refused(lambda: load(dbtable="absent"), "does not exist", "shop.db")

    schema = '`a "b"` string, t tinyint, i int, l long, d double, n decimal(10,2), b binary, o boolean, day date, at timestamp'
    text, instant = "it's\0é; --", datetime(2026, 10, 25, 1, 30, 0, 5000, timezone.utc)
    values = [(text, 1, 2, 2**62, float("-inf"), Decimal("-1.50"), b"\0\xff", True, date(1970, 1, 2), instant),
              ("", None, None, None, None, None, b"", False, None, None)]
    written = spark.createDataFrame(values, schema)
    save(written, '"Odd ""table"""', driver="org.sqlite.JDBC")
    assert [column[2] for column in execute("""PRAGMA table_info('Odd "table"')""")] == [
        "TEXT", "BYTE", "INTEGER", "BIGINT", "DOUBLE PRECISION", "DECIMAL(10,2)", "BLOB", "BIT(1)", "DATE", "TIMESTAMP"]
    # As in Spark, the date is midnight in the machine's zone, UTC.
    assert execute('SELECT * FROM "Odd ""table"""') == [
        (*values[0][:5], -1.5, b"\0\xff", 1, 24 * 3_600_000, round(instant.timestamp() * 1000)), values[1]]
    assert rows(load(dbtable='"Odd ""table"""')) == rows(written)

    save(written, "texts", date_class="TEXT")
    assert execute("SELECT day, unixepoch(at) FROM texts LIMIT 1") == [("1970-01-02", int(instant.timestamp()))]
    assert rows(load(dbtable="texts")) == rows(written)
    refused(lambda: save(spark.sql("SELECT double('NaN') AS x"), "nan"), "'x'", "NaN")
    refused(lambda: save(spark.sql("SELECT array(1) AS x"), "nested"), "`x`", "to_json")
    assert not execute("SELECT name FROM sqlite_master WHERE name IN ('nan', 'nested', 'millrace_offsets')")


def test_sqlite_reads_loosely_typed_columns(spark):
    execute("CREATE TABLE loose (id INTEGER, at DATETIME, other)")
    execute("INSERT INTO loose VALUES (5000000000, '2026-07-01 02:00:00', 1), ('many', '2026-07-01T00:00:00Z', 2.5)")
    loose = load(dbtable="loose")
    assert loose.dtypes == [("id", "bigint"), ("at", "timestamp"), ("other", "double")]
    assert rows(loose.selectExpr("unix_seconds(at) % 86400", "other")) == [(7200, 1.0), (0, 2.5)]
    assert rows(load(dbtable="loose", timeRule="instant").selectExpr("unix_seconds(at) % 86400")) == [(0,), (0,)]
    refused(loose.collect, "'many'", "column id", "does not fit")
    assert rows(load(query="SELECT min(id) AS id, count(*) || 'x' AS n FROM loose -- all")) == [(5_000_000_000, "2x")]
    assert spark.read.jdbc(URL, "loose", predicates=["other = 1", "other < 3"]).count() == 3
    refused(lambda: load(dbtable="loose; DROP TABLE loose"), "one statement")
    refused(lambda: load(dbtable="loose", url="jdbc:sqlite::memory:"), "jdbc:sqlite:PATH")

    execute("ALTER TABLE loose DROP COLUMN other")
    refused(loose.select("other").collect, "column other has changed")


def test_sqlite_save_modes(spark):
    save(spark.range(3), "numbers")
    refused(lambda: save(spark.range(1), "NUMBERS"), "already exists")
    save(spark.range(1), "numbers", "ignore")
    save(spark.range(2).toDF("ID"), "main.numbers", "append")
    assert execute("SELECT count(*) FROM numbers") == [(5,)]
    save(load(dbtable="numbers").distinct().toDF("n"), "numbers", "overwrite")
    execute("CREATE UNIQUE INDEX once ON numbers (n)")

    # A failed write changes nothing, and `truncate` keeps the table's definition.
    refused(lambda: save(spark.range(3).selectExpr("7 AS n"), "numbers", "overwrite", truncate="true"), "UNIQUE")
    assert execute("SELECT n FROM numbers ORDER BY 1") == [(0,), (1,), (2,)]
    save(spark.range(0).toDF("n"), "numbers", "overwrite", truncate="true")
    assert execute("SELECT count(*) FROM numbers") == [(0,)]
    refused(lambda: save(spark.range(1), "numbers", "append"), "no column `id`")
    refused(lambda: save(spark.range(1), "numbers; DROP TABLE numbers"), "dbtable must be")


def test_sqlite_truncate_runs_triggers_and_restarts_the_key(spark):
    execute("CREATE TABLE Items (key INTEGER PRIMARY KEY AUTOINCREMENT, id BIGINT)")
    execute("CREATE TABLE removed (id BIGINT)")
    execute("CREATE TRIGGER audit AFTER DELETE ON items BEGIN INSERT INTO removed VALUES (old.id); END")

    for _ in range(3):
        save(spark.range(2), "ITEMS", "overwrite", truncate="true")
    assert execute("SELECT * FROM items") == [(1, 0), (2, 1)]
    assert execute("SELECT * FROM removed") == [(0,), (1,)] * 2


def test_sqlite_replaces_a_complete_result(batches):
    for _ in range(2):
        total = batches.groupBy().count().writeStream.format("jdbc").outputMode("complete")
        run_batch(total.options(url=URL, dbtable="total"), "total")
    assert execute("SELECT * FROM total") == [(4,)]


def test_sqlite_is_written_from_a_batch_function(batches):
    run_batch(batches.writeStream.foreachBatch(lambda frame, _: save(frame.select("value"), "each", "append")), "each")
    assert execute("SELECT * FROM each") == [(0,), (1,)]


def test_postgresql_converts_wide_rows(spark, url):
    url += URL_LOGIN
    # The server converts these rows, which exceed one statement.
    wide = spark.range(6).selectExpr("id + 0.2D AS id", "repeat('x', 1000000) AS text")
    wide.limit(0).selectExpr("int(id) AS id", "text").write.jdbc(url, "wide")
    wide.write.jdbc(url, "wide", "append")
    assert rows(load(url=url, query="SELECT id, length(text) FROM wide ORDER BY 1")) == [(row, 1_000_000) for row in range(6)]


def test_postgresql_stays_exact_after_a_lost_connection(batches, url):
    url += URL_LOGIN
    writer = batches.writeStream.format("jdbc").options(url=url, dbtable="broken", checkpointLocation="broken")
    query = writer.trigger(processingTime="100 milliseconds").start()
    values = load(url=url, dbtable="broken").select("value").orderBy("value")
    terminate = load(url=url, query="SELECT pg_terminate_backend(pid) AS ended FROM pg_stat_activity "
                                    "WHERE pid <> pg_backend_pid() AND query = 'COMMIT'")
    while not any(row.ended for row in terminate.collect()):
        assert not query.awaitTermination(0.02)

    count = values.count()
    while values.count() < count + 4:
        assert not query.awaitTermination(0.05)
    query.stop()
    found = rows(values)
    assert found == [(value,) for value in range(len(found))]


def test_kinesis_gets_streams_and_batches(spark, batches, moto):
    key, secret = CREDENTIALS.values()
    qubole = {"streamName": "out", "endpointUrl": moto.endpoint, "awsAccessKeyId": key, "awsSecretKey": secret}
    labs = {f"kinesis.{name}": value for name, value in qubole.items()}
    records = batches.selectExpr("'same' AS partitionKey", "string(value) AS data")
    for _ in range(2):
        run_batch(records.writeStream.format("kinesis").options(**qubole), "qubole")
    run_batch(records.withColumn("partitionKey", F.lit("labs")).writeStream.format("aws-kinesis").options(**labs), "labs")

    def write(key, data, **options):
        spark.range(3).selectExpr(f"{key} AS partitionKey", data).write.format("kinesis").options(**{**qubole, **options}).save()

    # These rows exceed one batch of the connector.
    write("'large'", "unhex(repeat(concat('F', id), 600000)) AS data")
    refused(lambda: write("'k'", "id"), "one column named data")
    refused(lambda: write("id", "'v' AS data"), "partitionKey", "string or binary")
    refused(lambda: write("string(NULL)", "'v' AS data"), "partitionKey is null")
    refused(lambda: write("''", "'v' AS data"), "1 to 256")
    refused(lambda: write("'k'", "'v' AS data", streamName="absent"), "absent")

    kinesis = moto.client("kinesis")
    start = kinesis.get_shard_iterator(StreamName="out", ShardId="shardId-000000000000", ShardIteratorType="TRIM_HORIZON")
    records = kinesis.get_records(ShardIterator=start["ShardIterator"])["Records"]
    found = [(record["PartitionKey"], record["Data"]) for record in records]
    assert found == ([("same", b"%d" % value) for value in range(4)] + [("labs", b"0"), ("labs", b"1")]
                     + [("large", bytes([0xF0 + row]) * 600_000) for row in range(3)]), [(key, data[:9]) for key, data in found]
