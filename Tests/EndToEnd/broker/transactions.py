"""Producers write transactions over all partitions of a topic, while nodes are killed.

    transactions.py --millrace PATH --dir DIR [--clients NAME,...] [--kills N]

They commit most transactions and abort some; each begins with one that is fenced. Who reads only what is committed must find
each transaction whole, or nothing of it: all that was committed, nothing that was aborted. The first kill is of the node that
coordinates all transactions, the next of the leader of a partition, and so on.
"""
import argparse
import os
import threading

from confluent_kafka.admin import NewTopic

from harness.cluster import Cluster
from transaction_checks import all_commit, judge
from transaction_readers import READERS
from transaction_senders import SENDERS

PARTITIONS = 3
TOPIC = "money"
STATE = "__transaction_state"
parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
parser.add_argument("--clients", default="librdkafka,java")
parser.add_argument("--kills", type=int, default=4)
options = parser.parse_args()
cluster = Cluster(options.millrace, os.path.join(options.dir, "cluster"), 3, settings=[
    "broker.session.timeout.ms=2000", "broker.heartbeat.interval.ms=300", "transaction.state.log.num.partitions=1",
    "transaction.abort.timed.out.transaction.cleanup.interval.ms=500"])
cluster.admin.create_topics([NewTopic(TOPIC, PARTITIONS, 3)])[TOPIC].result(30)
cluster.wait_until_in_sync(TOPIC, 3)
stop = threading.Event()
senders = [SENDERS[name](cluster, TOPIC, PARTITIONS, stop) for name in options.clients.split(",")]
all_commit(cluster, senders)
cluster.wait_until_in_sync(STATE, 3)
story = []
for kill in range(options.kills):
    topic = (STATE, TOPIC)[kill % 2]
    victim = cluster.partitions(topic)[0].leader
    cluster.local("kill", "--node", victim)
    story.append(f"{victim} killed, all commit after {all_commit(cluster, senders):.1f} s")
    cluster.local("start", "--node", victim)
    for name in (STATE, TOPIC):
        cluster.wait_until_in_sync(name, 3)
stop.set()
for sender in senders:
    sender.thread.join(60)
    if sender.problems or sender.thread.is_alive():
        raise SystemExit(f"{sender.name} does not end: {sender.problems}\n{cluster.logs()}")
# What became of an unknown one is settled: the next producer of the name has begun since.
readers = [name for name in options.clients.split(",") if name in READERS]
counts = [judge(cluster, senders, READERS[name](cluster, TOPIC, PARTITIONS), name) for name in readers]
print(f"{counts[0]}; {'; '.join(story)}: ok")
