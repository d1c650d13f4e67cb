"""The programs in programs/ and rdd_programs/ give the results that record_programs.py has recorded on Apache Spark."""
import json
import os
import queue
import random
import re
import signal
import subprocess
import threading
import time
from pathlib import Path

import pytest
from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import NewTopic
from harness import ROOT
from harness.bare_job import BareJob
from harness.marks import core, slow
from harness.recorded import Recording, exactly, lines_of, printed
from spark.program_inputs import PARTITIONS, ROUNDS, records

HERE = Path(__file__).parent
PROGRAMS = sorted(path.stem for path in HERE.glob("programs/*.py"))
# These print something that describes one run and not one trigger.
NOT_RESUMABLE = {"progress", "memory_tables"}
# These are slow, and the test with kills already compares their results.
ONLY_WITH_KILLS = {"pandas_state"}
RDD_PROGRAMS = sorted(path.stem for path in HERE.glob("rdd_programs/*.py"))
# These do not fit into the CPU budget of `make test`.
SLOW_RDD_PROGRAMS = {"elements", "listener", "receivers", "stopping", "text_files", "trending_tags"}
TIMEOUT = 120
# The spark.millrace.* settings. The input is small, so only tiny pieces divide it, and only a tiny budget spills its state.
SETUPS = {"one-lane": "lanes=1",
          "four-lanes": "lanes=4 threads=3 memory=16m splitBytes=64b",
          "spilling": "lanes=4 threads=3 memory=1k splitBytes=64b",
          "rocksdb": "lanes=4 threads=3 state=rocksdb splitBytes=64b",
          "four-processes": "lanes=8 threads=2 splitBytes=64b"}
RESUMABLE = sorted(set(PROGRAMS) - NOT_RESUMABLE)
# One program for each kind of state.
KINDS = ["deduplicate_within_watermark", "outer_join", "pandas_state", "sessions", "tumbling_append"]
OTHERS = [name for name in RESUMABLE if name not in KINDS]
# The slow tests kill each program in at least one setup, and each kind of state on disk and in several processes.
KILLED = {"one-lane": OTHERS[0::2], "four-lanes": OTHERS[1::2], "spilling": KINDS, "rocksdb": KINDS,
          "four-processes": [*KINDS, "enrich_to_kafka", "foreach_row"]}


class Host:
    """A `millrace spark submit` of program_host.py, or the driver of a job."""

    def __init__(self, millrace, node, directory, setup):
        settings = [word for setting in SETUPS.get(setup, "").split() for word in ("--conf", f"spark.millrace.{setting}")]
        self.job = None
        if setup == "four-processes":
            self.job = BareJob(millrace, node.bootstrap, directory, HERE / "program_host.py", 4, settings)
        self.command = [millrace, "spark", "submit", "-b", node.bootstrap, "--python", ROOT / ".venv/spark/bin/python",
                        *settings, HERE / "program_host.py"]
        self.directory, self.process = directory, None

    def start(self):
        def read(pipe, lines):
            with pipe:
                for line in pipe:
                    lines.put(line)
            lines.put(None)

        streams = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "encoding": "utf-8", "bufsize": 1}
        with (self.directory / "stderr.log").open("ab") as log:
            self.process = self.job.start_driver(self.directory, **streams) if self.job else subprocess.Popen(
                self.command, stderr=log, cwd=self.directory, env={**os.environ, "TZ": "UTC", "PYTHONUNBUFFERED": "1"},
                start_new_session=True, **streams)
        self.lines = queue.Queue()
        threading.Thread(target=read, args=(self.process.stdout, self.lines), daemon=True).start()

    def kill(self):
        if self.process:
            os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()
            self.process.stdin.close()
            self.process = None

    def run(self, program, kill_after=None, kind="programs"):
        """Return the output. The kill comes after `kill_after` seconds, or when a sink starts to print a batch."""
        if not self.process:
            self.start()
        self.process.stdin.write(f"{HERE}/{kind}/{program}.py\n")
        output, deadline = "", time.monotonic() + (kill_after or TIMEOUT)
        while not (kill_after and "Batch: " in output):
            try:
                line = self.lines.get(timeout=max(deadline - time.monotonic(), 0))
            except queue.Empty:
                assert kill_after, f"{program} did not end:\n{output}"
                break
            assert line, f"the host exited in {program}:\n{output}\n{(self.directory / 'stderr.log').read_text()[-3000:]}"
            if line == "END OF PROGRAM\n":
                break
            output += line
        if kill_after:
            self.kill()
            output += "".join(line for line in iter(lambda: self.lines.get(timeout=TIMEOUT), None) if "END OF" not in line)
        return output


