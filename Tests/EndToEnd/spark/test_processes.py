"""One PySpark job in several processes."""
import collections
import json
import os
import re
import signal
import socket
import ssl
import subprocess
import time
from pathlib import Path

import pytest
from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import NewTopic
from harness.background import repeating
from harness.bare_job import PYTHON as INTERPRETER
from harness.bare_job import BareJob
from harness.postgres_server import PostgresServer
from harness.waiting import wait_for_value
from spark.test_jobs import PYTHON, TIMEOUT, pool  # noqa: F401

HERE = Path(__file__).parent
KEYS = 400

COUNTS = """from pyspark.sql import SparkSession
spark = SparkSession.builder.config("spark.millrace.splitBytes", "64b").getOrCreate()
rows = spark.readStream.format("kafka").options(subscribe="in", startingOffsets="earliest").load()
counts = rows.groupBy("value").count().selectExpr("value AS key", "CAST(count AS STRING) AS value")
counts.writeStream.outputMode("update").format("kafka").option("topic", "out").start().awaitTermination()
"""


def records(node, topic, partition=0):
    consumer, found = Consumer(node.librdkafka(group_id="test", enable_partition_eof=True, fetch_wait_max_ms=10)), []
    consumer.assign([TopicPartition(topic, partition, 0)])
    while not (message := consumer.poll(TIMEOUT)).error():
        found.append(message)
    consumer.close()
    assert message.error().code() in (KafkaError._PARTITION_EOF, KafkaError.UNKNOWN_TOPIC_OR_PART), message.error()
    return found


@pytest.mark.slow
def test_batch_plans_and_static_joins_give_the_results_of_one_process(millrace, cluster, directory):
    node, outputs = cluster(), {}
    for processes in (1, 3):
        with BareJob(millrace, node.bootstrap, directory, HERE / "spread_frames.py", processes,
                     ["--conf", "spark.millrace.splitBytes=256b"], name=f"app{processes}") as job:
            driver = job.start_driver(directory, stdout=subprocess.PIPE, text=True)
            outputs[processes] = driver.communicate(timeout=2 * TIMEOUT)[0].splitlines()
        assert driver.returncode == 0, job.log()
    results = [[line for line in outputs[count] if not line.startswith("workers")] for count in (1, 3)]
    assert results[1] == results[0]
    assert {"observation {'total': 79800, 'top': 6}", "progress 3000 300"} <= set(results[1])
    assert [line for line in outputs[3] if line.startswith("workers") and line.endswith(" 1")] == [], job.log()


def check_that_strangers_are_refused(port):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with socket.create_connection(port.address, TIMEOUT) as connection, pytest.raises(ssl.SSLError):
        connection.sendall(port.preamble)
        context.wrap_socket(connection)


