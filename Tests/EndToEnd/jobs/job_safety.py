"""Examples/WordCount stays exact, or fails with the cause, when its topics lose records or have unsafe settings.

    job_safety.py --millrace PATH --dir DIR --scenario NAME

librdkafka writes the input and reads the results.
"""
import argparse
import atexit
import os
import re
import struct
import subprocess
import time
import urllib.request

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic

from harness.cluster import Cluster
from harness.waiting import wait_until

parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
parser.add_argument("--scenario", required=True)
options = parser.parse_args()
cluster = Cluster(options.millrace, os.path.join(options.dir, "cluster"), 1,
                  settings=["log.cleanup.policy=compact"] if options.scenario == "policies" else [])
node = cluster.description["nodes"][0]
INTERNAL = ["WordCount.state", "WordCount.shuffle", "WordCount.status"]
WORDS = [f"word-{number}" for number in range(20)]


class Job:
    """One process of the job."""
    started = 0

    def __init__(self):
        Job.started += 1
        self.path = os.path.join(options.dir, f"job-{Job.started}.log")
        program = os.path.join(os.path.dirname(options.millrace), "WordCount")
        with open(self.path, "wb") as log:
            self.process = subprocess.Popen([program, "-b", cluster.bootstrap], stdout=log, stderr=log)
        atexit.register(self.process.kill)

    def log(self):
        with open(self.path, encoding="utf-8") as log:
            return log.read()

    def wait_until(self, what, condition):
        def step():
            assert self.process.poll() is None, f"the job exited before {what}:\n{self.log()}"
            time.sleep(0.1)

        wait_until(what, condition, step=step, details=self.log)

    def exits(self, code, cause=""):
        self.wait_until("an exit", lambda: self.process.poll() is not None)
        assert self.process.returncode == code and cause in self.log(), f"expected exit {code}, '{cause}':\n{self.log()}"

    def stop(self):
        self.process.terminate()
        self.exits(0)

    def counts(self, words, count):
        """Waits until each word has exactly this count."""
        consumer = Consumer(cluster.librdkafka(group_id="checker", isolation_level="read_committed"))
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


def create(partitions, **output_config):
    config = {"cleanup.policy": "delete"}
    topics = [NewTopic("lines", partitions, 1, config=config), NewTopic("words", 1, 1, config={**config, **output_config})]
    for future in cluster.admin.create_topics(topics).values():
        future.result(30)


def delete(*topics):
    for future in cluster.admin.delete_topics(list(topics)).values():
        future.result(30)


def send(words, lines=1):
    """Writes each line as a batch of its own."""
    producer = Producer(cluster.librdkafka(message_timeout_ms=60_000))
    for _ in range(lines):
        producer.produce("lines", " ".join(words), partition=0)
        assert producer.flush(60) == 0


def config_of(topic, key):
    resource = ConfigResource(ConfigResource.Type.TOPIC, topic)
    return cluster.admin.describe_configs([resource])[resource].result(30)[key].value


def alter(topic, key, value=None):
    """Without a value the topic inherits the broker's."""
    operation = AlterConfigOpType.SET if value else AlterConfigOpType.DELETE
    resource = ConfigResource(ConfigResource.Type.TOPIC, topic,
                              incremental_configs=[ConfigEntry(key, value, incremental_operation=operation)])
    cluster.admin.incremental_alter_configs([resource])[resource].result(30)


def started(partitions=2, lines=1):
    """A running job that has counted each word once per line."""
    create(partitions)
    send(WORDS, lines)
    job = Job()
    job.counts(WORDS, lines)
    return job


