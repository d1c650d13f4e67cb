"""Names that clients choose cannot control a terminal, align in tables, and are compared by their bytes."""
import json
import re
import subprocess
import unicodedata

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from harness.live_files import find_paths
from kafka import KafkaAdminClient

pytestmark = pytest.mark.core

TIMEOUT = 60
UNSAFE = re.compile("[\0-\x08\x0b-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]")
CONTROLS, ESCAPED = "\x1b[31m\x9b31m\u202e\n", r"\u001b[31m\u009b31m\u202e\n"
WIDE = "注文サービス"
SPELLINGS = ["espa\u00f1a-jobs", "espan\u0303a-jobs"]
VALUE = CONTROLS.strip()


@pytest.fixture(scope="module")
def node(shared_cluster):
    """A node with the topic `Key`, whose first record contains control characters."""
    # With one partition each, both spellings have the same coordinator.
    node = shared_cluster(settings=[
        "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "group.initial.rebalance.delay.ms=0"])
    run(node, "topic", "create", "Key", "--partitions", "1")
    run(node, "produce", "Key", "-H", f"h{CONTROLS}=v", data=f"{VALUE}\n".encode())
    return node


@pytest.fixture(autouse=True)
def log_is_safe(node):
    yield
    assert [line for line in node.lines() if UNSAFE.search(line)] == []


def run(node, *arguments, status=0, data=None):
    """Returns standard output and standard error, joined."""
    servers = [] if arguments[0] == "log" else ["-b", node.bootstrap]
    result = subprocess.run([node.program, *arguments, *servers], input=data, capture_output=True, timeout=TIMEOUT,
                            check=False)
    assert result.returncode == status, (arguments, result)
    return (result.stdout + result.stderr).decode()


def shown(node, *arguments, status=0):
    """Runs a command whose output must be safe for a terminal."""
    text = run(node, *arguments, status=status)
    assert not UNSAFE.search(text), (arguments, text)
    return text


def width(text):
    return sum(0 if unicodedata.combining(c) else 2 if unicodedata.east_asian_width(c) in "WF" else 1 for c in text)


def test_records_are_escaped_only_in_dumps(node):
    dump = shown(node, "log", "dump", str(find_paths(node.folder, "Key-0")[0]), "--records")
    assert f' h{ESCAPED}="v"' in dump
    assert f'value="{ESCAPED[:-2]}"' in dump

    assert run(node, "consume", "Key", "-e").startswith(f"{VALUE}\n")
    record, _ = json.JSONDecoder().raw_decode(run(node, "consume", "Key", "-e", "-o", "json"))
    assert record["value"] == VALUE


@pytest.mark.parametrize("noun", ["topic", "group", "transaction"])
def test_errors_are_escaped(node, noun):
    error = shown(node, noun, "describe", f"t{CONTROLS}", status=1)
    assert r"t\u001b[31m\u009b31m\u202e" in error
    assert error.count("\n") == 1


def test_topic_names_are_compared_by_bytes(node):
    shown(node, "topic", "describe", "\u212aey", status=1)  # The Kelvin sign is canonically equivalent to K.


def test_groups_are_separate_and_aligned(node):
    groups = [f"g{CONTROLS}", WIDE, *SPELLINGS]
    for group in groups:
        assert run(node, "consume", "Key", "-e", "-G", group, "-f", r"offset %o\n").startswith("offset 0\n"), ascii(group)

    table = shown(node, "group", "list").splitlines()
    assert sorted(line.split()[0] for line in table[1:]) == sorted([f"g{ESCAPED}", WIDE, *SPELLINGS]), table
    assert {width(line[:line.index("Empty")]) for line in table[1:]} == {table[0].index("STATE")}, table
    assert [entry["group"] for entry in json.loads(shown(node, "group", "list", "-o", "json"))] == sorted(groups)

    assert f"g{ESCAPED}" in shown(node, "group", "delete", groups[0], "--yes")

    # This client sends both names in one request.
    admin = KafkaAdminClient(**node.kafka_python())
    admin.delete_groups(SPELLINGS)
    admin.close()
    assert [entry["group"] for entry in json.loads(shown(node, "group", "list", "-o", "json"))] == [WIDE]


def test_client_ids_are_escaped(node):
    consumer = Consumer(node.librdkafka(group_id="members", client_id=f"c{CONTROLS}", auto_offset_reset="earliest"))
    try:
        consumer.subscribe(["Key"])
        assert consumer.poll(TIMEOUT).offset() == 0
        consumer.commit(offsets=[TopicPartition("Key", 0, 1)], asynchronous=False)

        assert f"c{ESCAPED}" in shown(node, "group", "describe", "members", "-o", "wide")
    finally:
        consumer.close()
        run(node, "group", "delete", "members", "--yes")


def test_transactional_ids_do_not_fence_each_other(node):
    ids = [*SPELLINGS, f"x{CONTROLS}"]
    producers = [Producer(node.librdkafka(transactional_id=name, linger_ms=0)) for name in ids]
    for producer in producers:
        producer.init_transactions(TIMEOUT)
        producer.list_topics("Key", TIMEOUT)
        producer.begin_transaction()
        producer.produce("Key", "committed")
        assert producer.flush(TIMEOUT) == 0

    table = shown(node, "transaction", "list").splitlines()
    assert [line.split()[0] for line in table[1:]] == sorted([*SPELLINGS, f"x{ESCAPED}"]), table

    for producer in producers:
        producer.commit_transaction(TIMEOUT)
