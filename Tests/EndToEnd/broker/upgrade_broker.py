"""Check and continue what every archive of Tests/Fixtures can have: topics, a group, transactions and WordCount."""
import collections
import contextlib
import pathlib
import struct
import subprocess

from confluent_kafka import Producer, TopicPartition
from confluent_kafka.admin import ConfigResource, NewTopic

from broker.login_wire import Wire
from broker.upgrade_cluster import TIMEOUT, eventually, same


def check_topics(cluster):
    for name, topic in cluster.expected["topics"].items():
        same(f"partitions of {name}", len(cluster.partitions(name)), topic["partitions"])
        resource = ConfigResource("topic", name)
        entries = cluster.admin.describe_configs([resource])[resource].result(TIMEOUT)
        same(f"settings of {name}", {key: entries[key].value for key in topic["settings"]}, topic["settings"])


def check_records(cluster):
    consumer = cluster.consumer()
    for partition, records in enumerate(cluster.expected["events"]):
        found = [[m.offset(), m.key().decode(), m.value().decode(), m.timestamp()[1],
                  {name: value.decode() for name, value in m.headers() or []}] for m in cluster.read("events", partition)]
        same(f"events-{partition}", found, records)
        offset, _, _, timestamp, _ = records[55]
        by_time = consumer.offsets_for_times([TopicPartition("events", partition, timestamp)], TIMEOUT)
        same("offset by timestamp", by_time[0].offset, offset)
    consumer.close()


def check_group(cluster):
    consumer = cluster.consumer("readers")
    committed = consumer.committed([TopicPartition("events", partition) for partition in (0, 1)], TIMEOUT)
    consumer.close()
    same("group offsets", [entry.offset for entry in committed], cluster.expected["group"])


def check_transactions(cluster):
    def values(isolation):
        return [message.value().decode() for message in cluster.read("payments", isolation=isolation)]

    eventually("committed payments", lambda: values("read_committed"), cluster.expected["transactions"]["committed"])
    same("all payments", values("read_uncommitted"), cluster.expected["transactions"]["written"])


def check_table(cluster):
    latest = {message.key().decode(): message.value() for message in cluster.read("table")}
    same("table", {key: value.decode() for key, value in latest.items() if value is not None}, cluster.expected["table"])


def check(cluster):
    for name in cluster.expected["topics"]:
        cluster.wait_until_in_sync(name, cluster.expected["replicas"])
    check_topics(cluster)
    check_records(cluster)
    check_group(cluster)
    if "transactions" in cluster.expected:
        check_transactions(cluster)
    if "table" in cluster.expected:
        check_table(cluster)


def continue_records(cluster):
    for partition, records in enumerate(cluster.expected["events"]):
        timestamp = records[-1][3] + 1000
        cluster.send("events", [("new key", "new value")], partition, timestamp=timestamp)
        records.append([len(records), "new key", "new value", timestamp, {}])
    cluster.admin.create_topics([NewTopic("new", 1, cluster.expected["replicas"])])["new"].result(TIMEOUT)
    cluster.expected["topics"]["new"] = {"partitions": 1, "settings": {}}


def continue_group(cluster):
    """A new member resumes at the committed offsets and commits the end."""
    cluster.expected["group"] = cluster.resume_group("readers", cluster.expected["group"])


def continue_transactions(cluster):
    """The new producer aborts the transaction that was left open, unless that has timed out already."""
    producer = Producer(cluster.librdkafka(transactional_id="payer"))
    producer.init_transactions(TIMEOUT)
    producer.begin_transaction()
    cluster.send("payments", [(None, "new payment")], producer=producer)
    producer.commit_transaction(TIMEOUT)
    for values in cluster.expected["transactions"].values():
        values.append("new payment")


def continue_table(cluster):
    """The cleaner removes a record of the old build that a new record replaces."""
    cluster.send("table", [("key-1", "new version"), ("key-2", None)])
    cluster.expected["table"]["key-1"] = "new version"
    del cluster.expected["table"]["key-2"]

    def versions():
        cluster.send("table", [("filler", None)])  # rolls the active segment
        return [message.value() for message in cluster.read("table") if message.key() == b"key-1"]

    eventually("versions of key-1", versions, [b"new version"])


def continue_job(cluster):
    """The counts continue from the stored state: each word's count only rises, and ends at the total."""
    new_lines = ["all word1 fresh"] * 10
    cluster.send("lines", [(None, line) for line in new_lines], partition=1)
    cluster.expected["lines"] += new_lines
    totals = collections.Counter(" ".join(cluster.expected["lines"]).split())
    job = subprocess.Popen([pathlib.Path(cluster.program).with_name("WordCount"), "--bootstrap-server", cluster.bootstrap])

    def counts():
        assert job.poll() is None, f"the job exited with status {job.returncode}"
        latest = {}
        for message in cluster.read("words"):
            word, count = message.key().decode(), int(message.value())
            assert count > latest.get(word, 0), f"the count of {word} went from {latest[word]} to {count}"
            latest[word] = count
        return latest

    try:
        eventually("word counts", counts, dict(totals))
    finally:
        job.terminate()
    same("exit status of the job", job.wait(TIMEOUT), 0)


def check_features(cluster):
    """Earlier releases enabled features whose APIs are missing. Clients must not see them."""
    with contextlib.closing(Wire(int(cluster.bootstrap.split(",")[0].rsplit(":", 1)[1]))) as wire:
        # ApiVersions v4, from the client software "a" in version "1".
        response = wire.exchange(struct.pack(">hhih", 18, 4, 1, -1) + b"\0\2a\x021\0")
    names = [name for name in (b"transaction.version", b"streams.version") if name in response]
    same("advertised features", names, [b"transaction.version"])


def resume(cluster):
    check_features(cluster)
    continue_records(cluster)
    continue_group(cluster)
    for key, step in (("transactions", continue_transactions), ("table", continue_table), ("lines", continue_job)):
        if key in cluster.expected:
            step(cluster)
