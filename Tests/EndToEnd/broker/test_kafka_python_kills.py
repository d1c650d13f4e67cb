"""kafka-python with its default settings survives killed and frozen nodes over TLS."""
import contextlib
import re
import subprocess
import sys
import threading
import time
from pathlib import Path

import kafka
import pytest
from confluent_kafka.admin import NewTopic
from harness import ROOT
from harness.background import repeating
from harness.marks import slow
from harness.waiting import wait_until

APPLICATION = Path(__file__).with_name("kafka_python_application.py")
PYTHONS = {"3.0": sys.executable, "2.3": ROOT / ".venv/kafka-python-2.3/bin/python"}
PARTITIONS = 3
TIMEOUT = 180
# Longer than the cluster needs to replace a frozen leader.
FREEZE_SECONDS = 3


class Pair:
    """A producer and a consumer of one topic, each in its own process. A record is its partition, offset and number."""

    def __init__(self, topic, version, local, directory, processes):
        self.topic = topic
        self.version = version
        self.sent = 0
        self.acknowledged = set()
        self.received = set()

        def start(role, records):
            with (directory / f"{topic}-{role}.log").open("w") as log:
                process = subprocess.Popen([PYTHONS[version], APPLICATION, role, topic, local.bootstrap, local.ca],
                                           stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True)
            processes.callback(process.wait)
            processes.callback(process.kill)
            process.listener = threading.Thread(target=self.listen, args=(process, records), daemon=True)
            process.listener.start()
            return process

        local.admin.create_topics([NewTopic(topic, PARTITIONS)])[topic].result()
        self.producer = start("produce", self.acknowledged)
        self.consumer = start("consume", self.received)

    @staticmethod
    def listen(process, records):
        for line in process.stdout:
            records.add(tuple(map(int, line.split())))

    def send(self):
        print(self.sent, file=self.producer.stdin, flush=True)
        self.sent += 1

    def has_received(self, number):
        assert self.consumer.poll() is None, f"the consumer of {self.topic} has exited"
        assert not self.producer.poll(), f"the producer of {self.topic} has failed"
        return len({partition for partition, _, found in self.received.copy() if found >= number}) == PARTITIONS


def wait_for_record(pairs, number, when):
    def behind():
        return {pair.topic: max(pair.received.copy(), default=None) for pair in pairs if not pair.has_received(number)}

    wait_until(f"record {number} {when}", lambda: not behind(), TIMEOUT, interval=0.2,
               details=lambda: f"last records: {behind()}")


@pytest.mark.parametrize(("clients", "faults"), [
    (1, 3), slow(7, 18), pytest.param(15, 70, marks=[pytest.mark.soak, pytest.mark.timeout(3600)])])
def test_clients_survive_killed_and_frozen_nodes(cluster, directory, run, clients, faults):
    """Each version has that many producers and consumers."""
    local = cluster(3, tls=True)

    with contextlib.ExitStack() as processes:
        pairs = [Pair(f"topic-{version}-{number}", version, local, directory, processes)
                 for version in PYTHONS for number in range(clients)]
        for pair in pairs:
            pair.send()
        wait_for_record(pairs, 0, "at the start")

        with repeating(lambda: [pair.send() for pair in pairs], interval=1):
            for fault in range(faults):
                node = local.ids[fault % 3]
                if fault % 4 == 2:
                    local.local("pause", node)
                    time.sleep(FREEZE_SECONDS)
                    local.local("resume", node)
                    wait_for_record(pairs, pairs[0].sent, f"after fault {fault + 1}, a freeze")
                else:
                    local.local("kill", node)
                    wait_for_record(pairs, pairs[0].sent, f"after fault {fault + 1}, a kill")
                    local.local("start", node)
                run(local.program, "cluster", "wait", "-b", local.bootstrap, "--ca", local.ca)

        for pair in pairs:
            pair.producer.stdin.close()
        assert [pair.producer.wait(TIMEOUT) for pair in pairs] == [0] * len(pairs)

        for pair in pairs:
            pair.producer.listener.join(TIMEOUT)
            assert len(pair.acknowledged) == PARTITIONS * pair.sent, pair.topic
        wait_until("all acknowledged records", lambda: all(pair.acknowledged <= pair.received for pair in pairs), TIMEOUT,
                   details=lambda: {pair.topic: pair.acknowledged - pair.received for pair in pairs})
        # Only version 3 is idempotent by default.
        assert [pair.topic for pair in pairs if pair.version == "3.0" and pair.received != pair.acknowledged] == []


def test_the_manual_and_doctor_name_the_tested_version(cluster, run):
    local = cluster()
    doctor = run(local.program, "doctor", "-b", local.bootstrap).stdout
    readme = (ROOT / "README.md").read_text()
    manual = "\n".join(page.read_text() for page in ROOT.glob("docs/**/*.md"))

    for text in (doctor, readme, manual):
        assert set(re.findall(r"kafka-python([<>=]+[\d.]*\d)", text)) == {f"=={kafka.__version__}"}
