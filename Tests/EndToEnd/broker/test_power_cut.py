"""Three nodes and their workers lose power under load, on a file system that then keeps only what was synced."""
import collections
import contextlib
import fcntl
import itertools
import json
import os
import signal
import struct
import subprocess
from pathlib import Path

import pytest
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import NewTopic
from harness import ROOT
from harness.background import repeating
from harness.cluster import Cluster
from harness.waiting import wait_for_value, wait_until

pytestmark = [pytest.mark.private_host, pytest.mark.needs("loop")]

# EXT4_IOC_SHUTDOWN, and its flag that writes neither data nor the file system's journal.
SHUTDOWN, NO_LOG_FLUSH = 0x8004587D, 2

SUMS = """
import sys
from pyspark.sql import SparkSession, functions as F

spark = SparkSession.builder.getOrCreate()
records = spark.readStream.format("kafka").option("kafka.bootstrap.servers", sys.argv[1]) \\
    .option("subscribe", "numbers").option("startingOffsets", "earliest").load()
numbers = records.select(F.get_json_object(F.col("value").cast("string"), "$.n").cast("long").alias("n"))
sums = numbers.groupBy((F.col("n") % 7).cast("string").alias("key")).agg(F.sum("n").cast("string").alias("value"))
sums.writeStream.format("kafka").option("kafka.bootstrap.servers", sys.argv[1]).option("topic", "sums") \\
    .outputMode("update").start().awaitTermination()
"""
COPY = """
CREATE TABLE numbers (n BIGINT)
WITH ('connector' = 'kafka', 'topic' = 'numbers', 'format' = 'json', 'scan.startup.mode' = 'earliest-offset');
INSERT INTO copies SELECT n FROM numbers;
"""


def process_ids():
    """The test has its own process ids, so these are all its own processes."""
    return {int(name) for name in os.listdir("/proc") if name.isdigit()}


