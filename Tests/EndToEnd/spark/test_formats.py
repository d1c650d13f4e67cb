"""The PySpark formats jdbc (with PostgreSQL), dashboard, socket, rate and rate-micro-batch."""
# ruff: noqa: F811
import contextlib
import io
import json
import os
import signal
import socket
import subprocess
import time
from datetime import date, datetime, timezone
from decimal import Decimal
from pathlib import Path
from urllib.parse import quote

import pytest
from harness.spark_session import PYTHON
from harness.waiting import wait_until
from pyspark.sql import SparkSession
from pyspark.sql import functions as F
from spark.database_support import PASSWORD, URL_LOGIN, refused
from spark.database_support import postgres, secrets, shared_node, spark_flags, url, without_password  # noqa: F401
from spark.frame_support import rows

LOGIN = {"user": "millrace", "password": "${secret:database}"}
COUNT = 300

pytestmark = [pytest.mark.core, pytest.mark.usefixtures("spark")]


@pytest.fixture
def load(spark, url):
    return lambda **options: spark.read.format("jdbc").options(**{"url": url, **LOGIN, **options}).load()


@pytest.fixture
def save(url):
    return lambda frame, table, mode=None, **options: frame.write.jdbc(url, table, mode, {**LOGIN, **options})


@pytest.fixture
def submit(millrace, shared_node, secrets):
    def command(program, *arguments, lanes=2):
        return [millrace, "spark", "submit", "-b", shared_node.bootstrap, "--python", PYTHON, "--name", "app",
                "--secrets-dir", secrets, "--conf", f"spark.millrace.lanes={lanes}",
                Path(__file__).parent / program, *map(str, arguments)]

    return command


def output(command):
    result = subprocess.run(command, capture_output=True, text=True)
    assert result.returncode == 0, result.stderr
    assert "horse" not in result.stderr
    return result.stdout


def wait_for(query, count):
    deadline = time.monotonic() + 100
    while SparkSession.active().table(query.name).count() < count:
        assert not query.awaitTermination(1 if time.monotonic() > deadline else 0.05) and time.monotonic() < deadline
    query.stop()
    return SparkSession.active().table(query.name)


def test_types_survive_a_round_trip(spark, postgres, load, save):
    schema = ('`a "b"` string, t tinyint, i int, l long, f float, d double, n decimal(10,2), b binary, o boolean, '
              'day date, at timestamp, wall timestamp_ntz, words array<string>, blobs array<binary>')
    values = ("\\N\t\n\\é", 1, 2, 2**62, 0.1, float("-inf"), Decimal("-1.50"), b"\0\xff", True, date(1, 2, 3),
              datetime(1880, 1, 1, 0, 0, 0, 5, timezone.utc), datetime(2026, 3, 29, 2, 30), ["", None, "NULL", '{",\\'], [b"\\"])
    written = spark.createDataFrame([values, (None,) * len(values)], schema)
    save(written, '"Odd table"')

    read = load(dbtable='"Odd table"', preferTimestampNTZ=True)
    assert read.dtypes == [(name, kind.replace("tinyint", "smallint")) for name, kind in written.dtypes]
    assert rows(read) == rows(written)
    assert postgres.execute('SELECT "a ""b""", words FROM "Odd table" WHERE i = 2') == [
        ("\\N\t\n\\é", ["", None, "NULL", '{",\\'])]


def test_types_of_postgresql_are_converted(load):
    other = load(query="SELECT 1.5 AS n, 1234::numeric(2,-2) AS r, '{}'::jsonb AS j, timestamp '2026-07-01 02:00' AS t")
    assert [kind for _, kind in other.dtypes] == ["decimal(38,18)", "decimal(4,0)", "string", "timestamp"], other.dtypes
    # As in Spark, the time is in the machine's zone, UTC, and not in the session's.
    assert rows(other.selectExpr("n", "r", "j", "unix_seconds(t) % 86400")) == [(Decimal("1.5"), 1200, "{}", 7200)]


@pytest.mark.parametrize("value", ["'NaN'::numeric", "'infinity'::timestamp", "'0044-03-15 BC'::date", "'{{1},{2}}'::int[]"],
                         ids=["nan", "infinity", "bc", "matrix"])
