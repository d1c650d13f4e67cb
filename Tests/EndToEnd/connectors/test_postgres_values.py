"""Test the values that SQL writes to a real PostgreSQL server and looks up in it.

The server's defaults for time zone, date style and float digits are unusual, and must change no result.
"""
import json
import shutil
import socket
import subprocess
from datetime import UTC, date, datetime
from decimal import Decimal
from pathlib import Path

import pytest
from confluent_kafka import Producer

from harness.ports import free_port
from harness.postgres_server import PostgresServer
from harness.waiting import wait_for_value
from sql.sql_support import SQLClient

pytestmark = pytest.mark.core

SERVER_DEFAULTS = {"timezone": "Asia/Tokyo", "datestyle": "sql, dmy", "extra_float_digits": "0", "fsync": "off"}
NEW_YORK = "SET 'table.local-time-zone' = 'America/New_York';"
DEAD_LETTER = "SET 'pipeline.bad-records' = 'dead-letter';"


class Scenario:
    def __init__(self, sql, server):
        self.sql, self.server = sql, server

    def execute(self, statement):
        with self.server.connect() as connection:
            connection.execute("SET DateStyle = ISO; SET extra_float_digits = 3")
            cursor = connection.execute(statement)
            return cursor.description and cursor.fetchall()

    def expect(self, query, expected):
        found = self.execute(query)
        assert found == expected, query

    def table(self, name, columns, table=None, first_host="", parameters=""):
        """Declare a `jdbc` table."""
        url = f"jdbc:postgresql://{first_host}127.0.0.1:{self.server.port}/postgres{parameters}"
        return (f"CREATE TABLE {name} ({columns}) WITH ('connector' = 'jdbc', 'url' = '{url}', "
                f"'username' = '{self.server.USER}', 'table-name' = '{table or name}');\n")

    def topic(self, name, columns, rows):
        """Create a topic whose rows have the IDs 1, 2 and so on, and declare it."""
        self.sql.topic(name, [(None, {"id": number, **row}) for number, row in enumerate(rows, 1)])
        return (f"CREATE TABLE {name} (id INT, {columns}, now AS PROCTIME()) "
                f"WITH ('connector' = 'kafka', 'topic' = '{name}', 'format' = 'json');\n")

    def run(self, script, *texts, status=0):
        """Run a script whose messages must contain `texts`, and return its rows in the order of their first column."""
        result = self.sql.run(script, "--bounded", "-o", "json")
        assert result.returncode == status, f"{result.stderr}\n{script}"
        for text in texts:
            assert text in result.stderr, script
        return sorted((tuple(json.loads(line).values()) for line in result.stdout.splitlines()), key=lambda row: row[0])

    def check(self, script, expected, *texts):
        found = self.run(script, *texts)
        assert found == expected, script


@pytest.fixture(scope="module")
def s(shared_node, shared_directory):
    """The scenario that the tests share. Each test has its own tables and topics."""
    with PostgresServer(settings=SERVER_DEFAULTS) as server:
        yield Scenario(SQLClient(shared_node, shared_directory), server)


@pytest.fixture
def server():
    with PostgresServer(settings=SERVER_DEFAULTS) as server:
        yield server


def lookup(table, alias, condition):
    """A join of the input `i`."""
    return f" LEFT JOIN {table} FOR SYSTEM_TIME AS OF i.now AS {alias} ON {condition}"


def together(*inserts):
    return f"EXECUTE STATEMENT SET BEGIN {'; '.join(inserts)}; END"


