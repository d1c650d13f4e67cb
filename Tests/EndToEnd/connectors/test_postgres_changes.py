"""Change data capture from a real PostgreSQL server: values and refusals in the shell, and recovery in a Swift job."""
import base64
import contextlib
import json
import os
import random
import re
import select
import socket
import socketserver
import subprocess
import threading
import time

import pytest
from confluent_kafka.admin import NewTopic

from connectors.database_jobs import HOSTILE_TEXT, read_topics, wait
from harness.postgres_server import PostgresServer
from harness.waiting import wait_for_value, wait_until

# None of these defaults may affect a value.
UNUSUAL_DEFAULTS = {"fsync": "off", "DateStyle": "German", "TimeZone": "Asia/Kolkata", "bytea_output": "escape",
                    "extra_float_digits": "0"}
# It cannot be compressed, so the server stores it outside the row.
LARGE = base64.b64encode(os.urandom(30_000)).decode()
# The type and the text in PostgreSQL, the declared type, and the JSON that the shell prints.
VALUES = [
    ("bigint", "-9223372036854775808", "BIGINT", -2**63), ("boolean", "true", "BOOLEAN", True),
    ("numeric(9, 2)", "-12.25", "DECIMAL(9, 2)", -12.25), ("float8", "0.30000000000000004", "DOUBLE", 0.1 + 0.2),
    ("float8", "-Infinity", "DOUBLE", "-Infinity"), ("real", "1e30", "FLOAT", 1e30), ("bytea", "\\x00ff5c", "BYTES", "AP9c"),
    ("date", "1969-02-03", "DATE", "1969-02-03"), ("date", "infinity", "DATE", "9999-12-31"),
    ("time", "01:02:03.456", "TIME(3)", "01:02:03.456"), ("text", "", "STRING", ""),
    ("timestamp", "2026-02-03 04:05:06.123456", "TIMESTAMP(6)", "2026-02-03T04:05:06.123456"),
    ("timestamptz", "2026-02-03 04:05:06.789+02", "TIMESTAMP_LTZ(3)", "2026-02-03T02:05:06.789Z"),
    ("json", '{"a":\t[1,\n2]}', "ROW<a ARRAY<INT>>", {"a": [1, 2]}), ("jsonb", '{"a":1}', "STRING", '{"a": 1}'),
    ("text[]", '{a,NULL,"NULL","b,\\"}",""}', "ARRAY<STRING>", ["a", None, "NULL", 'b,"}', ""]),
    ("int[]", "[0:1][1:1]={{1},{2}}", "ARRAY<ARRAY<INT>>", [[1], [2]]), ("int[]", "{}", "ARRAY<INT>", []),
    ("money", "-1234567.05", "DECIMAL(12, 2)", -1234567.05), ("money[]", "{0.5,1000}", "ARRAY<DECIMAL(9, 2)>", [0.5, 1000]),
    ("numeric", "5.00", "INT", 5), ("numeric", "1.255", "DECIMAL(4, 2)", 1.26), ("int", "3", "DOUBLE", 3),
    ("timestamp", "2026-02-03 04:05:06.999", "TIMESTAMP(0)", "2026-02-03T04:05:06"), ("jsonb", "7", "INT", 7),
    ("bytea[]", '{"\\\\x00ff",NULL}', "ARRAY<BYTES>", ["AP8=", None]), ("jsonb", '{"k":1}', "MAP<STRING, INT>", {"k": 1}),
    ("interval", "26 hours", "STRING", "26:00:00"), *(("text", text, "STRING", text) for text in HOSTILE_TEXT)]


