"""Share groups (KIP-932) with confluent-kafka, the Java client and the command line."""
import json
import re
import subprocess
import sys
import threading
import time
import urllib.request
from collections import Counter
from contextlib import closing
from pathlib import Path

import pytest
from confluent_kafka import AcknowledgeType, Producer, ShareConsumer
from harness.tiered import Topic, store_settings
from harness.waiting import wait_until

SETTINGS = ["share.coordinator.state.topic.num.partitions=3", "offsets.topic.num.partitions=3",
            "transaction.state.log.num.partitions=1", "group.share.heartbeat.interval.ms=500", "millrace.shards=2"]


def command(nodes, words, status=0):
    result = subprocess.run([nodes.program, *words.split(), "-b", nodes.bootstrap], capture_output=True, text=True, timeout=90)
    assert result.returncode == status, result.stderr
    return result.stderr if status else result.stdout


def create_queue(nodes, partitions=1, records=0):
    command(nodes, f"topic create tasks --partitions {partitions}")
    command(nodes, "config set group workers share.auto.offset.reset=earliest")
    producer = Producer(nodes.librdkafka(enable_idempotence=True))
    for number in range(records):
        producer.produce("tasks", str(number))
    assert producer.flush(60) == 0
    return producer


def member_settings(nodes):
    return nodes.librdkafka(group_id="workers", share_acknowledgement_mode="explicit", max_poll_records=10)


def describe(nodes):
    return json.loads(command(nodes, "group describe workers -o json"))[0]


def metrics(nodes):
    address = re.search(r"millrace.http.listener=(.*)", Path(nodes.description["nodes"][0]["config_file"]).read_text())[1]
    with urllib.request.urlopen(f"http://{address}/metrics", timeout=30) as response:
        return response.read().decode()


@pytest.mark.core
def test_consumers_share_a_partition_with_aborted_and_failing_records(cluster):
    node = cluster(tls=True, settings=SETTINGS)
    settings = member_settings(node)
    node.bootstrap, node.ca = node.description["bootstrap"]["plaintext"], None
    create_queue(node)
    command(node, "config set group workers share.isolation.level=read_committed")
    producer = Producer(node.librdkafka(transactional_id="writer", compression_type="lz4"))
    producer.init_transactions(60)
    for values in (range(203), [-1, -2], range(203, 300), [-3]):
        producer.begin_transaction()
        for value in values:
            producer.produce("tasks", str(value))
        producer.flush(60)
        (producer.abort_transaction if values[0] < 0 else producer.commit_transaction)(60)
    seen = [Counter(), Counter()]
    progress = 'millrace_group_committed_offset{group="workers",topic="tasks",partition="0",type="share"}'

    def take(consumer, counts):
        for message in consumer.poll(0.05):
            value = int(message.value())
            counts[value] += 1
            consumer.acknowledge(message, AcknowledgeType.RELEASE if value == 7 else AcknowledgeType.ACCEPT)
        assert not any(consumer.commit_sync().values())
        return counts

    with ShareConsumer(settings) as first, ShareConsumer(settings) as second:
        for consumer in (first, second):
            consumer.subscribe(["tasks"])
        wait_until("the first consumer's records", lambda: take(first, seen[0]))
        wait_until("the second consumer's records", lambda: take(second, seen[1]))
        wait_until("an empty queue", lambda: f"{progress} 307\n" in metrics(node),
                   step=lambda: (take(first, seen[0]), take(second, seen[1])), details=lambda: seen)
        assert "stop the group's active members" in command(node, "group reset-offsets workers --to earliest --yes", 1)
    assert seen[0] + seen[1] == Counter([*range(300), 7, 7, 7, 7])
    assert 'millrace_share_records_total{outcome="archived"} 1\n' in metrics(node)
    assert any("share.archived" in line for line in node.lines())


@pytest.mark.needs("java")
def test_commands_and_java_admin_client(cluster):
    node = cluster(settings=SETTINGS, registry=True)
    create_queue(node, records=10)
    consume = "consume tasks --share-group workers"
    assert command(node, f"{consume} --ack release").split() == list("0123456789")
    assert command(node, f"{consume} -c 2 --ack reject").split() == ["0", "1"]
    assert command(node, f"{consume} -c 2").split() == ["2", "3"]
    assert "could not be decoded" in command(node, f"{consume} --decode --schema-registry {node.registry_url}", 1)
    group = describe(node)
    assert (group["type"], group["partitions"][0]["committed_offset"], group["lag"]) == ("share", 4, 6)
    with open("/dev/full", "w") as full:
        assert subprocess.run([node.program, *consume.split(), "-b", node.bootstrap], stdout=full, timeout=90).returncode == 1
    command(node, "group reset-offsets workers --to 1 --yes")
    assert command(node, f"{consume} -e").split() == list("123456789")
    command(node, "group delete workers --yes")
    assert command(node, f"{consume} -c 1") == "0\n"
    assert "reset-offsets" in command(node, f"{consume} --offset earliest", 64)

    java = node.java("ShareWorker.java", "administer")
    try:
        lines = java.communicate(timeout=120)[0].splitlines()
    finally:
        java.kill()
    assert lines == ["5 from 2 [Optional.empty]"] * 2 + ["1 member", "start 7 lag 3", "0 share groups"]

    command(node, "cluster feature share.version=0 --yes")
    assert "cluster feature share.version=1" in command(node, f"{consume} -e", 1)
    command(node, "cluster feature share.version=1")
    command(node, "group reset-offsets workers --share --topic tasks --to 9 --yes")
    assert command(node, f"{consume} -c 1") == "9\n"