def test_times_use_the_scripts_zone(s):
    s.execute("""CREATE TABLE times (id int, wall_wall timestamp, wall_instant timestamptz, instant_wall timestamp,
        instant_instant timestamptz, day_instant timestamptz, instant_day date, text_instant timestamptz)""")
    # In New York, both instants of November 1 are 01:30.
    source = s.topic("moments", "wall TIMESTAMP(6), instant TIMESTAMP_LTZ(6), d DATE, t STRING", [
        {"wall": "2026-07-01 12:00:00.123456", "instant": "2026-07-01 02:00:00.123456Z", "d": "2026-07-01",
         "t": "2026-07-01 12:00:00"},
        {"wall": "2026-01-01 12:00:00", "instant": "2026-11-01 05:30:00Z", "t": "2026-07-01 12:00:00+02"},
        {"instant": "2026-11-01 06:30:00Z"}])
    script = NEW_YORK + source + s.table("times", """id INT, wall_wall TIMESTAMP(6), wall_instant TIMESTAMP(6),
        instant_wall TIMESTAMP_LTZ(6), instant_instant TIMESTAMP_LTZ(6), day_instant DATE, instant_day TIMESTAMP_LTZ(6),
        text_instant STRING""")
    s.run(script + "INSERT INTO times SELECT id, wall, wall, instant, instant, d, instant, t FROM moments")
    s.expect("SELECT * FROM times ORDER BY id", [
        (1, datetime(2026, 7, 1, 12, 0, 0, 123456), datetime(2026, 7, 1, 16, 0, 0, 123456, UTC),
         datetime(2026, 6, 30, 22, 0, 0, 123456), datetime(2026, 7, 1, 2, 0, 0, 123456, UTC),
         datetime(2026, 7, 1, 4, tzinfo=UTC), date(2026, 6, 30), datetime(2026, 7, 1, 16, tzinfo=UTC)),
        (2, datetime(2026, 1, 1, 12), datetime(2026, 1, 1, 17, tzinfo=UTC), datetime(2026, 11, 1, 1, 30),
         datetime(2026, 11, 1, 5, 30, tzinfo=UTC), None, date(2026, 11, 1), datetime(2026, 7, 1, 10, tzinfo=UTC)),
        (3, None, None, datetime(2026, 11, 1, 1, 30), datetime(2026, 11, 1, 6, 30, tzinfo=UTC), None, date(2026, 11, 1), None)])

    s.check(script + "SELECT i.id, wall_wall = wall AS a, wall_instant = wall AS b, instant_wall = instant AS c, "
            "instant_instant = instant AS e, day_instant = d AS f FROM moments i" + lookup("times", "x", "x.id = i.id"),
            [(1, True, True, True, True, True), (2, True, True, True, True, None), (3, None, None, False, True, None)])

    keys = {"wall_wall": "wall", "wall_instant": "wall", "instant_instant": "instant", "day_instant": "d", "text_instant": "t"}
    joins = "".join(lookup("times", f"by_{column}", f"by_{column}.{column} = i.{key}") for column, key in keys.items())
    s.check(script + f"SELECT i.id, {', '.join(f'by_{column}.id AS {column}' for column in keys)} FROM moments i" + joins
            + lookup("times", "x", "x.instant_wall = i.instant AND x.id = i.id") + " WHERE x.id IS NOT NULL",
            [(1, 1, 1, 1, 1, 1), (2, 2, 2, 2, None, 2), (3, None, None, 3, None, None)])


