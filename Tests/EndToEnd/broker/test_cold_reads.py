"""Records that are not in the page cache never look like the end of a log."""
import socket
import struct
import time

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import NewTopic
from harness.live_files import find_paths
from harness.page_cache import evict

PARTITIONS = 3


def fetched_bytes(connection, partition):
    """Fetches the start of a partition with version 4 and a maximum wait of 1 ms."""
    request = struct.pack(">hhih iiiib ih4s iiqi", 1, 4, 0, -1, -1, 1, 1, 8 << 20, 0, 1, 4, b"cold", 1, partition, 0, 8 << 20)
    connection.write(struct.pack(">i", len(request)) + request)
    connection.flush()
    response = connection.read(struct.unpack(">i", connection.read(4))[0])
    *_, error, high_watermark, _, _, size = struct.unpack_from(">ii ih4s iihqqii", response)
    assert (error, high_watermark) == (0, 16)
    return size


@pytest.mark.core
def test_short_fetch_waits_for_the_disk(cluster):
    local = cluster(settings=[f"millrace.shards={PARTITIONS}"])
    local.admin.create_topics([NewTopic("cold", PARTITIONS, 1)])["cold"].result(30)
    producer = Producer(local.librdkafka())
    for number in range(16 * PARTITIONS):
        producer.produce("cold", bytes(500_000), partition=number % PARTITIONS)
    assert producer.flush(60) == 0
    time.sleep(2.2)  # Reads of records that are older than two seconds check the page cache.
    host, port = local.bootstrap.split(":")
    with socket.create_connection((host, int(port)), timeout=60) as raw, raw.makefile("rwb") as connection:
        for partition in range(PARTITIONS):
            evict(find_paths(local.description["nodes"][0]["data_dir"], f"cold-{partition}")[0])
            assert fetched_bytes(connection, partition) > 0
