"""Clients keep working while a node is frozen, and after it resumes."""
import itertools
import json
import random
import socket
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from harness.listener import serve
from harness.waiting import wait_for_value, wait_until
from harness.words import Words

INTERVALS_MS = (100, 400, 1000, 3000, 5000)
PARTITIONS = 3
# API keys of the Kafka protocol.
METADATA = 3
API_VERSIONS = 18


@pytest.mark.core
def test_clients_leave_a_frozen_leader(cluster, millrace, directory):
    """Millrace's own client leaves a broker when that is fenced, without waiting for its request timeout."""
    nodes = cluster(3)
    connection = ["-b", nodes.bootstrap, "--timeout=10m"]
    subprocess.run([millrace, "topic", "create", "events", "--partitions=1", *connection], check=True)
    nodes.wait_until_in_sync("events", 3)
    output, sent = directory / "output", []
    with (output.open("w") as file,
          subprocess.Popen([millrace, "consume", "events", "--offset=earliest", *connection], stdout=file) as consumer,
          subprocess.Popen([millrace, "produce", "events", *connection], stdin=subprocess.PIPE, text=True) as producer):
        def send(word):
            sent.append(word)
            print(word, file=producer.stdin, flush=True)
            wait_for_value(f"the record '{word}'", lambda: output.read_text().split(), lambda found: found == sent, 60)

        try:
            send("before")
            nodes.local("pause", nodes.partitions("events")[0].leader)
            send("after")
        finally:
            consumer.kill()
            producer.kill()


def read_frame(stream):
    size = stream.read(4)
    return size + stream.read(int.from_bytes(size))


@pytest.mark.parametrize("answered", [{API_VERSIONS}, {API_VERSIONS, METADATA}], ids=["handshake", "metadata"])
def test_new_client_leaves_a_broker_that_froze_after_its_first_responses(cluster, millrace, answered):
    nodes = cluster(3)
    subprocess.run([millrace, "topic", "create", "events", "--partitions=1", "-b", nodes.bootstrap], check=True)
    nodes.wait_until_in_sync("events", 3)
    nodes.local("pause", nodes.ids[0])

    live = nodes.bootstrap.split(",")[1]
    unanswered = []

    def answer_and_freeze(client):
        """Stands for another address of the paused node."""
        requests = client.makefile("rb")
        with socket.create_connection(live.split(":")) as node:
            responses = node.makefile("rb")
            while (request := read_frame(requests)) and int.from_bytes(request[4:6]) in answered:
                node.sendall(request)
                client.sendall(read_frame(responses))

        while request:
            unanswered.append(request)
            request = read_frame(requests)

    connection = ["-b", f"127.0.0.1:{serve(answer_and_freeze)},{live}", "--timeout=10m"]

    def produce():
        subprocess.run([millrace, "produce", "events", *connection], input=b"word\n", timeout=60, check=True)
        return len(unanswered) >= 3

    # A client chooses its first address at random.
    wait_until("three requests to the frozen address", produce, 120)


def test_local_down_stops_a_paused_node_cleanly(cluster):
    nodes = cluster(3)
    nodes.local("pause", nodes.ids[0])

    stopped = json.loads(nodes.local("down", "-o", "json"))
    assert [node["state"] for node in stopped["nodes"]] == ["stopped"] * 3


@pytest.mark.core
def test_brokers_leave_a_frozen_controller(cluster, millrace):
    """A forwarded request and the allocation of producer ids go to the next controller, without waiting for their timeout."""
    nodes = cluster(3, settings=["request.timeout.ms=600000"])
    subprocess.run([millrace, "topic", "create", "events", "--partitions=1", "-b", nodes.bootstrap], check=True)
    nodes.wait_until_in_sync("events", 3)
    controller = nodes.controller()
    others = ",".join(address for node, address in zip(nodes.ids, nodes.bootstrap.split(","), strict=True) if node != controller)

    def run(*words):
        return subprocess.run([millrace, *words, "-b", others, "--timeout=10m"], input="first\n", stdout=subprocess.PIPE,
                              text=True, check=True, timeout=60).stdout

    nodes.local("pause", controller)
    with ThreadPoolExecutor() as pool:
        commands = [pool.submit(run, "produce", "events"), pool.submit(run, "topic", "create", "more", "--replication-factor=2")]
    assert [command.exception() for command in commands] == [None, None]
    assert run("consume", "events", "--offset=earliest", "-c", "1") == "first\n"
    wait_until("the new topic", lambda: "more" in run("topic", "list").split())


def connections_of(process):
    """The local and the remote address of each established connection."""
    lines = subprocess.check_output(["ss", "-Htnp", "state", "established"], text=True).splitlines()
    return {tuple(line.split()[2:4]) for line in lines if f"pid={process.pid}," in line}