@pytest.mark.core
def test_tiered_and_compacted_topics(cluster, directory):
    store = directory / "store"
    store.mkdir()
    node = cluster(settings=[*SETTINGS, *store_settings(f"file://{store}"), "millrace.remote.chunk.bytes=5000",
                             "log.cleaner.backoff.ms=100"])
    topic, now = Topic(node), int(time.time() * 1000)
    topic.write(range(600), timestamp=lambda number: now - 7_200_000 * (number < 155))
    topic.wait_for("local_start_offset", 500)
    command(node, "config set group recent share.auto.offset.reset=by_duration:PT1H")
    command(node, "config set group workers share.auto.offset.reset=earliest")
    away = store.rename(directory / "away")
    command(node, "consume events --share-group workers -c 1 --timeout 2s", 3)
    away.rename(store)
    for group, first in (("workers", 0), ("recent", 155)):
        values = command(node, f"consume events --share-group {group} -c {600 - first}").split()
        assert list(map(int, values)) == list(range(first, 600))

    topic = Topic(node, "latest", remote_storage_enable=False, cleanup_policy="compact", min_cleanable_dirty_ratio=0)
    producer = topic.producer()
    for number in range(600):
        producer.produce("latest", str(number).ljust(200), str(number if number % 25 == 3 or number >= 400 else 400))
    assert producer.flush(60) == 0
    kept = [str(number) for number in (*range(3, 400, 25), *range(400, 600))]
    wait_until("compaction", lambda: command(node, "consume latest -e").split() == kept)
    assert command(node, f"consume latest --share-group workers -c {len(kept)}").split() == kept
    assert [entry["committed_offset"] for entry in describe(node)["partitions"]] == [600, 600]


class Worker:
    """A consumer process, with the time of each value's last delivery and first confirmation."""

    def __init__(self, nodes, java=False):
        script = [sys.executable, Path(__file__).with_name("share_worker.py"), json.dumps(member_settings(nodes))]
        self.process = (nodes.java("ShareWorker.java", "work") if java
                        else subprocess.Popen(script, stdout=subprocess.PIPE, text=True))
        self.delivered, self.confirmed = {}, {}
        self.reader = threading.Thread(target=self.read)
        self.reader.start()

    def read(self):
        for line in self.process.stdout:
            if event := re.fullmatch(r"delivered (\d+) (\d+)\n", line):
                self.delivered[int(event[1])] = int(event[2])
            elif event := re.fullmatch(r"confirmed (\d+) (\d+)\n", line):
                self.confirmed.setdefault(int(event[1]), int(event[2]))

    def close(self):
        self.process.kill()
        self.process.wait()
        self.reader.join()


@pytest.mark.needs("java")
def test_consumers_leaders_and_coordinators_are_killed(cluster):
    nodes = cluster(3, settings=[*SETTINGS, "group.share.session.timeout.ms=6000"])
    producer, sent = create_queue(nodes, partitions=2), []

    def feed(*workers):
        """Produce until each worker has confirmed new records."""
        def step():
            assert all(worker.process.poll() is None for worker in workers), "a consumer has failed"
            for _ in range(10):
                producer.produce("tasks", str(len(sent)), partition=len(sent) % 2)
                sent.append(len(sent))
            time.sleep(0.02)

        targets = [(worker, len(worker.confirmed) + 30) for worker in workers]
        wait_until("progress", lambda: all(len(worker.confirmed) > target for worker, target in targets), 120,
                   step=step, details=nodes.logs)

    with closing(Worker(nodes, java=True)) as java, closing(Worker(nodes)) as python, closing(Worker(nodes)) as victim:
        feed(java, python, victim)
        victim.close()
        # Every node is killed once, so every leader and coordinator is.
        for node in nodes.ids:
            for topic in ("tasks", "__share_group_state", "__consumer_offsets"):
                nodes.wait_until_in_sync(topic, 3)
            killer = threading.Thread(target=nodes.local, args=("kill", "--node", node))
            killer.start()
            while killer.is_alive():
                feed(java, python)
            feed(java, python)
            nodes.local("start", "--node", node)
        assert producer.flush(60) == 0
        wait_until("an empty queue", lambda: describe(nodes)["lag"] == 0, 120, interval=0.3)
    workers = (java, python, victim)
    assert set().union(*(worker.delivered for worker in workers)) == set(sent)
    assert not [value for first in workers for value, confirmed in first.confirmed.items()
                if any(other.delivered.get(value, 0) > confirmed for other in workers)]


@pytest.mark.slow
@pytest.mark.needs("java")
def test_clients_outlast_an_unavailable_share_coordinator(cluster):
    nodes = cluster(3, settings=[*SETTINGS[1:], "share.coordinator.state.topic.num.partitions=1",
                                 "share.coordinator.state.topic.replication.factor=1", "share.coordinator.write.timeout.ms=500"])
    producer = create_queue(nodes)

    def produce_until(what, condition, value):
        wait_until(what, condition, 120, step=lambda: (producer.produce("tasks", value), time.sleep(0.01)), details=nodes.logs)

    with closing(Worker(nodes, java=True)) as java, closing(Worker(nodes)) as python:
        produce_until("both consumers", lambda: java.confirmed and python.confirmed, "1")
        coordinator = nodes.partitions("__share_group_state")[0].leader
        nodes.local("kill", "--node", coordinator)
        producer.produce("tasks", "1")
        assert "OFFSET_NOT_AVAILABLE" in command(nodes, "consume tasks --share-group workers --timeout 10s", 3)
        assert java.process.poll() is None and python.process.poll() is None
        nodes.local("start", "--node", coordinator)
        produce_until("both consumers to resume", lambda: 2 in java.confirmed and 2 in python.confirmed, "2")
