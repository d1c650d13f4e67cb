"""Records are copied from one topic into another, each once, while nodes and those who copy die.

    exactly_once.py --millrace PATH --dir DIR [--clients NAME,...] [--kills N]

Who copies commits what it has written and how far it has read in one transaction; librdkafka's and Java's clients share a group.
The first kill is of the groups' coordinator, the next of the leader of a partition that is written, and so on; now and then one
who copies leaves its transaction open.
"""
import argparse
import collections
import json
import os
import threading
import time

from confluent_kafka import Producer
from confluent_kafka.admin import NewTopic

from harness.cluster import Cluster
from copiers import COPIERS
from transaction_readers import with_librdkafka

PARTITIONS = 4
OFFSETS, STATE = "__consumer_offsets", "__transaction_state"
parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
parser.add_argument("--clients", default="librdkafka,java")
parser.add_argument("--kills", type=int, default=4)
options = parser.parse_args()
kinds = [COPIERS[name] for name in options.clients.split(",")]
outputs = sorted({kind.output for kind in kinds})
cluster = Cluster(options.millrace, os.path.join(options.dir, "cluster"), 3, settings=[
    "broker.session.timeout.ms=2000", "broker.heartbeat.interval.ms=300", "offsets.topic.num.partitions=1",
    "transaction.abort.timed.out.transaction.cleanup.interval.ms=500", "group.initial.rebalance.delay.ms=0"])
for made in cluster.admin.create_topics([NewTopic(name, PARTITIONS, 3) for name in ("in", *outputs)]).values():
    made.result(30)
for name in ("in", *outputs):
    cluster.wait_until_in_sync(name, 3)
no_more_input, stop = threading.Event(), threading.Event()
written = 0


def write():
    """Numbers, until there are to be no more."""
    global written
    producer = Producer(cluster.librdkafka(enable_idempotence=True, message_timeout_ms=60_000))
    while not no_more_input.is_set():
        partition = written % PARTITIONS
        producer.produce("in", str(written), key=str(partition), partition=partition)
        written += 1
        producer.poll(0.002)
    if producer.flush(60):
        os._exit(3)


def all_copy():
    """Until each has copied something new."""
    begin, before = time.monotonic(), [copier.copied for copier in copiers]
    while not all(copier.copied > known for copier, known in zip(copiers, before)):
        if time.monotonic() - begin > 60:
            late = [copier.name for copier, known in zip(copiers, before) if copier.copied == known]
            raise SystemExit(f"{late} do not copy\n{cluster.logs()}")
        time.sleep(0.01)
    return time.monotonic() - begin


def read(topic):
    """How often each number is there. Where there are counts with them, they are those of a state that nothing was lost of."""
    found, counts = collections.Counter(), collections.Counter()
    for partition, text in with_librdkafka(cluster, topic, PARTITIONS):
        value = json.loads(text)
        if isinstance(value, list):
            value, count = value
            counts[value % PARTITIONS] += 1
            if count != counts[value % PARTITIONS]:
                raise SystemExit(f"{topic}-{partition}: {value} is number {counts[value % PARTITIONS]}, and was counted as {count}")
        found[value] += 1
    return found


writer = threading.Thread(target=write, daemon=True)
writer.start()
copiers = [kind(cluster, PARTITIONS, stop) for kind in kinds]
all_copy()
for name in (OFFSETS, STATE):
    cluster.wait_until_in_sync(name, 3)
story = []
for kill in range(options.kills):
    victim = cluster.partitions((OFFSETS, outputs[0])[kill % 2])[0].leader
    cluster.local("kill", "--node", victim)
    if kill % 2:
        for copier in copiers:
            copier.restart()
    story.append(f"{victim} killed, all copy after {all_copy():.1f} s")
    cluster.local("start", "--node", victim)
    # Else the next one may be the only one that surely has all of a partition, and is waited for.
    for name in (OFFSETS, STATE, "in", *outputs):
        cluster.wait_until_in_sync(name, 3)
no_more_input.set()
writer.join(60)
end = time.monotonic() + 60
while any(len(read(topic)) < written for topic in outputs) and time.monotonic() < end:
    time.sleep(1)
stop.set()
for copier in copiers:
    copier.thread.join(60)
for topic in outputs:
    found = read(topic)
    lost = [number for number in range(written) if number not in found]
    doubled = [number for number, count in found.items() if count > 1]
    if lost or doubled:
        # Here, as the clients' own words fill what is kept of the errors.
        print(f"of {written} records {len(lost)} are lost in {topic} ({lost[:5]}), {len(doubled)} are there twice ({doubled[:5]}); "
              f"{({copier.name: copier.copied for copier in copiers})}; {'; '.join(story)}")
        raise SystemExit(cluster.logs())
print(f"{written} records, {({copier.name: copier.copied for copier in copiers})}; {'; '.join(story)}: ok")
