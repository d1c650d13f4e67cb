"""The unpacked cluster of a fixture, and the assertions of the upgrade test."""
import collections
import ctypes
import json
import os
import pathlib
import re
import subprocess

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition

from harness import ROOT
from harness.cluster import Clients, Cluster
from harness.waiting import wait_for_value

TIMEOUT = 60
# The test has its own network namespace, and `millrace local` chooses higher ports.
SASL_ADDRESS = "127.0.0.1:9094"
# Iceberg tables, file sources and bundles store absolute paths. An archive's directory `files` is therefore mounted here.
FILES = pathlib.Path("/var/opt")
ENVIRONMENTS = ["spark", "test"]
SPARK_PYTHON = FILES / "spark/bin/python"
# It also has the libraries for Delta Lake and Iceberg.
TEST_PYTHON = FILES / "test/bin/python"
CLONE_NEWNS = 0x20000


def mount_files(directory):
    """Mount a directory at FILES, for this process and its children only. Jobs run as another user, who can write to it."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS):
        raise SystemExit(f"cannot create a mount namespace: {os.strerror(ctypes.get_errno())}; run as root")
    subprocess.run(["chmod", "-R", "a+rwX", directory], check=True)
    subprocess.run(["mount", "--make-rprivate", "/"], check=True)
    subprocess.run(["mount", "--bind", directory, FILES], check=True)
    for name in ENVIRONMENTS:
        (FILES / name).symlink_to(ROOT / ".venv" / name)


class RestoredCluster(Cluster):
    """The unpacked cluster of a fixture."""

    def __init__(self, program, directory, archive):
        self.program, self.folder = program, directory
        subprocess.run(["tar", "--no-same-owner", "-C", directory, "-xzf", archive], check=True)
        for settings in pathlib.Path(directory).glob("*/*.properties"):
            settings.write_text(settings.read_text().replace("@DIRECTORY@", directory))
        self.expected = json.loads(pathlib.Path(directory, "expected.json").read_text())
        if "security" in self.expected:
            self.add_sasl_listener(pathlib.Path(directory, "node-1/server.properties"))
        if (files := pathlib.Path(directory, "files")).exists():
            mount_files(files)
        self.local("start")
        self.description = json.loads(self.local("status", "-o", "json"))
        Clients.__init__(self, self.description["bootstrap"]["plaintext"], None)

    @staticmethod
    def add_sasl_listener(settings):
        text = re.sub(r"(?m)^listeners=.*", rf"\g<0>,SASL_PLAINTEXT://{SASL_ADDRESS}", settings.read_text())
        settings.write_text(f"{text}\nsasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512\n")

    def command(self, *words):
        """Run a millrace command and return its JSON output."""
        return json.loads(subprocess.check_output([self.program, *words, "-b", self.bootstrap, "-o", "json"], timeout=TIMEOUT))

    def consumer(self, group="checker", **settings):
        return Consumer(self.librdkafka(group_id=group, enable_auto_commit=False, check_crcs=True, fetch_wait_max_ms=20,
                                        auto_offset_reset="error", **settings))

    def read(self, topic, partition=0, isolation="read_committed", offset=0):
        consumer = self.consumer(enable_partition_eof=True, isolation_level=isolation)
        consumer.assign([TopicPartition(topic, partition, offset)])
        messages = []
        while (message := consumer.poll(TIMEOUT)) is not None and not message.error():
            messages.append(message)
        consumer.close()
        assert message is not None, f"timed out reading {topic}-{partition}\n{self.logs()}"
        assert message.error().code() == KafkaError._PARTITION_EOF, message.error()
        return messages

    def send(self, topic, records, partition=0, producer=None, **fields):
        producer, errors = producer or Producer(self.librdkafka(enable_idempotence=True)), []
        for key, value in records:
            producer.produce(topic, value, key, partition, on_delivery=lambda error, _: errors.append(error), **fields)
        assert producer.flush(TIMEOUT) == 0 and not any(errors), f"{topic}: {errors}\n{self.logs()}"

    def resume_group(self, group, offsets, **settings):
        """Require that a member resumes `events` at the offsets. Commit the end offsets and return them."""
        consumer, first = self.consumer(group, **settings), {}
        consumer.subscribe(["events"])
        while len(first) < 2:
            message = consumer.poll(TIMEOUT)
            assert message is not None and not message.error(), f"the group {group} does not resume\n{self.logs()}"
            first.setdefault(message.partition(), message.offset())
        same(f"first offsets of the group {group}", [first[0], first[1]], offsets)
        ends = [len(records) for records in self.expected["events"]]
        consumer.commit(offsets=[TopicPartition("events", *pair) for pair in enumerate(ends)], asynchronous=False)
        consumer.close()
        return ends


def same(subject, found, expected):
    assert found == expected, f"{subject}: found {found}, expected {expected}"


def eventually(subject, read, expected, interval=0.1):
    """For results that follow an asynchronous step: a transaction marker or a job's checkpoint."""
    wait_for_value(f"{subject} to be {expected}", read, lambda found: found == expected, TIMEOUT, interval=interval)


def normalized(rows):
    """Sort the rows, and round their numbers, because the order of additions is not defined."""
    def number(text):
        return round(float(text), 7) + 0.0

    return sorted(json.loads(json.dumps(rows), parse_float=number, parse_int=number), key=str)


def same_rows(subject, found, expected):
    """Compare lists of rows by their names. The order of rows is ignored."""
    differences = []
    for name in sorted(found.keys() | expected.keys()):
        have, want = (collections.Counter(map(str, normalized(rows.get(name, [])))) for rows in (found, expected))
        if have != want:
            differences.append(f"{name}: unexpected {list(have - want)[:4]}, missing {list(want - have)[:4]}")
    same(f"differences in {subject}", "\n".join(differences), "")


def job(cluster, *words, check=True):
    return subprocess.run([cluster.program, "job", *words, "-b", cluster.bootstrap], stdout=subprocess.PIPE, text=True,
                          timeout=2 * TIMEOUT, check=check).stdout


def halt(cluster, name):
    job(cluster, "scale", name, "0")
    eventually(f"the state of {name}", lambda: json.loads(job(cluster, "describe", name, "-o", "json", check=False))["state"],
               "halted")