# For each table: the type of its column v, its first value, a change that the stream may not report, and whether that requires
# a new snapshot. A table whose name starts with "p" has the partition {t}_a. Each has its own enum {t}_e.
NEW_TABLE = "CREATE TABLE {t}_b (LIKE {t}); "
ATTACH = "ALTER TABLE {t} ATTACH PARTITION {t}_b FOR VALUES FROM (10) TO (20); "
PARTITION = "CREATE TABLE {t}_b PARTITION OF {t} FOR VALUES FROM (10) TO (20); INSERT INTO {t} VALUES (10, 5); "
RENAME = "ALTER TYPE {t}_e RENAME VALUE 'payed' TO 'paid'"
OUTSIDE_CHANGES = {
    "p_truncated": ("int", "1", "TRUNCATE {t}_a", True),
    "p_attached": ("int", "1", NEW_TABLE + "INSERT INTO {t}_b VALUES (10, 5); " + ATTACH, True),
    "p_detached": ("int", "1", "ALTER TABLE {t} DETACH PARTITION {t}_a", True),
    "p_reattached": ("int", "1", "ALTER TABLE {t} DETACH PARTITION {t}_a; UPDATE {t}_a SET v = 2; "
                     "ALTER TABLE {t} ATTACH PARTITION {t}_a FOR VALUES FROM (0) TO (10)", True),
    "p_short_lived": ("int", "1", PARTITION + "DROP TABLE {t}_b", True),
    "p_created": ("int", "1", PARTITION, False),
    "p_attached_empty": ("int", "1", NEW_TABLE + ATTACH, False),
    "converted": ("int", "1", "ALTER TABLE {t} ALTER v TYPE int USING v * 100", True),
    "vacuumed": ("int", "1", "VACUUM FULL {t}", False),
    "renamed": ("{t}_e", "payed", RENAME, True),
    "renamed_nested": ("{t}_d[]", "{{payed}}", RENAME, True),
    "label_added": ("{t}_e", "payed", "ALTER TYPE {t}_e ADD VALUE 'new'; COMMIT; UPDATE {t} SET v = 'new'", False),
    "label_short_lived": ("{t}_e", "payed", "ALTER TYPE {t}_e ADD VALUE 'a'; COMMIT; UPDATE {t} SET v = 'a'; "
                          "ALTER TYPE {t}_e RENAME VALUE 'a' TO 'b'", True),
    "composite": ("{t}_c", "(1)", "ALTER TYPE {t}_c ADD ATTRIBUTE y int", True),
    "unpublished": ("int", "1", "ALTER PUBLICATION millrace_public_{t} SET (publish = 'insert'); UPDATE {t} SET v = 2; "
                    "ALTER PUBLICATION millrace_public_{t} SET (publish = 'insert, update, delete, truncate')", True)}


def declaration(server, name, table, columns="id INT", user=PostgresServer.USER, more="", key="id"):
    table, key = table.replace("'", "''"), key and f", PRIMARY KEY ({key}) NOT ENFORCED"
    return f"""
        CREATE TABLE {name} ({columns}{key}) WITH (
            'connector' = 'postgres-cdc', 'hostname' = '127.0.0.1', 'port' = '{server.port}', 'username' = '{user}',
            'database-name' = 'postgres', 'table-name' = '{table}' {more});"""


def execute(command, error=None):
    result = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    assert result.returncode == (1 if error else 0), result.stderr
    assert (error or "") in result.stderr
    return result


class Shell:
    """Reads tables of one server with `millrace sql`."""

    def __init__(self, millrace, directory, server):
        self.millrace, self.directory, self.server = millrace, directory, server

    def command(self, *arguments, **more):
        return [self.millrace, "sql", "-o", "json", declaration(self.server, "t", *arguments, **more) + " SELECT * FROM t"]

    def refused(self, error, *arguments, **more):
        return execute(self.command(*arguments, **more), error).stderr

    def apply_fix(self, error, *arguments, **more):
        """Run the statement that an error suggests."""
        self.server.execute(self.refused(error, *arguments, **more).split("run: ")[1].splitlines()[0])

    @contextlib.contextmanager
    def following(self, command, stderr=None):
        """Run a query, and yield a function that waits until its changes add up to the given rows."""
        path = self.directory / "query.log"

        def current():
            assert query.poll() is None, "the query has ended"
            rows = []
            for change in map(json.loads, path.read_bytes().split(b"\n")[:-1]):
                (rows.append if change["op"].startswith("+") else rows.remove)(tuple(change["row"].values()))
            return sorted(rows, key=lambda row: row[0])

        with path.open("wb") as output, subprocess.Popen(command, stdout=output, stderr=stderr) as query:
            try:
                yield lambda expected: wait_for_value(f"the rows {expected}"[:2000], current, expected.__eq__)
            finally:
                query.kill()


