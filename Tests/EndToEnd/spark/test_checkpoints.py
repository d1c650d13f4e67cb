"""The Kafka source and sink, triggers and checkpoints of PySpark queries."""
import re
import subprocess
import threading
from pathlib import Path

import pytest
from confluent_kafka import Producer, TopicPartition
from confluent_kafka.admin import NewTopic
from harness import ROOT

TIMEOUT = 120


def transactional_producer(node, name):
    producer = Producer(node.librdkafka(transactional_id=name))
    producer.init_transactions(TIMEOUT)
    return producer


def prepare(node):
    for result in node.admin.create_topics([NewTopic("transactions", 1), NewTopic("pruned", 1)]).values():
        result.result()
    producer = transactional_producer(node, "test")
    producer.begin_transaction()
    producer.produce("transactions", "aborted")
    assert producer.flush(TIMEOUT) == 0
    producer.abort_transaction(TIMEOUT)
    producer.begin_transaction()
    producer.produce("transactions", "committed")
    for value in "012":
        producer.produce("pruned", value)
    producer.commit_transaction(TIMEOUT)
    # This waits for the commit markers.
    transactional_producer(node, "test")
    for result in node.admin.delete_records([TopicPartition("pruned", 0, 2)]).values():
        result.result()


@pytest.mark.core
def test_sources_sinks_and_checkpoints(millrace, cluster, directory):
    node = cluster()
    prepare(node)
    command = [millrace, "spark", "submit", "-b", node.bootstrap, "--python", ROOT / ".venv/spark/bin/python",
               Path(__file__).with_name("checkpoint_checks.py"), millrace, node.bootstrap]
    log = directory / "stderr.log"
    with log.open("w") as errors, subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors, text=True, cwd=directory) as program:
        watchdog = threading.Timer(TIMEOUT, program.kill)
        watchdog.start()
        if request := program.stdout.readline().split():
            transactional_producer(node, request[1])
        output = program.communicate("\n")[0]
        watchdog.cancel()
    assert (program.returncode, output) == (0, "ok\n"), log.read_text()
    assert re.search(r"copied the state of the checkpoint total from \d+ lanes to 3", log.read_text())
