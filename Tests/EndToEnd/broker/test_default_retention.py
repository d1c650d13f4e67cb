"""The default retention deletes nothing that a reader still needs. The tests age a log through its files' times."""
import json
import os
import shutil
import subprocess
import time
from contextlib import closing
from pathlib import Path

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import NewTopic
from harness.waiting import wait_until

TIMEOUT = 60
DAY = 86_400
RECORDS = 10
# The disk of the test's machine may be fuller than four fifths.
SETTINGS = ["log.retention.check.interval.ms=100", "log.initial.task.delay.ms=0", "millrace.disk.min.free.bytes=0",
            "offsets.topic.num.partitions=3"]


@pytest.fixture(scope="module")
def nodes(shared_cluster):
    return shared_cluster(3, settings=SETTINGS)


def create(nodes, topic, timestamp=0, **config):
    config = {key.replace("_", "."): value for key, value in config.items()}
    nodes.admin.create_topics([NewTopic(topic, 1, config=config)])[topic].result(TIMEOUT)
    producer = Producer(nodes.librdkafka(linger_ms=100))
    for number in range(RECORDS):
        producer.produce(topic, str(number), timestamp=timestamp)
    assert producer.flush(TIMEOUT) == 0


def segments(nodes, topic):
    return [path for node in nodes.description["nodes"] for path in Path(node["data_dir"]).glob(f"{topic}-0/{0:020}.log")]


def age(nodes, topic, days):
    for path in segments(nodes, topic):
        os.utime(path, (time.time() - days * DAY,) * 2)


def commit(nodes, group, topic, offset):
    with closing(Consumer(nodes.librdkafka(group_id=group))) as consumer:
        consumer.commit(offsets=[TopicPartition(topic, 0, offset)], asynchronous=False)


def wait_for_deletion(nodes, topic):
    wait_until(f"the deletion of {topic} on all replicas", lambda: not segments(nodes, topic), details=nodes.logs)


def assert_kept(nodes, topic):
    """The deletion of another topic's records shows that every node has run its retention."""
    witness = f"witness-{time.monotonic_ns()}"
    create(nodes, witness)
    age(nodes, witness, 8)
    wait_for_deletion(nodes, witness)
    assert len(segments(nodes, topic)) == len(nodes.ids)


def logged(nodes, text, topic):
    return [line for line in nodes.lines() if text in line and f'"{topic}-0"' in line]


def warnings(nodes):
    health = subprocess.run([nodes.program, "cluster", "health", "-o", "json", "-b", nodes.bootstrap], capture_output=True,
                            timeout=TIMEOUT)
    return [json.dumps(each) for each in json.loads(health.stdout)["warnings"] if each["kind"] == "reader_behind"]


def test_default_retention_counts_from_the_write(nodes):
    create(nodes, "history", timestamp=1_000_000)
    assert_kept(nodes, "history")

    age(nodes, "history", 8)
    wait_for_deletion(nodes, "history")
    wait_until("the log line", lambda: any("retention.ms" in line for line in logged(nodes, "deleted records", "history")))


def test_explicit_retention_counts_from_the_timestamp_and_ignores_readers(nodes):
    create(nodes, "explicit", timestamp=1_000_000)
    commit(nodes, "ignored", "explicit", 1)
    subprocess.run([nodes.program, "config", "set", "topic", "explicit", "retention.ms=604800000", "-b", nodes.bootstrap],
                   check=True, timeout=TIMEOUT)

    wait_for_deletion(nodes, "explicit")
    wait_until("the warning", lambda: logged(nodes, "retention.expired", "explicit"))


def test_records_stay_until_the_group_has_read_them(nodes):
    create(nodes, "orders")
    commit(nodes, "billing", "orders", 4)
    age(nodes, "orders", 6.5)
    wait_until("the warning", lambda: any("billing has not read orders-0 from offset 4" in each for each in warnings(nodes)))

    age(nodes, "orders", 36)
    assert_kept(nodes, "orders")

    commit(nodes, "billing", "orders", RECORDS)
    wait_for_deletion(nodes, "orders")
    wait_until("the end of the warning", lambda: not any("billing" in each for each in warnings(nodes)))
    assert not logged(nodes, "retention.unread", "orders")


def test_unread_records_are_deleted_after_30_more_days(nodes):
    create(nodes, "abandoned")
    commit(nodes, "gone", "abandoned", 4)
    age(nodes, "abandoned", 38)

    wait_for_deletion(nodes, "abandoned")
    wait_until("the warning", lambda: logged(nodes, "retention.unread", "abandoned"))


@pytest.mark.needs("mount")
@pytest.mark.private_host
def test_unread_records_are_deleted_when_less_than_a_fifth_of_the_disk_is_free(cluster, directory):
    disk = directory / "cluster-0"
    disk.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=400m", "tmpfs", disk], check=True)
    node = cluster(settings=[each for each in SETTINGS if "disk" not in each])

    def leave_free(share):
        usage = shutil.disk_usage(disk)
        with open(disk / f"filler-{share}", "wb") as filler:
            os.posix_fallocate(filler.fileno(), 0, int(usage.free - share * usage.total))

    create(node, "orders")
    commit(node, "billing", "orders", 4)
    leave_free(0.25)
    age(node, "orders", 8)
    assert_kept(node, "orders")

    leave_free(0.15)
    wait_for_deletion(node, "orders")
    wait_until("the warning", lambda: any("disk space" in line for line in logged(node, "retention.unread", "orders")))


def test_future_timestamp_that_blocks_retention_is_logged(nodes):
    create(nodes, "future", timestamp=int(time.time() + 1800) * 1000, retention_ms="1000")
    wait_until("the warning", lambda: logged(nodes, "retention.blocked", "future"))
    assert len(segments(nodes, "future")) == 3
