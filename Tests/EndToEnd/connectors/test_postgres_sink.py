"""The PostgreSQL sink of Swift jobs, against a real server."""
import contextlib
import datetime
import decimal
import itertools
import json
import math
import re
import subprocess
import uuid
from pathlib import Path

import pytest
from confluent_kafka.admin import NewTopic
from kafka import KafkaProducer

from connectors.database_jobs import HOSTILE_TEXT, TABLES, Sales, read_topics, wait
from harness.live_files import assert_not_stored
from harness.postgres_server import PostgresServer

pytestmark = pytest.mark.needs("ConnectorTestJob")

UTC = datetime.timezone.utc
LATEST = "CREATE TABLE latest (id bigint PRIMARY KEY, name text, amount bigint CHECK (amount <> 13), other int DEFAULT 7)"


class Jobs:
    """Runs the database cases of ConnectorTestJob to the end of their input."""

    def __init__(self, cluster, server):
        self.cluster, self.server, self.numbers = cluster, server, itertools.count()
        self.program = Path(cluster.program).with_name("ConnectorTestJob")
        self.producer = KafkaProducer(**self.cluster.kafka_python())

    def close(self):
        self.producer.close()

    def create(self, records, partitions=1):
        """Create a job's input, and return the job's name."""
        name = f"job{next(self.numbers)}"
        self.cluster.admin.create_topics([NewTopic(name, partitions, 1)])[name].result(30)
        self.send(name, records)
        return name

    def send(self, name, records):
        for record in records:
            self.producer.send(name, json.dumps(record).encode(), str(record["id"]).encode())
        self.producer.flush(30)

    def run(self, name, table, shape="items", key="", url=None, more=(), code=0):
        parameters = {"case": "postgres", "shape": shape, "input": name, "url": url or self.server.url, "table": table,
                      "key": key}
        command = [self.program, "-b", self.cluster.bootstrap, "--name", name, "--until-end",
                   *(word for pair in parameters.items() for word in ("--param", "=".join(pair))), *more]
        result = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
        output = result.stdout + result.stderr
        assert result.returncode == code, f"{parameters} exited with code {result.returncode}:\n{output}"
        return output

    def states(self, name):
        """The SQLSTATE of each dead letter, by the row's ID."""
        letters = read_topics(self.cluster, [f"{name}.errors"])
        states = {json.loads(letter.value)["id"]: re.search(r"SQLSTATE (\w+)", str(letter.headers))[1] for letter in letters}
        assert len(states) == len(letters), "a dead letter is repeated"
        return states


@pytest.fixture(scope="module")
def jobs(shared_node):
    with (PostgresServer(settings={"timezone": "Asia/Tokyo", "datestyle": "iso, dmy"}) as server,
          contextlib.closing(Jobs(shared_node, server)) as jobs):
        yield jobs


@pytest.fixture
def execute(jobs):
    """Run SQL in a database that is empty when the test starts."""
    jobs.server.execute('DROP SCHEMA IF EXISTS public, "My shop" CASCADE; CREATE SCHEMA public')
    return jobs.server.execute


@pytest.mark.core
@pytest.mark.parametrize("key", ["", "id"], ids=["append", "upsert"])
def test_every_column_type_keeps_its_values(jobs, execute, key):
    execute("""CREATE SCHEMA "My shop"; CREATE TYPE mood AS ENUM ('good', 'bad');
        CREATE TABLE "My shop"."a.""b" (serial serial, id bigint UNIQUE, "Flag" boolean, small smallint, huge numeric,
            single real, ratio float8, exact numeric(30, 10), "order" text, user_id uuid, mood mood, at timestamptz,
            at_local timestamp, at_ms bigint, at_day date, tags jsonb, place json, counts text)""")
    user, milliseconds = uuid.uuid4(), 1_709_249_400_250
    moment = datetime.datetime(2024, 2, 29, 23, 30, 0, 250_000, UTC)
    records = [{"id": index, "flag": True, "small": -32768, "huge": 2**64 - 1, "single": 0.1, "ratio": 5e-324,
                "exact": 2**66, "order": text, "userID": str(user), "mood": "good", "tags": [text],
                **dict.fromkeys(["at", "atLocal", "atMs", "atDay"], milliseconds), "place": {"x": 1}, "counts": {"a": 2}}
               for index, text in enumerate(["", "x" * 200_000, *HOSTILE_TEXT])]
    expected = [(-1, *[None] * 16)] + [
        (record["id"], True, -32768, 2**64 - 1, 0.1, 5e-324, decimal.Decimal(2**66), record["order"], user, "good", moment,
         moment.replace(tzinfo=None), milliseconds, moment.date(), [record["order"]], {"x": 1}, '{"a":2}') for record in records]
    table = '"My shop"."a.""b"'

    # Four writers start at once, and each of them finds that millrace_offsets is missing.
    jobs.run(jobs.create([{"id": -1}, *records, {"id": 99, "ratio": 0}], partitions=4), table, shape="types", key=key)

    *stored, last = [row[1:] for row in execute(f"SELECT * FROM {table} ORDER BY id")]
    assert stored == expected
    assert math.isnan(last[4])
    assert last[5] == -math.inf


