"""A submitted SQL script with Python functions stays exactly-once when its processes are killed, and is then upgraded."""
import argparse
import json
import os
import pathlib
import shutil
import subprocess
from collections import Counter

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import ConfigResource

from sql_support import SQL
from harness.waiting import wait_until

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
    def __init__(self, options):
        self.sql = SQL(options, workers=1)
        self.source = options.dir / "source"
        self.producer = Producer({"bootstrap.servers": self.sql.bootstrap, "enable.idempotence": True})
        self.readers = {}
        self.weights = {}

    def job(self, *words, status=0):
        command = [self.sql.program, "job", words[0], "-b", self.sql.bootstrap, *words[1:]]
        result = subprocess.run(command, cwd=self.source, text=True, capture_output=True, timeout=200, check=False)
        assert status is None or result.returncode == status, result
        return result.stdout + result.stderr

    def write(self, script):
        (self.source / "sums.sql").write_text(script)
        return "sums.sql"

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


def check_refusals(test):
    files = "CREATE TABLE f (n BIGINT) WITH ('connector' = 'filesystem', 'path' = 'out', 'format' = 'json');"
    with open(test.source / "large.bin", "wb") as file:
        file.truncate(513 << 20)
    for script, expected in [
        ("SELECT * FROM events", "sums.sql:1:1: a SELECT cannot be submitted"),
        ("INSERT INTO copies\nSELECT kk FROM events", "sums.sql:2:8:"),
        ("SET 'pipeline.name' = 'x';", "has no INSERT"),
        (files + "INSERT INTO f SELECT n FROM events", "absolute 'path'"),
        ("SET 'python.files' = 'large.bin'; INSERT INTO copies SELECT n FROM events", "exceeds 512 MiB"),
    ]:
        output = test.job("submit", test.write(script), status=1)
        assert expected in output, (script, output)
    assert "sums" not in test.job("list")


def check_damaged_bundles(test):
    program = test.sql.program + "-sql"
    script = test.write("SET 'python.files' = 'data'; INSERT INTO copies SELECT n FROM events")
    output = subprocess.check_output([program, "job-bundle", script, "--bootstrap-server", test.sql.bootstrap], cwd=test.source)
    bundle = output.partition(b"\n")[2]
    for number, (data, expected) in enumerate([
        (bundle, "copies"),
        (bundle[:-3], "is damaged"),
        (bundle.replace(b"bundle\n\2\2", b"bundle\n\2\4"), "format version 2"),
        (bundle.replace(b"data/factor", b"../a/factor"), "invalid path"),
    ]):
        directory = test.source / f"unpacked-{number}"
        directory.mkdir()
        (directory / "file").write_bytes(data)
        result = subprocess.run([program, "job-run", "file", "plan"], cwd=directory, text=True, capture_output=True, check=False)
        assert result.returncode == (data != bundle) and expected in result.stdout + result.stderr, result
        assert sorted(os.listdir(directory)) == ["bundle", "file"]


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--millrace", required=True, type=pathlib.Path)
    parser.add_argument("--dir", required=True, type=pathlib.Path)
    options = parser.parse_args()
    # Jobs run as another user, who may not be able to enter the build directory.
    for name, mode in [(".", 0o755), ("bin", 0o755), ("markers", 0o777), ("source", 0o700), ("source/data", 0o700)]:
        (options.dir / name).mkdir(parents=True, exist_ok=True)
        (options.dir / name).chmod(mode)
    for name in ("millrace", "millrace-sql"):
        shutil.copy(options.millrace.with_name(name), options.dir / "bin")
    options.millrace = str((options.dir / "bin/millrace").resolve())
    test = Scenario(options)
    (test.source / "scoring.py").write_text(f"MARKERS = {str(options.dir.resolve() / 'markers')!r}\n{MODULE}")
    (test.source / "helper.py").write_text("FACTOR = int(open('data/factor').read())\ndef weigh(n): return n * FACTOR\n")
    (test.source / "data/factor").write_text("2")
    test.sql.topic("events", [], partitions=2)
    test.produce(range(1000), 2)
    check_refusals(test)
    check_damaged_bundles(test)

    assert "Submitted sums" in test.job("submit", test.write(SCRIPT), "--", "--lanes", "2")
    test.verify()
    [config] = test.sql.cluster.admin.describe_configs([ConfigResource("topic", "totals")]).values()
    assert config.result(10)["cleanup.policy"].value == "compact"

    # Inference would now give a DOUBLE column, but restarted processes must keep the submitted one.
    test.producer.produce("events", json.dumps({"n": 0.5, "k": "k0"}), partition=0)
    for numbers in (range(1000, 2000), [-1, *range(2000, 3000)]):
        test.produce(numbers, 2)
        test.verify()
    assert sorted(os.listdir(options.dir / "markers")) == ["1500", "2500"]
    logs = test.job("logs", "sums")
    assert "Python function 'weight' failed: the Python process was killed by signal 9" in logs, logs
    test.wait_until(lambda: len(test.committed("sums.errors")) == 2, "the two bad records")

    declared = "CREATE TABLE events (n BIGINT, k STRING) WITH ('connector' = 'kafka', 'topic' = 'events', 'format' = 'json');"
    for edit in (("SUM(w)", "MAX(w)"),
                 ("k, SUM(w) FROM weighted GROUP BY k", "UPPER(k), SUM(w) FROM weighted GROUP BY UPPER(k)")):
        output = test.job("upgrade", "sums", test.write(declared + SCRIPT.replace(*edit)), status=1)
        assert "totals.aggregate" in output, output
    (test.source / "data/factor").write_text("3")
    filtered = SCRIPT.replace("FROM events", "FROM events WHERE n >= 0")
    assert "Upgraded sums" in test.job("upgrade", "sums", test.write(declared + filtered))
    test.produce(range(3000, 4000), 3)
    test.verify()
    test.job("cancel", "sums")
    for consumer, _ in test.readers.values():
        consumer.close()
    print("SQL job: ok")


if __name__ == "__main__":
    main()