def test_lookups_compare_in_the_columns_type(s):
    known = "c4ca4238-a0b9-2382-0dcc-509a6f75849b"  # md5('1')
    s.execute("""CREATE TABLE customers (id uuid PRIMARY KEY, customername text);
        INSERT INTO customers SELECT md5(n::text)::uuid, 'c' || n FROM generate_series(1, 20000) n; ANALYZE customers;
        CREATE TABLE hosts (address inet, code char(4), small smallint, ratio float8);
        INSERT INTO hosts VALUES ('10.0.0.1', 'ab', 7, 0.1::float8 + 0.2::float8)""")
    script = s.topic("visits", "customer STRING, address STRING, code STRING, n BIGINT", [
        {"customer": known, "address": "10.0.0.1", "code": "ab", "n": 7},
        {"customer": "not a UUID", "address": "10.0.0.256", "code": "ax", "n": 2**40},
        {"customer": known.upper(), "address": "10.0.0.1/32", "code": "ab", "n": 8}])
    script += s.table("customers", "id STRING, customerName STRING")
    script += s.table("hosts", "address STRING, code STRING, small BIGINT, ratio DOUBLE")

    s.check(script + "SELECT i.id, c.customerName, a.address, a.ratio, b.code FROM visits i"
            + lookup("customers", "c", "c.id = i.customer") + lookup("hosts", "a", "a.address = i.address")
            + lookup("hosts", "b", "b.code = i.code AND b.small = i.n"),
            [(1, "c1", "10.0.0.1", 0.1 + 0.2, "ab"), (2, None, None, None, None), (3, "c1", "10.0.0.1", 0.1 + 0.2, None)])

    # A session publishes its statistics when it ends, at the latest.
    query = "SELECT seq_tup_read, idx_tup_fetch FROM pg_stat_user_tables WHERE relname = 'customers'"
    scanned, fetched = wait_for_value("the lookup's statistics", lambda: s.execute(query)[0], any)
    assert scanned == 0
    assert fetched < 100


def test_looked_up_values_are_exact_or_bad_records(s):
    s.execute("""CREATE TABLE terms (id int, wall timestamp, instant timestamptz, d date, amount numeric, ratio float8);
        INSERT INTO terms VALUES (1, 'infinity', 'infinity', 'infinity', 12.0, 3),
            (2, '-infinity', '-infinity', '-infinity', 12.7, 3), (3, NULL, NULL, NULL, 1, 1e-5)""")
    script = s.topic("contracts", "n INT", [{}] * 4)
    script += s.table("terms", "id INT, wall TIMESTAMP(3), instant TIMESTAMP_LTZ(3), d DATE, amount INT, ratio INT")
    query = "SELECT i.id, {} FROM contracts i" + lookup("terms", "t", "t.id = i.id")

    s.check(script + query.format("wall, instant, d"),
            [(1, "9999-12-31T00:00:00", "9999-12-31T00:00:00Z", "9999-12-31"),
             (2, "0001-01-01T00:00:00", "0001-01-01T00:00:00Z", "0001-01-01"), (3, None, None, None), (4, None, None, None)])
    s.run(script + query.format("amount"), "12.7", "'amount'", "declare the column", status=1)

    # Only the row without a match is emitted as unmatched.
    s.check(DEAD_LETTER + script + query.format("amount, ratio"), [(1, 12, 3), (4, None, None)], "12.7", "1e-05")


def test_arrays_are_written(s):
    s.execute("""CREATE TABLE appended (id int PRIMARY KEY, words text[], grid int[], prices numeric[], flags boolean[],
        walls timestamptz[], instants timestamp[], places jsonb[], document jsonb, blobs bytea[]);
        CREATE TABLE upserted (LIKE appended INCLUDING ALL)""")
    columns = """words ARRAY<STRING>, grid ARRAY<ARRAY<INT>>, prices ARRAY<DECIMAL(5, 2)>, flags ARRAY<BOOLEAN>,
        walls ARRAY<TIMESTAMP(3)>, instants ARRAY<TIMESTAMP_LTZ(3)>, places ARRAY<ROW<x STRING>>, document ARRAY<STRING>,
        blobs ARRAY<BYTES>"""
    words = ["a,b", '"quoted"', "back\\slash", "{]", "NULL", None, "", " tab\tline\n", "žluťoučký 🐎"]
    source = s.topic("lists", columns, [
        {"words": words, "grid": [[1, 2], [3, None]], "prices": [1.25], "flags": [True, False], "walls": ["2026-07-01 12:00:00"],
         "instants": ["2026-07-01 12:00:00Z"], "places": [{"x": '"},'}], "document": words, "blobs": ["AP9c", None, ""]},
        {"words": []}])

    select = "SELECT id, words, grid, prices, flags, walls, instants, places, document, blobs FROM lists"
    s.run(NEW_YORK + source + s.table("appended", f"id INT, {columns}")
          + s.table("upserted", f"id INT, {columns}, PRIMARY KEY (id) NOT ENFORCED")
          + together(f"INSERT INTO appended {select}", f"INSERT INTO upserted {select}"))

    for table in ("appended", "upserted"):
        s.expect(f"SELECT * FROM {table} ORDER BY id", [
            (1, words, [[1, 2], [3, None]], [Decimal("1.25")], [True, False], [datetime(2026, 7, 1, 16, tzinfo=UTC)],
             [datetime(2026, 7, 1, 8)], [{"x": '"},'}], words, [b"\0\xff\\", None, b""]), (2, [], *[None] * 8)])


