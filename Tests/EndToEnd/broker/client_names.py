"""Names that clients choose cannot control a terminal, align in tables, and are compared by their bytes.

usage: client_names.py --millrace PROGRAM --dir DIRECTORY
"""
import argparse
import json
import pathlib
import re
import subprocess
import unicodedata

from harness.cluster import Cluster
from confluent_kafka import Consumer, Producer, TopicPartition
from kafka import KafkaAdminClient

TIMEOUT = 60
UNSAFE = re.compile("[\0-\x08\x0b-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]")
CONTROLS, ESCAPED = "\x1b[31m\x9b31m\u202e\n", r"\u001b[31m\u009b31m\u202e\n"
WIDE = "注文サービス"
SPELLINGS = ["espa\u00f1a-jobs", "espan\u0303a-jobs"]
parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True, type=pathlib.Path)
options = parser.parse_args()
# With one partition each, both spellings have the same coordinator.
cluster = Cluster(options.millrace, str(options.dir / "cluster"), 1, settings=[
    "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "group.initial.rebalance.delay.ms=0"])


def run(*arguments, status=0, data=None):
    """Returns standard output and standard error, joined."""
    servers = [] if arguments[0] == "log" else ["-b", cluster.bootstrap]
    result = subprocess.run([options.millrace, *arguments, *servers], input=data, capture_output=True, timeout=TIMEOUT,
                            check=False)
    assert result.returncode == status, (arguments, result)
    return (result.stdout + result.stderr).decode()


def shown(*arguments, status=0):
    """Runs a command whose output must be safe for a terminal."""
    text = run(*arguments, status=status)
    assert not UNSAFE.search(text), (arguments, text)
    return text


def width(text):
    return sum(0 if unicodedata.combining(c) else 2 if unicodedata.east_asian_width(c) in "WF" else 1 for c in text)


def records_are_escaped_only_in_dumps():
    run("topic", "create", "Key", "--partitions", "1")
    value = CONTROLS.strip()
    run("produce", "Key", "-H", f"h{CONTROLS}=v", data=f"{value}\n".encode())
    dump = shown("log", "dump", str(next(options.dir.rglob("Key-0"))), "--records")
    assert f' h{ESCAPED}="v"' in dump and f'value="{ESCAPED[:-2]}"' in dump, dump
    assert run("consume", "Key", "-e").startswith(f"{value}\n")
    record, _ = json.JSONDecoder().raw_decode(run("consume", "Key", "-e", "-o", "json"))
    assert record["value"] == value, record


def errors_are_escaped():
    for noun in ("topic", "group", "transaction"):
        error = shown(noun, "describe", f"t{CONTROLS}", status=1)
        assert r"t\u001b[31m\u009b31m\u202e" in error and error.count("\n") == 1, error
    shown("topic", "describe", "\u212aey", status=1)  # The Kelvin sign is canonically equivalent to K.


def groups_are_separate_and_aligned():
    groups = [f"g{CONTROLS}", WIDE, *SPELLINGS]
    for group in groups:
        assert run("consume", "Key", "-e", "-G", group, "-f", r"offset %o\n").startswith("offset 0\n"), ascii(group)
    table = shown("group", "list").splitlines()
    assert sorted(line.split()[0] for line in table[1:]) == sorted([f"g{ESCAPED}", WIDE, *SPELLINGS]), table
    assert {width(line[:line.index("Empty")]) for line in table[1:]} == {table[0].index("STATE")}, table
    assert [entry["group"] for entry in json.loads(shown("group", "list", "-o", "json"))] == sorted(groups)
    assert f"g{ESCAPED}" in shown("group", "delete", groups[0], "--yes")
    # This client sends both names in one request.
    admin = KafkaAdminClient(**cluster.kafka_python())
    admin.delete_groups(SPELLINGS)
    admin.close()
    assert [entry["group"] for entry in json.loads(shown("group", "list", "-o", "json"))] == [WIDE]


def client_ids_are_escaped():
    consumer = Consumer(cluster.librdkafka(group_id="members", client_id=f"c{CONTROLS}", auto_offset_reset="earliest"))
    consumer.subscribe(["Key"])
    assert consumer.poll(TIMEOUT).offset() == 0
    consumer.commit(offsets=[TopicPartition("Key", 0, 1)], asynchronous=False)
    description = shown("group", "describe", "members", "-o", "wide")
    assert f"c{ESCAPED}" in description, description
    consumer.close()


def transactional_ids_do_not_fence_each_other():
    ids = [*SPELLINGS, f"x{CONTROLS}"]
    producers = [Producer(cluster.librdkafka(transactional_id=name, linger_ms=0)) for name in ids]
    for producer in producers:
        producer.init_transactions(TIMEOUT)
        producer.list_topics("Key", TIMEOUT)
        producer.begin_transaction()
        producer.produce("Key", "committed")
        assert producer.flush(TIMEOUT) == 0
    table = shown("transaction", "list").splitlines()
    assert [line.split()[0] for line in table[1:]] == sorted([*SPELLINGS, f"x{ESCAPED}"]), table
    for producer in producers:
        producer.commit_transaction(TIMEOUT)


records_are_escaped_only_in_dumps()
errors_are_escaped()
transactional_ids_do_not_fence_each_other()
client_ids_are_escaped()
run("group", "delete", "members", "--yes")
groups_are_separate_and_aligned()
assert not [line for line in cluster.lines() if UNSAFE.search(line)]
print("client names: ok")