def test_a_value_that_does_not_fit_is_refused(load, value):
    refused(load(query=f"SELECT {value} AS odd").collect, "column odd", "does not fit")


def test_a_struct_is_not_written(spark, save):
    refused(lambda: save(spark.range(1).select(F.struct("id").alias("s")), "nested"), "`s`", "to_json")


def test_save_modes(spark, url, load, save):
    save(spark.range(10_000), "Numbers")
    refused(lambda: save(spark.range(1), "numbers"), "already exists")
    save(spark.range(1), "numbers", "ignore")
    save(spark.range(2).toDF("ID"), "public.numbers", "append")
    assert load(dbtable="numbers").count() == 10_002

    small = load(dbtable="(SELECT id FROM numbers WHERE id < 2) AS small")
    save(small.withColumn("name", F.when(F.col("id") < 2, "x")), "numbers", "overwrite", createTableColumnTypes="name VARCHAR(2)")
    assert len(rows(spark.read.jdbc(url, "numbers", predicates=["id = 0", "id < 2"], properties=LOGIN))) == 6

    # A failed write changes nothing, and `truncate` keeps the table's definition.
    refused(lambda: save(spark.sql("SELECT 'long' AS name"), "numbers", "overwrite", truncate="true"), "too long")
    assert load(dbtable="numbers").count() == 4
    save(spark.sql("SELECT 7.0D AS id"), "numbers", "overwrite", truncate="true")
    assert rows(load(dbtable="numbers")) == [(7, None)]
    refused(lambda: save(spark.range(1).toDF("other"), "numbers", "append"), "no column `other`")
    refused(lambda: save(spark.range(1), "numbers; DROP TABLE numbers"), "dbtable must be")


def test_a_write_refreshes_a_cached_table(spark, load, save):
    """Spark's SaveIntoDataSourceCommand refreshes the cached plans of its table."""
    save(spark.range(1), "cached")
    assert load(dbtable="cached").cache().count() == 1
    save(spark.range(2), "cached", "append")
    assert load(dbtable="cached").count() == 3


def test_logins_keep_the_password_secret(spark, url, load, save):
    save(spark.range(1), "guarded")
    plan = io.StringIO()
    for frame in [load(dbtable="guarded", password=PASSWORD, currentSchema="other, public"),
                  spark.read.jdbc(f"{url}?user=millrace&password={quote(PASSWORD)}", "guarded")]:
        assert frame.count() == 1
        with contextlib.redirect_stdout(plan):
            frame.explain(True)
    assert plan.getvalue() and "horse" not in plan.getvalue()

    refused(lambda: load(dbtable="guarded", password=f"not {PASSWORD}").count(), "authentication failed")
    refused(lambda: load(dbtable="guarded", password="${secret:absent}").count(), "secret 'absent' does not exist")
    refused(lambda: load(dbtable="guarded", url=url.replace("postgresql", "oracle") + f"?password={PASSWORD}"), "'oracle'")
    refused(lambda: load(dbtable="guarded", url=url.replace("//", f"//millrace:{PASSWORD}@")).count(), "password")
    refused(lambda: load(dbtable="guarded", url=f"{url};password={PASSWORD}").count(), "question mark")
    refused(lambda: load(dbtable="absent").count(), '"absent" does not exist')


def test_socket_lines_join_a_table(spark, load):
    with socket.create_server(("127.0.0.1", 0)) as server:
        lines = spark.readStream.format("socket").options(host="127.0.0.1", port=server.getsockname()[1], includeTimestamp=True)
        joined = lines.load().join(load(query="SELECT 'a' AS value, 1 AS n"), "value", "left")
        query = joined.writeStream.format("memory").queryName("lines").start()
        with server.accept()[0] as connection:
            connection.sendall(b"a\r\n\n\xff\nlast")
        table = wait_for(query, 4)
    assert rows(table.select("value", "n")) == [("a", 1), ("", None), ("\ufffd", None), ("last", None)], rows(table)
    assert table.where("timestamp > timestamp '2020-01-01'").count() == 4
    refused(spark.readStream.format("socket").option("host", "127.0.0.1").load().writeStream.format("noop").start, "port")