@pytest.fixture(scope="module")
def server():
    with PostgresServer(settings={**UNUSUAL_DEFAULTS, "wal_level": "logical"}) as server:
        server.execute("""
            CREATE TABLE plain (id int PRIMARY KEY, note text, twice int GENERATED ALWAYS AS (id * 2) STORED);
            CREATE TABLE keyless (id int); CREATE TABLE deferred (id int PRIMARY KEY DEFERRABLE);
            CREATE TABLE whole (id int); ALTER TABLE whole REPLICA IDENTITY FULL;
            CREATE TABLE other (id int, code int PRIMARY KEY); CREATE UNLOGGED TABLE unlogged (id int PRIMARY KEY);
            CREATE TABLE parted (id int PRIMARY KEY) PARTITION BY RANGE (id); CREATE TABLE part PARTITION OF parted DEFAULT;
            ALTER TABLE part REPLICA IDENTITY NOTHING; INSERT INTO plain VALUES (1);
            CREATE PUBLICATION inserts FOR TABLE plain WITH (publish = 'insert')""")
        yield server


@pytest.fixture(scope="module")
def shell(millrace, shared_directory, server):
    return Shell(millrace, shared_directory, server)


@pytest.fixture
def database():
    """A server for one test, whose job leaves a replication slot."""
    with PostgresServer(settings={"fsync": "off", "wal_level": "logical"}) as server:
        yield server


def test_only_a_bounded_query_works_without_logical_wal(millrace, shared_directory):
    with PostgresServer(settings=UNUSUAL_DEFAULTS) as server:
        server.execute("CREATE TABLE plain (id int PRIMARY KEY, note text, twice int GENERATED ALWAYS AS (id * 2) STORED)")
        server.execute("INSERT INTO plain VALUES (1)")
        shell = Shell(millrace, shared_directory, server)

        shell.refused("ALTER SYSTEM SET wal_level = logical", "plain")
        assert json.loads(execute([*shell.command("plain"), "--bounded"]).stdout) == {"id": 1}
        assert server.execute("SELECT pubname FROM pg_publication") == []

        server.execute("ALTER SYSTEM SET wal_level = logical")
        server.stop()
        server.start()
        with shell.following(shell.command("plain")) as expect:
            expect([(1,)])


@pytest.mark.parametrize(("table", "options", "error"), [
    pytest.param("keyless", {}, "ADD PRIMARY KEY", id="no_key"),
    pytest.param("deferred", {}, "ADD PRIMARY KEY", id="deferrable_key"),
    pytest.param("parted", {}, "ADD PRIMARY KEY", id="partition_without_identity"),
    pytest.param("other", {}, "declare PRIMARY KEY (code)", id="other_key"),
    pytest.param("whole", {}, "remove PRIMARY KEY", id="key_only_declared"),
    pytest.param("unlogged", {}, "SET LOGGED", id="unlogged"),
    pytest.param("absent", {}, "does not exist", id="missing_table"),
    pytest.param("plain", {"columns": "id INT, absent INT"}, "has no column 'absent'", id="missing_column"),
    pytest.param("plain", {"columns": "id INT, twice INT"}, "is generated", id="generated_column"),
    pytest.param("plain", {"columns": "id INT, note INT"}, "is text; declare", id="wrong_type"),
    pytest.param("plain", {"more": ", 'slot.name' = 'a-b'"}, "lowercase letters", id="slot_name"),
    pytest.param("plain", {"more": ", 'publication.name' = 'inserts'"}, "omits operations", id="partial_publication")])
def test_refused_table_creates_no_publication(shell, server, table, options, error):
    publications = "SELECT pubname FROM pg_publication ORDER BY 1"
    before = server.execute(publications)

    shell.refused(error, table, **options)

    assert server.execute(publications) == before


