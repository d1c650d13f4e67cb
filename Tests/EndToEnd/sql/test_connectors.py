"""SQL tables read and write topics, files, sockets, dashboards, databases, Kinesis and S3."""
import base64
import gzip
import json
import random
import re
import socket
import sqlite3
import struct
import subprocess
import threading
import time
from collections import Counter
from contextlib import closing, contextmanager
from datetime import date, datetime
from decimal import Decimal

import duckdb
import pytest
from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import ConfigResource
from harness.postgres_server import PostgresServer

from sql.sql_support import SQLClient, difference

pytestmark = pytest.mark.core

MODES = [("1", {}), ("3", {"MILLRACE_SQL_REPLAY": "20,4"})]
JSON, UPSERT = {"format": "json"}, {"key.format": "json", "value.format": "json"}


def table(name, columns, connector, settings=None, partitioned=""):
    """By default, `name` is also the topic, or the path in the working directory."""
    defaults = {"topic": name} if "kafka" in connector else {"path": name} if connector == "filesystem" else {}
    pairs = ", ".join(f"'{key}' = '{value}'" for key, value in {"connector": connector, **defaults, **(settings or {})}.items())
    return f"CREATE TABLE {name} ({columns}) {partitioned and f'PARTITIONED BY ({partitioned})'} WITH ({pairs});\n"


def check(sql, script, expected, *flags, env=None):
    problem = difference([row.values() for row in sql.rows(script, *flags, env=env)], expected)
    assert not problem, f"{problem}\n{script}"


def execute(sql, script, *flags, env=None):
    result = sql.run(script, "--bounded", *flags, env=env)
    assert result.returncode == 0, (result.stderr, script)
    return result


def fails(sql, script, *texts, flags=("--bounded",)):
    result = sql.run(script, *flags)
    assert result.returncode == 1 and all(text in result.stderr for text in texts), (result.returncode, result.stderr, script)
    return result.stderr


def records(sql, topic):
    consumer = Consumer({"bootstrap.servers": sql.bootstrap, "group.id": "check", "enable.partition.eof": True,
                         "enable.auto.commit": False, "fetch.wait.max.ms": 5})
    partitions = consumer.list_topics(topic, 30).topics[topic].partitions
    consumer.assign([TopicPartition(topic, partition, 0) for partition in partitions])
    found, unfinished = [], len(partitions)
    while unfinished:
        message = consumer.poll(30)
        assert message is not None and (not message.error() or message.error().code() == KafkaError._PARTITION_EOF)
        if message.error():
            unfinished -= 1
        else:
            found.append(message)
    consumer.close()
    return found


def compacted(sql, topic):
    latest = {message.key(): message.value() for message in records(sql, topic)}
    return {key: json.loads(value) for key, value in latest.items() if value is not None}


@contextmanager
def following(sql, script):
    """Run a query until the block ends."""
    command = [sql.program, "sql", "-b", sql.bootstrap, "-o", "json", script]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stdin=subprocess.DEVNULL, text=True) as process:
        timer = threading.Timer(60, process.kill)
        timer.start()
        try:
            yield process.stdout
        finally:
            timer.cancel()
            process.kill()


COLUMNS = ("id INT, big BIGINT, ok BOOLEAN, f FLOAT, d DOUBLE, price DECIMAL(9, 2), wide DECIMAL(38, 4), s STRING, b BYTES, "
           "dt DATE, ts TIMESTAMP(6), tz TIMESTAMP_LTZ(3)")
NESTED = COLUMNS + ", r ROW<x INT, y ARRAY<STRING>>, m MAP<STRING, ARRAY<DOUBLE>>"
TEXT, BINARY = 'a "b",\tc\\\nü😀', bytes(range(256))
FULL = {"id": 1, "big": -2**63, "ok": True, "f": Decimal("1.5"), "d": Decimal("-0.25"), "price": Decimal("-12.34"),
        "wide": Decimal("-1234567890123456789012345678901234.5678"), "s": TEXT, "b": base64.b64encode(BINARY).decode(),
        "dt": "1969-12-31", "ts": "2013-02-08T10:00:00.123456", "tz": "2013-02-08T10:00:00Z",
        "r": {"x": 7, "y": ["p", None]}, "m": {"k": [Decimal("2.5")], "": None}}