class Host:
    """A disk on a loop device, and the processes that start after it."""

    def __init__(self, directory):
        self.image, self.disk = directory / "image", directory / "disk"
        self.disk.mkdir()
        subprocess.run(["mkfs.ext4", "-q", self.image, "4G"], check=True, stdout=subprocess.DEVNULL)
        self.boot()
        self.survivors = process_ids()

    def boot(self):
        subprocess.run(["mount", "-o", "loop", self.image, self.disk], check=True)
        subprocess.run(["mount", "-t", "tmpfs", "tmpfs", "/dev/shm"], check=True)

    def cut_power(self):
        descriptor = os.open(self.disk, os.O_RDONLY)
        fcntl.ioctl(descriptor, SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
        os.close(descriptor)
        wait_until("the file system is unmounted", self.kill_and_unmount)
        subprocess.run(["umount", "--lazy", "/dev/shm"], check=True)

    def kill_and_unmount(self):
        for pid in process_ids() - self.survivors:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        return subprocess.run(["umount", self.disk], capture_output=True).returncode == 0


class Load:
    """Writes numbers, alone and in transactions. It remembers what was acknowledged."""

    def __init__(self, nodes):
        self.nodes, self.numbers = nodes, itertools.count()
        self.acknowledged, self.aborted, self.transactions = set(), set(), []
        self.plain = Producer(nodes.librdkafka(enable_idempotence=True))
        self.transactional = None

    def send(self, producer, **options):
        number = next(self.numbers)
        producer.produce("numbers", json.dumps({"n": number}), key=str(number), **options)
        return number

    def write(self):
        def note(error, message):
            if not error:
                self.acknowledged.add(int(message.key()))

        for _ in range(5):
            self.send(self.plain, on_delivery=note)
        self.plain.poll(0)

    def transact(self):
        try:
            if self.transactional is None:
                self.transactional = Producer(self.nodes.librdkafka(transactional_id="load"))
                self.transactional.init_transactions(10)
            self.transactional.begin_transaction()
            numbers = {self.send(self.transactional) for _ in range(10)}
            self.transactions.append(numbers)
            if len(self.transactions) % 4:
                self.transactional.commit_transaction(10)
                self.acknowledged.update(numbers)
            else:
                self.aborted.update(numbers)
                self.transactional.flush(10)
                self.transactional.abort_transaction(10)
        except KafkaException:
            # The outcome is unknown. The next producer of this id settles it.
            self.transactional = None

    def advance(self):
        count, transactions = len(self.acknowledged), len(self.transactions)
        wait_until("the load advances",
                   lambda: len(self.acknowledged) > count + 300 and len(self.transactions) > transactions + 8, 120,
                   details=self.nodes.logs)


def read(nodes, topic):
    consumer = Consumer(nodes.librdkafka(group_id="check", enable_partition_eof=True, fetch_wait_max_ms=10))
    unread, records = set(nodes.partitions(topic)), []
    consumer.assign([TopicPartition(topic, partition, 0) for partition in unread])
    while unread and (message := consumer.poll(30)) is not None:
        if message.error():
            unread.discard(message.partition())
        else:
            records.append((message.key(), json.loads(message.value())))
    consumer.close()
    return records


def ask_group(nodes, method, **arguments):
    """Calls a method of a new consumer. librdkafka does not repeat it while the coordinator moves."""
    def attempt():
        with contextlib.closing(Consumer(nodes.librdkafka(group_id="group"))) as consumer, contextlib.suppress(KafkaException):
            return getattr(consumer, method)(**arguments)

    return wait_for_value("the group's coordinator", attempt, bool, details=nodes.logs)


def health(nodes):
    command = [nodes.program, "cluster", "health", "-b", nodes.bootstrap, "-o", "json"]
    return json.loads(subprocess.run(command, capture_output=True, timeout=60).stdout)


def losses(nodes):
    return [warning["what"] for warning in health(nodes)["warnings"] if warning["kind"] == "records_may_be_lost"]


def start(millrace, host, topics, **options):
    nodes = Cluster(str(millrace), str(host.disk / "cluster"), 3, **options)
    for future in nodes.admin.create_topics(topics).values():
        future.result(30)
    return nodes


def cut_into_recovery(host, nodes):
    """Cuts the power again as soon as a node has begun its new journal."""
    def journals():
        return set(Path(nodes.folder).glob("node-*/data/millrace-journal-*"))

    before = journals()
    with subprocess.Popen([nodes.program, "local", "start", "--dir", nodes.folder], stdout=subprocess.DEVNULL):
        wait_until("a node replays its journal", lambda: journals() - before, interval=0.001, details=nodes.logs)
        host.cut_power()
    host.boot()


@pytest.mark.timeout(900)
def test_results_are_exact_after_power_cuts(millrace, directory):
    host = Host(directory)
    settings = ["transaction.state.log.num.partitions=3", "offsets.topic.num.partitions=3"]
    nodes = start(millrace, host, [NewTopic(name, 3, 3) for name in ("numbers", "sums", "copies")], workers=2, settings=settings)
    (directory / "sums.py").write_text(SUMS)
    (directory / "copy.sql").write_text(COPY)
    submit = [millrace, "job", "submit", "-b", nodes.bootstrap]
    subprocess.run([*submit, directory / "copy.sql"], check=True)
    python = ROOT / ".venv/spark/bin/python"
    subprocess.run([*submit, directory / "sums.py", "--python", python, "--", nodes.bootstrap], check=True)

    load = Load(nodes)
    with repeating(load.write, 0.02), repeating(load.transact, 0.02):
        for cut in (1, 2):
            outputs = [len(read(nodes, topic)) for topic in ("sums", "copies")]
            wait_until("both jobs write", lambda known=outputs: all(
                len(read(nodes, topic)) > count for topic, count in zip(("sums", "copies"), known, strict=True)), 180)
            load.advance()
            ask_group(nodes, "commit", offsets=[TopicPartition("numbers", 0, cut)], asynchronous=False)
            host.cut_power()
            host.boot()
            if cut == 2:
                cut_into_recovery(host, nodes)
            nodes.local("start")
            assert ask_group(nodes, "committed", partitions=[TopicPartition("numbers", 0)], timeout=30)[0].offset == cut
        load.advance()
    assert load.plain.flush(60) == 0
    Producer(nodes.librdkafka(transactional_id="load")).init_transactions(60)

    numbers = sorted(value["n"] for _, value in read(nodes, "numbers"))
    assert len(set(numbers)) == len(numbers) and load.acknowledged <= set(numbers) and load.aborted.isdisjoint(numbers)
    assert all(len(transaction.intersection(numbers)) in (0, 10) for transaction in load.transactions)

    sums = collections.Counter()
    for number in numbers:
        sums[b"%d" % (number % 7)] += number
    wait_for_value("the copies", lambda: sorted(value["n"] for _, value in read(nodes, "copies")), numbers.__eq__, 180)
    wait_for_value("the sums", lambda: dict(read(nodes, "sums")), dict(sums).__eq__, 180)
    assert losses(nodes) == [] and not [line for line in nodes.lines() if "partition.unclean" in line or "storage.lost" in line]
    nodes.end()


def test_only_unsynced_topics_are_reported_as_lost(millrace, directory):
    host = Host(directory)
    configs = {"synced": {}, "unsynced": {"flush.messages": "1000000"}, "transient": {"millrace.transient": "true"}}
    nodes = start(millrace, host, [NewTopic(name, 1, 3, config=config) for name, config in configs.items()])
    producer = Producer(nodes.librdkafka())
    for topic, number in itertools.product(configs, range(1000)):
        producer.produce(topic, str(number))
    assert producer.flush(60) == 0

    host.cut_power()
    host.boot()
    nodes.local("start")
    for topic in configs:
        nodes.wait_until_in_sync(topic, 3)
    assert [value for _, value in read(nodes, "synced")] == list(range(1000))
    assert len(read(nodes, "unsynced")) < 1000, "the power cut has lost nothing"
    assert [what.rpartition(": ")[2] for what in losses(nodes)] == ["unsynced-0"]
    assert any("partition.unclean" in line and "unsynced-0" in line for line in nodes.lines())
    nodes.end()
