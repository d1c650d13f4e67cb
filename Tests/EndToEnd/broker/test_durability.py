"""Acknowledged records survive lost writes on real nodes.

A lost write is simulated by killing a node and cutting a segment at a batch boundary. The journal restores a synced one.
"""
import glob
import os
import struct
import subprocess
import time

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import NewTopic
from harness import FAULTS_SOURCE
from harness.waiting import wait_until

pytestmark = pytest.mark.core

UNSYNCED = {"flush.messages": "1000000"}


def start(cluster, config, settings=()):
    """Starts three nodes with the topic `t`, whose preferred leader is node 1."""
    nodes = cluster(3, settings=settings)
    topic = NewTopic("t", 1, replica_assignment=[nodes.ids], config=config)
    nodes.admin.create_topics([topic])["t"].result(30)
    nodes.wait_until_in_sync("t", 3)
    return nodes


def data_dir(nodes, node):
    return next(entry["data_dir"] for entry in nodes.description["nodes"] if entry["id"] == node)


def produce(nodes, count, size=10):
    errors = []
    producer = Producer(nodes.librdkafka(acks="all", batch_num_messages=10))
    for number in range(count):
        producer.produce("t", b"x" * size, key=str(number), on_delivery=lambda error, _: errors.append(error))
    assert producer.flush(60) == 0 and not any(errors), nodes.logs()


def keys(nodes, count, timeout=30):
    """Reads committed keys until there are `count`, or the timeout has passed."""
    consumer = Consumer(nodes.librdkafka(group_id="reader", enable_auto_commit=False, fetch_wait_max_ms=100))
    consumer.assign([TopicPartition("t", 0, -2)])
    found, end = [], time.monotonic() + timeout
    while len(found) < count and time.monotonic() < end:
        found += [message.key().decode() for message in consumer.consume(1000, 0.2) if not message.error()]
    consumer.close()
    return found


def cut_in_half(path):
    with open(path, "r+b") as file:
        data, position = file.read(), 0
        while position < len(data) // 2:
            position += 12 + struct.unpack_from(">i", data, position + 8)[0]
        assert 0 < position < len(data)
        file.truncate(position)


def wait_for(nodes, condition, what):
    wait_until(what, condition, details=nodes.logs)


def leader(nodes):
    partition = nodes.partitions("t").get(0)
    return partition.leader if partition else -1


def test_acks_all_waits_for_the_sync_of_a_follower(cluster, directory, monkeypatch):
    """While one follower's sync is blocked, neither acks=all nor acks=1 is acknowledged."""
    library, faults = directory / "faults.so", directory / "faults"
    subprocess.run(["gcc", "-O1", "-shared", "-fPIC", "-o", library, FAULTS_SOURCE], check=True)
    monkeypatch.setenv("LD_PRELOAD", str(library))
    monkeypatch.setenv("FAULTS", str(faults))

    nodes = start(cluster, {})
    producers = {acks: Producer(nodes.librdkafka(acks=acks, linger_ms=0)) for acks in ("all", "1")}
    for producer in producers.values():
        producer.produce("t", b"warm-up", key="0")
        assert producer.flush(30) == 0
    keys(nodes, 2)

    with open(faults, "w", encoding="ascii") as file:
        file.write(f"fdatasync {data_dir(nodes, 3)}/millrace-journal delay 4000\n")
    for producer in producers.values():
        producer.produce("t", b"record", key="1")
    for acks, producer in producers.items():
        assert producer.flush(0.5) == 1, f"acks={acks} did not wait for the follower's sync"

    os.remove(faults)
    assert [producer.flush(30) for producer in producers.values()] == [0, 0]


def test_replica_without_its_tail_does_not_lead(cluster):
    """A replica that lost its tail under the same boot id does not lead over a complete copy."""
    nodes = start(cluster, {"min.insync.replicas": "2", **UNSYNCED})
    nodes.local("stop", 3)
    produce(nodes, 1500)
    nodes.local("stop", 2)

    nodes.local("kill", 1)
    cut_in_half(os.path.join(data_dir(nodes, 1), "t-0", "00000000000000000000.log"))

    nodes.local("start", 1, 3)
    nodes.local("start", 2)
    nodes.wait_until_in_sync("t", 3)

    found = keys(nodes, 1500)
    assert found == [str(number) for number in range(1500)], f"{len(found)} records\n{nodes.logs()}"
    assert any("storage.lost" in line for line in nodes.lines())


def test_hole_in_a_compacted_log_is_refilled(cluster):
    """A hole between two segments of a compacted log is refilled from the leader."""
    config = {"cleanup.policy": "compact", "segment.bytes": "1048576", **UNSYNCED}
    nodes = start(cluster, config, ["log.cleaner.backoff.ms=600000"])
    produce(nodes, 1500, size=1000)

    nodes.local("kill", 1)
    cut_in_half(min(glob.glob(os.path.join(data_dir(nodes, 1), "t-0", "*.log"))))
    wait_for(nodes, lambda: leader(nodes) == 2, "node 2 to lead")

    nodes.local("start", 1)
    nodes.wait_until_in_sync("t", 3)
    nodes.local("stop", 2)
    wait_for(nodes, lambda: leader(nodes) == 1, "node 1 to lead")

    found = keys(nodes, 1500)
    assert found == [str(number) for number in range(1500)], f"{len(found)} keys\n{nodes.logs()}"


def test_deletion_survives_a_kill_of_all_nodes(cluster):
    """Deleted records stay deleted when all nodes are killed right after the response."""
    nodes = start(cluster, {})
    produce(nodes, 50)
    for future in nodes.admin.delete_records([TopicPartition("t", 0, 40)]).values():
        assert future.result(30).low_watermark == 40

    nodes.local("kill")
    nodes.local("start", 2, 3)
    nodes.wait_until_in_sync("t", 1)
    assert keys(nodes, 10) == [str(number) for number in range(40, 50)], nodes.logs()


def test_orphaned_transaction_is_aborted(cluster):
    """A transaction whose coordinator state was lost is aborted, and live ones are not."""
    settings = ["transaction.state.log.num.partitions=3", "log.flush.interval.messages=1000"]
    nodes = start(cluster, {"flush.messages": "1"}, settings)

    def begin(name):
        producer = Producer(nodes.librdkafka(transactional_id=name, transaction_timeout_ms=300000))
        producer.init_transactions(60)
        producer.begin_transaction()
        producer.produce("t", b"record", key=name)
        assert producer.flush(30) == 0
        return producer

    producers = {name: begin(name) for name in ("txn-a", "txn-b", "txn-c")}  # one per coordinator

    nodes.local("kill")
    for path in glob.glob(f"{nodes.folder}/**/__transaction_state-*/*.log", recursive=True):
        with open(path, "r+b") as file:
            if b"txn-a" in file.read():
                file.truncate(0)

    nodes.local("start")
    wait_for(nodes, lambda: any("transaction.orphaned" in line for line in nodes.lines()), "the abort")
    for name in ("txn-b", "txn-c"):
        producers[name].commit_transaction(60)
    assert keys(nodes, 2) == ["txn-b", "txn-c"], nodes.logs()