ROWS = [FULL, {**dict.fromkeys(FULL), "id": 2, "s": ""}, {**dict.fromkeys(FULL), "id": 3, "d": "NaN", "wide": Decimal(1)}]
FLAT = [dict(list(row.items())[:-2]) for row in ROWS]
NAMES = ", ".join(FLAT[0])
TYPED = table("typed", NESTED, "kafka", JSON)


def generate_changes():
    """Pairs of an item and its owner. None deletes the item."""
    rng = random.Random(1)
    return [(rng.randrange(40), None if rng.random() < 0.2 else rng.randrange(12)) for _ in range(600)]


CHANGES = generate_changes()
OWNERS = {item: owner for item, owner in dict(CHANGES).items() if owner is not None}
ITEMS = table("items", "item INT, owner INT, PRIMARY KEY (item) NOT ENFORCED", "upsert-kafka", UPSERT)
COUNTS = Counter(OWNERS.values())


def with_topics(sql):
    sql.topic("typed", [(None, json.dumps(row, default=str).encode()) for row in ROWS])
    sql.topic("items", [(json.dumps({"item": item}), None if owner is None else {"item": item, "owner": owner})
                        for item, owner in CHANGES], partitions=3, batch=10)
    return sql


@pytest.fixture(scope="module")
def sql(sql):
    return with_topics(sql)


@pytest.fixture
def sql_with_worker(cluster, directory):
    """The worker runs jobs as another user, who can write to the working directory."""
    shared = directory / "shared"
    shared.mkdir()
    shared.chmod(0o777)
    return with_topics(SQLClient(cluster(workers=1), shared))


def by_id(sql, script):
    return sorted(sql.rows(script), key=lambda row: row["id"])


def test_every_type_survives_each_format(sql):
    assert by_id(sql, TYPED + "SELECT * FROM typed") == ROWS
    check(sql, TYPED + "SELECT r.x, r.y[1], id FROM typed", [(7, "p", 1), (None, None, 2), (None, None, 3)])

    copies = [("json_topic", NESTED, "kafka", JSON), ("json_files", NESTED, "filesystem", JSON),
              ("csv_topic", COLUMNS, "kafka", {"format": "csv", "csv.field-delimiter": "\\t"}),
              ("csv_files", COLUMNS, "filesystem", {"format": "csv", "csv.null-literal": "n/a"})]
    declarations = TYPED + "".join(table(*copy) for copy in copies)
    inserts = "".join(f"INSERT INTO {name} SELECT {'*' if 'json' in name else NAMES} FROM typed;" for name, *_ in copies)
    execute(sql, declarations + f"EXECUTE STATEMENT SET BEGIN {inserts} END")
    for name, *_ in copies:
        assert by_id(sql, declarations + f"SELECT * FROM {name}") == (ROWS if "json" in name else FLAT), name

    written = [json.loads(message.value()) for message in records(sql, "json_topic")]
    assert [row["ts"] for row in written if row["id"] == 1] == ["2013-02-08 10:00:00.123456"]


def test_duckdb_reads_partitioned_parquet(sql):
    execute(sql, TYPED + table("lake", NESTED, "filesystem", {"format": "parquet"}, "id")
            + "INSERT INTO lake SELECT * FROM typed")
    found = duckdb.sql(f"SELECT big, ok, f, d, price, wide, s, b, dt, ts, epoch(tz), r->>'x' "
                       f"FROM read_parquet('{sql.dir}/lake/*/*.parquet', hive_partitioning = true) ORDER BY id").fetchall()
    assert found[0] == (-2**63, True, 1.5, -0.25, FULL["price"], FULL["wide"], TEXT, BINARY, date(1969, 12, 31),
                        datetime(2013, 2, 8, 10, 0, 0, 123456), 1360317600, "7"), found[0]
    assert found[1] == (None,) * 6 + ("",) + (None,) * 5 and found[2][5] == 1 and len(found) == 3, found