@pytest.mark.core
@pytest.mark.parametrize(("table", "key"), [("items", ""), ("items", "id"), ("item_view", "")], ids=["append", "upsert", "view"])
def test_rejected_rows_are_dead_letters(jobs, execute, table, key):
    execute("""CREATE DOMAIN short AS varchar(5);
        CREATE TABLE parents (id int PRIMARY KEY); INSERT INTO parents SELECT generate_series(-1, 9);
        CREATE TABLE items (id bigint PRIMARY KEY, name short NOT NULL UNIQUE,
            amount int CHECK (amount >= 0) REFERENCES parents DEFERRABLE INITIALLY DEFERRED);
        CREATE FUNCTION inspect() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
            RAISE WARNING 'server notice'; IF new.name = 'no' THEN RAISE 'refused'; END IF; RETURN new; END $$;
        CREATE TRIGGER inspect BEFORE INSERT ON items FOR EACH ROW EXECUTE FUNCTION inspect();
        CREATE VIEW item_view AS SELECT * FROM items""")
    faults = {0: ({"name": "too long"}, "22001"), 20: ({"name": "a\0b"}, "22021"), 21: ({"name": None}, "23502"),
              300: ({"amount": 2**40}, "22003"), 400: ({"amount": 10}, "23503"), 500: ({"name": "1"}, "23505"),
              501: ({"name": "no"}, "P0001"), **dict.fromkeys(range(800, 1000), ({"amount": -1}, "23514"))}
    records = [{"id": index, "name": str(index), "amount": 1, **faults.get(index, [{}])[0]} for index in range(1000)]

    name = jobs.create(records)
    assert "server notice" not in jobs.run(name, table, key=key)
    assert jobs.states(name) == {index: state for index, (_, state) in faults.items()}
    assert execute("SELECT id FROM items ORDER BY id") == [(index,) for index in range(1000) if index not in faults]


@pytest.mark.core
def test_upserts_and_deletions(jobs, execute):
    execute(LATEST)
    name = jobs.create([{"id": index % 10, "amount": index} for index in range(100)], partitions=3)
    jobs.run(name, "Latest", shape="state", key="id")
    assert execute("SELECT id, amount, other FROM latest ORDER BY id") == [(index, 90 + index, 7) for index in range(10)]

    jobs.send(name, [*({"id": index} for index in range(9)), {"id": 3, "amount": 1}])
    jobs.run(name, "Latest", shape="state", key="id")
    assert execute("SELECT id, amount FROM latest ORDER BY id") == [(3, 1), (9, 99)]


@pytest.mark.core
def test_key_keeps_the_change_before_a_rejected_one(jobs, execute):
    execute(LATEST)
    execute("INSERT INTO latest (id, amount) VALUES (3, 1)")

    name = jobs.create([{"id": 3, "amount": 11}, {"id": 3, "amount": 12}, {"id": 3, "amount": 13}])
    jobs.run(name, "latest", key="id")
    assert execute("SELECT amount FROM latest WHERE id = 3") == [(12,)]
    assert jobs.states(name) == {3: "23514"}


@pytest.mark.core
def test_keys_that_only_the_database_finds_equal(jobs, execute):
    execute("CREATE TABLE prices (id bigint, name numeric PRIMARY KEY, amount bigint)")
    jobs.run(jobs.create([{"id": 1, "name": "1.0"}, {"id": 2, "name": "1.00"}]), "prices", key="name")
    assert execute("SELECT id FROM prices") == [(2,)]


@pytest.mark.core
def test_stuck_session_is_terminated(jobs, execute):
    """The sink gives up a session that does not respond, and terminates it to get its lock."""
    execute("""CREATE TABLE slow (id bigint, name text, amount bigint); CREATE SEQUENCE attempts;
        CREATE FUNCTION hang() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
            IF nextval('attempts') = 1 THEN PERFORM pg_sleep(600); END IF; RETURN new; END $$;
        CREATE TRIGGER hang BEFORE INSERT ON slow FOR EACH ROW EXECUTE FUNCTION hang()""")

    output = jobs.run(jobs.create([{"id": 1}]), "slow", more=["--param", "timeout=2s"])
    assert "did not respond within" in output
    assert "terminated the database session" in output
    assert execute("SELECT id FROM slow") == [(1,)]


