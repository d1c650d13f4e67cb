"""The steps that are measured at each partition count."""
import os
import signal
import sys
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass

from Benchmarks.common.wire import TOPIC, Connection, produce_request
from Benchmarks.partition_growth import requests
from Benchmarks.partition_growth.cluster import Cluster, wait_until
from Benchmarks.partition_growth.requests import Partition

LAYOUTS = ["large", "small"]
EXTRA_TOPICS = 50


@dataclass(frozen=True)
class Figure:
    value: float
    unit: str
    # Whether the step's work is proportional to the partition count. Otherwise it is constant.
    is_linear: bool


class Workload:
    """`count` partitions, in ten topics ("large") or in one topic each ("small")."""

    def __init__(self, cluster: Cluster, layout: str, count: int, seconds: int) -> None:
        self.cluster, self.seconds = cluster, seconds
        self.nodes = sorted(cluster.pids)
        self.topic_size = count // 10 if layout == "large" else 1
        # The dot makes the controller check each name for a collision with an underscore.
        self.topics = [f"load.{number}" for number in range(count // self.topic_size)]
        self.partitions = [(topic, index) for topic in self.topics for index in range(self.topic_size)]
        step = 1 if layout == "large" else 100
        self.topic_batches = [self.topics[start:start + step] for start in range(0, len(self.topics), step)]
        self.figures: dict[str, Figure] = {}

    def record(self, name: str, value: float, unit: str, is_linear: bool = True) -> None:
        self.figures[name] = Figure(value, unit, is_linear)
        print(f"  {name}: {value:.2f} {unit}", file=sys.stderr, flush=True)

    @contextmanager
    def cpu(self, name: str, repetitions: int = 1, is_linear: bool = True) -> Iterator[None]:
        before = self.cluster.cpu_seconds()
        yield
        self.record(name, (self.cluster.cpu_seconds() - before) * 1000 / repetitions, "CPU ms", is_linear)

    @contextmanager
    def elapsed(self, name: str) -> Iterator[None]:
        before = time.monotonic()
        yield
        self.record(name, time.monotonic() - before, "s")

    def connect(self, node: int | None = None) -> closing[Connection]:
        return closing(self.cluster.connect(min(self.cluster.pids) if node is None else node))

    def assignments(self) -> dict[Partition, tuple[int, int]]:
        with self.connect() as connection:
            return requests.assignments(connection)

    def wait_until_in_sync(self) -> None:
        def is_in_sync() -> bool:
            found = self.assignments()
            return len(found) > len(self.partitions) and all(
                leader >= 0 and size == len(self.nodes) for leader, size in found.values())
        wait_until("every replica is in sync", is_in_sync, pause=1)

    def create(self) -> None:
        with self.connect() as connection, self.cpu("Create"):
            requests.create_topics(connection, [TOPIC], 1, len(self.nodes))
            for names in self.topic_batches:
                requests.create_topics(connection, names, self.topic_size, len(self.nodes))
            self.wait_until_in_sync()

    def idle(self) -> None:
        before = self.cluster.cpu_seconds()
        time.sleep(self.seconds)
        share = (self.cluster.cpu_seconds() - before) / self.seconds / len(self.nodes)
        self.record("Idle CPU per node", share * 100, "% of a core")

    def metadata(self) -> None:
        with self.connect() as connection:
            with self.cpu("Metadata, all topics", 5):
                for _ in range(5):
                    requests.metadata(connection)
            with self.cpu("Metadata, one partition", 500, is_linear=False):
                for _ in range(500):
                    requests.metadata(connection, TOPIC)

    def write_and_read(self) -> None:
        leaders = self.assignments()
        led = {node: [partition for partition in self.partitions if leaders[partition][0] == node] for node in self.nodes}
        for name, step in [("Write a record to each", requests.write_each), ("Read them all", requests.read_each)]:
            with self.cpu(name):
                for node in self.nodes:
                    with self.connect(node) as connection:
                        step(connection, led[node])
        self.record("Resident memory", self.cluster.resident_mib(), "MiB")

    def busy_partition(self) -> None:
        """Send one record at a time, at most 1,000 a second."""
        request, latencies = produce_request(requests.VALUE_BYTES, acks=-1), []
        with self.connect(self.assignments()[TOPIC, 0][0]) as connection:
            before, end = self.cluster.cpu_seconds(), time.monotonic() + self.seconds
            while (sent := time.monotonic()) < end:
                connection.socket.sendall(request)
                connection.produced()
                latencies.append((time.monotonic() - sent) * 1000)
                time.sleep(0.001)
        cost = (self.cluster.cpu_seconds() - before) * 1000 / len(latencies)
        latencies.sort()
        self.record("Busy partition, per Produce", cost, "CPU ms", is_linear=False)
        self.record("Busy partition, p99", latencies[len(latencies) * 99 // 100], "ms", is_linear=False)
        self.record("Busy partition, maximum", latencies[-1], "ms", is_linear=False)

    def one_more_topic(self) -> None:
        names = [f"load.extra{number}" for number in range(EXTRA_TOPICS)]
        with self.connect() as connection:
            with self.cpu("Create one more topic", len(names), is_linear=False):
                for name in names:
                    requests.create_topics(connection, [name], 1, len(self.nodes))
            with self.cpu("Delete one topic", len(names), is_linear=False):
                for name in names:
                    requests.delete_topics(connection, [name])
                self.wait_until_quiet()

    def wait_until_quiet(self) -> None:
        """Wait for background work, such as checkpoints, so that it counts for the step that caused it."""
        def is_quiet() -> bool:
            before = self.cluster.cpu_seconds()
            time.sleep(0.3)
            return self.cluster.cpu_seconds() - before < 0.03 * len(self.nodes)
        wait_until("the nodes are idle", is_quiet, pause=0)

    def restart(self) -> None:
        node = self.nodes[0]
        for verb, name in [("stop", "Start after a clean stop"), ("kill", "Start after SIGKILL")]:
            if verb == "stop":
                with self.elapsed("Clean stop"):
                    self.cluster.stop(node, verb)
            else:
                self.cluster.stop(node, verb)
            with self.cpu(name), self.elapsed(f"{name}, elapsed"):
                self.cluster.start(node)
            self.wait_until_in_sync()
            with self.connect() as connection:
                requests.read_each(connection, self.partitions)

    def fail_over(self) -> None:
        victim = self.nodes[-1]
        pid = self.cluster.pids.pop(victim)
        with self.cpu("Failover"), self.elapsed("Failover, elapsed"):
            os.kill(pid, signal.SIGKILL)
            wait_until("every partition has a new leader",
                       lambda: all(leader not in (-1, victim) for leader, _ in self.assignments().values()))
        with self.cpu("Rejoin"), self.elapsed("Rejoin, elapsed"):
            self.cluster.start(victim)
            self.wait_until_in_sync()

    def delete(self) -> None:
        with self.connect() as connection, self.cpu("Delete"):
            for names in self.topic_batches:
                requests.delete_topics(connection, names)
            wait_until("the topics are deleted", lambda: len(self.assignments()) == 1)
            self.wait_until_quiet()

    def run(self) -> dict[str, Figure]:
        self.create()
        self.write_and_read()
        self.idle()
        self.metadata()
        self.busy_partition()
        self.one_more_topic()
        if len(self.nodes) == 1:
            self.restart()
        else:
            self.fail_over()
        self.delete()
        return self.figures