def test_bad_records_stop_or_are_ignored(sql):
    sql.topic("dirty", [(None, value) for value in [{"n": 1, "t": {"a": [1]}}, {"n": 1.5, "t": 2}, b'{"n":', None, {"n": "4"},
                                                    {"n": 2**31}, b'{"t":"x","n":1e2}']])
    fails(sql, table("dirty", "n INT", "kafka", JSON) + "SELECT * FROM dirty", "dirty-0@1", "'n'", "fraction")

    lenient = table("dirty", "n INT, t STRING", "kafka", {**JSON, "json.ignore-parse-errors": "true"})
    check(sql, lenient + "SELECT * FROM dirty", [(1, '{"a":[1]}'), (None, "2"), (4, None), (None, None), (100, "x")])
    fails(sql, lenient + "SELECT 1 / (n - 4) FROM dirty", "dirty-0@4", "division by zero")
    fails(sql, lenient + table("strict", "n INT NOT NULL", "kafka", JSON) + "INSERT INTO strict SELECT n FROM dirty",
          "dirty-0@1", "NOT NULL")


def test_inference_finds_types(sql):
    sql.topic("guess", [(None, {"i": 1, "f": 1, "t": "2024-01-01 00:00:00", "z": "2024-01-01T01:00:00+01:00", "mixed": 1}),
                        (None, {"f": 0.5, "o": {"a`b": [True]}, "mixed": "x", "none": None, "day": "2024-01-01"})], partitions=2)
    text = execute(sql, "SHOW CREATE TABLE guess").stdout
    for column in ["`i` BIGINT", "`f` DOUBLE", "`t` TIMESTAMP(3)", "`z` TIMESTAMP_LTZ(3)", "`mixed` STRING", "`none` STRING",
                   "`o` ROW<`a``b` ARRAY<BOOLEAN>>", "`day` STRING"]:
        assert column in text, text
    check(sql, "SELECT z, mixed, `$rowtime` IS NULL FROM guess", [("2024-01-01T00:00:00Z", "1", False), (None, "x", False)])

    sql.topic("lines", [(None, b"to be"), (None, b"42")])
    assert sql.rows("SELECT * FROM lines") == [{"value": "to be"}, {"value": "42"}]


def test_keys_metadata_and_start_positions(sql):
    sql.topic("keyed", [])
    producer, start = Producer({"bootstrap.servers": sql.bootstrap}), int(time.time()) * 1000
    for number in range(4):
        producer.produce("keyed", f"{number},1;2", struct.pack(">i", -number), timestamp=start + number, headers={"h": b"v"})
    assert producer.flush(30) == 0
    columns = ("k INT, v INT, a ARRAY<INT>, at BIGINT METADATA FROM 'timestamp', h MAP<STRING, STRING> METADATA FROM 'headers', "
               "`offset` BIGINT METADATA VIRTUAL, topic STRING METADATA VIRTUAL")
    settings = {"key.format": "raw", "key.fields": "k", "value.format": "csv", "value.fields-include": "EXCEPT_KEY"}
    for mode, value, first in [("timestamp", {"scan.startup.timestamp-millis": start + 2}, 2), ("latest-offset", {}, 4),
                               ("specific-offsets", {"scan.startup.specific-offsets": "partition:0,offset:1"}, 1)]:
        check(sql, table("keyed", columns, "kafka", {**settings, "scan.startup.mode": mode, **value})
              + "SELECT k, v, a[2], at, h['h'], `offset`, topic FROM keyed",
              [(-n, n, 2, start + n, "v", n, "keyed") for n in range(first, 4)])
    execute(sql, table("keyed", columns, "kafka", settings) + table("rekeyed", columns, "kafka", settings)
            + "INSERT INTO rekeyed SELECT k, v, a, at, h FROM keyed")
    copy, original = ([(m.key(), m.value(), m.timestamp(), m.headers()) for m in records(sql, name)]
                      for name in ["rekeyed", "keyed"])
    assert sorted(copy) == sorted(original), copy
    check(sql, table("two", "v STRING", "kafka", {"topic": "keyed;rekeyed", "format": "raw"})
          + "SELECT COUNT(*) FROM two", [(8,)])


