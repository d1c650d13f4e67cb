"""Runs Spark's Structured Streaming, DStream, RDD and pyspark.ml examples unchanged, from the full pyspark package."""
import contextlib
import math
import operator
import os
import re
import signal
import socket
import subprocess
import time
from datetime import datetime, timedelta
from random import Random

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import NewTopic
from harness import ROOT
from harness.waiting import wait_until
from spark import ml_examples
from spark.full_package import FULL, installed

CLIENT = ROOT / ".venv/spark"
TIMEOUT = 120
LINE = "spark apache spark"

pytestmark = [pytest.mark.slow, pytest.mark.needs("pyspark")]


class Example:
    """A running example."""

    def __init__(self, command, directory, name):
        self.out, self.err = directory / f"{name}-out.log", directory / f"{name}-err.log"
        # With this JAVA_HOME, PySpark cannot start Java.
        variables = {**os.environ, "JAVA_HOME": str(directory / "absent"), "PYTHONUNBUFFERED": "1", "TZ": "UTC"}
        with self.out.open("wb") as stdout, self.err.open("wb") as stderr:
            self.process = subprocess.Popen(command, stdout=stdout, stderr=stderr, cwd=directory, env=variables,
                                            start_new_session=True)

    def prints(self, *patterns):
        """Wait until the output, without its spaces, matches all patterns."""
        def matches():
            assert self.process.poll() is None, self.err.read_text()
            return all(re.search(pattern, self.out.read_text().replace(" ", "")) for pattern in patterns)

        wait_until(patterns, matches, TIMEOUT, details=lambda: self.out.read_text()[-3000:] + self.err.read_text())

    def output(self):
        assert self.process.wait(TIMEOUT) == 0, self.err.read_text()
        return self.out.read_text()

    def kill(self):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()


@pytest.fixture
def example(millrace, directory):
    """Starts an example, and kills it after the test."""
    started = []

    def start(name, bootstrap, *arguments, environment=CLIENT, options=()):
        command = [millrace, "spark", "submit", "-b", bootstrap, "--python", environment / "bin/python", *options,
                   installed(f"examples/src/main/python/{name}.py"), *map(str, arguments)]
        started.append(Example(command, directory, len(started)))
        return started[-1]

    yield start
    for program in started:
        program.kill()


@pytest.fixture
def server():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(TIMEOUT)
        yield listener


@pytest.mark.parametrize(("name", "arguments", "row"), [
    ("structured_network_wordcount", [], r"\|{word}\|{count}\|"),
    ("structured_network_wordcount_windowed", ["10", "5"], r"(?s)(\}}\|{word}\|{count}\|.*){{2}}"),
    ("structured_sessionization", [], r"\|{word}\|\d+\|\d+\|10\|{count}\|"),
    ("structured_network_wordcount_session_window", [], r"\|{word}\|{count}\|\d{{4}}-"),
], ids=["words", "windows", "sessions", "pandas_sessions"])
def test_socket_examples(example, cluster, server, name, arguments, row):
    prints = example(f"sql/streaming/{name}", cluster().bootstrap, *server.getsockname(), *arguments, environment=FULL).prints
    prints("Batch:0")
    with server.accept()[0] as connection:
        connection.sendall(LINE.encode() + b"\n")
        prints(row.format(word="spark", count=2), row.format(word="apache", count=1))


def test_kafka_example(example, cluster):
    node = cluster()
    node.admin.create_topics([NewTopic("lines", 2)])["lines"].result()
    prints = example("sql/streaming/structured_kafka_wordcount", node.bootstrap, node.bootstrap, "subscribe", "lines",
                     environment=FULL).prints
    prints("Batch:0")
    producer = Producer(node.librdkafka(enable_idempotence=True))
    for partition in range(2):
        producer.produce("lines", LINE, partition=partition)
    assert producer.flush(TIMEOUT) == 0
    prints(r"\|spark\|4\|", r"\|apache\|2\|")


@pytest.mark.parametrize(("name", "environment", "first", "second"), [
    ("network_wordcount", CLIENT, [r"\('spark',2\)", r"\('apache',1\)"], r"\('spark',1\)"),
    ("network_wordcount", FULL, [r"\('spark',2\)", r"\('apache',1\)"], r"\('spark',1\)"),
    ("stateful_network_wordcount", CLIENT, [r"\('spark',2\)", r"\('hello',1\)"], r"\('spark',3\)"),
    ("sql_network_wordcount", CLIENT, [r"\|word\|total\|", r"\|spark\|2\|", r"\|apache\|1\|"], r"\|spark\|1\|"),
    ("network_wordjoinsentiments", CLIENT, [r"\(2total\):\nspark\(6happiness\)\napache\(-1happiness\)"], r"spark\(3happ"),
], ids=["words", "full_package", "state", "sql", "sentiments"])
def test_dstream_socket_examples(example, cluster, server, directory, name, environment, first, second):
    # The example splits at spaces, but the file in the package has tabs.
    (directory / "data/streaming").mkdir(parents=True)
    (directory / "data/streaming/AFINN-111.txt").write_text("apache -1\nspark 3\nunused 5\n")
    program = example(f"streaming/{name}", cluster().bootstrap, *server.getsockname(), environment=environment)
    with server.accept()[0] as connection:
        connection.sendall(LINE.encode() + b"\n")
        program.prints(*first)
        connection.sendall(b"spark\n")
        program.prints(second)


