"""Produce requests that arrive together share writes, and behave as if each had been written alone."""
import random
import socket
import struct
import subprocess

import pytest
from harness.golden import kwire

pytestmark = pytest.mark.core

# More partitions than a shard gathers at once.
PARTITIONS = 40


class Client:
    """Sends raw requests for the topic `t`. `logs` has the values that each partition must contain."""

    def __init__(self, node):
        self.node = node
        self.wire = kwire.Wire()
        self.logs = [[] for _ in range(PARTITIONS)]

    def produce(self, partition, value, acks=-1):
        """Return a request and the offset that its record must get."""
        self.logs[partition].append(value)
        data = {"Name": "t", "PartitionData": [{"Index": partition, "Records": kwire.batch([{"value": value}])}]}
        request = self.wire.request("Produce", 9, {"Acks": acks, "TimeoutMs": 30_000, "TopicData": [data]})
        return request, len(self.logs[partition]) - 1

    def exchange(self, requests):
        """Send the bytes at once, close the sending direction, and return all responses."""
        host, port = self.node.bootstrap.rsplit(":", 1)
        with socket.create_connection((host, int(port)), 30) as connection, connection.makefile("rb") as stream:
            # Corked data leaves together with the end of the stream.
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)
            connection.sendall(requests)
            connection.shutdown(socket.SHUT_WR)
            return [stream.read(struct.unpack(">i", size)[0]) for size in iter(lambda: stream.read(4), b"")]

    def offset(self, response):
        result = self.wire.parse_response("Produce", 9, response)[1]["Responses"][0]["PartitionResponses"][0]
        assert result["ErrorCode"] == 0, result
        return result["BaseOffset"]

    def fetch(self, partitions):
        wanted = [{"Partition": partition, "FetchOffset": 0, "PartitionMaxBytes": 1 << 20} for partition in partitions]
        topics = [{"Topic": "t", "Partitions": wanted}]
        return self.wire.request("Fetch", 4, {"ReplicaId": -1, "MaxBytes": 1 << 24, "Topics": topics})

    def values(self, response):
        partitions = self.wire.parse_response("Fetch", 4, response)[1]["Responses"][0]["Partitions"]
        return [[batch["records"][0]["value"] for batch in kwire.batches(partition["Records"])] for partition in partitions]


@pytest.fixture(scope="module")
def client(shared_cluster, millrace):
    node = shared_cluster(settings=["millrace.shards=1"])
    subprocess.run([millrace, "topic", "create", "t", "--partitions", str(PARTITIONS), "-b", node.bootstrap], check=True)
    return Client(node)


@pytest.mark.parametrize("trailer", [
    pytest.param(b"", id="half-closed"),
    pytest.param(struct.pack(">ihhih", 10, 9999, 0, 0, -1), id="unknown-api"),
    pytest.param(struct.pack(">ihhih", 10, 0, 3, 0, -1), id="truncated-produce"),
])
def test_closing_connection_gets_its_earlier_responses(client, trailer):
    request, expected = client.produce(1, f"before {trailer.hex()}")
    assert list(map(client.offset, client.exchange(request + trailer))) == [expected]


def test_acks_0_gets_no_response(client):
    request, _ = client.produce(2, "unacknowledged", acks=0)
    assert client.exchange(request) == []


def test_fetch_sees_the_records_that_were_produced_before_it(client):
    request, _ = client.produce(3, "read at once")
    responses = client.exchange(request + client.fetch([3]))
    assert client.values(responses[1]) == [client.logs[3]]


def test_small_and_large_batches_keep_their_order_and_survive_a_kill(client):
    generator = random.Random(1)
    sent = []
    for index in range(500):
        partition = generator.choice([0, generator.randrange(PARTITIONS)])
        sent.append(client.produce(partition, str(index).ljust(generator.choice([1] * 40 + [9000]))))

    responses = client.exchange(b"".join(request for request, _ in sent))
    assert list(map(client.offset, responses)) == [expected for _, expected in sent]

    client.node.local("kill")
    client.node.local("start")
    responses = client.exchange(client.fetch(range(PARTITIONS)))
    assert client.values(responses[0]) == client.logs