def test_upserts_converge(sql):
    # The second sink's key is not that of the last shuffle, so its rows move between lanes.
    tops = {max(item for item in OWNERS if OWNERS[item] == owner): owner for owner in COUNTS}
    for lanes, env in MODES:
        check(sql, ITEMS + "SELECT owner FROM items", [(owner,) for owner in OWNERS.values()], "--lanes", lanes, env=env)
        sinks = [table(f"{name}{lanes}", "k INT, v BIGINT, PRIMARY KEY (k) NOT ENFORCED", "upsert-kafka", UPSERT)
                 for name in ["counts", "tops"]] + [table(f"final{lanes}", "k INT, v BIGINT", "kafka", JSON)]
        execute(sql, ITEMS + "".join(sinks) + f"""EXECUTE STATEMENT SET BEGIN
            INSERT INTO counts{lanes} SELECT owner, COUNT(*) FROM items GROUP BY owner;
            INSERT INTO tops{lanes} SELECT MAX(item), owner FROM items GROUP BY owner;
            INSERT INTO final{lanes} SELECT 0, owner FROM items; END""", "--lanes", lanes, env=env)
        for name, expected in [("counts", COUNTS), ("tops", tops)]:
            assert compacted(sql, name + lanes) == {b'{"k":%d}' % k: {"k": k, "v": v} for k, v in expected.items()}, name
        assert Counter(json.loads(message.value())["v"] for message in records(sql, f"final{lanes}")) == COUNTS

    resource = ConfigResource("topic", "counts1")
    assert sql.cluster.admin.describe_configs([resource])[resource].result(30)["cleanup.policy"].value == "compact"


def test_refusal_of_updates_has_a_working_declaration(sql):
    insert = "INSERT INTO totals SELECT owner, COUNT(*) FROM items GROUP BY owner"
    error = fails(sql, ITEMS + table("totals", "owner INT, n BIGINT", "kafka", JSON) + insert, "append-only", flags=())
    execute(sql, ITEMS + re.search(r"CREATE TABLE .*'json'\)", error)[0] + ";" + insert)
    assert {row["owner"]: row["n"] for row in compacted(sql, "totals").values()} == COUNTS


def test_csv_files_in_many_dialects(sql):
    files = {"plain.csv": b'1,"a,b",2.5\n', "excel.csv": b'\xef\xbb\xbfName;ID;Amount\r\n"x\r\n""y""";2;\r\n',
             "tabs.csv.gz": gzip.compress(b"3\tc\t1e1\n\n"), "bars.csv": "id|name|other\n4|ü|x".encode()}
    (sql.dir / "sales/city=New%20York").mkdir(parents=True)
    for name, content in files.items():
        (sql.dir / "sales/city=New%20York" / name).write_bytes(content)
    columns = "id INT, name STRING, amount DOUBLE"
    check(sql, table("sales", columns + ", city STRING, f STRING METADATA FROM 'file.name'",
                     "filesystem", {"format": "csv"}, "city") + "SELECT * FROM sales",
          [(1, "a,b", 2.5, "New York", "plain.csv"), (2, 'x\r\n"y"', None, "New York", "excel.csv"),
           (3, "c", 10.0, "New York", "tabs.csv.gz"), (4, "ü", None, "New York", "bars.csv")])

    (sql.dir / "bad.csv").write_text("# note\n1,a,1\nx,b,2\n3,c\n")
    settings = {"path": f"file://{sql.dir}/bad.csv", "format": "csv", "csv.allow-comments": "true"}
    fails(sql, table("t", columns, "filesystem", settings) + "SELECT name FROM t", "bad.csv:4", "expected 3 fields")
    check(sql, table("t", columns, "filesystem", {**settings, "csv.ignore-parse-errors": "true"}) + "SELECT id, name FROM t",
          [(1, "a"), (None, "b")])


