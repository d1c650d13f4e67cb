"""The part `journals`: a SQL job with three portions of input. They are in its sinks, in its outboxes and in its journals."""
import contextlib
import datetime
import sqlite3
import subprocess
import tempfile
import time
from decimal import Decimal

import pyarrow
import pyarrow.parquet
from broker import upgrade_journals
from broker.upgrade_cluster import FILES, TEST_PYTHON, eventually, same
from broker.upgrade_jobs import SERVER_SETTINGS
from broker.upgrade_journals import JOB, OUT, plain
from harness.postgres_server import PostgresServer

from write_features import running

PORTION = 4
TYPED_ROW = b"\xf5\x52\x01"
START = datetime.datetime(1969, 12, 25, 1, 2, 3, 456789)
# The SQL type of each column, and its value in row n.
COLUMNS = {
    "id": ("BIGINT", lambda n: n),
    "flag": ("BOOLEAN", lambda n: n % 2 == 0),
    "tiny": ("TINYINT", lambda n: -n),
    "wide": ("BIGINT", lambda n: n << 59),
    "price": ("DECIMAL(9, 2)", lambda n: Decimal(f"{n}.25")),
    "huge": ("DECIMAL(30, 4)", lambda n: Decimal(f"-{n + 1}23456789012345678901.2345")),
    "single": ("FLOAT", lambda n: n / 4),
    "ratio": ("DOUBLE", lambda n: n / 7),
    "note": ("STRING", lambda n: f"é{n}" * (1 + n % 2 * 50)),
    "payload": ("BYTES", lambda n: bytes([0, 255, n])),
    "born": ("DATE", lambda n: START.date() + datetime.timedelta(n)),
    "clock": ("TIME(3)", lambda n: datetime.time(n, 2, 3, 456000)),
    "seen": ("TIMESTAMP(6)", lambda n: START + datetime.timedelta(n)),
    "instant": ("TIMESTAMP_LTZ(6)", lambda n: START.replace(tzinfo=datetime.UTC) + datetime.timedelta(n)),
    "tags": ("ARRAY<INT>", lambda n: [n, None, -n]),
    "sizes": ("MAP<STRING, INT>", lambda n: [("n", n)]),
    "place": ("ROW<x INT, city STRING>", lambda n: {"x": n, "city": "Oslo"}),
}
LAKE_COLUMNS = ["id", "price", "note", "born", "instant", "tags"]
FILE_SINK = "'connector' = 'filesystem', 'sink.rolling-policy.rollover-interval' = '200 ms'"
DATABASE = f"'connector' = 'jdbc', 'url' = 'jdbc:sqlite:{OUT}/typed.db'"
ITEM = "id BIGINT, name STRING, price DECIMAL(9, 2), born DATE"
CHANGES = [
    "INSERT INTO stock VALUES (1, 1, 10), (2, 1, 20), (3, 2, 30), (4, 3, 40)",
    "UPDATE stock SET units = 11 WHERE id = 1; DELETE FROM stock WHERE id = 4; INSERT INTO stock VALUES (5, 4, 50), (6, 2, 60)",
    "UPDATE stock SET shop = 2 WHERE id = 1; DELETE FROM stock WHERE id = 3; UPDATE stock SET id = 7, units = 1 WHERE id = 6",
]


def declared(names):
    return ", ".join(f"`{name}` {COLUMNS[name][0]}" for name in names)


def script(port):
    """The sink `ballast` reaches the limit of the backlog, which pauses the lane."""
    return f"""\
SET 'pipeline.connector-backlog' = '64 KB';
SET 'python.executable' = '{TEST_PYTHON}';
SET 'table.local-time-zone' = 'UTC';
CREATE TABLE from_parquet ({declared(COLUMNS)})
WITH ('connector' = 'filesystem', 'path' = '{FILES}/in/parquet', 'format' = 'parquet');
CREATE TABLE from_csv ({ITEM}) WITH ('connector' = 'filesystem', 'path' = '{FILES}/in/csv', 'format' = 'csv');
CREATE TABLE stock (id BIGINT, shop INT, units INT, PRIMARY KEY (id) NOT ENFORCED) WITH (
    'connector' = 'postgres-cdc', 'hostname' = '127.0.0.1', 'port' = '{port}', 'username' = 'millrace',
    'database-name' = 'postgres', 'table-name' = 'stock');
CREATE TABLE filler (line STRING) WITH ('connector' = 'kafka', 'topic' = 'filler', 'format' = 'raw');
CREATE TABLE ballast (line STRING) WITH ({FILE_SINK}, 'path' = '{OUT}/ballast', 'format' = 'json');
CREATE TABLE to_parquet ({declared(COLUMNS)})
WITH ({FILE_SINK}, 'path' = '{OUT}/parquet', 'format' = 'parquet', 'parquet.nested-types' = 'native');
CREATE TABLE to_iceberg ({declared(LAKE_COLUMNS)})
WITH ('connector' = 'iceberg', 'warehouse' = '{OUT}/lake', 'sink.commit-interval' = '200 ms');
CREATE TABLE to_delta ({declared(LAKE_COLUMNS)})
WITH ('connector' = 'delta', 'table-path' = '{OUT}/delta', 'sink.commit-interval' = '200 ms');
CREATE TABLE to_csv ({ITEM}) WITH ({FILE_SINK}, 'path' = '{OUT}/csv', 'format' = 'csv');
CREATE TABLE to_json ({ITEM}) WITH ({FILE_SINK}, 'path' = '{OUT}/json', 'format' = 'json');
CREATE TABLE items (id BIGINT, name STRING, price DECIMAL(9, 2)) WITH ({DATABASE}, 'table-name' = 'items');
CREATE TABLE shops (shop INT, units INT, PRIMARY KEY (shop) NOT ENFORCED) WITH ({DATABASE}, 'table-name' = 'shops');
EXECUTE STATEMENT SET BEGIN
INSERT INTO ballast SELECT * FROM filler;
INSERT INTO to_parquet SELECT * FROM from_parquet;
INSERT INTO to_iceberg SELECT {", ".join(LAKE_COLUMNS)} FROM from_parquet;
INSERT INTO to_delta SELECT {", ".join(LAKE_COLUMNS)} FROM from_parquet;
INSERT INTO to_csv SELECT * FROM from_csv;
INSERT INTO to_json SELECT * FROM from_csv;
INSERT INTO items SELECT id, name, price FROM from_csv;
INSERT INTO shops SELECT shop, SUM(units) FROM stock GROUP BY shop;
END;
"""


