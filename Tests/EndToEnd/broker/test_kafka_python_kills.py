"""kafka-python over TLS survives killed nodes with the manual's recipe.

Without the recipe, a kill stops about one consumer in 130, so the test needs many clients and many kills.
15 clients and 27 kills detect that in 95% of the runs.
"""
import contextlib
import os
import re
import subprocess
import sys
import threading
from pathlib import Path

import kafka
import pytest
from confluent_kafka.admin import NewTopic
from harness import ROOT, kafka_python_manual
from harness.background import repeating
from harness.marks import slow
from harness.waiting import wait_until
from kafka.errors import KafkaConnectionError

APPLICATION = Path(__file__).with_name("kafka_python_application.py")
PARTITIONS = 3
TIMEOUT = 180


class Pair:
    """A producer and a consumer of one topic, each in its own process. The value of a record is its expected offset."""

    def __init__(self, topic, local, directory, processes):
        self.topic = topic
        self.sent = 0
        self.received = set()

        def start(role, **pipes):
            with (directory / f"{topic}-{role}.log").open("w") as log:
                process = subprocess.Popen([sys.executable, APPLICATION, role, topic, local.bootstrap, local.ca],
                                           env={**os.environ, "PYTHONPATH": str(directory)}, stderr=log, text=True, **pipes)
            processes.callback(process.wait)
            processes.callback(process.kill)
            return process

        local.admin.create_topics([NewTopic(topic, PARTITIONS, 3)])[topic].result()
        self.producer = start("produce", stdin=subprocess.PIPE)
        self.consumer = start("consume", stdout=subprocess.PIPE)
        threading.Thread(target=self.listen, daemon=True).start()

    def listen(self):
        for line in self.consumer.stdout:
            self.received.add(tuple(map(int, line.split())))

    def send(self):
        print(self.sent, file=self.producer.stdin, flush=True)
        self.sent += 1

    def has_received(self, number):
        assert self.consumer.poll() is None, f"the consumer of {self.topic} has exited"
        assert not self.producer.poll(), f"the producer of {self.topic} has failed"
        return all((partition, number, number) in self.received for partition in range(PARTITIONS))


def wait_for_record(pairs, number, when):
    def behind():
        return {pair.topic: max(pair.received.copy(), default=None) for pair in pairs if not pair.has_received(number)}

    wait_until(f"record {number} {when}", lambda: not behind(), TIMEOUT, details=lambda: f"last records: {behind()}")


@pytest.mark.parametrize(("clients", "kills"), [(1, 1), slow(15, 27)])
def test_clients_survive_killed_nodes(cluster, directory, run, clients, kills):
    local = cluster(3, tls=True)
    (directory / "kafka_recipe.py").write_text(kafka_python_manual.RECIPE)

    with contextlib.ExitStack() as processes:
        pairs = [Pair(f"topic-{number}", local, directory, processes) for number in range(clients)]
        for pair in pairs:
            pair.send()
        wait_for_record(pairs, 0, "at the start")

        with repeating(lambda: [pair.send() for pair in pairs], interval=1):
            for kill in range(kills):
                node = local.ids[kill % 3]
                local.local("kill", node)
                wait_for_record(pairs, pairs[0].sent, f"after kill {kill + 1}")

                local.local("start", node)
                run(local.program, "cluster", "wait", "-b", local.bootstrap, "--ca", local.ca)

        for pair in pairs:
            pair.producer.stdin.close()
        assert [pair.producer.wait(TIMEOUT) for pair in pairs] == [0] * len(pairs)

        wait_for_record(pairs, pairs[0].sent - 1, "at the end")
        for pair in pairs:
            expected = {(partition, number, number) for partition in range(PARTITIONS) for number in range(pair.sent)}
            assert pair.received == expected, pair.topic


def test_recipe_continues_the_iteration_after_a_failed_poll(cluster, monkeypatch):
    local = cluster(tls=True)
    local.admin.create_topics([NewTopic("one", 1)])["one"].result()
    with contextlib.closing(kafka.KafkaProducer(**local.kafka_python())) as producer:
        producer.send("one", b"first").get(TIMEOUT)

    def fail_once(*arguments, **options):
        monkeypatch.undo()
        raise KafkaConnectionError("reset")

    monkeypatch.setattr(kafka.KafkaConsumer, "poll", fail_once)
    consumer = kafka_python_manual.recipe().KafkaConsumer("one", **local.kafka_python(auto_offset_reset="earliest"))
    with contextlib.closing(consumer):
        assert next(consumer).value == b"first"
    assert kafka.KafkaConsumer.poll is not fail_once


def test_recipe_reads_after_subscribing_during_a_metadata_request(cluster, monkeypatch):
    local = cluster()
    local.admin.create_topics([NewTopic("one", 1)])["one"].result()
    with contextlib.closing(kafka.KafkaProducer(**local.kafka_python())) as producer:
        producer.send("one", b"first").get(TIMEOUT)

    settings = local.kafka_python(auto_offset_reset="earliest", consumer_timeout_ms=30_000)
    consumer = kafka_python_manual.recipe().KafkaConsumer(**settings)
    metadata = consumer._cluster
    update = metadata.update_metadata
    has_response = threading.Event()
    has_subscribed = threading.Event()

    def update_late(response):
        has_response.set()
        has_subscribed.wait(TIMEOUT)
        update(response)

    with contextlib.closing(consumer):
        monkeypatch.setattr(metadata, "update_metadata", update_late)
        metadata.request_update()
        assert has_response.wait(TIMEOUT)
        consumer.subscribe(["one"])
        has_subscribed.set()

        assert next(consumer).value == b"first"


def test_the_manual_and_doctor_name_the_tested_version(cluster, run):
    local = cluster()
    doctor = run(local.program, "doctor", "-b", local.bootstrap).stdout
    readme = (ROOT / "README.md").read_text()
    manual = "\n".join(page.read_text() for page in ROOT.glob("docs/**/*.md"))

    for text in (doctor, readme, manual):
        assert set(re.findall(r"kafka-python([<>=]+[\d.]*\d)", text)) == {f"=={kafka.__version__}"}