def test_errors_suggest_the_missing_privileges(shell, server):
    server.execute("CREATE TABLE guarded (LIKE plain INCLUDING ALL); INSERT INTO guarded VALUES (1); CREATE ROLE reader LOGIN")

    for fix in ("GRANT SELECT", "CREATE PUBLICATION", "REPLICATION"):
        shell.apply_fix(fix, "guarded", user="reader")

    with shell.following(shell.command("guarded", user="reader")) as expect:
        expect([(1,)])


def test_publication_serves_either_a_table_or_its_partitions(shell, server):
    server.execute("""
        CREATE TABLE parent (id int PRIMARY KEY) PARTITION BY RANGE (id); CREATE TABLE child PARTITION OF parent DEFAULT;
        CREATE PUBLICATION everything FOR ALL TABLES""")
    everything = ", 'publication.name' = 'everything'"

    try:
        shell.apply_fix("publish_via_partition_root", "parent", more=everything)
        shell.refused("as those of its parent", "child", more=everything)
    finally:
        server.execute("DROP PUBLICATION everything")


def test_snapshot_and_stream_give_equal_values(shell, server):
    """The names need quoting."""
    name, table = "Va'l\"; --.x", '"Va\'l""; --.x"'
    columns = ", ".join(f'"c""{index}:" {value[0]}' for index, value in enumerate(VALUES))
    declared = ", ".join(f'`c"{index}:` {value[2]}' for index, value in enumerate(VALUES))
    server.execute(f"CREATE TABLE {table} (id int PRIMARY KEY, {columns})")
    rows = []

    def insert():
        for texts, shown in (([value[1] for value in VALUES], [value[3] for value in VALUES]), ([None] * len(VALUES),) * 2):
            server.execute(f"INSERT INTO {table} VALUES ({len(rows)}{', %s' * len(VALUES)})", texts)
            rows.append((len(rows), *shown))

    insert()
    with shell.following(shell.command(name, f"id INT, {declared}")) as expect:
        expect(rows)
        insert()
        expect(rows)


def test_query_follows_every_kind_of_statement(shell, server):
    server.execute(f"""
        CREATE TABLE notes (id int PRIMARY KEY, body text, n int) PARTITION BY RANGE (id);
        CREATE TABLE low PARTITION OF notes FOR VALUES FROM (0) TO (100);
        CREATE TABLE high (n int, body text, id int NOT NULL); ALTER TABLE notes ATTACH PARTITION high DEFAULT;
        INSERT INTO notes VALUES (1, '{LARGE}', 0), (2, 'small', 0), (100, '{LARGE[::-1]}', 0)""")
    with shell.following(shell.command("notes", "id INT, body STRING, n BIGINT")) as expect:
        for statement in [
                "SELECT 1", "UPDATE notes SET n = 1", "UPDATE notes SET id = id + 10; UPDATE notes SET id = id + 10",
                "UPDATE notes SET id = 200 WHERE id = 21", "ALTER TABLE notes ADD extra int; DELETE FROM notes WHERE id = 22",
                "ALTER TABLE notes ALTER n TYPE bigint USING n * 7; INSERT INTO notes VALUES (3)",
                "INSERT INTO notes VALUES (4); TRUNCATE notes; INSERT INTO notes VALUES (5)"]:
            server.execute(statement)
            expect(server.execute("SELECT id, body, n FROM notes ORDER BY id"))
    wait("the temporary slots to end", lambda: not server.execute("SELECT 1 FROM pg_replication_slots"))


