"""A job goes on when its topic gets partitions, and when it is deleted and made again; and can be watched meanwhile.

    job_topics.py --millrace PATH --dir DIR

The job is Examples/WordCount: what it has counted is always the number of all that was sent.
"""
import argparse
import glob
import json
import os
import re
import subprocess
import time
import urllib.request

from confluent_kafka import Consumer, Producer
from confluent_kafka.admin import NewPartitions, NewTopic

from harness.cluster import Cluster

parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
options = parser.parse_args()
cluster = Cluster(options.millrace, os.path.join(options.dir, "cluster"), 1, workers=1)
sent, found = 0, 0


def job(*words):
    return subprocess.run([options.millrace, "job", *words, "-b", cluster.bootstrap], stdout=subprocess.PIPE, text=True, check=True).stdout


def make(partitions):
    cluster.admin.create_topics([NewTopic("lines", partitions, 1)])["lines"].result(30)


def count(partitions, words=1):
    """Sends so many words to each partition, and waits until all are counted."""
    global sent, found
    producer = Producer(cluster.librdkafka(topic_metadata_refresh_interval_ms=500, message_timeout_ms=60_000))
    for word in range(partitions * words):
        producer.produce("lines", "word", partition=word % partitions)
    if producer.flush(60):
        raise SystemExit(f"not all was written\n{cluster.logs()}")
    sent, end = sent + partitions * words, time.monotonic() + 60
    while found < sent and time.monotonic() < end:
        for message in consumer.consume(100, 0.1):
            if not message.error():
                found = int(message.value())
    if found != sent:
        raise SystemExit(f"{found} of {sent} are counted\n{job('logs', 'WordCount')}\n{cluster.logs()}")


def metrics():
    """Of the lanes, by name and lane."""
    [file] = glob.glob(f"{cluster.folder}/worker-1/*.properties")
    with open(file, encoding="utf-8") as lines:
        address = re.search(r"^millrace.http.listener=(.*)$", lines.read(), re.M).group(1)
    with urllib.request.urlopen(f"http://{address}/metrics", timeout=10) as page:
        text = page.read().decode()
    return {(name, lane): float(value) for name, lane, value in
            re.findall(r'^millrace_lane_(\w+)\{job="WordCount",job_name="WordCount",lane="(\d+)"\} (\S+)$', text, re.M)}


make(2)
program = os.path.join(os.path.dirname(options.millrace), "WordCount")
subprocess.run([options.millrace, "job", "submit", program, "-b", cluster.bootstrap], check=True)
consumer = Consumer(cluster.librdkafka(group_id="judge", isolation_level="read_committed", auto_offset_reset="earliest",
                                       topic_metadata_refresh_interval_ms=500))
consumer.subscribe(["words"])
count(2)
cluster.admin.create_partitions([NewPartitions("lines", 5)])["lines"].result(30)
count(5)
cluster.admin.delete_topics(["lines"])["lines"].result(30)
make(3)
# At once it has more than the old one had: whoever went on from there would count them twice.
count(3, words=20)
told, end = "", time.monotonic() + 20
while "from the beginning: the topic was deleted and recreated" not in told:
    if time.monotonic() > end:
        raise SystemExit(f"nobody says that the topic is another one:\n{told}")
    time.sleep(0.5)
    told = job("logs", "WordCount")
count(3)

lanes = json.loads(job("describe", "WordCount", "-o", "json"))["lanes"]
shown, end = {}, time.monotonic() + 30
while shown.get(("lag_records", "0")) != 0 and time.monotonic() < end:
    time.sleep(0.2)
    shown = metrics()
if len(lanes) != 2 or shown.get(("lag_records", "0")) != 0 or ("state_keys", "1") not in shown:
    raise SystemExit(f"the lanes do not show how they fare: {lanes} {shown}")
print(f"{found} words: ok")
