"""A bit flips in the log of a compacted topic: that log is not cleaned any more, which one line says, and others are.

usage: damaged_compaction.py --millrace PROGRAM --dir FOLDER
"""
import argparse
import os
import time

from confluent_kafka import Producer
from confluent_kafka.admin import NewTopic

from harness.cluster import Cluster

parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
options = parser.parse_args()
cluster = Cluster(options.millrace, os.path.join(options.dir, "cluster"), 1, settings=["log.cleaner.backoff.ms=100"])
node = cluster.description["nodes"][0]
settings = {"cleanup.policy": "compact", "segment.ms": "100", "min.cleanable.dirty.ratio": "0.01",
            "min.compaction.lag.ms": "3000", "file.delete.delay.ms": "100"}
topics = ["damaged", "whole"]
for created in cluster.admin.create_topics([NewTopic(name, 1, 1, config=settings) for name in topics]).values():
    created.result(30)


def segments(topic):
    folder = os.path.join(node["data_dir"], f"{topic}-0")
    return {name: os.path.getsize(os.path.join(folder, name)) for name in sorted(os.listdir(folder)) if name.endswith(".log")}


def lines():
    with open(node["log_file"]) as log:
        return [line for line in log if "storage.clean" in line]


producer = Producer(cluster.librdkafka(acks="all", linger_ms=0))
for number in range(5):
    for topic in topics:
        producer.produce(topic, b"%d" % number * 100, "key")
    assert producer.flush(30) == 0, cluster.logs()
    time.sleep(0.15)
before = segments("damaged")
assert len(before) == 5, before
with open(os.path.join(node["data_dir"], "damaged-0", list(before)[1]), "r+b") as segment:
    segment.seek(100)
    byte = segment.read(1)[0]
    segment.seek(100)
    segment.write(bytes([byte ^ 1]))
end = time.monotonic() + 30
while len(segments("whole")) == 5 or not lines():
    assert time.monotonic() < end, f"{segments('whole')}\n{cluster.logs()}"
    time.sleep(0.1)
time.sleep(1)  # ten times it could be tried again
assert len(lines()) == 1 and "damaged-0" in lines()[0], lines()
assert segments("damaged") == before, "it stays as it is"
cluster.local("down")
print(f"{lines()[0].strip()}: ok")
