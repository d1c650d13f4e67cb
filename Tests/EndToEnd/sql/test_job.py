"""A submitted SQL script with Python functions stays exactly-once when its processes are killed, and is then upgraded."""
import json
import os
import shutil
import subprocess
from collections import Counter

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import ConfigResource
from harness.waiting import wait_until

from sql.sql_support import SQLClient

pytestmark = pytest.mark.core

# The record with n = 1500 kills the lane's process, and the one with n = 2500 only its Python process, each once.
MODULE = '''\
import os, signal
from helper import weigh

def weight(n: int) -> int:
    marker = f"{MARKERS}/{n}"
    if n in (1500, 2500) and not os.path.exists(marker):
        open(marker, "w").close()
        os.kill(os.getppid() if n == 1500 else os.getpid(), signal.SIGKILL)
    if n < 0:
        raise ValueError("negative")
    return weigh(n)
'''
SCRIPT = """\
SET 'python.files' = 'data';
SET 'pipeline.bad-records' = 'dead-letter';
CREATE FUNCTION weight AS 'scoring.weight' LANGUAGE PYTHON;
CREATE TABLE totals (k STRING, total BIGINT, PRIMARY KEY (k) NOT ENFORCED)
WITH ('connector' = 'upsert-kafka', 'topic' = 'totals', 'key.format' = 'json', 'value.format' = 'json');
CREATE VIEW weighted AS SELECT n, k, weight(n) AS w FROM events;
EXECUTE STATEMENT SET BEGIN
INSERT INTO totals SELECT k, SUM(w) FROM weighted GROUP BY k;
INSERT INTO copies SELECT n, w FROM weighted;
END;
"""


class Scenario:
    def __init__(self, sql):
        self.sql = sql
        self.source = sql.dir / "source"
        self.producer = Producer({"bootstrap.servers": self.sql.bootstrap, "enable.idempotence": True})
        self.readers = {}
        self.weights = {}

    def job(self, *words, status=0):
        command = [self.sql.program, "job", words[0], "-b", self.sql.bootstrap, *words[1:]]
        result = subprocess.run(command, cwd=self.source, text=True, capture_output=True, timeout=200, check=False)
        assert status is None or result.returncode == status, result
        return result.stdout + result.stderr

    def write(self, script, name="sums.sql"):
        (self.source / name).write_text(script)
        return name

    def produce(self, numbers, factor):
        for n in numbers:
            self.producer.produce("events", json.dumps({"n": n, "k": f"k{n % 7}"}), partition=n % 2)
            if n >= 0:
                self.weights[n] = n * factor
        assert self.producer.flush(30) == 0

    def committed(self, topic):
        """The values of the topic's committed records so far."""
        if topic not in self.readers:
            partitions = self.sql.cluster.admin.list_topics(timeout=10).topics.get(topic)
            if not partitions:
                return []
            consumer = Consumer({"bootstrap.servers": self.sql.bootstrap, "group.id": "test", "enable.auto.commit": False,
                                 "isolation.level": "read_committed", "fetch.wait.max.ms": 50})
            consumer.assign([TopicPartition(topic, index, 0) for index in partitions.partitions])
            self.readers[topic] = (consumer, [])
        consumer, values = self.readers[topic]
        values += [record.value() for record in consumer.consume(10_000, 0.05) if not record.error()]
        return values

    def wait_until(self, condition, what):
        wait_until(what, condition, 90, interval=0.02, details=lambda: self.job("logs", "sums", status=None))

    def verify(self):
        totals = Counter()
        for n, weight in self.weights.items():
            totals[f"k{n % 7}"] += weight
        self.wait_until(lambda: {row["k"]: row["total"] for row in map(json.loads, filter(None, self.committed("totals")))}
                        == totals, "the totals")
        self.wait_until(lambda: len(self.committed("copies")) >= len(self.weights), "the copies")
        assert sorted((row["n"], row["w"]) for row in map(json.loads, self.committed("copies"))) == sorted(self.weights.items())


@pytest.fixture(scope="module")
def millrace(millrace, shared_directory):
    """A copy. Jobs run as another user, who may not be able to enter the build directory."""
    copies = shared_directory / "bin"
    copies.mkdir()
    for path in (shared_directory, copies):
        path.chmod(0o755)

    for name in ("millrace", "millrace-sql"):
        shutil.copy(millrace.with_name(name), copies)
    return copies / "millrace"


@pytest.fixture(scope="module")
def scenario(shared_cluster, shared_directory):
    for name, mode in [("markers", 0o777), ("source", 0o700), ("source/data", 0o700)]:
        (shared_directory / name).mkdir()
        (shared_directory / name).chmod(mode)

    scenario = Scenario(SQLClient(shared_cluster(workers=1), shared_directory))
    (scenario.source / "scoring.py").write_text(f"MARKERS = {str(shared_directory / 'markers')!r}\n{MODULE}")
    (scenario.source / "helper.py").write_text("FACTOR = int(open('data/factor').read())\ndef weigh(n): return n * FACTOR\n")
    (scenario.source / "data/factor").write_text("2")
    with open(scenario.source / "large.bin", "wb") as file:
        file.truncate(513 << 20)

    scenario.sql.topic("events", [], partitions=2)
    scenario.produce(range(1000), 2)
    yield scenario

    for consumer, _ in scenario.readers.values():
        consumer.close()