def test_socket_repeats_a_failed_batch(spark):
    """The lines of a batch that has failed come again from the checkpoint, before those of the next connection."""
    seen = []

    def save(batch, number):
        seen.extend((number, row.value) for row in batch.collect())
        if len(seen) in (1, 3):
            raise ValueError("sink is down")

    with socket.create_server(("127.0.0.1", 0)) as server:
        lines = spark.readStream.format("socket").options(host="127.0.0.1", port=server.getsockname()[1]).load()
        for line in (b"first", b"second"):
            query = lines.writeStream.foreachBatch(save).option("checkpointLocation", "socket").start()
            with server.accept()[0] as connection:
                connection.sendall(line)
            refused(query.awaitTermination, "sink is down")
    assert seen == [(seen[0][0], "first")] * 2 + [(seen[0][0] + 1, "second")]


def test_rate_spaces_its_rows(spark):
    rate = spark.readStream.format("rate").option("rowsPerSecond", 4)
    table = wait_for(rate.load().writeStream.format("memory").queryName("rate").start(), 4)
    first = rows(table.selectExpr("value", "unix_millis(timestamp)"))[:4]
    assert [(value, at - first[0][1]) for value, at in first] == [(0, 0), (1, 250), (2, 500), (3, 750)], first
    refused(rate.option("rowsPerSecond", 0).load().writeStream.format("noop").start, "rowsPerSecond")


def test_streams_write_to_tables(spark, url, load, save):
    batches = spark.readStream.format("rate-micro-batch").options(rowsPerBatch=2, advanceMillisPerBatch=10).load()

    def run_twice(writer, table):
        writer.options(url=url, dbtable=table, checkpointLocation=table, **LOGIN).trigger(availableNow=True)
        for _ in range(2):
            query = writer.start()
            query.awaitTermination()
            assert "horse" not in query.lastProgress.json

    run_twice(batches.groupBy().count().writeStream.format("jdbc").outputMode("complete"), "total")
    assert rows(load(dbtable="total")) == [(4,)]
    refused(lambda: run_twice(batches.writeStream.format("jdbc").outputMode("update"), "updates"), "foreachBatch")

    # The third value joins the sessions of the first two.
    sessions = (batches.selectExpr("value = 3 AS k", "timestamp_seconds(array(100, 110, 105, 100)[value]) AS t")
                .groupBy("k", F.session_window("t", "5 seconds").alias("s")).count()
                .selectExpr("k", "unix_seconds(s.start) AS first", "count"))
    run_twice(sessions.writeStream.outputMode("update").foreachBatch(
        lambda frame, batch: save(frame.withColumn("batch", F.lit(batch)), "sessions", "append")), "sessions")
    written = rows(load(dbtable="sessions").orderBy("batch", "k", "first"))
    assert written == [(False, 100, 1, 0), (False, 110, 1, 0), (False, 100, 3, 1), (True, 100, 1, 1)]
    run_twice(batches.writeStream.format("jdbc"), "batches")
    assert rows(load(dbtable="batches").selectExpr("value", "unix_millis(timestamp)")) == [(0, 0), (1, 0), (2, 10), (3, 10)]


def test_a_remote_server_is_verified_unless_a_mode_is_chosen(url, load):
    remote = url.replace("127.0.0.1", "0.0.0.0")
    # The resolver takes 127.1 for 127.0.0.1.
    for options in {"url": url}, {"url": url.replace("127.0.0.1", "127.1")}, {"url": remote, "sslmode": "prefer"}:
        assert rows(load(query="SELECT 1", **options)) == [(1,)]
    for name, value in ("sslrootcert", "ca.pem"), ("sslmode", "verify-full"), ("ssl", "true"):
        for options in {"url": f"{remote}?{name}={value}"}, {"url": remote, name: value}:
            refused(lambda options=options: load(query="SELECT 1", **options).collect(), "SSL was required")
    for advice in "sslmode=disable", "MILLRACE_UNVERIFIED_DATABASES=0.0.0.0":
        refused(lambda: load(url=remote, query="SELECT 1").collect(), advice)


