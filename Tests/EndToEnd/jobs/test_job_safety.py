"""Examples/WordCount stays exact, or fails with the cause, when its topics lose records or have unsafe settings.

librdkafka writes the input and reads the results.
"""
import os
import re
import struct
import subprocess
import time
import urllib.request

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic
from harness.waiting import wait_until

pytestmark = pytest.mark.needs("WordCount")

INTERNAL = ["WordCount.state", "WordCount.shuffle", "WordCount.status"]
WORDS = [f"word-{number}" for number in range(20)]


class Job:
    """One process of the job."""

    def __init__(self, cluster, path):
        self.cluster = cluster
        self.path = path
        program = os.path.join(os.path.dirname(cluster.program), "WordCount")
        with open(self.path, "wb") as log:
            self.process = subprocess.Popen([program, "-b", cluster.bootstrap], stdout=log, stderr=log)

    def log(self):
        with open(self.path, encoding="utf-8") as log:
            return log.read()

    def wait_until(self, what, condition):
        def step():
            assert self.process.poll() is None, f"the job exited before {what}:\n{self.log()}"
            time.sleep(0.1)

        wait_until(what, condition, step=step, details=self.log)

    def exits(self, code, cause=""):
        wait_until("an exit", lambda: self.process.poll() is not None, details=self.log)
        assert self.process.returncode == code, self.log()
        assert cause in self.log()

    def stop(self):
        self.process.terminate()
        self.exits(0)

    def counts(self, words, count):
        """Waits until each word has exactly this count."""
        consumer = Consumer(self.cluster.librdkafka(group_id="checker", isolation_level="read_committed"))
        consumer.assign([TopicPartition("words", 0, 0)])
        found, expected = {}, dict.fromkeys(words, count)

        def matches():
            for message in consumer.consume(10_000, 0.1):
                if not message.error():
                    found[message.key().decode()] = int(message.value())
            return found == expected
        try:
            self.wait_until(f"a count of {count} for each word", matches)
        finally:
            consumer.close()


class Node:
    """A cluster of one node, with the job's topics and processes."""

    def __init__(self, cluster, directory):
        self.cluster = cluster
        self.directory = directory
        self.paths = cluster.description["nodes"][0]
        self.jobs = []

    def start_job(self):
        self.jobs.append(Job(self.cluster, self.directory / f"job-{len(self.jobs) + 1}.log"))
        return self.jobs[-1]

    def create(self, partitions, **output_config):
        config = {"cleanup.policy": "delete"}
        topics = [NewTopic("lines", partitions, 1, config=config),
                  NewTopic("words", 1, 1, config={**config, **output_config})]
        for future in self.cluster.admin.create_topics(topics).values():
            future.result(30)

    def delete(self, *topics):
        for future in self.cluster.admin.delete_topics(list(topics)).values():
            future.result(30)

    def send(self, words, lines=1):
        """Writes each line as a batch of its own."""
        producer = Producer(self.cluster.librdkafka(message_timeout_ms=60_000))
        for _ in range(lines):
            producer.produce("lines", " ".join(words), partition=0)
            assert producer.flush(60) == 0

    def config_of(self, topic, key):
        resource = ConfigResource(ConfigResource.Type.TOPIC, topic)
        return self.cluster.admin.describe_configs([resource])[resource].result(30)[key].value

    def alter(self, topic, key, value=None):
        """Without a value the topic inherits the broker's."""
        operation = AlterConfigOpType.SET if value else AlterConfigOpType.DELETE
        resource = ConfigResource(ConfigResource.Type.TOPIC, topic,
                                  incremental_configs=[ConfigEntry(key, value, incremental_operation=operation)])
        self.cluster.admin.incremental_alter_configs([resource])[resource].result(30)

    def counting_job(self, partitions=2, lines=1):
        """A running job that has counted each word once per line."""
        self.create(partitions)
        self.send(WORDS, lines)
        job = self.start_job()
        job.counts(WORDS, lines)
        return job

    def reuse_offsets(self):
        """Simulates a disk that loses its journal and all but five lines, then writes ten new ones."""
        self.cluster.local("kill")
        for name in os.listdir(self.paths["data_dir"]):
            if name.startswith("millrace-journal"):
                os.remove(os.path.join(self.paths["data_dir"], name))
        with open(os.path.join(self.paths["data_dir"], "lines-0", f"{0:020}.log"), "r+b") as segment:
            for _ in range(5):
                _, length = struct.unpack(">qi", segment.read(12))
                segment.seek(length, os.SEEK_CUR)
            segment.truncate(segment.tell())
        self.cluster.local("start")
        self.send(WORDS, 10)

    def create_requests(self):
        with open(self.paths["config_file"], encoding="utf-8") as config:
            address = re.search(r"^millrace.http.listener=(.*)$", config.read(), re.M).group(1)
        with urllib.request.urlopen(f"http://{address}/metrics", timeout=10) as page:
            found = re.findall(r'^millrace_broker_requests_total\{api="CreateTopics"\} (\S+)$', page.read().decode(), re.M)
        return sum(map(float, found))


