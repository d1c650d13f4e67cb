"""A one-node cluster with workers, and the commands that the job_*.py scripts run against it."""
import argparse
import json
import os
import subprocess

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import NewTopic

from harness.cluster import Cluster
from harness.waiting import wait_until

TIMEOUT = 120


class Pool:
    """Runs Tests/PoolTestJob. A job named J reads the topic J-in and writes J-out."""

    def __init__(self, workers, tls=False):
        parser = argparse.ArgumentParser()
        parser.add_argument("--millrace", required=True)
        parser.add_argument("--dir", required=True)
        options = parser.parse_args()
        self.millrace, self.dir = options.millrace, options.dir
        self.program = os.path.join(os.path.dirname(self.millrace), "PoolTestJob")
        self.cluster = Cluster(self.millrace, os.path.join(self.dir, "cluster"), 1, tls=tls, workers=workers)
        self.connection = ["-b", self.cluster.bootstrap] + (["--ca", self.cluster.ca] if tls else [])
        self.producer = Producer(self.cluster.librdkafka())

    def job(self, verb, *words, status=0):
        """Runs `millrace job VERB`. A status of None accepts any exit code."""
        done = subprocess.run([self.millrace, "job", verb, *self.connection, *words],
                              capture_output=True, text=True, timeout=TIMEOUT, check=False)
        assert status in (None, done.returncode), f"job {verb} {words}: {done.returncode}\n{done.stdout}{done.stderr}"
        return done

    def submit(self, name, *arguments, flags=(), partitions=1):
        self.cluster.admin.create_topics([NewTopic(f"{name}-in", partitions, 1)])[f"{name}-in"].result(30)
        self.job("submit", self.program, "--name", name, *flags, "--", "--param", f"prefix={name}-", *arguments)

    def describe(self, name):
        return json.loads(self.job("describe", name, "-o", "json", status=None).stdout)

    def send(self, name, rows):
        for key, number in rows:
            self.producer.produce(f"{name}-in", json.dumps({"key": key, "n": number}), key=key)
        assert self.producer.flush(TIMEOUT) == 0

    def topics(self):
        return self.cluster.admin.list_topics(timeout=30).topics

    def table(self, topic):
        """The last committed number of each key."""
        if topic not in (topics := self.topics()):
            return {}
        consumer = Consumer(self.cluster.librdkafka(
            group_id="check", isolation_level="read_committed", enable_partition_eof=True, fetch_wait_max_ms=10))
        unread, values = set(topics[topic].partitions), {}
        consumer.assign([TopicPartition(topic, partition, 0) for partition in unread])
        while unread and (message := consumer.poll(10)) is not None:
            if message.error():
                unread.discard(message.partition())
            else:
                values[message.key().decode()] = int(message.value())
        consumer.close()
        return values

    def wait(self, name, what, condition):
        wait_until(f"{name}: {what}", condition, TIMEOUT, interval=0.3,
                   details=lambda: "\n".join(self.job(verb, name, status=None).stdout for verb in ("describe", "logs")))
