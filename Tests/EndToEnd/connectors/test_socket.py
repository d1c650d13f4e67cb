"""Submit NetworkWordCount to three nodes and two workers, and type lines into `nc -lk` during failures.

Every line has a word of its own, so the topic `words` shows each lost or repeated line. The steps are:

    broker    Kill a broker. No line may be lost.
    worker    Kill the worker that runs the job. Lines may be lost, but none may be repeated.
    server    Restart nc. The job must name the fix while it is down, and then reconnect.
"""
import contextlib
import itertools
import json
import subprocess
from pathlib import Path

import pytest
from confluent_kafka import OFFSET_BEGINNING, Consumer, TopicPartition

from harness.ports import free_port
from harness.waiting import wait_until

pytestmark = pytest.mark.needs("NetworkWordCount")

JOB = "NetworkWordCount"
TIMEOUT = 90


class Scenario:
    def __init__(self, cluster, steps):
        self.cluster, self.steps = cluster, steps
        self.consumer = Consumer(self.cluster.librdkafka(
            group_id="checker", isolation_level="read_committed", enable_auto_commit=False))
        self.port = free_port()
        self.netcat, self.counts, self.numbers = None, {}, itertools.count()
        self.brokers = itertools.cycle(self.cluster.ids)
        self.required, self.optional = [], []

    def command(self, verb, *arguments):
        words = [self.cluster.program, "job", verb, "-b", self.cluster.bootstrap, *map(str, arguments)]
        result = subprocess.run(words, capture_output=True, text=True, timeout=120, check=False)
        assert verb != "submit" or result.returncode == 0, result.stderr
        return result.stdout

    def listen(self):
        self.netcat = subprocess.Popen(["nc", "-lk", "127.0.0.1", str(self.port)], stdin=subprocess.PIPE, bufsize=0)

    def stop_listening(self):
        if self.netcat:
            self.netcat.kill()
            self.netcat.wait()

    def type_line(self, into):
        into.append(f"w{next(self.numbers)}")
        self.netcat.stdin.write(f"{into[-1]} all\n".encode())

    def wait(self, description, condition, typing=None):
        """Read output until the condition holds. Lines typed meanwhile are added to the list `typing`."""
        def receive():
            if typing is not None:
                self.type_line(typing)
            for message in self.consumer.consume(10_000, 0.03):
                if not message.error():
                    self.counts[message.key().decode()] = int(message.value())

        wait_until(description, condition, TIMEOUT, step=receive,
                   details=lambda: "\n".join(self.command(verb, JOB) for verb in ("describe", "logs")))

    def wait_for_new_lines(self, description, typing):
        first = len(typing)
        self.wait(description, lambda: sum(word in self.counts for word in typing[first:]) >= 10, typing)

    def check(self):
        self.type_line(self.required)
        self.wait("every required line", lambda: all(word in self.counts for word in self.required))
        self.wait("a total equal to the number of lines", lambda: self.counts.get("all") == len(self.numbered()))
        assert set(self.numbered().values()) == {1}, f"lines were repeated: {self.numbered()}"

    def numbered(self):
        return {word: self.counts[word] for word in self.required + self.optional if word in self.counts}

    def start(self):
        self.listen()
        executable = Path(self.cluster.program).with_name(JOB)
        self.command("submit", executable, "--processes", 1, "--", "--lanes", 2, "--param", f"port={self.port}")
        self.wait("the topic words", lambda: self.cluster.partitions("words"))
        self.consumer.assign([TopicPartition("words", index, OFFSET_BEGINNING) for index in self.cluster.partitions("words")])

        self.netcat.stdin.write(b"to be or not to be\r\n" + b"x" * (3 << 20) + b"\nbe\n")
        self.wait("the first counts", lambda: self.counts == {"to": 2, "be": 3, "or": 1, "not": 1})
        self.wait("the printed counts", lambda: "be: 3" in self.command("logs", JOB))

        errors = Consumer(self.cluster.librdkafka(group_id="errors", isolation_level="read_committed"))
        errors.assign([TopicPartition(f"{JOB}.errors", index, OFFSET_BEGINNING)
                       for index in self.cluster.partitions(f"{JOB}.errors")])
        headers = dict(errors.poll(TIMEOUT).headers())
        errors.close()
        assert b"longer than 1 MiB" in headers["cause"]

    def broker(self):
        victim = next(self.brokers)
        # The leader of the journal is certain to interrupt the source.
        if self.steps.count("broker") == 1:
            victim = self.cluster.partitions(f"{JOB}.in.socket")[0].leader
        self.type_line(self.required)
        self.cluster.local("kill", victim)
        self.wait_for_new_lines(f"output without broker {victim}", self.required)
        self.cluster.local("start", victim)
        if self.steps.count("broker") > 1:
            for topic in self.cluster.admin.list_topics(timeout=TIMEOUT).topics:
                self.cluster.wait_until_in_sync(topic, 3)

    def worker(self):
        workers = json.loads(self.command("describe", JOB, "-o", "json"))["workers"]
        victim = next(worker["name"] for worker in workers if worker["running"])
        self.type_line(self.optional)
        self.cluster.local("kill", victim)
        self.wait_for_new_lines(f"output without {victim}", self.optional)
        self.cluster.local("start", victim)

    def server(self):
        self.stop_listening()
        self.wait("the error in job describe", lambda: f"nc -lk {self.port}" in self.command("describe", JOB))
        self.listen()

    def close(self):
        self.stop_listening()
        self.consumer.close()


def count_through(steps, cluster):
    with contextlib.closing(Scenario(cluster(3, workers=2), steps)) as scenario:
        for step in ["start", *steps]:
            print(f"step: {step}")
            getattr(scenario, step)()
            scenario.check()


@pytest.mark.core
def test_socket_repeats_no_line_and_only_a_worker_kill_loses_any(cluster):
    count_through(["server", "worker", "broker"], cluster)


@pytest.mark.slow
def test_socket_source_through_kills_of_every_broker_and_worker(cluster):
    count_through(["broker", "worker", "broker", "server", "worker", "broker"], cluster)
