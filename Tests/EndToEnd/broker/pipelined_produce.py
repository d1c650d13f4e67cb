"""Produce requests that arrive together share writes, and behave as if each had been written alone.

usage: pipelined_produce.py --millrace PROGRAM --dir DIRECTORY
"""

import argparse
import pathlib
import random
import socket
import struct
import subprocess
import sys

from harness.cluster import Cluster

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "Golden"))
import kwire  # noqa: E402

# More partitions than a shard gathers at once.
PARTITIONS = 40
parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
options = parser.parse_args()
cluster = Cluster(options.millrace, f"{options.dir}/cluster", 1, settings=["millrace.shards=1"])
subprocess.run([options.millrace, "topic", "create", "t", "--partitions", str(PARTITIONS), "-b", cluster.bootstrap],
               check=True, capture_output=True)
wire = kwire.Wire()
logs = [[] for _ in range(PARTITIONS)]


def produce(partition, value, acks=-1):
    """Return a request and the offset that its record must get."""
    logs[partition].append(value)
    data = {"Name": "t", "PartitionData": [{"Index": partition, "Records": kwire.batch([{"value": value}])}]}
    return wire.request("Produce", 9, {"Acks": acks, "TimeoutMs": 30_000, "TopicData": [data]}), len(logs[partition]) - 1


def exchange(requests):
    """Send the bytes at once, close the sending direction, and return all responses."""
    host, port = cluster.bootstrap.rsplit(":", 1)
    with socket.create_connection((host, int(port)), 30) as connection, connection.makefile("rb") as stream:
        # Corked data leaves together with the end of the stream.
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)
        connection.sendall(requests)
        connection.shutdown(socket.SHUT_WR)
        return [stream.read(struct.unpack(">i", size)[0]) for size in iter(lambda: stream.read(4), b"")]


def offset(response):
    result = wire.parse_response("Produce", 9, response)[1]["Responses"][0]["PartitionResponses"][0]
    assert result["ErrorCode"] == 0, result
    return result["BaseOffset"]


def fetch(partitions):
    wanted = [{"Partition": partition, "FetchOffset": 0, "PartitionMaxBytes": 1 << 20} for partition in partitions]
    return wire.request("Fetch", 4, {"ReplicaId": -1, "MaxBytes": 1 << 24, "Topics": [{"Topic": "t", "Partitions": wanted}]})


def values(response):
    partitions = wire.parse_response("Fetch", 4, response)[1]["Responses"][0]["Partitions"]
    return [[batch["records"][0]["value"] for batch in kwire.batches(partition["Records"])] for partition in partitions]


generator = random.Random(1)
sent = [produce(generator.choice([0, generator.randrange(PARTITIONS)]), str(index).ljust(generator.choice([1] * 40 + [9000])))
        for index in range(500)]
responses = exchange(b"".join(request for request, _ in sent))
assert list(map(offset, responses)) == [expected for _, expected in sent], "small and large batches keep their order"

request, expected = produce(1, "half-closed")
assert list(map(offset, exchange(request))) == [expected], "a half-closed connection gets its response"

request, expected = produce(1, "before an unknown API")
responses = exchange(request + struct.pack(">ihhih", 10, 9999, 0, 0, -1))
assert list(map(offset, responses)) == [expected], "a connection that the broker closes gets its earlier responses"

request, expected = produce(1, "before a truncated request")
responses = exchange(request + struct.pack(">ihhih", 10, 0, 3, 0, -1))
assert list(map(offset, responses)) == [expected], "an undecodable Produce request does not lose earlier responses"

assert exchange(produce(2, "unacknowledged", acks=0)[0]) == []
responses = exchange(produce(3, "read at once")[0] + fetch([3]))
assert values(responses[1]) == [logs[3]], "a fetch sees the records that were produced before it"

cluster.local("kill")
cluster.local("start")
assert values(exchange(fetch(range(PARTITIONS)))[0]) == logs, "every record survives a kill"
print("pipelined produce: ok")