@pytest.mark.needs("ConnectorTestJob")
def test_arrays_of_a_swift_job_are_written(s):
    others = "flag small huge single ratio exact user_id mood at at_local at_ms at_day place counts".split()
    s.execute(f"""CREATE TABLE tagged (id bigint, tags text[], "order" text, {', '.join(f'{name} text' for name in others)})""")
    tags = ["a,b", '"quoted"', "back\\slash", "NULL", ""]
    s.sql.topic("tagged", [(None, {"id": 1, "tags": tags})])

    parameters = ["case=postgres", "shape=types", "input=tagged", f"url={s.server.url}", "table=tagged", "key="]
    command = [Path(s.sql.program).with_name("ConnectorTestJob"), "-b", s.sql.bootstrap, "--name", "tagged", "--until-end",
               *(word for parameter in parameters for word in ("--param", parameter))]
    result = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    assert result.returncode == 0, result
    s.expect("SELECT id, tags FROM tagged", [(1, tags)])


@pytest.fixture(scope="module")
def faulty_tables(s):
    """Create tables that accept no row, and return the declaration of their input."""
    s.execute("""CREATE TABLE exhausted (serial smallserial, id int); SELECT setval('exhausted_serial_seq', 32767);
        CREATE TABLE parted (id int) PARTITION BY RANGE (id); CREATE TABLE mistyped (id date);
        CREATE TABLE triggered (id int PRIMARY KEY);
        CREATE FUNCTION broken() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN EXECUTE 'SELEKT'; RETURN new; END $$;
        CREATE TRIGGER broken BEFORE INSERT ON triggered FOR EACH ROW EXECUTE FUNCTION broken()""")
    return DEAD_LETTER + s.topic("numbers", "n INT", [{}] * 5)


@pytest.mark.parametrize(("table", "key", "texts"), [
    pytest.param("exhausted", "", ["2200H", "ALTER SEQUENCE"], id="sequence"),
    pytest.param("parted", "", ["23514", "create the partition"], id="partition"),
    pytest.param("mistyped", "", ["type date", "change the type to int"], id="type"),
    pytest.param("triggered", "", ["42601"], id="trigger_on_append"),
    pytest.param("triggered", ", PRIMARY KEY (id) NOT ENFORCED", ["42601"], id="trigger_on_upsert")])
def test_fault_of_the_table_stops_the_query(s, faulty_tables, table, key, texts):
    s.run(faulty_tables + s.table(table, "id INT" + key) + f"INSERT INTO {table} SELECT id FROM numbers", *texts, status=1)


def test_invalid_text_is_a_bad_record(s):
    s.execute("""CREATE EXTENSION ltree; CREATE EXTENSION hstore;
        CREATE TABLE copied (id int PRIMARY KEY, path ltree, tags hstore); CREATE TABLE merged (LIKE copied INCLUDING ALL)""")
    source = s.topic("labels", "path STRING, tags STRING", [
        {"path": "a.b", "tags": "a=>1"}, {"path": "a b"}, {"tags": "a b"}, {"path": "c"}])
    columns, select = "id INT, path STRING, tags STRING", "SELECT id, path, tags FROM labels"
    s.run(DEAD_LETTER + source + s.table("copied", columns) + s.table("merged", columns + ", PRIMARY KEY (id) NOT ENFORCED")
          + together(f"INSERT INTO copied {select}", f"INSERT INTO merged {select}"), "42601")

    for table in ("copied", "merged"):
        s.expect(f"SELECT id, path::text, tags -> 'a' FROM {table} ORDER BY id", [(1, "a.b", "1"), (4, "c", None)])


