"""A windowed count by key on a pool of workers. Workers, the job's processes and nodes are killed; the result equals a plain count.

    windowed_job.py --millrace PATH --dir DIR [--records N] [--kills N] [--seed N]

The job is Examples/RoutesByWeek. The records are a year of departures, somewhat out of order.
"""
import argparse
import collections
import itertools
import json
import os
import random
import signal
import subprocess
import time

from confluent_kafka import Producer
from confluent_kafka.admin import NewTopic

from harness.cluster import Cluster
from harness.kafka_python_workarounds import WITHOUT_GROUP
from kafka import KafkaConsumer

PARTITIONS, HOUR = 6, 3_600_000
WEEK, START = 168 * HOUR, 2000 * 168 * HOUR
parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
parser.add_argument("--records", type=int, default=100_000)
parser.add_argument("--kills", type=int, default=5)
parser.add_argument("--seed", type=int, default=1)
options = parser.parse_args()
chance = random.Random(options.seed)
cluster = Cluster(options.millrace, os.path.join(options.dir, "cluster"), 3, workers=2)
# The results have times in 2008, so the first retention check would delete those that are not read yet.
results = NewTopic("routes-by-week", 2, 3, config={"retention.ms": "-1"})
for made in cluster.admin.create_topics([NewTopic("flights", PARTITIONS, 3), results]).values():
    made.result(30)
program = os.path.join(os.path.dirname(options.millrace), "RoutesByWeek")
subprocess.run([options.millrace, "job", "submit", program, "--processes", "2", "-b", cluster.bootstrap], check=True)
producer = Producer(cluster.librdkafka(enable_idempotence=True, message_timeout_ms=60_000, linger_ms=5))
# librdkafka's consumers may lock themselves up when a leader dies (its issue 5476).
consumer = KafkaConsumer("routes-by-week", **cluster.kafka_python(
    isolation_level="read_committed", auto_offset_reset="earliest", **WITHOUT_GROUP))
expected, found, twice = collections.Counter(), collections.Counter(), []


def send(partition, origin, dest, at):
    value = json.dumps({"origin": origin, "dest": dest, "time": at})
    while True:
        try:
            return producer.produce("flights", value, partition=partition)
        except BufferError:
            producer.poll(0.1)


def write(numbers):
    for number in numbers:
        at = START + number * 52 * WEEK // options.records + chance.randrange(HOUR * 9 // 10)
        origin, dest = chance.choice(("EWR", "JFK", "LGA")), f"D{chance.randrange(100)}"
        expected[at // WEEK * WEEK, f"{origin}-{dest}"] += 1
        send(number % PARTITIONS, origin, dest, at)
    flush()


def flush():
    if producer.flush(60):
        raise SystemExit(f"not all was written\n{cluster.logs()}")


def read_until(week):
    """Until the job has told all weeks that end before this one."""
    goal = sum(count for (start, _), count in expected.items() if start < week)
    end = time.monotonic() + 90
    while sum(count for (start, _), count in found.items() if start < week) < goal:
        if time.monotonic() > end:
            told = subprocess.run([options.millrace, "job", "describe", "RoutesByWeek", "-b", cluster.bootstrap],
                                  stdout=subprocess.PIPE, text=True, check=False).stdout
            ends = {place.partition: consumer.highwater(place) for place in consumer.assignment()}
            raise SystemExit(f"seed {options.seed}: {sum(found.values())} of {goal} flights are counted\n"
                             f"the consumer's partitions, with their end offsets: {ends}\n{told}\n{cluster.logs()}")
        for message in itertools.chain(*consumer.poll(100, max_records=10_000).values()):
            key = json.loads(message.key)
            place = key["start"], key["key"]
            if place in found:
                twice.append(place)
            found[place] += int(message.value)


def processes():
    """Those of the job, which are the workers' children."""
    own = []
    for entry in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open(f"/proc/{entry}/cmdline", encoding="utf-8") as file:
                line = file.read()
        except OSError:  # it has ended
            continue
        if f"{cluster.folder}/worker-" in line and "/executables/" in line:
            own.append(int(entry))
    return own


def kill(turn):
    kind = ("process", "worker", "node")[turn % 3]
    if kind == "process":
        victims = processes()
        if victims:
            os.kill(chance.choice(victims), signal.SIGKILL)
        return
    victim = chance.choice(("worker-1", "worker-2")) if kind == "worker" else str(chance.choice(cluster.ids))
    cluster.local("kill", victim)
    time.sleep(chance.random() * 0.5)
    cluster.local("start", victim)
    if kind == "node":
        for name in ("flights", "routes-by-week", "__consumer_offsets", "__transaction_state"):
            cluster.wait_until_in_sync(name, 3)


begin = time.monotonic()
written = 0
for turn in range(options.kills + 1):
    until = options.records * (turn + 1) // (options.kills + 1)
    write(range(written, until))
    written = until
    if turn < options.kills:
        time.sleep(chance.random() * 0.5)
        kill(turn)
        # A week ends once the time of every partition has passed it by an hour.
        read_until(START + written * 52 * WEEK // options.records // WEEK * WEEK - WEEK)
for partition in range(PARTITIONS):
    send(partition, "", "", START + 60 * WEEK)
flush()
read_until(START + 60 * WEEK)
seconds = time.monotonic() - begin
consumer.close()
wrong = [place for place in expected.keys() | found.keys() if expected[place] != found[place]]
if wrong or twice:
    raise SystemExit(f"seed {options.seed}: of {len(expected)} counts {len(wrong)} are wrong, {len(twice)} twice: {wrong[:3]} {twice[:3]}\n"
                     + cluster.logs())
print(f"{options.records} records, {len(found)} counts, {options.kills} kills, {seconds:.0f} s: ok")
