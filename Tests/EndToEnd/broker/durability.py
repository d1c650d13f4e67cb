"""Acknowledged records survive lost writes on real nodes.

usage: durability.py --millrace PROGRAM --dir DIRECTORY sync|tail|hole|delete|orphan

A lost write is simulated by killing a node and cutting a segment at a batch boundary.
"""

import argparse
import glob
import os
import struct
import subprocess
import time

from harness.cluster import Cluster
from harness.waiting import wait_until
from harness import FAULTS_SOURCE
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import NewTopic

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
parser.add_argument("scenario")
options = parser.parse_args()


def start(nodes, config, settings=()):
    """Starts a cluster with the topic `t`, whose preferred leader is node 1."""
    cluster = Cluster(options.millrace, os.path.join(options.dir, "cluster"), nodes, settings=settings)
    topic = NewTopic("t", 1, replica_assignment=[cluster.ids], config=config)
    cluster.admin.create_topics([topic])["t"].result(30)
    cluster.wait_until_in_sync("t", nodes)
    return cluster


def data_dir(cluster, node):
    return next(entry["data_dir"] for entry in cluster.description["nodes"] if entry["id"] == node)


def produce(cluster, count, size=10):
    errors = []
    producer = Producer(cluster.librdkafka(acks="all", batch_num_messages=10))
    for number in range(count):
        producer.produce("t", b"x" * size, key=str(number), on_delivery=lambda error, _: errors.append(error))
    assert producer.flush(60) == 0 and not any(errors), cluster.logs()


def keys(cluster, count, timeout=30):
    """Reads committed keys until there are `count`, or the timeout has passed."""
    consumer = Consumer(cluster.librdkafka(group_id="reader", enable_auto_commit=False, fetch_wait_max_ms=100))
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


def wait_for(cluster, condition, what):
    wait_until(what, condition, details=cluster.logs)


def leader(cluster):
    partition = cluster.partitions("t").get(0)
    return partition.leader if partition else -1


def sync():
    """While one follower's sync is blocked, acks=1 is acknowledged and acks=all is not."""
    library, faults = os.path.join(options.dir, "faults.so"), os.path.join(options.dir, "faults")
    source = FAULTS_SOURCE
    subprocess.run(["gcc", "-O1", "-shared", "-fPIC", "-o", library, source], check=True)
    os.environ.update(LD_PRELOAD=library, FAULTS=faults)
    cluster = start(3, {"flush.messages": "1"})
    producers = {acks: Producer(cluster.librdkafka(acks=acks, linger_ms=0)) for acks in ("all", "1")}
    for producer in producers.values():
        producer.produce("t", b"warm-up", key="0")
        assert producer.flush(30) == 0
    keys(cluster, 2)
    with open(faults, "w", encoding="ascii") as file:
        file.write(f"fdatasync {data_dir(cluster, 3)}/t-0 delay 4000\n")
    for producer in producers.values():
        producer.produce("t", b"record", key="1")
    assert producers["1"].flush(30) == 0
    assert producers["all"].flush(0.5) == 1, "acks=all did not wait for the follower's sync"
    os.remove(faults)
    assert producers["all"].flush(30) == 0


def tail():
    """A replica that lost its tail under the same boot id does not lead over a complete copy."""
    cluster = start(3, {"min.insync.replicas": "2"})
    cluster.local("stop", 3)
    produce(cluster, 1500)
    cluster.local("stop", 2)
    cluster.local("kill", 1)
    cut_in_half(os.path.join(data_dir(cluster, 1), "t-0", "00000000000000000000.log"))
    cluster.local("start", 1, 3)
    cluster.local("start", 2)
    cluster.wait_until_in_sync("t", 3)
    found = keys(cluster, 1500, timeout=10)
    assert found == [str(number) for number in range(1500)], f"{len(found)} records\n{cluster.logs()}"
    assert any("storage.lost" in line for line in cluster.lines())


def hole():
    """A hole between two segments of a compacted log is refilled from the leader."""
    cluster = start(3, {"cleanup.policy": "compact", "segment.bytes": "1048576"}, ["log.cleaner.backoff.ms=600000"])
    produce(cluster, 1500, size=1000)
    cluster.local("kill", 1)
    cut_in_half(min(glob.glob(os.path.join(data_dir(cluster, 1), "t-0", "*.log"))))
    wait_for(cluster, lambda: leader(cluster) == 2, "node 2 to lead")
    cluster.local("start", 1)
    cluster.wait_until_in_sync("t", 3)
    cluster.local("stop", 2)
    wait_for(cluster, lambda: leader(cluster) == 1, "node 1 to lead")
    found = keys(cluster, 1500, timeout=10)
    assert found == [str(number) for number in range(1500)], f"{len(found)} keys\n{cluster.logs()}"


def delete():
    """Deleted records stay deleted when all nodes are killed right after the response."""
    cluster = start(3, {})
    produce(cluster, 50)
    for future in cluster.admin.delete_records([TopicPartition("t", 0, 40)]).values():
        assert future.result(30).low_watermark == 40
    cluster.local("kill")
    cluster.local("start", 2, 3)
    cluster.wait_until_in_sync("t", 1)
    assert keys(cluster, 10) == [str(number) for number in range(40, 50)], cluster.logs()


def orphan():
    """A transaction whose coordinator state was lost is aborted, and live ones are not."""
    cluster = start(3, {"flush.messages": "1"}, ["transaction.state.log.num.partitions=3"])

    def begin(name):
        producer = Producer(cluster.librdkafka(transactional_id=name, transaction_timeout_ms=300000))
        producer.init_transactions(60)
        producer.begin_transaction()
        producer.produce("t", b"record", key=name)
        assert producer.flush(30) == 0
        return producer

    producers = {name: begin(name) for name in ("txn-a", "txn-b", "txn-c")}  # one per coordinator
    cluster.local("kill")
    for path in glob.glob(f"{options.dir}/**/__transaction_state-*/*.log", recursive=True):
        with open(path, "r+b") as file:
            if b"txn-a" in file.read():
                file.truncate(0)
    cluster.local("start")
    wait_for(cluster, lambda: any("transaction.orphaned" in line for line in cluster.lines()), "the abort")
    for name in ("txn-b", "txn-c"):
        producers[name].commit_transaction(60)
    assert keys(cluster, 2) == ["txn-b", "txn-c"], cluster.logs()


{"sync": sync, "tail": tail, "hole": hole, "delete": delete, "orphan": orphan}[options.scenario]()
print(f"durability, {options.scenario}: ok")