def test_invalid_options_are_explained(sql):
    fails(sql, "CREATE TABLE t (a INT) WITH ('connector' = 'kafka', 'format' = 'json',\n  'topik' = 't')", ":2:3:", "'topic'")
    fails(sql, table("t", "a INT", "kafka", {"format": "avro"}), "Avro", "not supported")
    fails(sql, table("t", "a INT", "upsert-kafka", UPSERT), "PRIMARY KEY")
    for settings in [{"url": "jdbc:postgresql://db.invalid/x", "password": "hunter2"},
                     {"url": "jdbc:postgresql://db.invalid/x?password=hunter2"}]:
        assert "hunter2" not in fails(sql, table("t", "a INT", "jdbc", {"table-name": "t", **settings}), "${secret:NAME}")
    for key in ["properties.sasl.jaas.config", "properties.ssl.key.password"]:
        assert "hunter2" not in fails(sql, table("t", "a INT", "kafka", {"format": "json", key: "hunter2"}), key, "credentials")

    result = execute(sql, table("t", "a INT", "blackhole", {"sink.parallelism": 2}) + "INSERT INTO t SELECT 1")
    assert "sink.parallelism" in result.stderr


def test_socket_to_print(sql):
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(30)
        script = (table("words", "w STRING", "socket", {"hostname": "127.0.0.1", "port": server.getsockname()[1]})
                  + table("shown", "w STRING, n BIGINT", "print", {"print-identifier": "p"})
                  + "INSERT INTO shown SELECT w, COUNT(*) FROM words GROUP BY w")
        with following(sql, script) as output, server.accept()[0] as connection:
            connection.sendall(b"a\x1b\r\n")
            first = output.readline()
            assert re.fullmatch(r"p> \+I\[a\\\S+, 1\]\n", first), first
            connection.sendall(b"a\x1b\n")
            assert [output.readline(), output.readline()] == [first.replace("+I", "-D"), first.replace(" 1]", " 2]")]


def test_dashboard_panels(sql):
    panels = {"leaders": ("owner INT, n BIGINT", "top"), "total": ("n BIGINT", "number"),
              "listing": ("owner INT, n BIGINT", "table"), "trend": ("t TIMESTAMP(3), n INT", "series"),
              "points": ("x INT, y DOUBLE", "scatter")}
    execute(sql, "SET 'pipeline.name' = 'shop';" + ITEMS + TYPED
        + "".join(table(name, columns, "dashboard", {"dashboard": "d", "panel": kind})
                  for name, (columns, kind) in panels.items())
        + """EXECUTE STATEMENT SET BEGIN INSERT INTO leaders SELECT owner, COUNT(*) FROM items GROUP BY owner;
        INSERT INTO listing SELECT owner, COUNT(*) FROM items GROUP BY owner; INSERT INTO total SELECT COUNT(*) FROM items;
        INSERT INTO trend SELECT ts, id FROM typed WHERE id = 1; INSERT INTO points SELECT id, d FROM typed WHERE id = 1; END""",
        "--lanes", "2")

    rows = {name: {} for name in panels}
    for key, value in compacted(sql, "shop.dashboard").items():
        if len(path := json.loads(key)) == 3:
            rows[path[1]][path[2]] = value
    assert sorted(rows["leaders"].values()) == sorted(COUNTS.values())[-10:], rows
    assert rows["listing"] == {str(owner): {"owner": owner, "n": n} for owner, n in COUNTS.items()}, rows
    assert rows["total"] == {"": len(OWNERS)} and rows["trend"] == {"1360317600123": 1}, rows
    assert list(rows["points"].values()) == [{"x": 1, "y": -0.25}], rows