def cell(name, number):
    """The last row of each portion has only an id."""
    return None if name != "id" and number % PORTION == PORTION - 1 else COLUMNS[name][1](number)


def item(number):
    return [number, f"item {number}", number + 0.75, f"2024-02-{number + 10}"]


def add_portion(server, index):
    numbers = range(index * PORTION, (index + 1) * PORTION)
    types = {"sizes": pyarrow.map_(pyarrow.string(), pyarrow.int32())}
    columns = {name: pyarrow.array([cell(name, number) for number in numbers], types.get(name)) for name in COLUMNS}
    pyarrow.parquet.write_table(pyarrow.table(columns), FILES / f"in/parquet/{index}.parquet")

    lines = ["id,name,price,born", *(",".join(map(str, item(number))) for number in numbers)]
    (FILES / f"in/csv/{index}.csv").write_text("\n".join(lines) + "\n")
    server.execute(CHANGES[index])


def results(server, portions):
    numbers = range(portions * PORTION)
    lake = [[cell(name, number) for name in LAKE_COLUMNS] for number in numbers]
    return plain({
        "parquet": [[cell(name, number) for name in COLUMNS] for number in numbers],
        "iceberg": lake,
        "delta": lake,
        "csv": [list(map(str, item(number))) for number in numbers],
        "json": [item(number) for number in numbers],
        "items": [item(number)[:3] for number in numbers],
        "shops": server.execute("SELECT shop, sum(units) FROM stock GROUP BY shop"),
    })


def prepare(writer, server):
    for directory in (FILES / "in/parquet", FILES / "in/csv", OUT):
        directory.mkdir(parents=True)
    writer.create_topic("filler", 1, {})
    server.execute("CREATE TABLE stock (id bigint PRIMARY KEY, shop int, units int)")
    with contextlib.closing(sqlite3.connect(OUT / "typed.db")) as connection:
        connection.executescript("CREATE TABLE items (id INTEGER, name TEXT, price REAL);"
                                 "CREATE TABLE shops (shop INTEGER PRIMARY KEY, units INTEGER)")

    (FILES / "typed.sql").write_text(script(server.port))
    output = subprocess.check_output([writer.programs / "millrace-sql", "job-bundle", "typed.sql",
                                      "--bootstrap-server", writer.bootstrap], cwd=FILES)
    (FILES / "typed.bundle").write_bytes(output.partition(b"\n")[2])


@contextlib.contextmanager
def failing_sinks():
    hidden = OUT.rename(FILES / "hidden")
    OUT.touch()
    yield
    OUT.unlink()
    hidden.rename(OUT)


def typed_rows(writer, *topics):
    return [sum(TYPED_ROW in (message.value() or b"") for message in writer.read(f"typed.{topic}")) for topic in topics]


def build_backlog(writer, server):
    def outboxes():
        return typed_rows(writer, "out.to_parquet", "out.to_iceberg", "out.to_csv", "out.to_json", "out.items")

    add_portion(server, 1)
    eventually("rows in the outboxes", outboxes, [2 * PORTION] * 5)
    eventually("shops in the outbox", lambda: len({message.key() for message in writer.read("typed.out.shops")}), 4)

    writer.send("filler", [(None, "x" * 1000)] * 300)
    time.sleep(15)  # The lane learns its backlog periodically. The assertions below fail if it has not paused.
    changes, shops = typed_rows(writer, "in.stock", "out.shops")

    add_portion(server, 2)
    eventually("rows in the journals", lambda: typed_rows(writer, "in.from_parquet", "in.from_csv"), [3 * PORTION] * 2)
    eventually("changes in the journal", lambda: typed_rows(writer, "in.stock")[0] >= changes + 2, True)
    time.sleep(3)
    same("rows in the outboxes", outboxes(), [2 * PORTION] * 5)
    same("shops in the outbox", typed_rows(writer, "out.shops"), [shops])


def write(writer):
    with PostgresServer(settings=SERVER_SETTINGS) as server:
        prepare(writer, server)
        add_portion(server, 0)
        stopped = results(server, 1)
        with tempfile.TemporaryDirectory() as scratch, running(writer, *JOB, cwd=scratch):
            upgrade_journals.wait_for_sinks(stopped)

        with failing_sinks(), tempfile.TemporaryDirectory() as scratch, running(writer, *JOB, cwd=scratch):
            build_backlog(writer, server)
        same("rows in the outboxes after the stop", typed_rows(writer, "out.to_parquet", "out.to_csv"), [2 * PORTION] * 2)
        writer.expected["journals"] = {"stopped": stopped, "resumed": results(server, 3)}

    for path in FILES.glob("in/*/*"):
        path.unlink()
    upgrade_journals.check(writer)
