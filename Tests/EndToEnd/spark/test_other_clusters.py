"""PySpark and SQL queries that read and write a second Kafka cluster, which requires a SASL login."""
import json
import os
import shutil
import signal
import subprocess
import tempfile
from pathlib import Path

import pytest
from harness import ROOT
from harness.live_files import assert_not_stored, read_files
from harness.waiting import wait_for_value

PROGRAM = Path(__file__).with_name("other_cluster_program.py")
PYTHON = ["--python", ROOT / ".venv/spark/bin/python"]
SETTING = "SET 'pipeline.kafka-servers' = 'program';\n"
WINDOWS = """SELECT COUNT(*) AS n FROM TABLE(TUMBLE(TABLE ticks, DESCRIPTOR(t), INTERVAL '4' SECOND))
GROUP BY window_start, window_end;"""
TIMEOUT = 240


class Clusters:
    """The queries' own cluster, which has a worker, and the other one."""

    def __init__(self, millrace, directory):
        self.millrace, self.directory, self.password = millrace, directory, "not known yet"

    def run(self, *words, status=0, text=None):
        environment = {name: value for name, value in os.environ.items() if name != "MILLRACE_BOOTSTRAP_SERVER"}
        result = subprocess.run([self.millrace, *map(str, words)], input=text, capture_output=True, text=True, cwd=self.directory,
                                env={**environment, "XDG_STATE_HOME": str(self.directory)}, timeout=TIMEOUT, check=False)
        assert status in (None, result.returncode), result.stdout + result.stderr
        assert self.password not in result.stdout + result.stderr
        return result

    def start(self):
        def up(name, *flags):
            return json.loads(self.run("local", "up", "--dir", self.directory / name, *flags, "-o", "json").stdout)

        own, other = up("own", "--workers=1", "--config=group.initial.rebalance.delay.ms=0"), up("other", "--secure")
        self.own_address, self.other_address = own["bootstrap"]["plaintext"], other["bootstrap"]["sasl_plaintext"]
        file = Path(other["users"]["admin"]["password_file"])
        self.password = file.read_text().strip()
        self.login = ["-b", self.other_address, "--sasl-user=admin", f"--sasl-password-file={file}"]
        for place in "secrets", "own/secrets/app", "own/secrets/relay":
            (self.directory / place).mkdir(parents=True)
            (self.directory / place / "other").write_text(self.password)

    def own(self, *words, **more):
        return self.run(*words, "-b", self.own_address, **more)

    def other(self, *words, **more):
        return self.run(*words, *self.login, **more)

    def sql(self, script, **more):
        (self.directory / "query.sql").write_text(script)
        return self.own("sql", "--secrets-dir=secrets", "--bounded", "-o", "json", "-f", "query.sql", **more)

    def table(self, name, columns, topic, *, own=False, **more):
        login = {"properties.bootstrap.servers": self.other_address, "properties.security.protocol": "SASL_PLAINTEXT",
                 "properties.sasl.mechanism": "SCRAM-SHA-512",
                 "properties.sasl.jaas.config": 'ScramLoginModule required username="admin" password="${secret:other}";'}
        options = {"connector": "kafka", "topic": topic, "value.format": "json", **({} if own else login), **more}
        return f"CREATE TABLE {name} ({columns}) WITH ({', '.join(f'{key!r} = {value!r}' for key, value in options.items())});\n"

    def wait(self, job, what, read, accept):
        return wait_for_value(what, read, accept, TIMEOUT, interval=0.5,
                              details=lambda: self.own("job", "logs", job, status=None).stdout)

    def describe(self, job, what, accept):
        def read():
            return json.loads(self.own("job", "describe", job, "-o", "json", status=None).stdout or "{}")

        return self.wait(job, what, read, lambda described: described and accept(described))

    def kill(self, job):
        described = self.describe(job, "a report", lambda described: described["lanes"])
        os.kill(int(described["lanes"][0]["process"].rpartition(":")[2]), signal.SIGKILL)


@pytest.fixture(scope="module")
def clusters(millrace):
    directory = Path(tempfile.mkdtemp(prefix="millrace-"))
    directory.chmod(0o755)
    clusters = Clusters(millrace, directory)
    try:
        clusters.start()
        yield clusters

        assert_not_stored(clusters.password, directory / "own", "*.log")
        for path, content in read_files(directory, "millrace-checkpoint.json").items():
            assert clusters.password.encode() not in content, path
    finally:
        for name in "own", "other":
            for verb in "kill", "down":
                clusters.run("local", verb, "--dir", directory / name, status=None)
        shutil.rmtree(directory, ignore_errors=True)