def test_sqlite_appends_upserts_and_lookups(sql):
    def declared(name, columns):
        return table(name, columns, "jdbc", {"url": f"jdbc:sqlite:{sql.dir}/sql.db", "table-name": name})

    with closing(sqlite3.connect(sql.dir / "sql.db", isolation_level=None)) as database:
        database.execute("CREATE TABLE owners (item INTEGER PRIMARY KEY, owner)")
        script = TYPED + declared("copied", NESTED) + "INSERT INTO copied SELECT * FROM typed"
        database.execute(re.search(r"CREATE TABLE .*\)", fails(sql, script, "does not exist"))[0])
        execute(sql, script + " WHERE id < 3")
        found = database.execute("SELECT big, ok, d, price, wide, s, b, dt, ts, unixepoch(tz), r ->> 'x' "
                                 "FROM copied ORDER BY id").fetchall()
        assert found == [(-2**63, 1, -0.25, -12.34, str(FULL["wide"]), TEXT, BINARY, "1969-12-31",
                          "2013-02-08 10:00:00.123456", 1360317600, 7), (None,) * 5 + ("",) + (None,) * 5], found
        fails(sql, script, "NaN", "TEXT column")
        execute(sql, ITEMS + declared("owners", "item INT, owner INT, PRIMARY KEY (item) NOT ENFORCED")
            + "INSERT INTO owners SELECT * FROM items", env=MODES[1][1])
        assert dict(database.execute("SELECT * FROM owners")) == OWNERS

    lookup = (table("typed", "id INT, s STRING, now AS PROCTIME()", "kafka", JSON)
              + declared("copied", "s STRING, ok BOOLEAN, price DECIMAL(9, 2)")
              + "SELECT t.id, c.ok, c.price FROM typed t JOIN copied FOR SYSTEM_TIME AS OF t.now AS c ON c.s = t.s")
    assert sorted({tuple(row.values()) for row in sql.rows(lookup)}) == [(1, True, FULL["price"]), (2, None, None)]


@pytest.mark.slow
def test_postgres_appends_and_upserts(sql):
    (sql.dir / "secrets").mkdir(exist_ok=True)
    (sql.dir / "secrets/pg").write_text("dummy-password")
    env = {"MILLRACE_SECRETS_DIR": str(sql.dir / "secrets")}
    with PostgresServer(password="dummy-password") as server:
        settings = {"url": f"jdbc:postgresql://127.0.0.1:{server.port}/postgres", "username": server.USER,
                    "password": "${secret:pg}"}
        script = TYPED + table("t", NESTED, "jdbc", {**settings, "table-name": "copied"}) + "INSERT INTO t SELECT * FROM typed"
        server.execute(re.search(r"CREATE TABLE .*\)", sql.run(script, "--bounded", env=env).stderr)[0])
        execute(sql, script, env=env)
        found = server.execute("SELECT big, ok, wide, s, b, dt, ts, extract(epoch FROM tz), r FROM copied ORDER BY id")
        assert found[0] == (-2**63, True, FULL["wide"], TEXT, BINARY, date(1969, 12, 31),
                            datetime(2013, 2, 8, 10, 0, 0, 123456), 1360317600, FULL["r"]), found
        assert found[1] == (None,) * 3 + ("",) + (None,) * 5 and len(found) == 3, found
        for lanes, mode in MODES:
            server.execute(f"CREATE TABLE owners{lanes} (item int PRIMARY KEY, owner int)")
            execute(sql, ITEMS + table("owners", "item INT, owner INT, PRIMARY KEY (item) NOT ENFORCED", "jdbc",
                              {**settings, "table-name": f"owners{lanes}"})
                + "INSERT INTO owners SELECT * FROM items", "--lanes", lanes, env={**env, **mode})
            assert dict(server.execute(f"SELECT * FROM owners{lanes}")) == OWNERS