def policies():
    job = started()
    assert config_of("WordCount.shuffle", "cleanup.policy") == "delete", "the shuffle topic inherited compaction"
    job.stop()

    # Version 0.1 left the shuffle topic's policy to the broker.
    alter("WordCount.shuffle", "cleanup.policy")
    alter("WordCount.state", "cleanup.policy", "delete")
    send(WORDS)
    job = Job()
    job.counts(WORDS, 2)
    assert config_of("WordCount.shuffle", "cleanup.policy") == "delete"
    assert config_of("WordCount.state", "cleanup.policy") == "compact"
    assert "job.topic.policy" in job.log(), job.log()
    alter("WordCount.shuffle", "retention.ms", "3600000")
    job.wait_until("retention to be reset", lambda: config_of("WordCount.shuffle", "retention.ms") == "-1")
    job.stop()

    alter("WordCount.state", "cleanup.policy", "delete")
    for future in cluster.admin.delete_records([TopicPartition("WordCount.state", 0, 3)]).values():
        future.result(30)
    Job().exits(1, "records before offset 3 of WordCount.state-0 were deleted")


def deleted_topics():
    job = started()
    delete(*INTERNAL)
    send(WORDS)
    job.exits(1, "was deleted")
    recreated = set(INTERNAL) & set(cluster.admin.list_topics(timeout=30).topics)
    assert not recreated, f"the job recreated {recreated}"

    # The documented reset starts from zero.
    job = Job()
    job.counts(WORDS, 2)
    job.stop()
    delete("WordCount.state", "WordCount.status")
    Job().exits(1, "the state topic WordCount.state was deleted")

    delete(*INTERNAL)
    send(WORDS)
    job = Job()
    job.counts(WORDS, 3)
    job.stop()
    delete("WordCount.shuffle")
    Job().exits(1, "the shuffle topic WordCount.shuffle was deleted")


def reuse_offsets():
    """Simulates a power cut that loses all but five lines, then writes ten new ones."""
    cluster.local("kill")
    with open(os.path.join(node["data_dir"], "lines-0", f"{0:020}.log"), "r+b") as segment:
        for _ in range(5):
            _, length = struct.unpack(">qi", segment.read(12))
            segment.seek(length, os.SEEK_CUR)
        segment.truncate(segment.tell())
    cluster.local("start")
    send(WORDS, 10)


def truncation():
    started(partitions=1, lines=10).stop()
    reuse_offsets()
    Job().exits(1, "lines-0 was truncated to offset 5 after it had been read up to offset 10")


def group_truncation():
    """A consumer group resumes from its committed offset and leader epoch."""
    def consume():
        command = [options.millrace, "consume", "lines", "-G", "readers", "-e", "-f", "%o\\n", "-b", cluster.bootstrap]
        return [int(line) for line in subprocess.run(command, stdout=subprocess.PIPE, timeout=60, check=True).stdout.split()]
    create(1)
    send(WORDS, 10)
    assert consume() == list(range(10))
    reuse_offsets()
    offsets = consume()
    assert offsets == list(range(5, 15)), offsets


def small_batches():
    create(2, **{"max.message.bytes": "2000"})
    words = [f"word-{number}" for number in range(2000)]
    send(words, 3)
    job = Job()
    job.counts(words, 3)
    job.stop()


def create_requests():
    with open(node["config_file"], encoding="utf-8") as config:
        address = re.search(r"^millrace.http.listener=(.*)$", config.read(), re.M).group(1)
    with urllib.request.urlopen(f"http://{address}/metrics", timeout=10) as page:
        found = re.findall(r'^millrace_broker_requests_total\{api="CreateTopics"\} (\S+)$', page.read().decode(), re.M)
    return sum(map(float, found))


def existing_topics():
    """On Kafka, CreateTopics needs the Create permission even for a topic that exists."""
    started().stop()
    before = create_requests()
    send(WORDS)
    job = Job()
    job.counts(WORDS, 2)
    assert 0 < before == create_requests(), "the job tried to create topics that exist"
    job.stop()


SCENARIOS = {"policies": policies, "deleted-topics": deleted_topics, "truncation": truncation,
             "group-truncation": group_truncation, "small-batches": small_batches, "existing-topics": existing_topics}
SCENARIOS[options.scenario]()
print(f"{options.scenario}: ok")
