"""Checkpoints in their own directories, with no cluster."""
import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient
from harness import FAULTS_SOURCE, ROOT, supervise
from harness.spark_session import PYTHON, serving, settings
from harness.waiting import wait_until
from pyspark.errors import PySparkException
from pyspark.streaming import StreamingContext

TIMEOUT = 120
PROGRAM = """
from pyspark.sql import SparkSession
lines = SparkSession.builder.getOrCreate().readStream.option("maxFilesPerTrigger", 1).text("in")
lines.distinct().writeStream.trigger(availableNow=True).start("out", "text", checkpointLocation="checkpoint").awaitTermination()
"""
REPLACING_PROGRAM = """
import sys
from pyspark.sql import SparkSession
rows = SparkSession.builder.getOrCreate().readStream.format("rate-micro-batch").load(rowsPerBatch=1)
writer = rows.selectExpr("last(repeat(string(value % 10), 100000))").writeStream.trigger(processingTime="200 milliseconds")
writer.foreachBatch(lambda *_: None).start(outputMode="update", checkpointLocation="checkpoint")
sys.stdin.read()
"""


@pytest.fixture(scope="module")
def spark_server(millrace, shared_directory):
    with serving(millrace, shared_directory) as server:
        yield server


class Counter:
    """Counts the lines of a directory's files."""

    def __init__(self, spark, directory):
        self.spark = spark
        self.input = directory / "in"
        self.input.mkdir()
        self.checkpoint = directory / "check, point é"
        self.batches = []

    def add(self, letters):
        draft = self.input / ".draft"
        draft.write_text("\n".join(letters))
        draft.rename(self.input / str(len(os.listdir(self.input))))

    def start(self, checkpoint=None):
        writer = self.spark.readStream.text(str(self.input)).groupBy("value").count().writeStream.outputMode("complete")
        writer.foreachBatch(lambda rows, number: self.batches.append((number, dict(rows.collect()))))
        return writer.start(checkpointLocation=str(checkpoint or self.checkpoint))

    def count(self, letters, checkpoint=None):
        self.add(letters)
        query = self.start(checkpoint)
        query.processAllAvailable()
        query.stop()
        return self.batches[-1]


@pytest.fixture
def counter(spark, directory):
    yield Counter(spark, directory)
    for query in spark.streams.active:
        query.stop()


@pytest.fixture
def submit(millrace, directory):
    (directory / "app.py").write_text(PROGRAM)
    (directory / "in").mkdir(exist_ok=True)
    return lambda *flags: [millrace, "spark", "submit", "--python", PYTHON, *flags, "app.py"]


def processes_in(directory):
    """The processes that the test has started there."""
    found = []
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if (process / "cwd").readlink().is_relative_to(directory):
                found.append(int(process.name))
    return found


def output(directory):
    return sorted(int(line) for file in directory.glob("out/part-*") for line in file.read_text().split())


@pytest.mark.core
def test_a_query_continues_from_its_directory_and_leaves_no_process(counter):
    assert counter.count("aba") == (0, {"a": 2, "b": 1})
    assert counter.count("b") == (1, {"a": 2, "b": 2})
    assert not processes_in(counter.checkpoint)

    with settings(counter.spark, {"spark.millrace.lanes": 3}):
        assert counter.count("c") == (2, {"a": 2, "b": 2, "c": 1})
        assert counter.count("c") == (3, {"a": 2, "b": 2, "c": 2})

    shutil.rmtree(counter.checkpoint)
    assert counter.count("a") == (0, {"a": 3, "b": 2, "c": 2})


@pytest.mark.parametrize("state", ["memory", "rocksdb"])
def test_a_copy_continues_independently(counter, directory, state):
    with settings(counter.spark, {"spark.millrace.state": state}):
        counter.count("a")
        copy = shutil.copytree(counter.checkpoint, directory / "copy")
        counter.count("b")
        counter.count("b")

        assert counter.count("a", copy) == (1, {"a": 2, "b": 2})
        assert counter.count("c") == (3, {"a": 2, "b": 2, "c": 1})


