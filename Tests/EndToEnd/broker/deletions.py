"""A replica is away for longer than `delete.retention.ms`, while a key is deleted and a transaction aborted: once it leads,
it brings neither back.

usage: deletions.py --millrace PROGRAM --dir FOLDER
"""
import argparse
import os
import subprocess
import time

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import NewTopic

from harness.cluster import Cluster
from harness.waiting import wait_until

parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
options = parser.parse_args()
cluster = Cluster(options.millrace, os.path.join(options.dir, "cluster"), 3, settings=[
    "broker.session.timeout.ms=2000", "log.cleaner.backoff.ms=100"])
settings = {"cleanup.policy": "compact", "segment.ms": "200", "min.cleanable.dirty.ratio": "0.01",
            "delete.retention.ms": "100"}
cluster.admin.create_topics([NewTopic("t", 1, 3, config=settings)])["t"].result(30)
cluster.wait_until_in_sync("t", 3)
producer = Producer(cluster.librdkafka(acks="all", linger_ms=0))
rounds = 0


def send(key, value):
    producer.produce("t", value, key)
    assert producer.flush(30) == 0, cluster.logs()


def read(isolation):
    """The last record of each key; a tombstone is None."""
    consumer = Consumer(cluster.librdkafka(group_id="deletions", enable_partition_eof=True, isolation_level=isolation))
    consumer.assign([TopicPartition("t", 0, 0)])
    found, end = {}, time.monotonic() + 60
    while True:
        assert time.monotonic() < end, f"reading takes more than 60 s\n{cluster.logs()}"
        message = consumer.poll(1)
        if message and not message.error():
            found[message.key()] = message.value()
        elif message:
            assert message.error().code() == KafkaError._PARTITION_EOF, message.error()
            consumer.close()
            return found


def go_on():
    """Another segment, and time for another cleaning."""
    global rounds
    rounds += 1
    send("key", str(rounds))
    time.sleep(0.3)


def wait_for(leader):
    """Only the first replica is given its partitions back."""
    elect = [options.millrace, "partition", "elect", "t", "-b", cluster.bootstrap]
    wait_until(f"leader {leader}", lambda: (found := cluster.partitions("t")) and found[0].leader == leader,
               step=lambda: subprocess.run(elect, check=False, timeout=60, capture_output=True), details=cluster.logs)


send("deleted", "old")
transaction = Producer(cluster.librdkafka(transactional_id="deletions"))
transaction.init_transactions(30)
transaction.begin_transaction()
transaction.produce("t", "old", "aborted")
assert transaction.flush(30) == 0, cluster.logs()
while not (found := cluster.partitions("t")):
    pass
absent = found[0].replicas[0]
wait_for(absent)
cluster.local("kill", "--node", absent)
transaction.abort_transaction(60)
send("deleted", None)
end = time.monotonic() + 60
while b"aborted" in read("read_uncommitted"):
    assert time.monotonic() < end, f"the log is not cleaned\n{cluster.logs()}"
    go_on()
for _ in range(10):
    go_on()
cluster.local("start", "--node", absent)
cluster.wait_until_in_sync("t", 3)
wait_for(absent)
end = time.monotonic() + 60
while any((found := read("read_committed")).get(key) for key in (b"deleted", b"aborted")) or found[b"key"] != b"%d" % rounds:
    assert time.monotonic() < end, f"{found}, not {rounds}\n{cluster.logs()}"
    time.sleep(0.1)
while b"deleted" in read("read_committed"):
    assert time.monotonic() < end, f"all replicas have the tombstone, and it stays\n{cluster.logs()}"
    go_on()
cluster.local("down")
print(f"{absent} came back after {rounds} segments: ok")