def test_times_use_the_scripts_zone(shell, server):
    """The two instants of the key have the same wall time."""
    server.execute("""
        CREATE TABLE times (id timestamptz PRIMARY KEY, wall timestamp, day date, same timestamp, many timestamptz[]);
        INSERT INTO times VALUES ('2026-10-25 00:30:00.25Z', '2026-01-02 12:00', '2026-07-02', '2026-01-02 12:00',
                                  '{2026-01-02 12:00Z,infinity}')""")
    row = ("2026-10-25T02:30:00.250", "2026-01-02T11:00:00Z", "2026-07-01T22:00:00Z", "2026-01-02T12:00:00",
           ["2026-01-02T13:00:00", "9999-12-31T00:00:00"])
    columns = "id TIMESTAMP(3), wall TIMESTAMP_LTZ(0), `day` TIMESTAMP_LTZ(0), same TIMESTAMP(0), many ARRAY<TIMESTAMP(0)>"
    *command, script = shell.command("times", columns, key="")
    command.append(f"SET 'table.local-time-zone' = 'Europe/Berlin'; {script}")
    assert tuple(json.loads(execute([*command, "--bounded"]).stdout).values()) == row
    with shell.following(command) as expect:
        expect([row])
        server.execute("INSERT INTO times SELECT id + '1 hour', wall, day, same, many FROM times")
        expect([row, row])


def test_table_without_a_key_keeps_repeated_rows(shell, server):
    server.execute(f"""
        CREATE TABLE bag (n int, body text, ignored int); ALTER TABLE bag REPLICA IDENTITY FULL;
        INSERT INTO bag VALUES (1, 'a', 0), (1, 'a', 1), (1, 'a', 2), (2, '{LARGE}', 0), (3, NULL, 0)""")
    command = shell.command("bag", "n INT, body STRING", key="")
    # The planner must not assume that the rows are unique.
    command[-1] = command[-1].replace("SELECT * FROM t", "SELECT n, MAX(body), COUNT(*) FROM t GROUP BY n")
    with shell.following(command) as expect:
        for statement in ["SELECT 1", "DELETE FROM bag WHERE ignored = 1; UPDATE bag SET n = 4 WHERE n = 2",
                          "UPDATE bag SET ignored = 7; INSERT INTO bag VALUES (3), (3)",
                          "TRUNCATE bag; INSERT INTO bag VALUES (3)"]:
            server.execute(statement)
            expect(server.execute("SELECT n, max(body), count(*) FROM bag GROUP BY n ORDER BY n"))


def test_latest_offset_skips_the_first_snapshot(shell, server):
    server.execute(f"""CREATE TABLE late (id int PRIMARY KEY, body text); ALTER TABLE late REPLICA IDENTITY FULL;
                       INSERT INTO late VALUES (1, 'a'), (2, 'b'), (3, '{LARGE}')""")
    wait("the earlier queries to end", lambda: not server.execute("SELECT 1 FROM pg_stat_replication"))
    latest = ", 'scan.startup.mode' = 'latest-offset'"
    with shell.following(shell.command("late", "id INT, body STRING", more=latest)) as expect:
        wait("the stream", lambda: server.execute("SELECT 1 FROM pg_stat_replication WHERE state = 'streaming'"))
        server.execute("DELETE FROM late WHERE id = 2; UPDATE late SET id = 4 WHERE id = 3")
        expect([(4, LARGE)])
        server.execute("ALTER TABLE late ALTER id TYPE bigint; INSERT INTO late VALUES (5)")
        expect([(1, "a"), (4, LARGE), (5, None)])


def test_unreported_changes_cause_a_new_snapshot(millrace, directory, shell, server):
    """One query reads more tables than the server has slots. One of them is a partition of another."""
    for name, (kind, value, _, _) in OUTSIDE_CHANGES.items():
        parts = "PARTITION BY RANGE (id); CREATE TABLE {t}_a PARTITION OF {t} FOR VALUES FROM (0) TO (10)" * name.startswith("p_")
        server.execute(f"""
            CREATE TYPE {{t}}_e AS ENUM ('payed'); CREATE DOMAIN {{t}}_d AS {{t}}_e; CREATE TYPE {{t}}_c AS (x int);
            CREATE TABLE {{t}} (id int PRIMARY KEY, v {kind}) {parts}; INSERT INTO {{t}} VALUES (1, '{value}')""".format(t=name))
    names, log = [*OUTSIDE_CHANGES, "p_created_a"], directory / "warnings.log"
    script = "".join(declaration(server, name, name, "id INT, v STRING") for name in names)
    query = " UNION ALL ".join(f"SELECT '{name} ' || CAST(id AS VARCHAR(9)) AS k, CAST(v AS VARCHAR(99)) FROM {name}"
                               for name in names)
    with log.open("w") as stderr, shell.following([millrace, "sql", "-o", "json", script + query], stderr) as expect:
        expect(sorted(server.execute(query)))
        for name, (_, _, change, _) in OUTSIDE_CHANGES.items():
            server.execute(change.format(t=name))
        server.execute("INSERT INTO p_created VALUES (2, 2)")
        expect(sorted(server.execute(query)))

        def repaired():
            return set(re.findall(r"table (\w+): .*taking a new snapshot", log.read_text()))

        wait_for_value("the warnings", repaired, {name for name, case in OUTSIDE_CHANGES.items() if case[3]}.__eq__)
        for name in OUTSIDE_CHANGES:
            server.execute(f"INSERT INTO {name} VALUES (3)" if name != "p_detached" else "SELECT")
        expect(sorted(server.execute(query)))
        wait("two slots", lambda: len(server.execute("SELECT 1 FROM pg_replication_slots")) == 2)