@pytest.mark.core
def test_foreign_or_damaged_messages_are_refused_and_another_python_is_named(millrace, cluster, directory):
    node, program, interpreter = cluster(), directory / "app.py", directory / "python"
    program.write_text(COUNTS)
    # The interpreter of worker w2 claims another version.
    interpreter.write_text(f'#!/bin/sh\n[ "$MILLRACE_WORKER" = w2 ] && printf 3.99 >&3 && exit\nexec {INTERPRETER} "$@"\n')
    interpreter.chmod(0o755)
    for created in node.admin.create_topics([NewTopic("in", 1), NewTopic("out", 1)]).values():
        created.result()
    wire, faults = [], []

    def tap(_, data):
        wire.append(data)
        return faults.pop()(data) if faults else data

    job = BareJob(millrace, node.bootstrap, directory, program, 3, ["--python", interpreter], tap=tap)
    producer = Producer(node.librdkafka())
    words = [f"secret-{number}".encode() for number in range(50)]

    def wait(what, read, accept):
        return wait_for_value(what, read, accept, TIMEOUT, interval=0.3, details=job.log)

    def count_words(times):
        for word in words:
            producer.produce("in", word)
        assert producer.flush(TIMEOUT) == 0
        expected = sorted((word, str(count).encode()) for word in words for count in range(1, times + 1))
        wait("the counts", lambda: sorted((each.key(), each.value()) for each in records(node, "out")), expected.__eq__)

    driver = job.start_driver()
    try:
        count_words(1)
        status = wait("two processes", job.statuses, lambda found: found and found[-1]["query"].get("processes") == 2)[-1]
        assert any("worker w2 runs no lanes, because it has Python 3.99" in warning for warning in status["warnings"]), status
        assert status["query"]["droppedExchangeRecords"] == 0

        heartbeats = [record.value() for record in records(node, "app.exchange")]
        assert not any(re.search(b"secret-|subscribe|worker", data) for data in heartbeats + wire)
        assert sum(map(len, wire)) > status["query"]["exchangedBytes"] > 0
        for port in job.ports:
            check_that_strangers_are_refused(port)
        message = heartbeats[-1]
        for value in (message, message[:-1] + bytes([message[-1] ^ 1]), message[:30], os.urandom(200), b"", None):
            producer.produce("app.exchange", value)
        count_words(2)
        wait("six dropped records", job.statuses, lambda found: found[-1]["query"]["droppedExchangeRecords"] == 6)
        assert job.statuses()[-1]["query"]["repeatedTriggers"] == 0

        for times, fault in enumerate([lambda data: data[:-1] + bytes([data[-1] ^ 1]), lambda _: b""], 3):
            faults.append(fault)
            count_words(times)
            assert not faults
            wait("two processes", job.statuses, lambda found, lost=times - 2: found[-1]["query"]["processes"] == 2
                 and found[-1]["query"]["repeatedTriggers"] >= lost)
    finally:
        os.killpg(driver.pid, signal.SIGKILL)
        driver.wait()
        job.stop_executors()


class Numbers:
    """spread_program.py in a pool, with its input and the checks of its output."""

    def __init__(self, pool, nodes, workers, processes, database=None, options=()):  # noqa: F811
        self.pool, self.database, self.count, self.files = pool, database, 0, pool.directory / "files"
        pool.start(nodes=nodes, workers=workers)
        pool.admin("topic", "create", "numbers", "copies", "counts", "--partitions=3")
        pool.grant("app", "--input=numbers", "--output=copies", "--output=counts")
        self.files.mkdir()
        self.files.chmod(0o777)  # Under root, the job runs as another user.
        url = f"jdbc:postgresql://127.0.0.1:{database.port}/postgres?user={database.USER}" if database else "-"
        pool.job("submit", HERE / "spread_program.py", "--name=app", *PYTHON, f"--processes={processes}", *options,
                 "--", self.files, url)

    def send(self, count=KEYS):
        text = "".join(f"{number % KEYS}:{number}\n" for number in range(self.count, self.count + count))
        self.pool.admin("produce", "numbers", "-K:", text=text)
        self.count += count

    def flowing(self):
        """Keep triggers running, so that a fault interrupts one."""
        return repeating(self.send, 0.05)

    def wait(self, what, read, accept):
        return self.pool.wait("app", what, read, accept)

    def queries(self, processes):
        """The queries, once each runs in this number of processes."""
        def accept(job):
            return len(job["queries"]) == (4 if self.database else 3) and all(
                len({load["process"] for load in query["lane_loads"]}) == processes
                for query in job["queries"])
        return self.pool.wait_for_job("app", f"{processes} processes", accept)["queries"]

    def check(self):
        """Return the workers whose Python function has seen the latest numbers."""
        self.send()
        expected = list(range(self.count))
        copies = self.wait("all copies", lambda: self.pool.records("copies"), lambda found: len(found) >= self.count)
        by_key = collections.defaultdict(list)
        for key, value in copies:
            by_key[int(key)].append(int(value.split(":")[0]))
        assert by_key == {key: expected[key::KEYS] for key in range(KEYS)}

        last, histories = self.count // KEYS, collections.defaultdict(list)
        for key, value in self.wait("the last counts", lambda: self.pool.records("counts"),
                                    lambda found: len({key for key, value in found if int(value) >= last}) == KEYS):
            histories[key].append(int(value))
        assert all(each == sorted(set(each)) and each[-1] == last for each in histories.values()), histories

        def read_files():
            lines = (line for file in self.files.glob("part-*") for line in file.read_text().splitlines())
            return sorted(json.loads(line)["number"] for line in lines)

        assert self.wait("the files", read_files, lambda found: len(found) >= self.count) == expected
        if self.database:
            def read_table():
                return [number for number, in self.database.execute("SELECT number FROM numbers ORDER BY 1")]
            assert self.wait("the table", read_table, lambda found: len(found) >= self.count) == expected
        return {value.split(":")[1] for _, value in copies if int(value.split(":")[0]) >= self.count - KEYS}


