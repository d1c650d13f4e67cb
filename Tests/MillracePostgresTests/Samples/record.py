"""Record the replication streams of a private PostgreSQL server, and its own account of the table after each transaction.

    PYTHONPATH=Tests/EndToEnd .venv/test/bin/python Tests/MillracePostgresTests/Samples/record.py [NAME...]

To add a case, add it to SCENARIOS and record it. The tests read every JSON file in this directory.
"""
import json
import sys
from dataclasses import dataclass, field
from pathlib import Path

import psycopg
from harness.postgres_server import PostgresServer


@dataclass
class Scenario:
    """`setup` creates the table t, and each step is one transaction."""

    setup: str
    # The kind of each captured column, as in CapturedField.Kind
    kinds: dict[str, str]
    steps: list[str]
    key: list[str] = field(default_factory=lambda: ["id"])
    # The SQL for a column's expected value, where to_json of the column has another form
    expected: dict[str, str] = field(default_factory=dict)
    # A last transaction, after which the decoder must ask for a new snapshot
    discontinuity: str | None = None


def utc(column):
    return f"replace(to_json({column}) #>> '{{}}', '+00:00', '') || 'Z'"


SIMPLE = "CREATE TABLE t (id int PRIMARY KEY, v text)"
KINDS = {"id": "number", "v": "text"}
# The server stores a value of this size outside the row, and omits it from updates that keep it.
LARGE = "repeat('x', 2100)"

SCENARIOS = {
    "changes": Scenario(f"{SIMPLE}; CREATE TABLE other (id int PRIMARY KEY)", KINDS, [
        "INSERT INTO t VALUES (1, 'a'), (2, NULL), (3, '')",
        "UPDATE t SET v = 'b' WHERE id = 1; INSERT INTO other VALUES (1); DELETE FROM t WHERE id = 2",
        "UPDATE t SET id = 4 WHERE id = 3",
        "TRUNCATE other",
        "INSERT INTO t VALUES (5, 'kept'); SAVEPOINT s; DELETE FROM t; ROLLBACK TO s",
        "INSERT INTO t VALUES (6, 'gone'); TRUNCATE other, t; INSERT INTO t VALUES (7, 'c')",
        "SELECT pg_replication_origin_create('o'), pg_replication_origin_session_setup('o'); "
        "SELECT pg_replication_origin_xact_setup('0/1', now()); UPDATE t SET v = 'replicated'",
    ]),
    "scalars": Scenario(
        "CREATE TYPE mood AS ENUM ('ok'); CREATE TABLE t (id bigint PRIMARY KEY, v text, n numeric(30, 4), f float8, "
        "b bool, bin bytea, d date, clock time, ts timestamp, tz timestamptz, j jsonb, m mood, u uuid)",
        KINDS | {"n": "number", "f": "number", "b": "boolean", "bin": "bytes", "d": "date", "clock": "timeOfDay",
                 "ts": "timestamp", "tz": "timestamp", "j": "json", "m": "text", "u": "text"},
        [r"""INSERT INTO t VALUES (9223372036854775807, E'q"\\N\t\n\r\b\f\013\001\037 ü😀', 12345678901234567890.1230, 0.1::float8
             + 0.2, true, '\x00ff10ab', '2024-02-29', '22:31:08.5', '2017-11-16 22:31:08.000001', '2017-11-16 14:31:08-08',
             '{"a": [1, "x\ty", null]}', 'ok', 'f79c3e09-677c-4bbd-a479-3f349cb785e7')""",
         r"""INSERT INTO t VALUES (-1, '\N', -0.5, -1e300, false, '', '0001-01-01', '00:00', '1969-12-31 23:59:59',
             '9999-12-31 23:59:59.999999+00', '"text"')""",
         "INSERT INTO t VALUES (0)"],
        expected={"bin": "encode(bin, 'base64')", "ts": utc("ts"), "tz": utc("tz")}),
    "arrays": Scenario(
        "CREATE TABLE t (id int PRIMARY KEY, words text[], grid int[][], flags bool[], days date[], docs jsonb[])",
        {"id": "number", "words": "text[]", "grid": "number[][]", "flags": "boolean[]", "days": "date[]", "docs": "json[]"},
        [r"""INSERT INTO t VALUES (1, ARRAY['a', '', NULL, 'NULL', 'x,{y}', E'"\\ \t'], '{{1,2},{NULL,-4}}', '{t,f}',
             '{2024-01-31}', ARRAY['{"a": "b"}', '1']::jsonb[])""",
         "INSERT INTO t VALUES (2, '[0:1]={a,b}', '{}')"]),
    "large-values": Scenario(
        "CREATE TABLE t (id int PRIMARY KEY, v text, n int); ALTER TABLE t ALTER v SET STORAGE EXTERNAL",
        KINDS | {"n": "number"}, [f"INSERT INTO t VALUES (1, {LARGE}, 0)", "UPDATE t SET n = 1", "UPDATE t SET id = 2"]),
    "large-key": Scenario(
        "CREATE TABLE t (id text PRIMARY KEY, v text); ALTER TABLE t ALTER id SET STORAGE EXTERNAL",
        {"id": "text", "v": "text"}, [f"INSERT INTO t VALUES ({LARGE}, 'a')", "UPDATE t SET v = 'b'"]),
    "identity-full": Scenario(f"{SIMPLE}; ALTER TABLE t REPLICA IDENTITY FULL", KINDS, [
        "INSERT INTO t VALUES (1, 'a'), (2, 'b')", "UPDATE t SET v = NULL", "UPDATE t SET id = 3 WHERE id = 1",
        "DELETE FROM t WHERE id = 2"]),
    "identity-index": Scenario(
        "CREATE TABLE t (skipped int, a text NOT NULL, b text NOT NULL, v text); CREATE UNIQUE INDEX i ON t (b, a); "
        "ALTER TABLE t REPLICA IDENTITY USING INDEX i", {"v": "text", "b": "text", "a": "text"},
        ["INSERT INTO t VALUES (0, 'x,y', 'z', '1'), (0, 'x', 'y,z', '2')", "UPDATE t SET b = 'w' WHERE v = '1'",
         "DELETE FROM t WHERE v = '2'"], key=["a", "b"]),
    "partitions": Scenario(
        f"{SIMPLE} PARTITION BY RANGE (id); CREATE TABLE low PARTITION OF t FOR VALUES FROM (0) TO (10); "
        "CREATE TABLE high (v text, id int NOT NULL); ALTER TABLE t ATTACH PARTITION high DEFAULT", KINDS,
        ["INSERT INTO t VALUES (1, 'a'), (11, 'b')", "UPDATE t SET id = 12 WHERE id = 1", "DELETE FROM high WHERE id = 11"]),
    "dropped-column": Scenario("CREATE TABLE t (id int PRIMARY KEY, skipped int, v text)", KINDS, [
        "INSERT INTO t VALUES (1, 0, 'a')", "ALTER TABLE t DROP skipped; INSERT INTO t VALUES (2, 'b')",
        "ALTER TABLE t ADD more int; INSERT INTO t VALUES (3, 'c', 0)"],
        discontinuity="ALTER TABLE t DROP v; INSERT INTO t VALUES (4)"),
    "changed-type": Scenario(SIMPLE, KINDS, ["INSERT INTO t VALUES (1, '1')"],
                             discontinuity="ALTER TABLE t ALTER v TYPE int USING v::int; INSERT INTO t VALUES (2, 2)"),
    "changed-key": Scenario(SIMPLE, KINDS, ["INSERT INTO t VALUES (1, 'a')"],
                            discontinuity="ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (v); DELETE FROM t"),
}
# As in PostgresSource.connect
SETTINGS = {"DateStyle": "ISO", "TimeZone": "UTC", "extra_float_digits": "3", "bytea_output": "hex",
            "wal_level": "logical", "track_commit_timestamp": "on", "autovacuum": "off"}