@pytest.mark.slow
def test_expired_rows_do_not_return_to_an_upsert_sink(sql):
    sql.topic("ttl_in", [])
    sql.topic("ttl_out", [])
    producer = Producer({"bootstrap.servers": sql.bootstrap})

    def write(value, expected):
        producer.produce("ttl_in", json.dumps({"k": 1, "v": value}), '{"k": 1}')
        assert producer.flush(30) == 0
        deadline = time.monotonic() + 30
        while (found := [row["v"] for row in compacted(sql, "ttl_out").values()]) != expected:
            assert time.monotonic() < deadline, found

    tables = [table(name, f"k {kind}, v INT, PRIMARY KEY (k) NOT ENFORCED", "upsert-kafka", UPSERT)
              for name, kind in [("ttl_in", "INT"), ("ttl_out", "STRING")]]
    with following(sql, "SET 'table.exec.state.ttl' = '3 s';" + "".join(tables)
                   + "INSERT INTO ttl_out SELECT CAST(k AS STRING), v FROM ttl_in WHERE v < 10"):
        write(1, [1])
        time.sleep(5)
        write(2, [2])
        write(20, [])


@pytest.mark.slow
def test_damaged_records_never_crash_the_query(sql):
    rng = random.Random(1)

    def damaged(original):
        data = bytearray(original)
        for _ in range(rng.randrange(4)):
            start = rng.randrange(len(data) + 1)
            data[start:start + rng.choice([0, 1, 1, 9])] = rng.choice(
                [b"", b'"', b",", b";", b"9" * 25, b"e400", b"-", b"\xff", b"\\ud800", b"[]", b"{}", b"null", b".",
                 b"=", b"+99:99"])
        return bytes(data)

    line = b'1,-9223372036854775808,true,1.5,2e3,12.34,5.6,"a""b",AAEC,1969-12-31,9999-12-31 23:59:59.9,0000-01-01T00:00:00Z'
    for name, columns, original in [("json", NESTED, json.dumps({**FULL, "b": "AAEC"}, default=float).encode()),
                                    ("csv", COLUMNS, line)]:
        sql.topic(f"damaged_{name}", [(None, damaged(original)) for _ in range(20_000)])
        declaration = table(f"damaged_{name}", columns, "kafka", {"format": name, f"{name}.ignore-parse-errors": "true"})
        output = execute(sql, declaration + f"SELECT * FROM damaged_{name}", "-o", "json").stdout
        assert 5000 < len([json.loads(row) for row in output.split("\n")[:-1]]) < 20_000
    execute(sql, "SHOW CREATE TABLE damaged_json")


@pytest.mark.slow
def test_submitted_job_follows_files_and_upserts(sql_with_worker):
    sql, shared = sql_with_worker, sql_with_worker.dir
    (shared / "in").mkdir()
    (shared / "in/1.csv").write_text("owner,name\n" + "".join(f"{owner},n{owner % 5}\n" for owner in range(12)))
    (shared / "named.sql").write_text(
        ITEMS + table("names", "owner INT, name STRING", "filesystem", {"path": shared / "in", "format": "csv"})
        + table("named", "item INT, name STRING, PRIMARY KEY (item) NOT ENFORCED", "upsert-kafka", UPSERT)
        + table("archive", "name STRING", "filesystem",
                {"path": shared / "out", "format": "parquet", "sink.rolling-policy.rollover-interval": "100 ms"})
        + table("shown", "n BIGINT", "print") + table("panel", "n BIGINT", "dashboard", {"panel": "number"})
        + """EXECUTE STATEMENT SET BEGIN INSERT INTO named SELECT item, name FROM items i JOIN names n ON i.owner = n.owner;
        INSERT INTO archive SELECT name FROM names; INSERT INTO shown SELECT COUNT(*) FROM names;
        INSERT INTO panel SELECT COUNT(*) FROM items; END""")

    def job(*words):
        result = subprocess.run([sql.program, "job", words[0], "-b", sql.bootstrap, *words[1:]], text=True,
                                capture_output=True, timeout=120, check=False)
        assert result.returncode == 0, result
        return result.stdout + result.stderr

    def is_complete():
        return (list(shared.glob("out/*.parquet")) and "+I[12]" in job("logs", "named")
                and compacted(sql, "named.dashboard").get(b'["panel","panel",""]') == len(OWNERS)
                and {row["item"]: row["name"] for row in compacted(sql, "named").values()}
                == {item: f"n{owner % 5}" for item, owner in OWNERS.items()})

    job("submit", shared / "named.sql", "--", "--lanes", "2")
    deadline = time.monotonic() + 60
    while not is_complete():
        assert time.monotonic() < deadline, job("logs", "named")
        time.sleep(0.2)
    assert duckdb.sql(f"SELECT COUNT(*) FROM '{shared}/out/*.parquet'").fetchall() == [(12,)]
    job("cancel", "named")


