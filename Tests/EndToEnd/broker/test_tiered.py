"""Tiered storage with real nodes and clients."""
import json
import socket
import struct
import subprocess
import time
from pathlib import Path

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import NewTopic
from harness.kafka_python_workarounds import WITHOUT_GROUP
from harness.live_files import find_paths
from harness.tiered import TIERED, Topic, remote_metric, store_settings
from harness.waiting import wait_until
from kafka import KafkaConsumer

STORAGE_ERROR = 56


@pytest.fixture
def store(directory):
    (directory / "store").mkdir()
    return directory / "store"


@pytest.fixture
def start(cluster, store):
    return lambda nodes=1: cluster(nodes, settings=[*store_settings(f"file://{store}"), "millrace.remote.chunk.bytes=5000"])


def call(topic, request):
    host, port = topic.cluster.bootstrap.split(":")
    with socket.create_connection((host, int(port)), timeout=60) as raw, raw.makefile("rb") as responses:
        raw.sendall(struct.pack(">i", len(request)) + request)
        return responses.read(int.from_bytes(responses.read(4)))


def fetch_error(topic, offset):
    request = struct.pack(">hhih iiiib ih6s iiqi", 1, 4, 0, -1, -1, 1, 1, 1 << 20, 0, 1, 6, b"events", 1, 0, offset, 1 << 20)
    return struct.unpack_from(">ii ih6s iih", call(topic, request))[-1]


def list_offset(topic, timestamp):
    """ListOffsets version 11. Returns the offset, or the negated error code."""
    request = struct.pack(">hhihx ib bb6s biiqxx ix", 2, 11, 0, -1, -1, 0, 2, 7, b"events", 2, 0, -1, timestamp, 30_000)
    *_, error, _, offset = struct.unpack_from(">ixi bb6s bihqq", call(topic, request))
    return -error or offset


@pytest.mark.parametrize("scheme", ["s3", pytest.param("gs", marks=pytest.mark.slow)])
@pytest.mark.needs("java")
def test_kills_and_a_replaced_disk(script, scheme):
    script("tiered_kills.py", "--scheme", scheme, timeout=240)


@pytest.mark.core
def test_reads_retention_and_turning_off(start, store):
    topic = Topic(start(), remote_storage_enable=False)
    topic.write(range(1000), timestamp=lambda number: 9000 if number == 505 else 1000 + number)
    assert list_offset(topic, -4) == 0 and "local_start_offset" not in topic.describe()
    topic.configure("remote.storage.enable=true")
    local = topic.wait_for("local_start_offset", 905)["local_start_offset"]
    topic.cluster.local("kill")
    topic.cluster.local("start")
    assert topic.read(1000) == list(range(1000))
    topic.wait_for("remote_bytes", 200 * local)
    expected = {-1: 1000, -2: 0, -3: 505, -4: local, -5: local - 1, -6: local, 0: 0, 1333: 333, 1999: 505, 9001: -1}
    assert {timestamp: list_offset(topic, timestamp) for timestamp in expected} == expected
    for settings, text in (("cleanup.policy=compact", "compacted"), ("retention.ms=5 local.retention.ms=6", "exceeds"),
                           ("remote.log.copy.disable=true", "must be -2"), ("remote.storage.enable=false", "delete.on.disable")):
        assert text in topic.configure(*settings.split(), check=False)

    topic.configure("retention.bytes=100000", "remote.log.copy.disable=true", "local.retention.bytes=-2")
    topic.write(range(1000, 1200))
    first = topic.wait_for("start_offset", 640)["start_offset"]
    assert first < 750 and list_offset(topic, -6) == local
    wait_until("expired objects to be deleted", lambda: min(int(path.name[:20]) for path in find_paths(store, "*.log")) >= first)
    assert topic.read(450, offset=750) == list(range(750, 1200))
    topic.configure("remote.storage.enable=false", "remote.log.delete.on.disable=true")
    wait_until("all objects to be deleted", lambda: not find_paths(store, "*.log"))
    assert list_offset(topic, -2) == local
    topic.configure("remote.storage.enable=true", "remote.log.copy.disable=false", "local.retention.ms=100")
    topic.wait_for("local_start_offset", 1200)
    assert topic.read(1200 - local) == list(range(local, 1200))
    topic.configure("retention.ms=100")
    wait_until("all records to expire", lambda: not find_paths(store, "*.log"))
    assert list_offset(topic, -2) == 1200