def test_errors_suggest_the_missing_table_column_index_and_privileges(cluster):
    """Runs the SQL that each error suggests, until the job succeeds."""
    with PostgresServer(settings={"synchronous_commit": "off"}) as server, contextlib.closing(Jobs(cluster(), server)) as jobs:
        name = jobs.create([{"id": index} for index in range(20)], partitions=4)
        server.execute("CREATE USER loader")
        url = server.url.replace(server.USER, "loader")

        def suggestion(pattern):
            output = jobs.run(name, "items", key="id", url=url, code=1)
            found = re.search(pattern, output.replace('\\"', '"'))
            assert found, f"no {pattern} in:\n{output}"
            return found[0]

        server.execute(suggestion(r"CREATE TABLE .*?\)\)"))
        server.execute("ALTER TABLE items DROP COLUMN name, DROP CONSTRAINT items_pkey")
        server.execute(suggestion(r"ALTER TABLE .*? text"))
        server.execute(suggestion(r"CREATE UNIQUE INDEX .*?\)"))
        suggestion("permission denied for table items")
        server.execute("GRANT SELECT, INSERT, UPDATE ON items TO loader")
        server.execute(suggestion("CREATE TABLE .*? USER_NAME").replace("USER_NAME", "loader"))
        server.execute("ALTER TABLE items ADD COLUMN sync text DEFAULT current_setting('synchronous_commit')")
        jobs.run(name, "items", key="id", url=url)
        assert server.execute("SELECT id, sync FROM items ORDER BY id") == [(index, "on") for index in range(20)]


def command_lines():
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        try:
            yield path.read_bytes()
        except OSError:  # the process has exited
            pass


@pytest.mark.needs("FilesToDatabase")
def test_tls_and_password_through_a_worker_kill_and_a_database_restart(millrace, cluster, directory):
    marker = uuid.uuid4().hex
    password, secrets = f"{marker} 'p@ss:/\\", directory / "secrets"
    secrets.mkdir()
    with PostgresServer(password=password, tls=True) as server, contextlib.closing(Jobs(cluster(workers=2), server)) as jobs:
        name, outputs = jobs.create([{"id": 1}]), []
        url = f"{server.url}?sslmode=verify-full&sslrootcert={server.certificate}"

        def refused(url, expected):
            outputs.append(jobs.run(name, "sales", url=url, more=["--secrets-dir", secrets], code=1))
            assert expected in outputs[-1], outputs[-1]

        def job_command(verb, *arguments):
            command = [millrace, "job", verb, "-b", jobs.cluster.bootstrap, *arguments]
            result = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
            # `job describe` exits with code 2 while a connector fails.
            assert result.returncode == 0 or (verb, result.returncode) == ("describe", 2), result
            outputs.append(result.stdout + result.stderr)
            return result.stdout

        refused(url, "file named database-password")
        (secrets / "database-password").write_text(f"{marker} wrong\n")
        refused(url.replace("@", f":{marker}@"), "must not contain a password")
        refused(f"{server.url}?sslmode=verify-full", "certificate verify failed")
        refused(url.replace("127.0.0.1", "localhost") + "&hostaddr=127.0.0.1", "does not match host name")
        refused(url, "password authentication failed")

        server.execute(";".join(TABLES))
        sales = Sales(directory / "input")
        sales.add_file()
        job_command("submit", millrace.with_name("FilesToDatabase"), "--name", "load", "--", "--lanes", "2", "--secrets-dir",
                    secrets, "--param", f"directory={sales.directory}", "--param", f"database={url}")
        wait("the error in `job describe`", lambda: "password authentication failed" in job_command("describe", "load"))
        (secrets / "database-password").write_text(f"{password}\n")
        sales.wait_until_stored(server.execute)
        assert not any(marker.encode() in line for line in command_lines()), "the password is in the process list"

        # The lock keeps a transaction open until its worker and then the server have died.
        with server.connect() as blocker:
            blocker.execute("BEGIN; LOCK TABLE sales")
            sales.add_file()
            wait("a blocked writer", lambda: server.execute("SELECT pid FROM pg_locks WHERE NOT granted"))
            workers = json.loads(job_command("describe", "load", "-o", "json"))["workers"]
            jobs.cluster.local("kill", next(worker["name"] for worker in workers if worker["running"]))
        sales.add_file()
        sales.wait_until_stored(server.execute)
        sales.add_file()
        server.stop(crash=True)
        server.start()
        sales.add_file()
        sales.wait_until_stored(server.execute)
        sales.check_dead_letters(jobs.cluster, "load")

        job_command("logs", "load")
        assert not any(marker in output for output in outputs), "the password is in a command's output"
        # The directory has all topics and the logs of the broker, the workers and the job.
        assert_not_stored(marker, jobs.cluster.folder, "*")