def test_dstream_file_example(example, cluster, directory):
    (directory / "inbox").mkdir()
    (directory / "inbox/old.txt").write_text("old\n")
    os.utime(directory / "inbox/old.txt", (time.time() - 5, time.time() - 5))
    program = example("streaming/hdfs_wordcount", cluster().bootstrap, "inbox")
    program.prints("Time:")
    (directory / "new.txt").write_text(f"{LINE}\n{LINE}\n")
    (directory / "new.txt").rename(directory / "inbox/new.txt")
    program.prints(r"(?s)\('spark',4\).*Time:.*Time:", r"\('apache',2\)")
    assert len(re.findall(r"(?m)^\(", program.out.read_text())) == 2


def test_dstream_queue_example(example, cluster):
    output = example("streaming/queue_stream", cluster().bootstrap).output()
    assert sorted(re.findall(r"(?m)^\(.*", output)) == sorted([f"({digit}, 100)" for digit in range(10)] * 5)


def test_recoverable_example_resumes_after_a_kill(example, cluster, server, directory):
    def run(line, *patterns):
        """Return the times of the batches."""
        program = example("streaming/recoverable_network_wordcount", node.bootstrap, *server.getsockname(), "checkpoint", "out")
        with server.accept()[0] as connection:
            connection.sendall(line)
            program.prints(*patterns)
            program.kill()
        return [datetime.fromisoformat(text) for text in re.findall(r"Counts at time (\S+ \S+) ", program.out.read_text())]

    node = cluster()
    before = run(b"a spark b spark\n", r"(?s)\[\('spark',2\)\]\nDropped2word.*Counts.*Counts")
    time.sleep(3)
    after = run(b"c apache\n", r"(?s)\[\('apache',1\)\]\nDropped1word.*Counts")
    # An interrupted batch repeats, and the batches of the outage follow it.
    times = before + after[after[0] == before[-1]:]
    assert times == [times[0] + timedelta(seconds=number) for number in range(len(times))]
    assert "[('apache', 1)]" in (directory / "out").read_text() and "spark" not in (directory / "out").read_text()


def numbers_after(label, output):
    return [float(text) for text in re.findall(r"-?\d+\.\d*(?:e-?\d+)?", output.partition(label)[2])]


def test_rdd_text_examples(example, cluster, directory):
    bootstrap = cluster().bootstrap
    (directory / "numbers.txt").write_text("10 9 -3\n9\n200 10 9\n")
    assert sorted(example("wordcount", bootstrap, "numbers.txt").output().splitlines()) == ["-3: 1", "10: 2", "200: 1", "9: 3"]
    assert example("sort", bootstrap, "numbers.txt").output().split() == ["-3", "9", "9", "9", "10", "10", "200"]


def test_rdd_graph_examples(example, cluster):
    bootstrap = cluster().bootstrap
    # Page 1 links to the three others, and they link back.
    center = outer = 1.0
    for _ in range(10):
        center, outer = 0.15 + 0.85 * 3 * outer, 0.15 + 0.85 * center / 3
    output = example("pagerank", bootstrap, installed("data/mllib/pagerank_data.txt"), 10).output()
    ranks = re.findall(r"(\d) has rank: (.*)\.", output)
    assert {page: float(rank) for page, rank in ranks} == pytest.approx({"1": center, "2": outer, "3": outer, "4": outer})
    # Without the setting, each of the 14 iterations doubles the number of partitions.
    output = example("transitive_closure", bootstrap, options=["--conf", "spark.default.parallelism=2"]).output()
    assert output == "TC has 6816 edges\n"


def test_rdd_numeric_examples(example, cluster, directory):
    bootstrap = cluster().bootstrap
    # The tolerance is eight standard deviations.
    assert numbers_after("Pi is roughly", example("pi", bootstrap).output()) == [pytest.approx(math.pi, abs=0.03)]
    output = example("kmeans", bootstrap, installed("data/mllib/kmeans_data.txt"), 2, 0.001).output()
    assert sorted(numbers_after("Final centers", output)) == pytest.approx([0.1] * 3 + [9.1] * 3)
    # These errors were recorded on Spark 4.3.
    assert re.findall(r"RMSE: (.*)", example("als", bootstrap, 20, 30, 3, 3).output()) == ["0.0986", "0.0243", "0.0220"]

    random = Random(1)
    points = [(label, [random.gauss(label / 10, 0.1) for _ in range(10)]) for label in [1, -1] * 5]
    (directory / "points.txt").write_text("".join(f"{label} {' '.join(map(str, point))}\n" for label, point in points))
    output = example("logistic_regression", bootstrap, "points.txt", 3).output()
    weights = numbers_after("Initial w", output)[:10]
    for _ in range(3):
        errors = [label / (1 + math.exp(label * sum(map(operator.mul, weights, point)))) for label, point in points]
        weights = [weight + sum(error * point[index] for error, (_, point) in zip(errors, points, strict=True))
                   for index, weight in enumerate(weights)]
    assert numbers_after("Final w", output) == pytest.approx(weights, abs=1e-5)


@pytest.mark.parametrize("part", range(3))
def test_ml_examples(millrace, run, cluster, directory, part):
    command = [millrace, "spark", "submit", "-b", cluster().bootstrap, "--python", CLIENT / "bin/python", "example.py"]
    (directory / "data").symlink_to(installed("data"))

    def output(case):
        (directory / "example.py").write_text(ml_examples.program(case.source))
        return ml_examples.results(run(*command, cwd=directory, env={"JAVA_HOME": str(directory / "absent")}).stdout)

    cases = ml_examples.CASES.cases[part::3]
    ml_examples.CASES.compare(cases, map(output, cases))