@pytest.fixture
def node(cluster, directory, request):
    """An indirect parameter lists the node's settings."""
    node = Node(cluster(settings=getattr(request, "param", [])), directory)
    yield node
    for job in node.jobs:
        job.process.kill()
        job.process.wait()


@pytest.mark.core
@pytest.mark.parametrize("node", [["log.cleanup.policy=compact"]], ids=["compact"], indirect=True)
def test_unsafe_topic_policies_are_corrected(node):
    job = node.counting_job()
    assert node.config_of("WordCount.shuffle", "cleanup.policy") == "delete", "the shuffle topic inherited compaction"
    job.stop()

    # Version 0.1 left the shuffle topic's policy to the broker.
    node.alter("WordCount.shuffle", "cleanup.policy")
    node.alter("WordCount.state", "cleanup.policy", "delete")
    node.send(WORDS)
    job = node.start_job()
    job.counts(WORDS, 2)
    assert node.config_of("WordCount.shuffle", "cleanup.policy") == "delete"
    assert node.config_of("WordCount.state", "cleanup.policy") == "compact"
    assert "job.topic.policy" in job.log(), job.log()

    node.alter("WordCount.shuffle", "retention.ms", "3600000")
    job.wait_until("retention to be reset", lambda: node.config_of("WordCount.shuffle", "retention.ms") == "-1")
    job.stop()

    node.alter("WordCount.state", "cleanup.policy", "delete")
    for future in node.cluster.admin.delete_records([TopicPartition("WordCount.state", 0, 3)]).values():
        future.result(30)
    node.start_job().exits(1, "records before offset 3 of WordCount.state-0 were deleted")


def test_job_fails_if_its_internal_topics_are_deleted(node):
    job = node.counting_job()
    node.delete(*INTERNAL)
    node.send(WORDS)
    job.exits(1, "was deleted")
    recreated = set(INTERNAL) & set(node.cluster.admin.list_topics(timeout=30).topics)
    assert not recreated, f"the job recreated {recreated}"

    # The documented reset starts from zero.
    job = node.start_job()
    job.counts(WORDS, 2)
    job.stop()
    node.delete("WordCount.state", "WordCount.status")
    node.start_job().exits(1, "the state topic WordCount.state was deleted")

    node.delete(*INTERNAL)
    node.send(WORDS)
    job = node.start_job()
    job.counts(WORDS, 3)
    job.stop()
    node.delete("WordCount.shuffle")
    node.start_job().exits(1, "the shuffle topic WordCount.shuffle was deleted")


@pytest.mark.core
def test_job_fails_if_its_input_was_truncated(node):
    node.counting_job(partitions=1, lines=10).stop()
    node.reuse_offsets()
    node.start_job().exits(1, "lines-0 was truncated to offset 5 after it had been read up to offset 10")


def test_consumer_group_resumes_at_the_truncation(node, millrace):
    """A consumer group resumes from its committed offset and leader epoch."""
    def consume():
        command = [millrace, "consume", "lines", "-G", "readers", "-e", "-f", "%o\\n", "-b", node.cluster.bootstrap]
        return [int(line) for line in subprocess.run(command, stdout=subprocess.PIPE, timeout=60, check=True).stdout.split()]

    node.create(1)
    node.send(WORDS, 10)
    assert consume() == list(range(10))

    node.reuse_offsets()
    assert consume() == list(range(5, 15))


def test_output_fits_a_small_max_message_bytes(node):
    node.create(2, **{"max.message.bytes": "2000"})
    words = [f"word-{number}" for number in range(2000)]
    node.send(words, 3)
    job = node.start_job()
    job.counts(words, 3)
    job.stop()


def test_job_does_not_create_existing_topics(node):
    """On Kafka, CreateTopics needs the Create permission even for a topic that exists."""
    node.counting_job().stop()
    before = node.create_requests()
    node.send(WORDS)
    job = node.start_job()
    job.counts(WORDS, 2)
    assert 0 < before == node.create_requests(), "the job tried to create topics that exist"
    job.stop()