def values(cluster, topic, form="%s"):
    return cluster("consume", topic, "-e", "--committed", "-f", form + "\\n", status=None).stdout.splitlines()


def rows(result):
    return sorted(tuple(json.loads(line).values()) for line in result.stdout.splitlines())


def check_program(clusters, step, *flags):
    """Return whether the own and the other cluster have checkpoints of the program."""
    result = clusters.run("spark", "submit", *PYTHON, "--secrets-dir=secrets", "--name", step, *flags, PROGRAM, step,
                          clusters.own_address, clusters.other_address)
    assert result.stdout.endswith("ok\n") and "horse" not in result.stdout + result.stderr
    return [any(name.startswith(f"{step}.") for name in cluster("topic", "list").stdout.split())
            for cluster in (clusters.own, clusters.other)]


def test_each_pyspark_source_and_sink_uses_its_own_cluster(clusters):
    assert check_program(clusters, "named", "-b", clusters.own_address) == [True, False]


def test_only_a_pinned_rule_replaces_another_cluster(clusters):
    assert check_program(clusters, "pinned", "-b", clusters.own_address) == [True, False]


@pytest.mark.slow
def test_checkpoint_is_in_the_cluster_of_the_sink_unless_the_command_names_one(clusters):
    assert check_program(clusters, "unnamed") == [False, True]


def test_sql_tables_keep_keys_tombstones_headers_and_positions(clusters):
    columns = "id INT, h MAP<STRING, STRING> METADATA FROM 'headers', t BIGINT METADATA FROM 'timestamp'"
    positions = ", o BIGINT METADATA FROM 'offset' VIRTUAL, name STRING METADATA FROM 'topic' VIRTUAL"
    events = clusters.table("events", columns + positions, "events")
    clusters.sql(SETTING + events + "INSERT INTO events VALUES (1, MAP['a', 'x'], 1000), (2, MAP['a', 'y'], 2000);")
    found = clusters.sql(SETTING + events + "SELECT id, h['a'], t, o, name FROM events;")
    assert rows(found) == [(1, "x", 1000, 0, "events"), (2, "y", 2000, 1, "events")]
    assert len(values(clusters.other, "events")) == 2 and "events" not in clusters.own("topic", "list").stdout

    upsert = {"connector": "upsert-kafka", "key.format": "raw"}
    keyed = clusters.table("keyed", "k STRING, v INT, PRIMARY KEY (k) NOT ENFORCED", "keyed", **upsert)
    clusters.sql(SETTING + keyed + "INSERT INTO keyed VALUES ('a', 1), ('b', 2);")
    clusters.other("produce", "keyed", "-K:", "-Z", text="a:\n")
    assert rows(clusters.sql(SETTING + keyed + "SELECT * FROM keyed;")) == [("b", 2)]
    assert "compact" in clusters.other("config", "describe", "topic", "keyed").stdout

    copy = clusters.table("copy", "id INT", "copy", own=True, **{"properties.bootstrap.servers": clusters.own_address})
    error = clusters.sql(events + copy + "INSERT INTO copy SELECT id FROM events;", status=None)
    assert error.returncode and "two Kafka addresses" in error.stderr and SETTING[:-2] in error.stderr
    assert SETTING[:-2] in clusters.sql(events + "SELECT id FROM events;", status=None).stderr


@pytest.mark.slow
def test_sql_table_of_another_cluster_has_keys_and_values_with_registered_schemas(clusters):
    own = json.loads(clusters.run("local", "up", "--dir", clusters.directory / "own", "--registry", "-o", "json").stdout)
    avro = {"connector": "upsert-kafka"}
    for part in "key", "value":
        avro |= {f"{part}.format": "avro-confluent", f"{part}.avro-confluent.url": own["registry"]["url"]}
    people = SETTING + clusters.table("people", "id INT, name STRING, PRIMARY KEY (id) NOT ENFORCED", "people", **avro)
    clusters.sql(people + "INSERT INTO people VALUES (1, 'Ada'), (2, 'Grace');")
    found = clusters.sql(people + "SELECT * FROM people;")
    assert rows(found) == [(1, "Ada"), (2, "Grace")] and "subject" not in found.stderr


