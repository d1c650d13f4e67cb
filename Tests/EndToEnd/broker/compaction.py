"""A compacted topic on three nodes, written to while nodes are killed: logs stay small, and of each key the last record
is there, on every node.

usage: compaction.py --millrace PROGRAM --dir FOLDER
"""
import argparse
import os
import random
import time

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import NewTopic

from harness.cluster import Cluster

TOPIC, PARTITIONS, KEYS, ROUNDS = "compacted", 2, 400, 4
parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
options = parser.parse_args()
chance = random.Random(1)
cluster = Cluster(options.millrace, os.path.join(options.dir, "cluster"), 3, settings=[
    "broker.session.timeout.ms=2000", "log.cleaner.backoff.ms=200", "log.retention.check.interval.ms=500"])
settings = {"cleanup.policy": "compact", "segment.bytes": "1048576", "min.cleanable.dirty.ratio": "0.1",
            "file.delete.delay.ms": "100"}
cluster.admin.create_topics([NewTopic(TOPIC, PARTITIONS, 3, config=settings)])[TOPIC].result(30)
cluster.wait_until_in_sync(TOPIC, 3)


def send(last):
    """Twelve megabytes for each partition; what each key had last goes into `last`."""
    failures = []
    producer = Producer(cluster.librdkafka(enable_idempotence=True, acks="all", compression_type="lz4"))
    for number in range(60_000):
        key = b"%d" % chance.randrange(KEYS)
        value = None if chance.random() < 0.02 else b"%d " % number + chance.randbytes(chance.randrange(800))
        last[key] = value
        while True:
            try:
                producer.produce(TOPIC, value, key, int(key) % PARTITIONS,
                                 on_delivery=lambda error, _: error and failures.append(error))
                break
            except BufferError:
                producer.poll(0.01)
        producer.poll(0)
    assert producer.flush(120) == 0 and not failures, f"{failures[:1]}\n{cluster.logs()}"


def read():
    """What each key has, and how many records were read for it."""
    consumer = Consumer(cluster.librdkafka(group_id="compaction", enable_partition_eof=True))
    consumer.assign([TopicPartition(TOPIC, p, 0) for p in range(PARTITIONS)])
    found, count, ended, end = {}, 0, set(), time.monotonic() + 60
    while len(ended) < PARTITIONS:
        assert time.monotonic() < end, f"reading takes more than 60 s\n{cluster.logs()}"
        for message in consumer.consume(1000, 1.0):
            if not message.error():
                found[message.key()], count = message.value(), count + 1
            else:
                assert message.error().code() == KafkaError._PARTITION_EOF, message.error()
                ended.add(message.partition())
    consumer.close()
    return found, count


def check(last):
    """A key whose last word was a tombstone may be gone altogether."""
    found, count = read()
    wrong = [key for key, value in last.items() if found.get(key) != value]
    assert not wrong, f"{len(wrong)} keys are not as they were left: {wrong[:3]}\n{cluster.logs()}"
    return count


def bytes_of(node):
    folders = [os.path.join(node["data_dir"], f"{TOPIC}-{p}") for p in range(PARTITIONS)]
    return sum(entry.stat().st_size for folder in folders for entry in os.scandir(folder) if entry.name.endswith(".log"))


last = {}
for _ in range(ROUNDS):
    victim = chance.choice(cluster.ids)
    cluster.local("kill", "--node", victim)
    send(last)
    cluster.local("start", "--node", victim)
    cluster.wait_until_in_sync(TOPIC, 3)
    check(last)
# Two megabytes for each partition are enough for what is there and what is not yet a whole segment.
end = time.monotonic() + 30
while max(sizes := [bytes_of(node) for node in cluster.description["nodes"]]) > PARTITIONS * 4 << 20:
    assert time.monotonic() < end, f"the logs do not get smaller: {sizes}\n{cluster.logs()}"
    time.sleep(0.1)
# Each node's own log, when it leads.
for node in cluster.ids:
    cluster.local("kill", "--node", node)
    count = check(last)
    cluster.local("start", "--node", node)
    cluster.wait_until_in_sync(TOPIC, 3)
cluster.local("down")
print(f"{ROUNDS * 60_000} records became {count}, {max(sizes) >> 20} MiB a node: ok")