@pytest.mark.slow
def test_dead_letters_of_typed_rows_are_json(sql_with_worker):
    sql, shared = sql_with_worker, sql_with_worker.dir
    # The lane refuses the first row, and the sink the second.
    (shared / "in.csv").write_text("n,p\nx,a\n2,__HIVE_DEFAULT_PARTITION__\n")
    (shared / "letters.sql").write_text(
        "SET 'pipeline.bad-records' = 'dead-letter';"
        + table("a", "n INT, p STRING", "filesystem", {"path": shared / "in.csv", "format": "csv"})
        + table("b", "n INT, p STRING", "filesystem",
                {"path": shared / "out", "format": "parquet", "sink.rolling-policy.rollover-interval": "100 ms"}, "p")
        + "INSERT INTO b SELECT * FROM a")
    job = [sql.program, "job", "-b", sql.bootstrap]
    subprocess.run([*job, "submit", shared / "letters.sql"], timeout=120, check=True)
    deadline = time.monotonic() + 60
    while len(letters := records(sql, "letters.errors")) < 2:
        assert time.monotonic() < deadline, letters
        time.sleep(0.2)
    assert sorted(letter.value() for letter in letters) == [b'{"n":"x","p":"a"}', b'{"n":2,"p":"__HIVE_DEFAULT_PARTITION__"}']
    assert {record.value()[0] for topic in ("letters.in.a", "letters.out.b") for record in records(sql, topic)} == {0xF5}
    subprocess.run([*job, "cancel", "letters"], timeout=120, check=True)


@pytest.mark.slow
def test_kinesis_and_s3_round_trips(sql):
    from harness.moto_server import Moto  # slow to import

    with Moto() as moto:
        env = {"MILLRACE_SECRETS_DIR": str(moto.write_secrets(sql.dir / "secrets"))}
        kinesis, aws = moto.client("kinesis"), {"aws.endpoint": moto.endpoint, **JSON}
        kinesis.create_stream(StreamName="events", ShardCount=1)
        moto.client("s3").create_bucket(Bucket="bucket")
        for declaration in [table("t", NESTED, "kinesis", {"stream": "events", **aws}, "id, ok"),
                            table("t", NESTED, "filesystem", {"path": "s3://bucket/t", **aws}, "id"),
                            table("t", NESTED, "filesystem", {"path": "s3://bucket/p", **aws, "format": "parquet"}, "id")]:
            execute(sql, TYPED + declaration + "INSERT INTO t SELECT * FROM typed", env=env)
            assert sql.rows(declaration + "SELECT * FROM t ORDER BY id", env=env) == ROWS
        iterator = kinesis.get_shard_iterator(StreamName="events", ShardId="shardId-000000000000",
                                              ShardIteratorType="TRIM_HORIZON")
        keys = [record["PartitionKey"] for record in kinesis.get_records(ShardIterator=iterator["ShardIterator"])["Records"]]
        assert keys == ["1|true", "2|null", "3|null"], keys