def test_a_server_without_tls_and_a_lock_are_reported(directory, postgres, submit):
    """0.0.0.0 reaches the server, which has no TLS, but does not count as a loopback address."""
    program = directory / "count.py"
    program.write_text(
        "import sys\nfrom pyspark.sql import SparkSession\nreader = SparkSession.builder.getOrCreate().read.format('jdbc')\n"
        "try:\n    print(reader.options(url=sys.argv[1], query='SELECT * FROM locked').load().count())\n"
        "except Exception as error:\n    print(error)\n")
    command = submit(program, f"jdbc:postgresql://0.0.0.0:{postgres.port}/postgres?user=millrace&password={quote(PASSWORD)}")
    variables = {name: value for name, value in os.environ.items() if not name.startswith("PG")}
    result = subprocess.run(command, env={**variables, "PGSSLROOTCERT": "ca.pem"}, capture_output=True, text=True, check=False)
    assert "SSL was required" in result.stdout, result

    postgres.execute("CREATE TABLE locked AS SELECT 1")
    listed = {**variables, "MILLRACE_UNVERIFIED_DATABASES": "other, 0.0.0.0"}
    assert subprocess.run(command, env=listed, capture_output=True, text=True, check=False).stdout == "1\n"
    with postgres.connect() as holder:
        holder.execute("BEGIN; LOCK locked")
        with subprocess.Popen(command, env={**variables, "PGSSLMODE": "prefer"}, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                              text=True) as waiting:
            notice = next(line for line in waiting.stderr if line.startswith("millrace:"))
            holder.execute("COMMIT")
            assert waiting.communicate()[0] == "1\n" and "waits for a lock" in notice, notice
    assert "horse" not in result.stdout + result.stderr + notice


def kill_during_commit(postgres, command):
    """Kills the program while PostgreSQL commits the batch with the value 50, which the checkpoint then lacks."""
    postgres.execute("""
        CREATE TABLE streamed (timestamp timestamptz, value bigint);
        CREATE FUNCTION pause() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_advisory_xact_lock(1); RETURN NULL; END';
        CREATE CONSTRAINT TRIGGER pause AFTER INSERT ON streamed INITIALLY DEFERRED
        FOR EACH ROW WHEN (new.value = 50) EXECUTE FUNCTION pause()""")
    with postgres.connect() as holder:
        holder.execute("SELECT pg_advisory_lock(1)")
        with subprocess.Popen(command, start_new_session=True) as program:
            try:
                waiting = "SELECT 1 FROM pg_locks WHERE locktype = 'advisory' AND objid = 1 AND NOT granted"
                wait_until("the commit", lambda: program.poll() is not None or holder.execute(waiting).fetchall(), 200)
                assert program.returncode is None
            finally:
                if program.returncode is None:
                    os.killpg(program.pid, signal.SIGKILL)
    wait_until("the batch", lambda: postgres.execute("SELECT count(*) FROM streamed") == [(60,)])


def test_panels_and_a_table_stay_exact_after_a_kill(millrace, shared_node, postgres, url, submit):
    kill_during_commit(postgres, submit("dashboard_program.py", url + URL_LOGIN, COUNT))
    output(submit("dashboard_program.py", url + URL_LOGIN, COUNT, lanes=3))
    assert postgres.execute("SELECT value FROM streamed ORDER BY 1") == [(value,) for value in range(COUNT)]

    described = output([millrace, "dashboard", "describe", "-b", shared_node.bootstrap, "app", "Numbers", "-o", "json"])
    panels = [(panel["title"], [(row["key"], row["value"]) for row in panel["rows"]])
              for panel in json.loads(described)["panels"]]
    assert panels == [
        ("Sum", [("", sum(range(COUNT)))]),
        ("best", [(str(rest), sum(range(rest, COUNT, 3))) for rest in (2, 1)]),
        ("windows", [(str(start), 100) for start in (0, 10_000, 20_000)]),
        ("largest", [("299", {"value": 299, "count": 1})]),
        ("latest", [("000000000030", {"value": 299})]),
    ], described