class Topics:
    def __init__(self, node):
        self.node, self.positions = node, {}
        wanted = [NewTopic(topic, count, config={"retention.ms": "-1"}) for topic, count in PARTITIONS.items()]
        for result in node.admin.create_topics(wanted).values():
            result.result()
        self.producer = Producer(node.librdkafka(enable_idempotence=True))
        self.consumer = Consumer(node.librdkafka(group_id="test", enable_partition_eof=True, fetch_wait_max_ms=10))

    def produce(self, number):
        for topic in PARTITIONS:
            for record in records(topic, number):
                self.producer.produce(topic, record.value, record.key, record.partition, timestamp=record.timestamp)
        assert self.producer.flush(TIMEOUT) == 0

    def take(self, topic):
        """The records that were committed since the last call. It waits for open transactions."""
        found = []
        for index in self.node.partitions(topic):
            position = self.positions.get((topic, index), 0)
            reader = Consumer(self.node.librdkafka(group_id="test", isolation_level="read_uncommitted"))
            _, end = reader.get_watermark_offsets(TopicPartition(topic, index), TIMEOUT)
            reader.close()
            self.consumer.assign([TopicPartition(topic, index, position)])
            while position < end:
                message = self.consumer.poll(TIMEOUT)
                assert message is not None, f"{topic} has an open transaction at {position}"
                if message.error():
                    assert message.error().code() == KafkaError._PARTITION_EOF, message.error()
                    position = message.offset()
                else:
                    found.append([part if part is None else part.decode() for part in (message.key(), message.value())])
                    position = message.offset() + 1
            self.positions[topic, index] = position
        return "".join(sorted(f"{json.dumps(record, ensure_ascii=False)}\n" for record in found))


def sorted_tables(text):
    return re.sub(r"(^\|.*\n)+", lambda rows: "".join(sorted(rows[0].splitlines(keepends=True))), text, flags=re.M)


def merged(killed, resumed):
    """The output of a run and its continuation. A batch that the kill interrupted is printed again with the same id."""
    header = r"(?m)^(?=-{43}\nBatch: )|(?<!-{43}\n)^(?=Batch: )"
    (_, *before), (start, *after) = re.split(header, killed.removesuffix("-" * 43 + "\n")), re.split(header, resumed)
    if before and after and re.search(r"Batch: \d+", before[-1])[0] == re.search(r"Batch: \d+", after[0])[0]:
        before.pop()
    return start + "".join(before + after)


def in_any_row_order(_, recorded, found):
    return sorted_tables("\n".join([*recorded, ""])) == sorted_tables("\n".join([*found, ""]))


def check(millrace, node, directory, setup, programs, victims=()):
    """Run the programs once for each round of input. Each victim is killed in one round, and then runs again."""
    host, topics = Host(millrace, node, directory, setup), Topics(node)
    choose, results, seconds = random.Random(setup), dict.fromkeys(programs, ""), {}
    kill_rounds = {program: choose.randrange(1, ROUNDS) for program in victims}
    try:
        for number in range(ROUNDS):
            topics.produce(number)
            for program in programs:
                if kill_rounds.get(program) == number:
                    killed = host.run(program, kill_after=seconds[program] * choose.uniform(0.3, 1.2))
                    output = merged(killed, host.run(program))
                else:
                    started = time.monotonic()
                    output = host.run(program)
                    seconds[program] = time.monotonic() - started
                writes = f'"out.{program}"' in (HERE / f"programs/{program}.py").read_text()
                records_written = topics.take(f"out.{program}") if writes else ""
                results[program] += f"== round {number}\n{output}== topic {number}\n{records_written}"
    finally:
        host.kill()
        topics.consumer.close()
        if host.job:
            host.job.stop_executors()
    for program, found in results.items():
        is_ordered = re.search("orderBy|ORDER BY", (HERE / f"programs/{program}.py").read_text())
        Recording(HERE / f"recorded/{program}.txt", exactly if is_ordered else in_any_row_order).compare_named(printed(found))
    if host.job:
        assert "cannot repeat its plan" not in host.job.log()
        assert any(status["query"].get("processes") == 4 for status in host.job.statuses()), host.job.log()


@pytest.mark.parametrize("setup", ["one-lane", core("four-lanes"), core("four-processes")])
def test_programs_give_the_results_of_spark(millrace, cluster, directory, setup):
    only = os.environ.get("PROGRAMS")
    check(millrace, cluster(), directory, setup, only.split(",") if only else sorted(set(PROGRAMS) - ONLY_WITH_KILLS))


@pytest.mark.core
@pytest.mark.parametrize("setup, programs", [
    ("spilling", "interval_join pandas_state small_triggers upsert_with_pandas word_updates"),
    *(slow(setup, "sample") for setup in SETUPS)])
def test_programs_resume_after_kills(millrace, cluster, directory, setup, programs):
    names = KILLED[setup] if programs == "sample" else programs.split()
    check(millrace, cluster(), directory, setup, names, victims=names)


@pytest.fixture(scope="module")
def rdd_hosts(millrace, shared_node, shared_directory):
    """Each starts with its first program."""
    hosts = {setup: Host(millrace, shared_node, shared_directory / setup, setup) for setup in ("default", "spilling")}
    for host in hosts.values():
        host.directory.mkdir()
    yield hosts
    for host in hosts.values():
        host.kill()


@pytest.mark.parametrize("setup, program", [*(core("default", name) for name in RDD_PROGRAMS if name not in SLOW_RDD_PROGRAMS),
                                            *(slow("spilling", name) for name in RDD_PROGRAMS)])
def test_rdd_program_gives_the_results_of_spark(rdd_hosts, setup, program):
    try:
        output = rdd_hosts[setup].run(program, kind="rdd_programs")
    except BaseException:
        # The next program must not wait for this one.
        rdd_hosts[setup].kill()
        raise
    Recording(HERE / f"recorded/rdd_programs/{program}.txt").compare_named({"output": lines_of(output)})