@pytest.mark.parametrize("older", ["state", "triggers"])
def test_a_copy_with_files_of_different_batches_is_refused(counter, directory, older):
    counter.count("a")
    copy = shutil.copytree(counter.checkpoint, directory / "copy")
    counter.count("a")
    for partition in copy.glob(f"*/data/*.{older}-*"):
        target = counter.checkpoint / partition.relative_to(copy)
        shutil.rmtree(target)
        partition.rename(target)

    with pytest.raises(PySparkException, match="its files are of different batches"):
        counter.start()
    assert not processes_in(counter.checkpoint)


def test_a_checkpoint_without_its_log_is_refused(counter):
    counter.count("a")
    shutil.rmtree(counter.checkpoint / "_millrace-log")
    with pytest.raises(PySparkException, match="copy the whole checkpoint"):
        counter.start()


def test_a_second_process_is_refused_and_the_same_one_replaces_its_run(counter, submit, run, directory):
    first = counter.start(directory / "checkpoint")
    assert "another process is using it" in run(*submit(), cwd=directory, status=1).stderr
    assert first.isActive

    assert counter.count("a", directory / "checkpoint") == (0, {"a": 1})
    assert not first.isActive


def test_the_log_is_private(counter):
    counter.start()
    assert (counter.checkpoint / "_millrace-log").stat().st_mode & 0o077 == 0

    [node] = processes_in(counter.checkpoint)
    sockets = {os.path.basename(os.path.realpath(link)) for link in Path(f"/proc/{node}/fd").iterdir()}
    table = [line.split() for file in Path(f"/proc/{node}/net").glob("tcp*") for line in file.read_text().splitlines()]
    [(host, port)] = [row[1].split(":") for row in table if row[3] == "0A" and f"socket:[{row[9]}]" in sockets]
    assert host == "0100007F"

    with pytest.raises(KafkaException):
        AdminClient({"bootstrap.servers": f"127.0.0.1:{int(port, 16)}"}).list_topics(timeout=2)


def test_a_query_fails_with_its_log_and_then_continues(counter):
    counter.add("a")
    query = counter.start()
    query.processAllAvailable()
    os.kill(*processes_in(counter.checkpoint), signal.SIGKILL)

    with pytest.raises(PySparkException, match="the process of its log has ended"):
        query.awaitTermination(TIMEOUT)
    assert counter.count("a") == (1, {"a": 2})


@pytest.mark.needs("mount")
def test_a_full_disk_fails_the_query_and_loses_nothing(submit, run, directory):
    (directory / "in/a").write_text("\n".join(map(str, range(100_000))))
    (directory / "checkpoint").mkdir()
    script = 'mount -t tmpfs -o size=1m none checkpoint && ! "$@" && mount -o remount,size=64m checkpoint && "$@"'
    result = run("unshare", "--mount", "sh", "-c", script, "sh", *submit(), cwd=directory)

    assert "the disk is full" in result.stderr
    assert output(directory) == [*range(100_000)]


def test_kills_and_power_cuts_keep_the_output_exact(submit, run, directory):
    """A power cut kills all processes, and cuts every file back to its size at its last sync."""
    def add_files(numbers):
        for number in numbers:
            (directory / f"in/{number:03}").write_text(f"{number}\n{number // 2}\n")

    run("gcc", "-shared", "-fPIC", "-o", directory / "synced.so", ROOT / "Tests/EndToEnd/harness/synced.c")
    variables = os.environ | {"LD_PRELOAD": f"{directory}/synced.so", "SYNCED": f"{directory}/synced"}

    for start, is_power_cut in [(0, True), (40, False), (80, True)]:
        add_files(range(start, start + 40))
        with subprocess.Popen(submit(), cwd=directory, env=variables) as program:
            wait_until("new output", lambda start=start: len(output(directory)) > start + 5, TIMEOUT, interval=0.01)
            for process in reversed(processes_in(directory)) if is_power_cut else [program.pid]:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(process, signal.SIGKILL)
        wait_until("all processes end", lambda: not processes_in(directory), TIMEOUT)

        if is_power_cut:
            sizes = dict(map(int, line.split()) for line in (directory / "synced").read_text().splitlines())
            for file in filter(Path.is_file, [*directory.glob("checkpoint/**/*"), *directory.glob("out/**/*")]):
                os.truncate(file, min(sizes.get(file.stat().st_ino, 0), file.stat().st_size))

    run(*submit(), cwd=directory)
    assert output(directory) == [*range(120)]