def skewed_windows(clusters, topic):
    """Write ten seconds of events to each partition in turn, and return a table of them."""
    clusters.other("topic", "create", topic, "--partitions=3")
    for partition in range(2):
        clusters.other("produce", topic, "-p", partition, text="".join(f'{{"ms": {second * 1000}}}\n' for second in range(10)))
    return clusters.table("ticks", "ms BIGINT, t AS TO_TIMESTAMP_LTZ(ms, 3), WATERMARK FOR t AS t", topic)


@pytest.mark.slow
def test_sql_job_has_a_watermark_for_each_partition_of_another_cluster(clusters):
    script = clusters.directory / "windows.sql"
    script.write_text(SETTING + "SET 'table.exec.source.idle-timeout' = '2 s';\n" + skewed_windows(clusters, "ticks")
                      + clusters.table("counts", "n BIGINT", "counts", own=True) + "INSERT INTO counts " + WINDOWS)
    clusters.run("job", "submit", script, "-b", clusters.own_address, "--", "--secrets-dir", clusters.directory / "secrets")
    counts = clusters.wait("windows", "two windows", lambda: values(clusters.own, "counts"), lambda found: len(found) >= 2)
    assert [json.loads(text)["n"] for text in counts] == [8, 8]
    clusters.own("job", "cancel", "windows")


def check_relay(clusters, job, source, pulled, pushed):
    """The job copies `source` to its own cluster, and writes the same records to the other one."""
    sent = []
    for kills in True, False:
        new = [f'{{"n":{number}}}' for number in range(len(sent), len(sent) + 300)]
        clusters.other("produce", source, text="\n".join(new) + "\n")
        sent += new
        if kills:
            clusters.wait(job, "the first copies", lambda: values(clusters.own, pulled), bool)
            clusters.kill(job)
    clusters.wait(job, "all records", lambda: values(clusters.other, pushed), lambda found: set(found) == set(sent))
    copies = clusters.wait(job, "all copies", lambda: values(clusters.own, pulled), lambda found: len(found) >= len(sent))
    assert sorted(copies) == sorted(sent)


@pytest.mark.slow
def test_pyspark_job_reads_exactly_once_through_a_kill_and_reports_the_lag(clusters):
    clusters.other("topic", "create", "numbers")
    clusters.own("topic", "create", "numbers", "pulled")
    clusters.run("job", "submit", PROGRAM, "--name=app", *PYTHON, "-b", clusters.own_address, "--", "job", clusters.own_address,
                 clusters.other_address)
    check_relay(clusters, "app", "numbers", "pulled", "pushed")

    def ends(described):
        return {source["partition"]: source["end"] for lane in described["lanes"] for source in lane["sources"]
                if lane["query"]["name"] == "slow"}

    clusters.describe("app", "the lag", lambda described: ends(described) == {f"numbers-0 at {clusters.other_address}": 600})
    clusters.own("job", "cancel", "app")


@pytest.mark.slow
def test_sql_job_reads_exactly_once_through_a_kill_and_refuses_another_cluster(clusters):
    clusters.other("topic", "create", "orders", "--partitions=2")
    clusters.own("topic", "create", "orders")
    script = clusters.directory / "relay.sql"
    alias = {"properties.bootstrap.servers": clusters.own_address.replace("127.0.0.1", "localhost").replace("localhost", "127.1")}

    def write_script(source):
        script.write_text(SETTING + source + clusters.table("near", "n INT", "near", own=True, **alias)
                          + clusters.table("far", "n INT", "far") + "EXECUTE STATEMENT SET BEGIN INSERT INTO near SELECT * FROM "
                          "orders; INSERT INTO far SELECT * FROM orders; END;")

    write_script(clusters.table("orders", "n INT", "orders"))
    clusters.own("job", "submit", script)
    check_relay(clusters, "relay", "orders", "near", "far")
    topics = clusters.own("topic", "list").stdout.split()
    assert "relay.out.far" in topics and "relay.out.near" not in topics

    moved = {"properties.bootstrap.servers": clusters.own_address, "properties.security.protocol": "PLAINTEXT"}
    write_script(clusters.table("orders", "n INT", "orders", own=True, **moved))
    clusters.own("job", "upgrade", "relay", script, "--no-rollback", status=None)
    clusters.describe("relay", "the refusal", lambda described: "has the offsets of cluster" in json.dumps(described))
    clusters.own("job", "cancel", "relay")