def test_job_does_not_flood_silent_brokers_with_connections(cluster, millrace, directory):
    """Overloaded brokers would never recover if each waiting lane added handshakes to their load."""
    nodes, lanes = cluster(3), 8
    words = Words(nodes, nodes.logs)
    with subprocess.Popen([millrace.with_name("WordCount"), "-b", nodes.bootstrap, f"--lanes={lanes}"], cwd=directory) as job:
        try:
            wait_until("some input", lambda: words.sent)
            words.counted()
            nodes.local("pause", *nodes.ids)
            before, seen, end = connections_of(job), set(), time.monotonic() + 8
            while time.monotonic() < end:
                seen |= connections_of(job)
                time.sleep(0.5)
            nodes.local("resume", *nodes.ids)
            words.finish()
        finally:
            job.kill()
    # A lane replaces each of its six connections at most once in this time. The job's other clients add a few.
    assert 0 < len(seen - before) <= 10 * lanes


def send_with_librdkafka(nodes, interval_ms, outcomes, stop):
    """Run transactions with default settings. A fatal error is raised."""
    name = f"librdkafka-{interval_ms}"
    producer = Producer({"bootstrap.servers": nodes.bootstrap, "transactional.id": name, "log_level": 3})
    producer.init_transactions(120)
    for number in itertools.takewhile(lambda _: not stop.is_set(), itertools.count()):
        producer.begin_transaction()
        producer.produce("events", f"{name} {number}", partition=number % PARTITIONS)
        time.sleep(0.2 * interval_ms / 1000)
        try:
            producer.commit_transaction(120)
            outcomes.append((name, number, "committed"))
        except KafkaException as error:
            if not error.args[0].txn_requires_abort():
                raise
            producer.abort_transaction(120)
            outcomes.append((name, number, "aborted"))
        time.sleep(0.8 * interval_ms / 1000)


def follow_java(program, outcomes):
    for line in program.stdout:
        name, number, outcome = line.split()
        outcomes.append((name, int(number), outcome))
    assert program.wait() == 0, "a Java producer got a fatal error"


def read_committed(nodes, last):
    """Append a record to each partition, and return the committed values before those records."""
    producer = Producer(nodes.librdkafka(enable_idempotence=True))
    for partition in range(PARTITIONS):
        producer.produce("events", last, partition=partition)
    assert producer.flush(60) == 0
    consumer = Consumer(nodes.librdkafka(group_id="reader", isolation_level="read_committed"))
    consumer.assign([TopicPartition("events", partition, 0) for partition in range(PARTITIONS)])
    values = []
    wait_until("the end of every partition", lambda: values.count(last) == PARTITIONS,
               step=lambda: values.extend(record.value().decode() for record in consumer.consume(500, 0.2)))
    consumer.close()
    return [value for value in values if value != last]


@pytest.mark.slow
@pytest.mark.needs("java")
def test_transactional_producers_survive_freezes(cluster, millrace):
    nodes = cluster(3, settings=["transaction.state.log.num.partitions=6"])
    subprocess.run([millrace, "topic", "create", "events", f"--partitions={PARTITIONS}", "-b", nodes.bootstrap], check=True)
    nodes.wait_until_in_sync("events", 3)
    outcomes, stop = [], threading.Event()
    durations = [*range(1, 11)]
    random.Random(1).shuffle(durations)
    with (nodes.java("PacedSender.java", "events", str(PARTITIONS), *map(str, INTERVALS_MS)) as java,
          ThreadPoolExecutor(len(INTERVALS_MS) + 1) as pool):
        tasks = [pool.submit(send_with_librdkafka, nodes, interval, outcomes, stop) for interval in INTERVALS_MS]
        tasks.append(pool.submit(follow_java, java, outcomes))

        def wait_for_commits():
            start = len(outcomes)

            def committers():
                for task in tasks:
                    assert not task.done(), f"a producer stopped: {task.exception()!r}"
                return {name for name, _, outcome in outcomes[start:] if outcome == "committed"}

            wait_for_value("a commit of every producer", committers, lambda names: len(names) == 2 * len(INTERVALS_MS), 120,
                           details=nodes.logs)

        try:
            wait_for_commits()
            for seconds, node in zip(durations, itertools.cycle(nodes.ids)):
                nodes.local("pause", node)
                time.sleep(seconds)
                nodes.local("resume", node)
                for topic in ("events", "__transaction_state"):
                    nodes.wait_until_in_sync(topic, 3)
                wait_for_commits()
        finally:
            stop.set()
            java.stdin.close()
    for task in tasks:
        task.result()
    committed = [f"{name} {number}" for name, number, outcome in outcomes if outcome == "committed"]
    assert sorted(read_committed(nodes, "last")) == sorted(committed)