@pytest.mark.core
def test_store_faults_lose_and_skip_nothing(start, store, run, millrace):
    topic = Topic(start(), local_retention_ms=100)
    topic.write(range(500), timestamp=lambda _: int(time.time() + 3000) * 1000)
    topic.wait_for("local_start_offset", 500)
    assert "LOCAL-START" in topic.command("topic", "describe", topic.name)
    mounted = store.rename(store.with_name("unmounted"))
    store.mkdir()
    topic.write(range(500, 1000))
    topic.wait_for_health("mount its directory")
    assert topic.wait_for("upload_backlog_bytes", 100_000)["local_start_offset"] == 500
    assert (fetch_error(topic, 0), list_offset(topic, 0), fetch_error(topic, 500)) == (STORAGE_ERROR, -STORAGE_ERROR, 0)
    topic.cluster.local("kill")
    mounted.rename(store)  # This fails if the broker has written to the empty directory.
    refused = run(millrace, "server", "--config", topic.cluster.description["nodes"][0]["config_file"], "--override",
                  "millrace.remote.url=", status=1)
    assert "has records in a remote store" in refused.stderr

    saved = {path: path.read_bytes() for path in sorted(find_paths(store, "*.log"))[:3]}
    missing, damaged, truncated = saved
    missing.unlink()
    damaged.write_bytes(b"\1" + saved[damaged][1:])
    truncated.write_bytes(saved[truncated][:-1])
    topic.cluster.local("start")
    topic.wait_for_health("offset 0 is missing")
    assert [fetch_error(topic, int(path.name[:20])) for path in saved] == [STORAGE_ERROR] * 3
    for path, content in saved.items():
        path.write_bytes(content)
    topic.wait_for("local_start_offset", 1000)
    assert topic.read(1000) == list(range(1000))


def test_sql_reads_more_partitions_than_the_cache_holds(cluster, store, directory):
    topic = Topic(cluster(settings=[*store_settings(f"file://{store}"), "millrace.remote.cache.bytes=1048576"]),
                  internal_segment_bytes=2 << 20, local_retention_ms=100)
    limit = "remote.log.manager.copy.max.bytes.per.second"
    topic.command("config", "set", "broker", "default", f"{limit}=1")
    topic.command("topic", "alter", topic.name, "--partitions", "6")
    (directory / "rows").write_text("".join(f'{{"n": {number}, "text": "{"x" * 1000}"}}\n' for number in range(12_000)))
    topic.command("produce", topic.name, directory / "rows")

    def partitions():
        return json.loads(topic.command("topic", "describe", topic.name, "-o", "json"))[0]["partitions"]

    wait_until("a throttled backlog", lambda: sum(each.get("upload_backlog_bytes", 0) for each in partitions()) > 0)
    assert len(find_paths(store, "*.meta")) <= 1  # A transfer is charged after it starts.
    topic.command("config", "unset", "broker", "default", limit)
    wait_until("all uploads", lambda: all(each["local_start_offset"] == each["end_offset"] for each in partitions()))
    assert str(sum(range(12_000))) in topic.command("sql", "--bounded", "SELECT SUM(n) FROM events")


