"""A batch that has changed on a disk is never served, and its replica repairs itself."""
import json
import subprocess
from contextlib import closing
from pathlib import Path

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import NewTopic
from harness.waiting import wait_until

TIMEOUT = 60
VALUES = [f"record-{number:03}".encode() for number in range(50)]


def create(nodes, topic):
    """Writes one batch for each value, and restarts the nodes, so that no batch counts as recently written."""
    nodes.admin.create_topics([NewTopic(topic, 1)])[topic].result(TIMEOUT)
    producer = Producer(nodes.librdkafka(batch_num_messages=1, enable_idempotence=True))
    for value in VALUES:
        producer.produce(topic, value)
    assert producer.flush(TIMEOUT) == 0

    nodes.local("stop")
    nodes.local("start")
    nodes.wait_until_in_sync(topic, len(nodes.ids))


def segment(nodes, node, topic):
    return Path(nodes.description["nodes"][node - 1]["data_dir"]) / f"{topic}-0/{0:020}.log"


def flip(path, number, place):
    """Flips a bit in a record's batch. All batches have the same size."""
    stored = path.read_bytes()
    size = len(stored) // len(VALUES)
    position = number * size + place % size
    with path.open("r+b") as file:
        file.seek(position)
        file.write(bytes([stored[position] ^ 4]))


def read(nodes, topic, first, count):
    """librdkafka does not check CRCs by default, so it would return a damaged value."""
    values = []
    with closing(Consumer(nodes.librdkafka(group_id="reader", enable_auto_commit=False))) as consumer:
        consumer.assign([TopicPartition(topic, 0, first)])
        wait_until(f"{count} records", lambda: len(values) >= count, details=nodes.logs,
                   step=lambda: values.extend(each.value() for each in consumer.consume(100, 0.1) if not each.error()))
    return values


@pytest.mark.parametrize("place", [-3, 7, 10], ids=["value", "offset", "length"])
def test_damaged_leader_is_repaired_from_a_follower(cluster, place):
    nodes = cluster(3)
    create(nodes, "one")
    leader = nodes.partitions("one")[0].leader
    path = segment(nodes, leader, "one")
    intact = path.read_bytes()
    flip(path, 20, place)

    assert read(nodes, "one", 0, len(VALUES)) == VALUES
    wait_until("the repair", lambda: path.read_bytes() == intact, details=nodes.logs)
    wait_until("another leader", lambda: nodes.partitions("one")[0].leader != leader)
    nodes.wait_until_in_sync("one", 3)


def test_replicas_with_different_damage_repair_each_other(cluster):
    nodes = cluster(3)
    create(nodes, "one")
    for node in nodes.ids:
        flip(segment(nodes, node, "one"), 10 * node, -3)

    assert read(nodes, "one", 0, len(VALUES)) == VALUES


@pytest.mark.core
def test_reader_gets_an_error_without_an_intact_copy(cluster):
    node = cluster()
    create(node, "one")
    flip(segment(node, 1, "one"), 20, -3)

    def command(*words):
        return subprocess.run([node.program, *words, "-b", node.bootstrap], capture_output=True, timeout=TIMEOUT)

    consumed = command("consume", "one", "--offset", "earliest", "--exit")
    assert consumed.returncode != 0 and b"corrupt" in consumed.stderr.lower()
    assert consumed.stdout.split() == VALUES[:20]

    [problem] = json.loads(command("cluster", "health", "-o", "json").stdout)["problems"]
    assert problem["kind"] == "records_damaged" and "one-0, from offset 20 before 21" in json.dumps(problem)
    assert read(node, "one", 21, 29) == VALUES[21:]