@pytest.mark.core
def test_job_stays_exact_when_it_is_scaled_and_a_worker_is_killed(pool):  # noqa: F811
    job = Numbers(pool, nodes=1, workers=2, processes=1)
    assert len(job.check()) == 1
    pool.job("scale", "app", "2")
    driver = job.queries(2)[0]["lane_loads"][0]["worker"]
    assert job.check() == {"worker-1", "worker-2"}
    with job.flowing():
        time.sleep(0.3)
        pool.local("kill", "worker-2" if driver == "worker-1" else "worker-1")
    assert job.check() == {driver}


SLOW_SINK = """import time
from pyspark.sql import SparkSession
rows = SparkSession.builder.getOrCreate().readStream.format("rate").load()
rows.writeStream.foreachBatch(lambda *_: time.sleep(2)).start().awaitTermination()
"""


def test_description_names_the_step_that_holds_a_job_back(pool):  # noqa: F811
    (pool.directory / "app.py").write_text(SLOW_SINK)
    pool.start(nodes=1, workers=2)
    pool.grant("app")
    pool.job("submit", "app.py", *PYTHON, "--processes=2")
    step = pool.wait_for_job("app", "the step", lambda job: job["bottleneck"])["bottleneck"]
    assert step.startswith("the sink ForeachBatchSink, which runs only in the driver")
    assert f"More workers cannot speed up {step}." in pool.job("describe", "app").stdout


@pytest.mark.slow
def test_state_of_several_processes_survives_a_savepoint_an_upgrade_and_a_rescale(pool):  # noqa: F811
    job = Numbers(pool, nodes=1, workers=2, processes=2)
    job.queries(2)
    job.check()
    for words in (["savepoint", "create", "app", "first"], ["upgrade", "app", HERE / "spread_program.py", *PYTHON],
                  ["rescale", "app", "--lanes=5"]):
        with job.flowing():
            pool.run("job", *words, *pool.login("submitter"))
        job.check()
    assert [len(query["lane_loads"]) for query in job.queries(2)] == [5, 5, 5]
    assert job.check() == {"worker-1", "worker-2"}


@pytest.mark.slow
@pytest.mark.parametrize("standbys, faults", [(0, ["pause executor", "kill driver", "pause broker"]),
                                              (1, ["kill executor", "pause driver", "kill broker"])], ids=["0", "1"])
def test_output_stays_exact_through_kills_and_freezes(pool, standbys, faults):  # noqa: F811
    with PostgresServer() as database:
        job = Numbers(pool, 3, 4, 4, database, [f"--conf=spark.millrace.standbys={standbys}"])
        job.queries(4)
        job.send(50 * KEYS)
        job.check()
        assert len(job.check()) == 4
        query = pool.wait_for_job("app", "the lanes' rows", lambda found: sum(
            load["rows"] for load in found["queries"][2]["lane_loads"]) >= 2 * job.count)["queries"][2]
        assert len(query["standbys"] or []) == (4 if standbys else 0)
        for measure in ("rows", "state_disk_bytes" if standbys else "state_memory_bytes"):
            shares = collections.Counter()
            for load in query["lane_loads"]:
                shares[load["worker"]] += load[measure]
            assert max(shares.values()) <= 0.35 * shares.total(), (measure, shares)

        for fault, victim in map(str.split, faults):
            query = job.queries(4)[1]
            workers = [load["worker"] for load in query["lane_loads"]]
            described = pool.admin("topic", "describe", "app.exchange", "-o", "json", status=None).stdout
            name = {"driver": workers[0], "executor": next(each for each in workers if each != workers[0]),
                    "broker": re.search(r'"leader": ?(\d+)', described)[1]}[victim]
            with job.flowing():
                time.sleep(1)
                pool.local(fault, name)
                time.sleep(1)
            job.check()
            with job.flowing():
                pool.local({"kill": "start", "pause": "resume"}[fault], name)
                time.sleep(2)
            job.check()