@pytest.mark.parametrize("text, expected", [
    pytest.param("SELECT * FROM events", "refused.sql:1:1: a SELECT cannot be submitted", id="select"),
    pytest.param("INSERT INTO copies\nSELECT kk FROM events", "refused.sql:2:8:", id="unknown-column"),
    pytest.param("SET 'pipeline.name' = 'x';", "has no INSERT", id="no-insert"),
    pytest.param("CREATE TABLE f (n BIGINT) WITH ('connector' = 'filesystem', 'path' = 'out', 'format' = 'json');"
                 "INSERT INTO f SELECT n FROM events", "absolute 'path'", id="relative-path"),
    pytest.param("SET 'python.files' = 'large.bin'; INSERT INTO copies SELECT n FROM events", "exceeds 512 MiB", id="large-file"),
])
def test_invalid_script_is_refused(scenario, text, expected):
    assert expected in scenario.job("submit", scenario.write(text, "refused.sql"), status=1)
    assert "refused" not in scenario.job("list")


@pytest.mark.parametrize("argument, expected", [
    ("--interval=1s", "auto or milliseconds"), ("--lanes=0", "from 1 to 1000"), ("--lane=2", "unknown option --lane")])
def test_invalid_argument_is_refused(scenario, argument, expected):
    script = scenario.write("INSERT INTO copies SELECT n FROM events", "refused.sql")

    assert expected in scenario.job("submit", script, "--", argument, status=1)
    assert "refused" not in scenario.job("list")


@pytest.fixture(scope="module")
def bundle(millrace, scenario):
    script = scenario.write("SET 'python.files' = 'data'; INSERT INTO copies SELECT n FROM events")
    command = [millrace.with_name("millrace-sql"), "job-bundle", script, "--bootstrap-server", scenario.sql.bootstrap]
    return subprocess.check_output(command, cwd=scenario.source).partition(b"\n")[2]


@pytest.mark.parametrize("change, status, expected", [
    pytest.param(lambda data: data, 0, "copies", id="intact"),
    pytest.param(lambda data: data[:-3], 1, "is damaged", id="truncated"),
    pytest.param(lambda data: data.replace(b"bundle\n\2\4", b"bundle\n\2\6"), 1, "format version 3", id="newer"),
    pytest.param(lambda data: data.replace(b"earlyLimits", b"laterLimits"), 1, "pass laterLimits", id="unknown-pass"),
    pytest.param(lambda data: data.replace(b"data/factor", b"../a/factor"), 1, "invalid path", id="outside-path"),
])
def test_only_an_intact_bundle_runs(millrace, directory, run, bundle, change, status, expected):
    (directory / "file").write_bytes(change(bundle))

    result = run(millrace.with_name("millrace-sql"), "job-run", "file", "plan", cwd=directory, status=status)
    assert expected in result.stdout + result.stderr
    assert sorted(os.listdir(directory)) == ["bundle", "file"]


def test_job_is_exactly_once_through_a_kill_and_an_upgrade(scenario, shared_directory):
    assert "Submitted sums" in scenario.job("submit", scenario.write(SCRIPT), "--", "--lanes", "2")
    scenario.verify()
    [config] = scenario.sql.cluster.admin.describe_configs([ConfigResource("topic", "totals")]).values()
    assert config.result(10)["cleanup.policy"].value == "compact"

    # Inference would now give a DOUBLE column, but restarted processes must keep the submitted one.
    scenario.producer.produce("events", json.dumps({"n": 0.5, "k": "k0"}), partition=0)
    for numbers in (range(1000, 2000), [-1, *range(2000, 3000)]):
        scenario.produce(numbers, 2)
        scenario.verify()
    assert sorted(os.listdir(shared_directory / "markers")) == ["1500", "2500"]
    logs = scenario.job("logs", "sums")
    assert "Python function 'weight' failed: the Python process was killed by signal 9" in logs, logs
    scenario.wait_until(lambda: len(scenario.committed("sums.errors")) == 2, "the two bad records")

    declared = "CREATE TABLE events (n BIGINT, k STRING) WITH ('connector' = 'kafka', 'topic' = 'events', 'format' = 'json');"
    for edit in (("SUM(w)", "MAX(w)"),
                 ("k, SUM(w) FROM weighted GROUP BY k", "UPPER(k), SUM(w) FROM weighted GROUP BY UPPER(k)")):
        output = scenario.job("upgrade", "sums", scenario.write(declared + SCRIPT.replace(*edit)), status=1)
        assert "totals.aggregate" in output, output

    (scenario.source / "data/factor").write_text("3")
    filtered = SCRIPT.replace("FROM events", "FROM events WHERE n >= 0")
    assert "Upgraded sums" in scenario.job("upgrade", "sums", scenario.write(declared + filtered))
    scenario.produce(range(3000, 4000), 3)
    scenario.verify()
    scenario.job("cancel", "sums")