class CuttingRelay(socketserver.BaseRequestHandler):
    """Relays to the database. For each of `server.cuts`, one connection stalls and ends after so many bytes of responses."""

    def handle(self):
        cuts, total = self.server.cuts, 0
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.server.target)) as database:
            while not cuts or total < cuts[0]:
                source = select.select([self.request, database], [], [])[0][0]
                if not (data := source.recv(8192)):
                    return
                (self.request if source is database else database).sendall(data)
                total += len(data) * (source is database)
            cuts.pop(0)
            time.sleep(0.3)


@pytest.fixture
def relay(database):
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), CuttingRelay) as relay:
        relay.target, relay.cuts, relay.daemon_threads = database.port, [], True
        threading.Thread(target=relay.serve_forever, daemon=True).start()
        yield relay
        relay.shutdown()


@pytest.mark.core
@pytest.mark.needs("ConnectorTestJob")
def test_job_recovers_from_lost_connections_and_a_lost_slot(millrace, cluster, database, relay):
    node = cluster()
    node.admin.create_topics([NewTopic("changes", 1, 1)])["changes"].result(30)
    url, seen = database.url.replace(str(database.port), str(relay.server_address[1])), []

    def command(name="cdc", lost="stop"):
        return [millrace.with_name("ConnectorTestJob"), "-b", node.bootstrap, "--name", name, "--lanes", "2",
                "--param", "case=postgres-changes", "--param", f"url={url}", "--param", f"lost={lost}", "--until-end"]

    def new_changes(**more):
        """Run the job to the end, and return the amounts before and after each change."""
        execute(command(**more))
        assert not relay.cuts
        assert database.execute("TABLE copy ORDER BY id") == database.execute("TABLE items ORDER BY id")
        added = [json.loads(record.value) for record in read_topics(node, ["changes"])[len(seen):]]
        seen.extend(added)
        return [tuple(change.get(side, {}).get("amount") for side in ("before", "after")) for change in added]

    database.execute(f"""
        CREATE TABLE items (id bigint PRIMARY KEY, name text, amount bigint); CREATE TABLE copy (LIKE items INCLUDING ALL);
        INSERT INTO items VALUES (0, '{LARGE}', 0);
        INSERT INTO items SELECT n, repeat('x', 200), n FROM generate_series(1, 999) n""")
    relay.cuts.append(100_000)
    assert new_changes() == [(None, n) for n in range(1000)], "an interrupted snapshot"

    relay.cuts += [100_000, 200_000]
    database.execute("UPDATE items SET amount = amount + 1 WHERE id = 1;" * 1000 + "UPDATE items SET id = -1 WHERE id = 0")
    assert new_changes() == [*((n, n + 1) for n in range(1, 1001)), (0, None), (None, 0)], "an interrupted transaction"

    database.execute("ALTER TABLE items ALTER amount TYPE bigint USING CASE id WHEN 2 THEN 200 ELSE amount END")
    assert new_changes() == [(2, 200)], "a conversion while the job is stopped"

    execute(command(name="other"), "this job has not created it")

    database.execute("SELECT pg_drop_replication_slot('items')")
    database.execute("DELETE FROM items WHERE id = 5; UPDATE items SET amount = -6 WHERE id = 6")
    execute(command(), "is missing; to take a new snapshot and correct the results, run: millrace job resync cdc")
    assert new_changes(lost="skip") == [(6, -6), (5, None)], "a new snapshot"

    database.execute("DELETE FROM items WHERE id = 7")
    database.execute("SELECT pg_replication_slot_advance('items', pg_current_wal_lsn())")
    execute(command(), "another client has advanced")

    deleted = execute([millrace, "job", "delete", "cdc", "--yes", "-b", node.bootstrap])
    assert "pg_drop_replication_slot('items')" in deleted.stderr, deleted