def test_unclean_election_hides_the_abandoned_records(start, store):
    local = start(3)
    topic = Topic(local, replicas=(1, 2), min_insync_replicas=1, unclean_leader_election_enable=True)
    topic.write(range(450))
    data = Path(local.description["nodes"][1]["data_dir"])
    wait_until("the follower to drop segments", lambda: min(int(path.stem) for path in data.glob("events-0/*.log")) > 350)
    local.local("kill", 2)
    topic.write([-1] * 500)
    topic.wait_for("local_start_offset", 850)
    topic.configure("retention.bytes=160000")
    first = topic.wait_for("start_offset", 100)["start_offset"]
    wait_until("expired objects to be deleted", lambda: min(int(path.name[:20]) for path in find_paths(store, "*.log")) == first)
    topic.configure("retention.bytes=-1")
    local.local("kill", 1)
    local.local("start", 2)
    topic.write(range(450, 1200))
    assert topic.wait_for("local_start_offset", 1100)["start_offset"] == first
    assert topic.read(1200 - first) == list(range(first, 1200))
    local.local("start", 1)
    local.wait_until_in_sync(topic.name, 2)
    local.local("kill", 2)
    assert topic.read(1200 - first) == list(range(first, 1200))


def test_cluster_init_writes_the_store(run, millrace, directory):
    def init(name, url, **options):
        return run(millrace, "cluster", "init", "--out", directory / name, "--host", "a=10.0.0.2", "--remote", url, **options)

    for url, text in (("s3://bucket", "REMOTE_ACCESS_KEY_ID"), ("s3://a:hidden@bucket", "credentials"), ("/mnt", "file:///")):
        error = init("refused", url, status=64).stderr
        assert text in error and "hidden" not in error
    init("bucket", "s3://bucket/logs", env={"REMOTE_ACCESS_KEY_ID": "id", "REMOTE_SECRET_ACCESS_KEY": "a/b+c"})
    settings = directory / "bucket/a/server.properties"
    assert "millrace.remote.secret.access.key=a/b+c\n" in settings.read_text() and settings.stat().st_mode & 0o077 == 0
    init("mount", "file:///mnt/shared/logs")
    run(millrace, "cluster", "add", "--dir", directory / "mount", "--host", "b=10.0.0.3")
    assert all('ReadWritePaths="-/mnt/shared/logs"' in (directory / "mount" / host / "install.sh").read_text() for host in "ab")


@pytest.mark.slow
def test_replay_of_100_partitions_downloads_its_bytes_once(cluster, store):
    """The cache, the chunks and the consumer have their default sizes. The consumer pauses after every 40 MB."""
    local, value, count = cluster(settings=store_settings(f"file://{store}")), b"x" * 100_000, 80
    config = {**TIERED, "local.retention.ms": "1000"}
    local.admin.create_topics([NewTopic("events", 100, 1, config=config)])["events"].result(60)
    producer = Producer(local.librdkafka())
    for partition in range(100):
        for _ in range(count):
            producer.produce("events", value, partition=partition)
        assert producer.flush(60) == 0

    def partitions():
        command = [local.program, "topic", "describe", "events", "-o", "json", "-b", local.bootstrap]
        return json.loads(subprocess.check_output(command))[0]["partitions"]

    wait_until("all uploads", lambda: all(each.get("local_start_offset") == count for each in partitions()), timeout=240,
               interval=2)
    # kafka-python computes CRCs in Python, which would take minutes.
    consumer = KafkaConsumer("events", **local.kafka_python(
        auto_offset_reset="earliest", consumer_timeout_ms=60_000, check_crcs=False, **WITHOUT_GROUP))
    offsets = [0] * 100
    for number in range(1, 100 * count + 1):
        record = next(consumer)
        assert record.offset == offsets[record.partition]
        offsets[record.partition] += 1
        if number % 400 == 0:
            time.sleep(12 if number == 2000 else 2.5)
    consumer.close()
    ratio = remote_metric(local, "downloaded_bytes_total") / sum(path.stat().st_size for path in find_paths(store, "*.log"))
    print(f"downloaded {ratio:.3f} times the stored bytes")
    assert 1 <= ratio <= 1.5
