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


def command(nodes, *words):
    servers = [] if words[0] == "log" else ["-b", nodes.bootstrap]
    return subprocess.run([nodes.program, *words, *servers], capture_output=True, timeout=TIMEOUT)


@pytest.mark.parametrize(("number", "place"), [(20, -3), (20, 7), (20, 10), (0, -3), (49, -3)])
def test_reader_gets_an_error_until_the_damaged_record_is_dropped(cluster, number, place):
    node = cluster()
    create(node, "one")
    path = segment(node, 1, "one")
    flip(path, number, place)

    consumed = command(node, "consume", "one", "--offset", "earliest")
    assert consumed.returncode != 0 and f"one-0 is damaged at offset {number}".encode() in consumed.stderr
    assert consumed.stdout.split() == VALUES[:number]
    [problem] = json.loads(command(node, "cluster", "health", "-o", "json").stdout)["problems"]
    assert problem["kind"] == "records_damaged" and f"one-0, from offset {number} before" in json.dumps(problem)

    assert b"stop the node" in command(node, "log", "drop-damaged", path.parent, "--yes").stderr
    node.local("stop")
    assert f"offsets {number} to {number}\n".encode() in command(node, "log", "drop-damaged", path.parent, "--yes").stderr
    node.local("start")

    rest = VALUES[:number] + VALUES[number + 1:]
    assert read(node, "one", 0, len(rest)) == rest
    assert command(node, "consume", "one", "--offset", "earliest", "--exit").stdout.split() == rest
    assert command(node, "cluster", "health").returncode == 0

    node.local("add")
    assert command(node, "topic", "alter", "one", "--replication-factor", "2", "--yes").returncode == 0
    node.wait_until_in_sync("one", 2)
    assert segment(node, 1, "one").read_bytes() == (Path(node.folder) / f"node-2/data/one-0/{0:020}.log").read_bytes()
