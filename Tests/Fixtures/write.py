"""Write one fixture with a released build. README.md in this directory has the commands.

The archive holds a stopped `millrace local` cluster and expected.json, which lists what the clients wrote.
"""
import argparse
import importlib
import json
import pathlib
import subprocess
import tempfile
import time

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from harness.tiered import store_settings
from harness.waiting import wait_until
from broker.upgrade_cluster import ENVIRONMENTS, FILES, mount_files

import write_features
import write_services
from write_features import FIRST_TIMESTAMP

PARTS = write_features.PARTS | write_services.PARTS
# Each has a module write_NAME.py, which requires root.
MOUNTED_PARTS = ["spark", "jobs", "dstreams", "processes", "journals", "warehouse", "models", "lakes", "local", "pins"]
WORKERS = {"jobs": 1, "processes": 2, "pins": 1}

# Nothing may expire, however old the fixture gets. The other settings keep the archive small and force a metadata snapshot.
NODE_SETTINGS = [
    "log.retention.ms=-1", "offsets.retention.minutes=2147483647", "offsets.topic.num.partitions=2",
    "transaction.state.log.num.partitions=2", "group.initial.rebalance.delay.ms=0", "log.cleaner.backoff.ms=200",
    "metadata.log.max.record.bytes.between.snapshots=1024",
]
CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]
# Clients of the plaintext listener are anonymous, so ACLs restrict only those that log in.
SECURITY_SETTINGS = ["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                     "super.users=User:ANONYMOUS"]
SHARE_SETTINGS = ["share.coordinator.state.topic.num.partitions=2", "group.share.heartbeat.interval.ms=500"]


class Writer:
    def __init__(self, millrace, root, bootstrap, replicas):
        self.program = millrace
        self.programs, self.root, self.bootstrap = millrace.parent, root, bootstrap
        self.client, self.replicas = {"bootstrap.servers": bootstrap}, replicas
        self.admin = AdminClient(self.client)
        self.expected = {"replicas": replicas, "topics": {}}

    def command(self, *words):
        end = words.index("--") if "--" in words else len(words)
        return subprocess.check_output([self.program, *words[:end], "-b", self.bootstrap, *words[end:]], text=True)

    def create_topic(self, name, partitions, settings):
        self.admin.create_topics([NewTopic(name, partitions, self.replicas, config=settings)])[name].result(60)
        self.expected["topics"][name] = {"partitions": partitions, "settings": settings}

    def send(self, topic, records, producer=None, partition=0):
        """Send (key, value) pairs."""
        producer, errors = producer or Producer({**self.client, "enable.idempotence": True}), []
        for key, value in records:
            producer.produce(topic, value, key, partition=partition, on_delivery=lambda error, _: errors.append(error))
        assert producer.flush(60) == 0 and not any(errors), errors

    def read(self, topic, partition=0):
        consumer = Consumer({**self.client, "group.id": "unused", "enable.auto.commit": False, "enable.partition.eof": True})
        consumer.assign([TopicPartition(topic, partition, 0)])
        messages = []
        while (message := consumer.poll(60)) is not None and not message.error():
            messages.append(message)
        consumer.close()
        return messages

    def records(self):
        """Two partitions with several segments each, in every codec."""
        self.create_topic("events", 2, {"retention.ms": "-1", "segment.ms": "200", "max.message.bytes": "500000"})
        records = [[], []]
        for codec in CODECS:
            producer = Producer({**self.client, "enable.idempotence": True, "compression.type": codec, "linger.ms": 100})
            for partition, sent in enumerate(records):
                for _ in range(20):
                    key, timestamp = f"key-{partition}-{len(sent)}", FIRST_TIMESTAMP + 1000 * len(sent)
                    value = f"{codec} value {len(sent)} " * 4
                    producer.produce("events", value, key, partition, timestamp=timestamp, headers={"codec": codec})
                    sent.append([len(sent), key, value, timestamp, {"codec": codec}])
            assert producer.flush(60) == 0
            time.sleep(0.3)
        self.expected["events"] = records

    def group(self):
        """Offsets committed by a member of the group."""
        consumer = Consumer({**self.client, "group.id": "readers", "enable.auto.commit": False,
                             "auto.offset.reset": "earliest"})
        consumer.subscribe(["events"])
        assert not consumer.poll(60).error()
        offsets = [37, 64]
        consumer.commit(offsets=[TopicPartition("events", *pair) for pair in enumerate(offsets)], asynchronous=False)
        consumer.close()
        self.expected["group"] = offsets

    def transactions(self):
        """A committed, an aborted, another committed and an open transaction."""
        self.create_topic("payments", 1, {})
        producer = Producer({**self.client, "transactional.id": "payer", "transaction.timeout.ms": 900_000})
        producer.init_transactions(60)
        committed, written = [], []
        for number, outcome in enumerate(["committed", "aborted", "committed", "open"]):
            values = [f"{outcome}-{number}-{index}" for index in range(5)]
            producer.begin_transaction()
            self.send("payments", [(None, value) for value in values], producer)
            written += values
            if outcome == "committed":
                producer.commit_transaction(60)
                committed += values
            elif outcome == "aborted":
                producer.abort_transaction(60)
        self.expected["transactions"] = {"committed": committed, "written": written}

    def compaction(self):
        """A topic that the cleaner has compacted, with a tombstone."""
        self.create_topic("table", 1, {"cleanup.policy": "compact", "segment.ms": "200", "min.cleanable.dirty.ratio": "0.01"})
        latest = {}
        for version in range(4):
            records = [(f"key-{key}", f"version-{version}") for key in range(version * 3, 20)]
            records += [("key-0", None)] if version == 2 else []
            self.send("table", records)
            latest.update(records)
            time.sleep(0.4)
        wait_until("the topic is compacted", lambda: self.read("table")[0].offset() > 0)
        self.expected["table"] = {key: value for key, value in latest.items() if value is not None}

    def job(self, program):
        """WordCount with four lanes, stopped with state. The last lines arrive after it has stopped."""
        self.create_topic("lines", 4, {})
        self.create_topic("words", 1, {})
        lines = [f"all word{number % 7} word{number % 31}" for number in range(300)]
        self.send("lines", [(None, line) for line in lines[:200]])
        process = subprocess.Popen([program, "--bootstrap-server", self.client["bootstrap.servers"], "--lanes", "4"])
        try:
            wait_until("the job has counted",
                       lambda: sum({m.key(): int(m.value()) for m in self.read("words")}.values()) == 3 * 200)
        finally:
            process.terminate()
        assert process.wait(60) == 0
        self.send("lines", [(None, line) for line in lines[200:]])
        self.expected["lines"] = lines


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("archive", help="the .tar.gz file to write")
    parser.add_argument("--millrace", required=True, type=lambda path: pathlib.Path(path).absolute(),
                        help="the released executable")
    parser.add_argument("--nodes", type=int, default=1)
    parser.add_argument("--basic", action="store_true", help="omit transactions and compaction")
    parser.add_argument("--kill", action="store_true", help="end the nodes with SIGKILL")
    parser.add_argument("--job", help="the release's WordCount executable")
    parser.add_argument("--parts", nargs="+", default=[], choices=[*PARTS, *MOUNTED_PARTS],
                        help="add these parts, using the executables next to --millrace")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as scratch:
        root = pathlib.Path(scratch).resolve() / "cluster"
        node_settings = NODE_SETTINGS + SECURITY_SETTINGS * ("security" in options.parts)
        node_settings += SHARE_SETTINGS * ("share-group" in options.parts)
        files, store = root.with_name("files"), root.with_name("store")
        root.parent.chmod(0o755)
        if "tiered" in options.parts:
            store.mkdir()
            node_settings += store_settings(f"file://{store}")
        if set(options.parts) & set(MOUNTED_PARTS):
            files.mkdir()
            mount_files(files)
        arguments = [word for setting in node_settings for word in ("--config", setting)]
        arguments += ["--nodes", str(options.nodes)] if options.nodes > 1 else []
        if workers := max((WORKERS.get(part, 0) for part in options.parts), default=0):
            arguments += ["--workers", str(workers)]
        try:
            started = subprocess.check_output([options.millrace, "local", "up", "--dir", root, "-o", "json", *arguments])
            writer = Writer(options.millrace, root, json.loads(started)["bootstrap"]["plaintext"], options.nodes)
            writer.records()
            writer.group()
            if not options.basic:
                writer.compaction()
                writer.transactions()
            if options.job:
                writer.job(options.job)
            for part in options.parts:
                (PARTS.get(part) or importlib.import_module(f"write_{part}").write)(writer)
            if options.kill:
                subprocess.run([options.millrace, "local", "kill", "--dir", root], check=True)
        finally:
            subprocess.run([options.millrace, "local", "down", "--dir", root], check=True)
        if files.exists():
            for name in ENVIRONMENTS:
                (FILES / name).unlink()
        for directory in filter(pathlib.Path.exists, (files, store)):
            directory.rename(root / directory.name)
        for settings in root.glob("*/*.properties"):
            text = settings.read_text().replace(str(root), "@DIRECTORY@")
            settings.write_text(text.replace(str(store), "@DIRECTORY@/store"))
        (root / "expected.json").write_text(json.dumps(writer.expected))
        subprocess.run(["tar", "--sparse", "--sort=name", "--owner=0", "--group=0", "--numeric-owner", "--exclude=node.log",
                        "--exclude=worker.log", "--exclude=executables", "--exclude=LOG",
                        "-C", root, "-czf", options.archive, "."], check=True)


if __name__ == "__main__":
    main()