@pytest.mark.slow
def test_copy_stays_exact_through_an_upgrade_and_a_rescale(millrace, cluster, directory, database):
    """State on disk, a row of 3 MB, an added column, a rescale, and a TRUNCATE that takes several transactions."""
    node, script = cluster(workers=1), directory / "wide.sql"

    def job(*words):
        return execute([millrace, "job", *words, "-b", node.bootstrap]).stdout

    def declare(column, value):
        table = declaration(database, "t", "wide", f"id INT, body STRING{column}")
        script.write_text(f"""
            SET 'state.backend.type' = 'rocksdb'; SET 'pipeline.bad-records' = 'dead-letter'; {table}
            CREATE TABLE sizes (id INT, size INT, n INT, PRIMARY KEY (id) NOT ENFORCED) WITH (
                'connector' = 'jdbc', 'url' = 'jdbc:{database.url}', 'table-name' = 'sizes');
            INSERT INTO sizes SELECT id, CHAR_LENGTH(body), {value} FROM t""")
        return script

    def expect(value="n"):
        rows = database.execute(f"SELECT id, length(body), {value} FROM wide ORDER BY id")
        wait_for_value("the copy", lambda: database.execute("TABLE sizes ORDER BY id"), rows.__eq__, 180, interval=0.5,
                       details=lambda: job("logs", "wide"))

    database.execute("""
        CREATE TABLE wide (id int PRIMARY KEY, body text); CREATE TABLE sizes (id int PRIMARY KEY, size int, n int);
        INSERT INTO wide VALUES (0, 'small')""")
    job("submit", declare("", "0"))
    expect("0")
    assert any(b"\n\n\xf5R" in record.value for record in read_topics(node, ["wide.in.t"]))
    shown = execute([millrace, "consume", "wide.in.t", "--offset=earliest", "--exit", "-b", node.bootstrap]).stdout
    assert 'R0\n\n{"id":0,"body":"small"}' in shown, shown

    database.execute("ALTER TABLE wide ADD n bigint DEFAULT 7")
    job("upgrade", "wide", declare(", n INT", "n"), "--resync")
    expect()

    job("rescale", "wide", "--lanes", "3")
    database.execute("INSERT INTO wide SELECT n, repeat('x', 3000000) FROM generate_series(1, 11) n")
    expect()

    database.execute("TRUNCATE wide; INSERT INTO wide VALUES (11, 'last')")
    expect()

    database.execute("UPDATE wide SET n = 2 ^ 40")
    [letter] = wait_for_value("a dead letter", lambda: read_topics(node, ["wide.errors"]), bool)
    assert json.loads(letter.value) == {"id": 11, "body": "last", "n": 2**40}, letter


