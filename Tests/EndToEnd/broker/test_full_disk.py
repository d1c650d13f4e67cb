"""A producer fills a small disk."""
import os
import shutil
import subprocess
import urllib.error
import urllib.request

import pytest
from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import NewTopic
from harness.waiting import wait_until

pytestmark = pytest.mark.needs("mount")

MINIMUM = 8 << 20


def page(node, path):
    port = node.description["nodes"][0]["ports"][-1]
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}{path}", timeout=10) as response:
            return response.status, response.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()


def fill(node):
    """Sends more than the disk holds, at full speed, and returns the number of acknowledged records."""
    results = []
    producer = Producer(node.librdkafka(retries=0, batch_size=200_000))
    value = os.urandom(50_000)
    for _ in range(1000):
        producer.produce("bulk", value, on_delivery=lambda error, _: results.append(error and error.code()))
    assert producer.flush(60) == 0
    assert set(results) == {None, KafkaError.KAFKA_STORAGE_ERROR}
    return results.count(None)


def read(consumer, topic, count):
    consumer.assign([TopicPartition(topic, 0, 0)])
    messages = consumer.consume(count, 30)
    assert len(messages) == count and not any(m.error() for m in messages), f"{len(messages)} of {count} records"
    return [message.value() for message in messages]


@pytest.fixture
def mount_disk(directory):
    """Mount a file system with a size in MiB, and return its path."""
    disk = directory.with_name("disk")
    disk.mkdir()

    def mount(megabytes):
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={megabytes}m", "tmpfs", disk], check=True)
        return disk

    yield mount
    subprocess.run(["umount", "--lazy", disk], check=True)


def test_full_disk_rejects_producers_and_loses_nothing(mount_disk, script):
    script("full_disk.py", "--disk", mount_disk(8))


@pytest.mark.core
def test_node_keeps_a_reserve_and_recovers_by_itself(mount_disk, cluster, millrace):
    disk = mount_disk(32)
    node = cluster(settings=[
        f"log.dirs={disk}/data", f"millrace.disk.min.free.bytes={MINIMUM}", "log.segment.delete.delay.ms=0",
        "transaction.state.log.num.partitions=1", "offsets.topic.num.partitions=1", "millrace.shards=2"])
    for future in node.admin.create_topics([NewTopic(name, 1, 1) for name in ("bulk", "open", "later")]).values():
        future.result()

    transaction = Producer(node.librdkafka(transactional_id="open"))
    transaction.init_transactions(30)
    transaction.begin_transaction()
    transaction.produce("open", b"committed on a full disk")
    assert transaction.flush(30) == 0

    acknowledged = fill(node)
    free = shutil.disk_usage(disk).free
    assert MINIMUM // 20 < free < MINIMUM // 5

    status, text = page(node, "/healthz?verbose")
    assert status == 503 and "[-] disk space: the disk is almost full" in text, text
    assert page(node, "/readyz")[0] == 200

    health = subprocess.run([millrace, "cluster", "health", "-b", node.bootstrap, "-o", "json"],
                            capture_output=True, text=True, timeout=30, check=False)
    assert health.returncode == 2 and '"disk_full"' in health.stdout, health
    assert "millrace_storage_disk_full 1" in page(node, "/metrics")[1]
    wait_until("storage.full is logged", lambda: any("storage.full" in line for line in node.lines()))

    # Markers, reads and offset commits continue. The offsets topic is created only now.
    transaction.commit_transaction(30)
    consumer = Consumer(node.librdkafka(group_id="reader", enable_auto_commit=False))
    assert read(consumer, "open", 1) == [b"committed on a full disk"]
    read(consumer, "bulk", acknowledged)
    assert not consumer.commit(offsets=[TopicPartition("bulk", 0, 1)], asynchronous=False)[0].error

    # A new idempotent producer retries through the outage without loss or reordering.
    values = [b"%d" % number for number in range(50)]
    waiting = Producer(node.librdkafka(enable_idempotence=True, batch_num_messages=5))
    for value in values:
        waiting.produce("later", value)
    assert waiting.flush(1) == len(values), "a full disk accepted records"

    subprocess.run([millrace, "topic", "delete", "bulk", "-y", "--bootstrap-server", node.bootstrap],
                   check=True, stdout=subprocess.DEVNULL, timeout=30)
    assert waiting.flush(30) == 0
    assert read(consumer, "later", len(values)) == values
    wait_until("the node is healthy", lambda: page(node, "/healthz")[0] == 200)
    assert not any("storage.offline" in line for line in node.lines())
    consumer.close()


def test_node_returns_after_another_process_has_filled_its_disk(mount_disk, cluster):
    disk = mount_disk(32)
    node = cluster(settings=[f"log.dirs={disk}/data", "millrace.disk.min.free.bytes=0"])
    node.admin.create_topics([NewTopic("t", 1, 1)])["t"].result()
    producer = Producer(node.librdkafka(enable_idempotence=True))
    values = [os.urandom(50_000) for _ in range(2)]
    producer.produce("t", values[0])
    assert producer.flush(30) == 0

    (disk / "filler").write_bytes(bytes(shutil.disk_usage(disk).free))
    producer.produce("t", values[1])
    wait_until("the write fails", lambda: any("storage.offline" in line for line in node.lines()))

    (disk / "filler").unlink()
    assert producer.flush(60) == 0
    consumer = Consumer(node.librdkafka(group_id="reader", enable_auto_commit=False))
    assert read(consumer, "t", 2) == values
    consumer.close()
    node.local("status")
