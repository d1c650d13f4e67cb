"""The only replica that had everything loses its disk: nobody leads until an operator gives that disk up, and then not the
empty one.

    lost_disk.py --millrace PATH --dir DIR
"""
import argparse
import os
import shutil
import subprocess

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import NewTopic

from harness.cluster import Cluster

RECORDS = 500
parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
options = parser.parse_args()
cluster = Cluster(options.millrace, os.path.join(options.dir, "cluster"), 3, settings=[
    "broker.session.timeout.ms=2000", "broker.heartbeat.interval.ms=300"])
for topic in ("t", "empty"):
    cluster.admin.create_topics([NewTopic(topic, 1, 3, config={"min.insync.replicas": "1"})])[topic].result(30)
    cluster.wait_until_in_sync(topic, 3)
producer = Producer(cluster.librdkafka(acks="all"))
for number in range(RECORDS):
    producer.produce("t", str(number))
assert producer.flush(30) == 0
leader = cluster.partitions("t")[0].leader
for node in sorted(cluster.ids, key=lambda node: node == leader):  # the last one is alone in sync
    cluster.local("kill", "--node", node)
data = next(node["data_dir"] for node in cluster.description["nodes"] if node["id"] == leader)
shutil.rmtree(data)
os.mkdir(data)
cluster.local("start")


def millrace(*arguments):
    done = subprocess.run([options.millrace, *arguments, "-b", cluster.bootstrap], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, timeout=60, check=False)
    return done.returncode, done.stdout


assert cluster.partitions("t")[0].leader == -1, cluster.logs()
status, told = millrace("cluster", "health")
assert status == 2 and "partition elect" in told and "start node" not in told, told
for topic in ("t", "empty"):
    status, told = millrace("partition", "elect", topic, "--unclean", "--yes")
    assert status == 0, told + cluster.logs()
    assert any("partition.unclean" in line and f"{topic}-0" in line for line in cluster.lines()), cluster.logs()
cluster.wait_until_in_sync("t", 3)
consumer = Consumer(cluster.librdkafka(group_id="look"))
ends = consumer.get_watermark_offsets(TopicPartition("t", 0), timeout=20)
consumer.close()
assert ends == (0, RECORDS), f"{ends}\n{cluster.logs()}"
print(f"{RECORDS} records outlived the disk of {leader}: ok")