def test_replaced_state_is_compacted(submit, run, directory):
    def stored_bytes():
        with contextlib.suppress(FileNotFoundError):  # Compaction has just replaced a file.
            return sum(file.stat().st_size for file in directory.glob("checkpoint/*/data/*.state-*/*.log"))

    run("gcc", "-shared", "-fPIC", "-o", directory / "faults.so", FAULTS_SOURCE)
    variables = os.environ | {"LD_PRELOAD": f"{directory}/faults.so", "FAULTS": f"{directory}/faults"}
    (directory / "app.py").write_text(REPLACING_PROGRAM)

    with subprocess.Popen(submit(), cwd=directory, env=variables, stdin=subprocess.PIPE):
        wait_until("many versions of the state", lambda: (stored_bytes() or 0) > 3_000_000, TIMEOUT)
        (directory / "faults").write_text("clock 660 checkpoint-log\n")
        wait_until("the compaction", lambda: 0 < (stored_bytes() or 0) < 2_000_000, TIMEOUT)


def test_an_embedded_checkpoint_stays_when_a_cluster_is_named(submit, run, directory, shared_node):
    for number, flags in enumerate([[], ["-b", shared_node.bootstrap]]):
        (directory / f"in/{number}").write_text(f"0\n{number}\n")
        run(*submit(*flags), cwd=directory)
    assert output(directory) == [0, 1]


def test_a_topic_sink_is_not_silently_at_least_once(counter, shared_node):
    lines = counter.spark.readStream.text(str(counter.input))
    lines.writeStream.start(format="noop", checkpointLocation=str(counter.checkpoint)).stop()

    counter.add("a")
    address = {"kafka.bootstrap.servers": shared_node.bootstrap}
    writer = lines.writeStream.format("kafka").options(**address, topic="lines", checkpointLocation=str(counter.checkpoint))
    with pytest.raises(PySparkException, match="cannot write to a topic exactly once"):
        writer.start()

    with settings(counter.spark, {"spark.millrace.kafka.servers": "program"}):
        writer.start().processAllAvailable()
    assert counter.spark.read.format("kafka").load(**address, subscribe="lines").count() == 1


@pytest.mark.needs("namespaces")
def test_a_checkpoint_of_a_cluster_does_not_start_over_without_it(submit, run, directory, shared_node):
    (directory / "in/a").write_text("1\n")
    run(*submit("-b", shared_node.bootstrap), cwd=directory)

    alone = [sys.executable, supervise.__file__, "--own-network", "--timeout", TIMEOUT]
    assert "is stored in a cluster" in run(*alone, *submit(), cwd=directory, status=1).stderr
    assert output(directory) == [1]
    assert os.listdir(directory / "checkpoint") == ["millrace-checkpoint.json"]


def test_a_streaming_context_keeps_its_state(counter):
    def create():
        context = StreamingContext(counter.spark.sparkContext, 0.2)
        context.checkpoint(str(counter.checkpoint))
        ones = context.textFileStream(str(counter.input)).map(lambda line: (line, 1))
        totals = ones.updateStateByKey(lambda new, total: sum(new) + (total or 0))
        totals.foreachRDD(lambda rdd: counter.batches.append(rdd.collect()))
        return context

    for total in (1, 2):
        context = StreamingContext.getOrCreate(str(counter.checkpoint), create)
        context.start()
        counter.add("a")
        wait_until("the new total", lambda total=total: [("a", total)] in counter.batches, TIMEOUT)
        context.stop(stopSparkContext=False, stopGraceFully=True)

    assert json.loads((counter.checkpoint / "millrace-checkpoint.json").read_text())["isEmbedded"]
