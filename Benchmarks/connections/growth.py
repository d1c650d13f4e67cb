"""Take many connections through their life cycle, and record what each phase costs the node."""
import json
import shutil
import socket
import ssl
import struct
import time
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import replace
from pathlib import Path

from Benchmarks.common.nodes import Node, p99_microseconds
from Benchmarks.common.processes import run
from Benchmarks.common.wire import TIMEOUT_SECONDS, Connection, ResponseError, check, frame, produce_request, string

# Fetches wait on this topic. All other records go to `wire.TOPIC`.
QUIET_TOPIC = "quiet"
REQUESTS = 20_000
# The clients that have a Produce in flight at the same time.
WINDOW = 50
# A partition wakes at most this many parked fetches. Others wait until they expire.
CONNECTIONS_MAX = 10_000
Figures = dict[str, float]


@contextmanager
def running(millrace: Path, protocol: str, directory: Path) -> Iterator[tuple[Node, ssl.SSLContext | None]]:
    """Start a node that has both listeners, and yield the address of one."""
    started = json.loads(run(millrace, "local", "up", "--dir", directory, "--tls", "--config", "millrace.shards=1", "-o", "json"))
    try:
        process = started["nodes"][0]
        addresses = {name: (text.split(":")[0], int(text.split(":")[1])) for name, text in started["bootstrap"].items()}
        node = Node(Path(process["config_file"]), process["pid"], addresses["plaintext"], None)
        with closing(node.connect()) as admin:
            admin.create_topic(QUIET_TOPIC)
            admin.create_topic()
        node.wait_until_writable()
        node = replace(node, address=addresses[protocol])
        yield node, ssl.create_default_context(cafile=started["ca"]) if protocol == "tls" else None
    finally:
        run(millrace, "local", "down", "--dir", directory)
    shutil.rmtree(directory)


def fetch_request(offset: int, wait_milliseconds: int) -> bytes:
    """Return a Fetch v7 that asks for a session, as a consumer without one does."""
    limits = struct.pack(">iiiibii", -1, wait_milliseconds, 1, 1 << 20, 0, 0, 0)
    partitions = struct.pack(">iiqqi", 1, 0, offset, -1, 1 << 20)
    return frame(1, 7, limits + struct.pack(">i", 1) + string(QUIET_TOPIC) + partitions + struct.pack(">i", 0))


class Measurement:
    """The clients of one node, and the figures so far."""

    def __init__(self, node: Node, tls: ssl.SSLContext | None, seconds: int) -> None:
        self.node, self.tls, self.seconds = node, tls, seconds
        self.probe = Connection(node.address, tls=tls)
        self.clients: list[Connection] = []
        self.figures: Figures = {}

    def wait_for_node(self) -> None:
        """The node serves ready connections in order. The second request also waits for the end of a turn."""
        for _ in range(2):
            self.probe.call(18, 0, b"")

    @contextmanager
    def cpu(self, name: str, operations: int) -> Iterator[None]:
        """Record the node's CPU time per operation, including work that it finishes afterwards."""
        start = self.node.cpu_nanoseconds()
        yield
        self.wait_for_node()
        self.figures[f"CPU per {name}, µs"] = (self.node.cpu_nanoseconds() - start) / operations / 1000

    @contextmanager
    def memory(self, name: str, count: int) -> Iterator[None]:
        start = self.node.resident_bytes()
        yield
        self.figures[f"Memory per {name}, KiB"] = (self.node.resident_bytes() - start) / count / 1024

    def connect(self, count: int) -> None:
        # The first connections and requests also load code and allocate the shared buffers.
        self.produce_repeatedly([self.probe], 100)
        start = time.monotonic()
        with self.memory("connection", count), self.cpu("connection and ApiVersions", count):
            for _ in range(count):
                self.clients.append(Connection(self.node.address, tls=self.tls))
                check("ApiVersions", self.clients[-1].call(18, 0, b""), 0)
        self.figures["Time per connection, with the client's, µs"] = (time.monotonic() - start) / count * 1e6

    def observe(self, state: str) -> None:
        """Record the idle CPU, and then the costs of one more client."""
        start = self.node.cpu_nanoseconds()
        time.sleep(self.seconds)
        self.figures[f"{state}: CPU, ms per second"] = (self.node.cpu_nanoseconds() - start) / self.seconds / 1e6
        self.figures[f"{state}: another client's Produce p99, µs"] = p99_microseconds(self.probe, self.seconds)

    @staticmethod
    def produce_repeatedly(clients: Sequence[Connection], requests: int) -> None:
        request = produce_request(100)
        size = min(WINDOW, len(clients))
        for start in range(0, requests, size):
            window = [clients[index % len(clients)] for index in range(start, min(requests, start + size))]
            for client in window:
                client.socket.sendall(request)
            for client in window:
                client.produced()

    def send_fetches(self, offset: int, wait_milliseconds: int) -> None:
        request = fetch_request(offset, wait_milliseconds)
        for client in self.clients:
            client.socket.sendall(request)

    def receive_fetches(self, with_records: bool) -> None:
        for client in self.clients:
            response = client.receive()
            check("Fetch", response, 24 + len(QUIET_TOPIC))
            if (len(response) > 58 + len(QUIET_TOPIC)) != with_records:
                raise ResponseError(f"a Fetch response has an unexpected size of {len(response)} bytes")

    def fetch(self) -> None:
        count = len(self.clients)
        with self.memory("parked Fetch", count), self.cpu("parked Fetch", count):
            self.send_fetches(0, TIMEOUT_SECONDS * 1000)
        self.observe("Parked")
        with self.cpu("Produce beside parked fetches", REQUESTS // 4):
            self.produce_repeatedly([self.probe], REQUESTS // 4)
        with self.cpu("Fetch completed by a record", count):
            self.probe.socket.sendall(produce_request(100, QUIET_TOPIC))
            check("Produce", self.probe.receive(), 14 + len(QUIET_TOPIC))
            self.receive_fetches(with_records=True)
        with self.cpu("Fetch that expires", count):
            self.send_fetches(1, 500)
            self.receive_fetches(with_records=False)

    def disconnect(self) -> None:
        self.send_fetches(1, TIMEOUT_SECONDS * 1000)
        self.wait_for_node()
        with self.cpu("disconnection with a parked Fetch", len(self.clients)):
            for client in self.clients:
                # A reset frees the local port for the next measurement.
                client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                client.close()


def measure(millrace: Path, protocol: str, count: int, seconds: int, directory: Path) -> Figures:
    with running(millrace, protocol, directory) as (node, tls):
        measurement = Measurement(node, tls, seconds)
        with closing(measurement.probe):
            measurement.connect(count)
            measurement.observe("Idle")
            with measurement.cpu("Produce from all connections", REQUESTS):
                measurement.produce_repeatedly(measurement.clients, REQUESTS)
            measurement.fetch()
            measurement.disconnect()
        return measurement.figures


def report(protocol: str, counts: Sequence[int], results: Sequence[Figures]) -> None:
    print(f"\n| {protocol} | {' | '.join(f'{count:,}' for count in counts)} | last / first |")
    print("| --- " * (len(counts) + 2) + "|")
    for name, first in results[0].items():
        ratio = f"{results[-1][name] / first:.2f}" if first > 0 else "–"
        print(f"| {name} | {' | '.join(f'{figures[name]:,.1f}' for figures in results)} | {ratio} |", flush=True)