@pytest.mark.slow
def test_job_copies_many_tables_through_one_slot(millrace, cluster, directory, database):
    """One job copies 30 tables with the server's default limits, through a kill, a failing table, an upgrade and a lost slot."""
    node, script = cluster(workers=1), directory / "many.sql"
    names, chance = [f"t{number}" for number in range(31)], random.Random(1)

    def job(verb, *words):
        return execute([millrace, "job", verb, "-b", node.bootstrap, *words])

    def once_successful(*words):
        command = [millrace, "job", *words, "-b", node.bootstrap]
        return wait_for_value(words, lambda: subprocess.run(command, capture_output=True, text=True, timeout=60, check=False),
                              lambda result: not result.returncode, 120, interval=1)

    def declare(tables):
        sinks = [f"""CREATE TABLE {name}_copy (id INT, n INT, PRIMARY KEY (id) NOT ENFORCED) WITH (
            'connector' = 'jdbc', 'url' = 'jdbc:{database.url}', 'table-name' = '{name}_copy');""" for name in tables]
        inserts = [f"INSERT INTO {name}_copy SELECT * FROM {name};" for name in tables]
        sources = [declaration(database, name, name, "id INT, n INT") for name in tables]
        script.write_text("\n".join([*sources, *sinks, "EXECUTE STATEMENT SET BEGIN", *inserts, "END;"]))
        return script

    def write(tables):
        with database.connect() as connection:
            for _ in range(100):
                one, other = chance.sample(tables, 2)
                connection.execute(f"""
                    INSERT INTO {one} VALUES ({chance.randrange(150)}, 0) ON CONFLICT (id) DO UPDATE SET n = {one}.n + 1;
                    DELETE FROM {other} WHERE id = {chance.randrange(150)}""")
                time.sleep(0.02)

    def expect(tables):
        query = " UNION ".join(f"SELECT '{name}' FROM {name} a FULL JOIN {name}_copy b USING (id) WHERE a.n IS DISTINCT FROM b.n"
                               for name in tables)
        wait_for_value("equal copies", lambda: database.execute(query), [].__eq__, 180, interval=0.5,
                       details=lambda: job("logs", "many").stdout)

    def is_confirmed(position):
        return database.execute("SELECT confirmed_flush_lsn >= %s FROM pg_replication_slots WHERE NOT temporary", position)[0][0]

    for name in names:
        database.execute(f"""
            CREATE TABLE {name} (id int PRIMARY KEY, n int); CREATE TABLE {name}_copy (LIKE {name} INCLUDING ALL);
            INSERT INTO {name} SELECT n, n FROM generate_series(1, 100) n""")
    job("submit", declare(names[:30]))
    write(names)
    expect(names[:30])
    write(names)
    node.local("kill", "worker-1")
    write(names)
    # The first table fails from the job's start, so its reader never joins the stream.
    database.execute("UPDATE t0 SET n = -n; ALTER TABLE t0 RENAME TO hidden")
    [hidden] = database.execute("SELECT pg_current_wal_lsn()")
    node.local("start", "worker-1")
    write(names[1:])
    expect(names[1:30])
    time.sleep(7)
    assert not is_confirmed(hidden), "the slot has released changes of the failing table"
    database.execute("ALTER TABLE hidden RENAME TO t0")
    expect(names[:30])
    sources = json.loads(once_successful("describe", "many", "-o", "json").stdout)["connectors"]
    assert not [source for source in sources if "snapshots" in source["counters"]], sources

    job("upgrade", "many", declare(names[1:]), "--drop-state", "in.t0.rows", "--drop-state", "many.in.t0")
    write(names)
    expect(names[1:])
    [end] = database.execute("SELECT pg_current_wal_lsn()")
    wait("the slot to release the WAL of the removed table", lambda: is_confirmed(end))
    assert database.execute("SELECT slot_name FROM pg_replication_slots") == [("millrace_many_postgres",)]
    assert len(database.execute("SELECT 1 FROM pg_stat_replication")) == 1
    node.local("kill", "worker-1")
    wait("the slot to be released", lambda: not database.execute("SELECT 1 FROM pg_replication_slots WHERE active"))
    database.execute("SELECT pg_drop_replication_slot('millrace_many_postgres')")
    write(names)
    node.local("start", "worker-1")
    wait_until("the advice", lambda: "millrace job resync many" in job("logs", "many").stdout, 120, interval=1)
    job("resync", "many", "--yes")
    write(names)
    expect(names[1:])

    job("cancel", "many")
    advice = once_successful("delete", "many", "--yes", "--discard-undelivered").stderr
    assert advice.count("pg_drop_replication_slot") == advice.count("'millrace_many_postgres'") == 1, advice
