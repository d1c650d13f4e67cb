"""A record that a job refuses stops one lane of it: the others go on, people see why, and what was mended goes on by itself.

    bad_records.py --millrace PATH --dir DIR

Examples/RoutesByWeek gets a record that is no flight; Examples/WordCount a word for which the topic of its results has no room.
"""
import argparse
import collections
import glob
import json
import os
import random
import re
import subprocess
import time
import urllib.request

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic

from harness.cluster import Cluster
from harness.waiting import wait_for_value

LANES = 3
parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
options = parser.parse_args()
programs = os.path.dirname(options.millrace)
cluster = Cluster(options.millrace, os.path.join(options.dir, "cluster"), 1, workers=1)
producer = Producer(cluster.librdkafka(enable_idempotence=True, message_timeout_ms=60_000, linger_ms=0))
ends = collections.Counter()


def job(*words):
    """Its exit code says how the job fares."""
    return subprocess.run([options.millrace, "job", *words, "-b", cluster.bootstrap], capture_output=True, text=True, timeout=60,
                          check=False)


def lanes(name):
    """What the lanes of a job tell, by number; nothing before it runs."""
    told = job("progress", name, "-o", "json")
    return {lane["lane"]: lane for lane in json.loads(told.stdout)} if told.returncode == 0 else {}


def wait_for(name, what, holds, seconds=40):
    """Until its lanes are as they should be."""
    return wait_for_value(
        f"{name}: {what}", lambda: lanes(name), lambda told: len(told) == LANES and holds(told), seconds, interval=0.3,
        details=lambda: "".join(job(verb, name).stdout for verb in ("describe", "logs")) + cluster.logs())


def send(topic, partition, *values):
    for value in values:
        producer.produce(topic, value, partition=partition)
    if producer.flush(60):
        raise SystemExit(f"not all was written\n{cluster.logs()}")
    ends[f"{topic}-{partition}"] += len(values)


def have_read_all(told, but=()):
    return all(source["position"] == ends[source["partition"]]
               for number, lane in told.items() if number not in but for source in lane["sources"])


def submit(program, topic, result):
    for made in cluster.admin.create_topics([NewTopic(topic, LANES, 1), result]).values():
        made.result(30)
    subprocess.run([options.millrace, "job", "submit", os.path.join(programs, program), "-b", cluster.bootstrap], check=True, timeout=60)


def stopped_lanes(name):
    """By what the worker's page says."""
    [file] = glob.glob(f"{cluster.folder}/worker-1/*.properties")
    with open(file, encoding="utf-8") as lines:
        address = re.search(r"^millrace.http.listener=(.*)$", lines.read(), re.M).group(1)
    with urllib.request.urlopen(f"http://{address}/metrics", timeout=10) as page:
        pattern = rf'^millrace_lane_stopped\{{job="{name}",job_name="{name}",lane="(\d+)"\}} (\S+)$'
        found = re.findall(pattern, page.read().decode(), re.M)
    return {int(lane): float(value) for lane, value in found}


def restarts(name):
    return json.loads(job("describe", name, "-o", "json").stdout)["restarts"]


# A record that cannot be read.
flight = json.dumps({"origin": "EWR", "dest": "SFO", "time": 0})
submit("RoutesByWeek", "flights", NewTopic("routes-by-week", 1, 1))
for number in range(LANES):
    send("flights", number, flight, flight)
wait_for("RoutesByWeek", "all flights are read", have_read_all)
send("flights", 0, flight, '{"origin": "EWR"', flight)
bad = "failed on the record at offset 3 of flights-0"
wait_for("RoutesByWeek", f"lane 0 says: {bad}", lambda told: bad in (told[0].get("stopped_by") or ""))
for number in range(1, LANES):
    send("flights", number, *[flight] * 10)
told = wait_for("RoutesByWeek", "the other lanes go on", lambda told: have_read_all(told, but=[0]))
if told[0]["sources"][0]["position"] > 3 or any(told[number]["stopped_by"] for number in range(1, LANES)):
    raise SystemExit(f"lane 0 stops alone, and before the record: {told}")
shown = job("describe", "RoutesByWeek")
if bad not in shown.stdout or shown.returncode != 2:
    raise SystemExit(f"describe does not say that it is unwell ({shown.returncode}): {shown.stdout}{shown.stderr}")
expected, end = {0: 1, 1: 0, 2: 0}, time.monotonic() + 20
while stopped_lanes("RoutesByWeek") != expected:
    if time.monotonic() > end:
        raise SystemExit(f"/metrics says {stopped_lanes('RoutesByWeek')} instead of {expected}")
    time.sleep(0.3)

# A job with one lane ends and says why.
alone = subprocess.run([os.path.join(programs, "RoutesByWeek"), "--name", "alone", "--lanes", "1", "-b", cluster.bootstrap],
                       stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=60, check=False)
if alone.returncode != 1 or bad not in alone.stdout:
    raise SystemExit(f"a job of one lane ends with {alone.returncode}: {alone.stdout}")

# The lane looks again by itself. Deleted is not read: this build does not pass over what is gone.
cluster.admin.delete_records([TopicPartition("flights", 0, 4)])[TopicPartition("flights", 0)].result(30)
gone = "records of flights-0 were deleted before the job read them"
wait_for("RoutesByWeek", f"lane 0 says: {gone}", lambda told: gone in (told[0].get("stopped_by") or ""))
if restarts("RoutesByWeek"):
    raise SystemExit(f"the process was started again\n{job('logs', 'RoutesByWeek').stdout}")
job("cancel", "RoutesByWeek")

# A result that is refused, until there is room for it.
submit("WordCount", "lines", NewTopic("words", 1, 1, config={"max.message.bytes": "2000"}))
long = random.Random(1).randbytes(2000).hex()
send("lines", 0, "so it goes", long)
told = wait_for("WordCount", "a lane stops", lambda told: any(lane.get("stopped_by") for lane in told.values()))
stopped = [number for number, lane in told.items() if lane["stopped_by"]]
for number in range(LANES):
    send("lines", number, "so it goes")
wait_for("WordCount", "the other lanes go on", lambda told: have_read_all(told, but=stopped))
if len(stopped) != 1 or not all(part in told[stopped[0]]["stopped_by"] for part in ["words", "max.message.bytes", long[:20]]):
    raise SystemExit(f"one lane stops, as its result is too large: {told}")
room = ConfigResource(ConfigResource.Type.TOPIC, "words", incremental_configs=[
    ConfigEntry("max.message.bytes", "100000", incremental_operation=AlterConfigOpType.SET)])
cluster.admin.incremental_alter_configs([room])[room].result(30)
wait_for("WordCount", "all lanes go on", lambda told: have_read_all(told) and not any(lane["stopped_by"] for lane in told.values()))
consumer = Consumer(cluster.librdkafka(group_id="judge", isolation_level="read_committed", auto_offset_reset="earliest"))
consumer.subscribe(["words"])
expected, found, end = {"so": 4, "it": 4, "goes": 4, long: 1}, {}, time.monotonic() + 30
while found != expected and time.monotonic() < end:
    for message in consumer.consume(100, 0.1):
        if not message.error():
            found[message.key().decode()] = int(message.value())
consumer.close()
if found != expected:
    raise SystemExit(f"counted are {({word[:10]: count for word, count in found.items()})}\n{job('logs', 'WordCount').stdout}")
if restarts("WordCount"):
    raise SystemExit(f"the process was started again\n{job('logs', 'WordCount').stdout}")
print("one lane stops, the others go on: ok")