def test_unlogged_table_is_reported(s):
    s.execute("CREATE UNLOGGED TABLE fleeting (id int)")
    s.run(s.table("fleeting", "id INT") + "INSERT INTO fleeting VALUES (1)", "UNLOGGED", "SET LOGGED")
    s.expect("SELECT id FROM fleeting", [(1,)])


def test_silent_first_host_is_skipped(s):
    s.execute("CREATE TABLE reached (id int)")
    # The kernel completes the connections, and nothing reads from them.
    with socket.create_server(("127.0.0.1", free_port())) as silent:
        table = s.table("reached", "id INT", first_host=f"127.0.0.1:{silent.getsockname()[1]},", parameters="?connect_timeout=5")
        s.run(table + "INSERT INTO reached VALUES (1)")
        silent.setblocking(False)
        silent.accept()[0].close()
    s.expect("SELECT id FROM reached", [(1,)])


def test_jdbc_parameters_are_translated(s):
    s.execute("CREATE SCHEMA shop; CREATE TABLE shop.stock (id int); CREATE TABLE public.stock (id int)")
    parameters = ("?currentSchema=shop,public&ApplicationName=loader&connectTimeout=60&targetServerType=primary&ssl=false"
                  "&reWriteBatchedInserts=true&stringtype=unspecified")
    s.run(s.table("stock", "id INT", parameters=parameters) + "INSERT INTO stock VALUES (1)")
    s.expect("SELECT id, 'shop' FROM shop.stock UNION ALL SELECT id, 'public' FROM public.stock", [(1, "shop")])
    s.run(s.table("stock", "id INT", parameters="?sslFactory=x") + "INSERT INTO stock VALUES (1)", "'sslFactory'", status=1)


@pytest.mark.slow
def test_idle_sink_restores_lost_commits(cluster, directory, server):
    """Replaces the server with an older copy, as a failover to an asynchronous standby does. No record follows."""
    s = Scenario(SQLClient(cluster(workers=1), directory), server)
    s.execute("CREATE TABLE events (id int)")
    script, backup = Path(s.sql.dir, "load.sql"), s.server.directory / "backup"
    script.write_text(s.topic("arrivals", "n INT", [{}] * 3) + s.table("events", "id INT")
                      + "INSERT INTO events SELECT id FROM arrivals")

    def job(verb, argument):
        result = subprocess.run([s.sql.program, "job", verb, "-b", s.sql.bootstrap, argument], text=True, capture_output=True,
                                timeout=120, check=False)
        assert result.returncode == 0, result
        return result.stdout + result.stderr

    def wait_for_rows(count):
        wait_for_value(f"{count} rows", lambda: s.execute("SELECT id FROM events ORDER BY id"),
                       lambda rows: rows == [(number + 1,) for number in range(count)], 120, interval=0.2,
                       details=lambda: job("logs", "load"))

    job("submit", script)
    wait_for_rows(3)

    s.server.stop()
    subprocess.run(["cp", "-a", s.server.data, backup], check=True)
    s.server.start()

    producer = Producer({"bootstrap.servers": s.sql.bootstrap})
    for number in range(4, 12):
        producer.produce("arrivals", json.dumps({"id": number}))
    assert producer.flush(60) == 0
    wait_for_rows(11)

    s.server.stop()
    shutil.rmtree(s.server.data)
    backup.rename(s.server.data)
    s.server.start()
    wait_for_rows(11)
    wait_for_value("the warning", lambda: job("logs", "load"), lambda log: "has lost its position" in log, interval=0.5)
    job("cancel", "load")
