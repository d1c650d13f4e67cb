"""WordCount and RoutesByWeek stay exact through rescaling, savepoints and upgrades.

    job_upgrade.py --millrace PATH --dir DIR --scenario NAME

librdkafka writes the input and reads the results.
"""
import argparse
import atexit
import collections
import json
import os
import signal
import subprocess
import time

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import NewTopic

from harness.cluster import Cluster
from harness import waiting

parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
parser.add_argument("--scenario", required=True)
parser.add_argument("--examples", help="the directory of the jobs (default: that of millrace)")
options = parser.parse_args()
cluster = Cluster(options.millrace, os.path.join(options.dir, "cluster"), 1)
producer = Producer(cluster.librdkafka(message_timeout_ms=60_000))
topics = [NewTopic("lines", 4, 1), NewTopic("flights", 4, 1), NewTopic("words", 1, 1), NewTopic("routes-by-week", 1, 1)]
for future in cluster.admin.create_topics(topics).values():
    future.result(30)
WORDS = [f"word-{number}" for number in range(50)]
WEEK = 7 * 24 * 3600 * 1000
processes = []


class Process:
    """One run of an example's executable for the job `job`."""

    def __init__(self, build, *arguments):
        self.path = os.path.join(options.dir, f"process-{len(processes)}.log")
        program = os.path.join(options.examples or os.path.dirname(options.millrace), build)
        with open(self.path, "wb") as log:
            self.process = subprocess.Popen([program, *arguments, "--name", "job", "-b", cluster.bootstrap],
                                            stdout=log, stderr=log)
        atexit.register(self.process.kill)
        processes.append(self)

    def log(self):
        with open(self.path, encoding="utf-8") as log:
            return log.read()

    def exits(self, code, text=""):
        wait_until("an exit", lambda: self.process.poll() is not None)
        assert self.process.returncode == code and text in self.log(), f"expected exit {code}, '{text}':\n{logs()}"
        return self.log()


def logs():
    return "\n".join(f"{process.process.args}:\n{process.log()}" for process in processes)


def wait_until(what, condition):
    waiting.wait_until(what, condition, 90, interval=0.01, details=logs)


def expect(topic, what, holds):
    """Waits until the committed (key, value) pairs of the topic satisfy the condition."""
    consumer = Consumer(cluster.librdkafka(group_id="checker", isolation_level="read_committed"))
    consumer.assign([TopicPartition(topic, 0, 0)])
    found = []

    def poll():
        found.extend((message.key().decode(), int(message.value()))
                     for message in consumer.consume(10_000, 0.1) if not message.error())
        return holds(found)
    try:
        wait_until(what, poll)
    finally:
        consumer.close()


def send_words(lines):
    for line in range(lines):
        producer.produce("lines", " ".join(WORDS), partition=line % 4)
    assert producer.flush(60) == 0


def expect_count(count):
    expect("words", f"a count of {count} for each word", lambda found: dict(found) == dict.fromkeys(WORDS, count))


def state_topics():
    """The partition count of each state topic."""
    found = cluster.admin.list_topics(timeout=30).topics
    return {name: len(topic.partitions) for name, topic in found.items() if name.startswith("job.state")}


def rescale():
    """All processes but a frozen one are killed during a rescale, and a new one finishes it."""
    frozen, running = Process("WordCount", "--lanes", "2"), Process("WordCount", "--lanes", "2")
    send_words(100)
    expect_count(100)
    frozen.process.send_signal(signal.SIGSTOP)
    send_words(100)
    command = Process("WordCount", "rescale", "--lanes", "5")
    wait_until("an attempt", lambda: "starting the rescale" in command.log() + running.log())
    command.process.kill()
    running.process.kill()
    send_words(100)
    successor = Process("WordCount", "--lanes", "2")
    wait_until("only the new state topic", lambda: list(state_topics().values()) == [5])
    frozen.process.send_signal(signal.SIGCONT)
    send_words(100)
    expect_count(400)

    Process("WordCount", "rescale", "--lanes", "1").exits(0)
    send_words(100)
    expect_count(500)
    assert frozen.process.poll() is None and successor.process.poll() is None, logs()
    Process("WordCount", "--lanes", "3").exits(1, "rescale --lanes 3")


def windows():
    """Each window has one result, although the job is rescaled while windows are open."""
    Process("RoutesByWeek", "--lanes", "2")
    first, expected = int(time.time() * 1000) // WEEK - 10, collections.Counter()
    for week, lanes in enumerate(["3", "1", "4", None]):
        for number in range(200):
            flight = {"origin": f"A{number % 13}", "dest": "B" if lanes else "", "time": (first + week) * WEEK + WEEK // 2}
            producer.produce("flights", json.dumps(flight), partition=number % 4)
            expected[week, flight["origin"]] += bool(lanes)
        assert producer.flush(60) == 0
        counts = sorted((+expected).values())
        closed = 13 * min(week, 3)
        expect("routes-by-week", f"{closed} results", lambda found, closed=closed: len(found) >= closed)
        if week == 0:
            wait_until("the job", lambda: "job job started" in logs())
        if lanes:
            Process("RoutesByWeek", "rescale", "--lanes", lanes).exits(0)
    expect("routes-by-week", "every window once",
           lambda found: len(dict(found)) == len(found) and sorted(count for _, count in found) == counts)


def builds():
    """A savepoint, a refused upgrade, an accepted one, and the way back."""
    old = Process("WordCount", "--lanes", "2")
    send_words(10)
    expect_count(10)
    Process("WordCount", "savepoint", "create", "ten").exits(0)
    Process("WordCount", "savepoint", "create", "ten").exits(1, "already has a savepoint")
    Process("WordCount", "savepoint", "list").exits(0, "ten")
    Process("RoutesByWeek", "upgrade").exits(1, "--drop-state lines.countByValue")
    drop = ["upgrade", "--drop-state", "lines.countByValue"]
    Process("RoutesByWeek", *drop, "--dry-run").exits(0, "source topic 'flights' is new")
    Process("RoutesByWeek", *drop, "--defer").exits(0)
    send_words(10)
    expect_count(20)

    new = Process("RoutesByWeek")
    old.exits(1, "build")
    wait_until("the new build", lambda: "job job started" in new.log())
    Process("WordCount").exits(1, "was replaced by a newer build")

    Process("WordCount", "savepoint", "restore", "ten").exits(0)
    new.exits(1, "build")
    send_words(10)
    job = Process("WordCount")
    expect_count(30)
    Process("WordCount", "savepoint", "delete", "ten").exits(0)
    wait_until("one state topic", lambda: len(state_topics()) == 1)

    job.process.terminate()
    job.exits(0)
    cluster.admin.delete_topics(["job.status"])["job.status"].result(30)
    Process("WordCount").exits(1, "does not say which is current")
    Process("WordCount", "upgrade").exits(0)
    Process("WordCount")
    send_words(10)
    expect_count(40)


{"rescale": rescale, "windows": windows, "builds": builds}[options.scenario]()
print(f"{options.scenario}: ok")