def received(stream, end):
    """The messages up to the first keepalive at or after a position."""
    messages = []
    while True:
        message = bytes(stream.get_copy_data(0)[1])
        messages.append(message.hex())
        if message[:1] == b"k" and int.from_bytes(message[1:9]) >= end:
            # The server sends its next keepalive only after a response.
            stream.put_copy_data(b"r" + message[1:9] * 3 + bytes(9))
            stream.flush()
            return messages


def transaction(server, stream, statements):
    with server.connect() as connection, connection.transaction():
        connection.execute(statements)
        xid, = connection.execute("SELECT pg_current_xact_id()::xid::text").fetchone()
    (time, end), = server.execute(f"SELECT floor(extract(epoch FROM pg_xact_commit_timestamp('{xid}')) * 1000)::bigint, "
                                  "(pg_current_wal_flush_lsn() - '0/0')::bigint")
    return {"sql": statements, "time": time, "end": end, "messages": received(stream, end)}


def record(server, scenario):
    server.execute(f"DROP SCHEMA public CASCADE; CREATE SCHEMA public; {scenario.setup}")
    (table,), = server.execute("SELECT 't'::regclass::oid")
    types = {name: rest for name, *rest in server.execute(
        f"SELECT attname, format_type(atttypid, NULL), atttypid FROM pg_attribute WHERE attrelid = {table}")}
    result = {"server": server.execute("SHOW server_version")[0][0], "table": table, "key": scenario.key, "steps": [],
              "columns": [{"name": name, "kind": kind, "type": types[name][0], "typeID": types[name][1]}
                          for name, kind in scenario.kinds.items()]}
    values = ", ".join(f"{scenario.expected.get(name, name)} AS {name}" for name in scenario.kinds)
    with psycopg.connect(server.url, replication="database", autocommit=True) as replication:
        stream = replication.pgconn
        stream.exec_(f"CREATE_REPLICATION_SLOT s{table} TEMPORARY LOGICAL pgoutput".encode())
        started = stream.exec_(f"START_REPLICATION SLOT s{table} LOGICAL 0/0 (proto_version '1', publication_names 'p')".encode())
        assert started.status == psycopg.pq.ExecStatus.COPY_BOTH, started.error_message
        for statements in scenario.steps:
            step = transaction(server, stream, statements)
            step["rows"] = [row for row, in server.execute(f"SELECT to_json(r)::text FROM (SELECT {values} FROM t) r")]
            result["steps"].append(step)
        with server.connect() as connection:
            with connection.cursor().copy(f"COPY (SELECT {', '.join(scenario.kinds)} FROM t) TO STDOUT") as copy:
                result["copy"] = [bytes(line).decode() for line in copy]
        if scenario.discontinuity:
            result["discontinuity"] = transaction(server, stream, scenario.discontinuity)
        replication.close()
    return result


if __name__ == "__main__":
    with PostgresServer(settings=SETTINGS) as postgres:
        postgres.execute("CREATE PUBLICATION p FOR ALL TABLES WITH (publish_via_partition_root)")
        for name in sys.argv[1:] or SCENARIOS:
            text = json.dumps(record(postgres, SCENARIOS[name]), indent=1)
            Path(__file__).with_name(f"{name}.json").write_text(text + "\n")
