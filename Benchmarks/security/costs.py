"""Measure the broker's cost of a one-record Produce."""
import re
import shutil
import signal
import statistics
import subprocess
import time
from collections.abc import Sequence
from contextlib import ExitStack, closing
from dataclasses import dataclass
from pathlib import Path

from Benchmarks.common.nodes import Node, running
from Benchmarks.common.wire import Connection, produce_request

CONNECTIONS = 32
VALUE_BYTES = 100
PERF = ["perf", "stat", "-x", ",", "-e", "instructions"]


@dataclass(frozen=True)
class Build:
    """A binary and its configuration. Each is compared with the one before it."""

    name: str
    millrace: Path
    acls: int = 0
    target_percent: int = 0


def builds(millrace: Path, baseline: Path | None, acls: int) -> list[Build]:
    return [*([Build("baseline", baseline)] if baseline else []),
            Build("security off", millrace, 0, 3), Build(f"SASL and {acls:,} ACLs", millrace, acls, 5)]


def connect(node: Node, stack: ExitStack) -> list[Connection]:
    return [stack.enter_context(closing(node.connect())) for _ in range(CONNECTIONS)]


def produce(connections: Sequence[Connection], requests: int) -> int:
    """Keep one request in flight on each connection. Return the number of requests."""
    request, turns = produce_request(VALUE_BYTES), max(1, requests // len(connections))
    for _ in range(turns):
        for connection in connections:
            connection.socket.sendall(request)
        for connection in connections:
            connection.produced()
    return turns * len(connections)


def report(title: str, compared: Sequence[Build], samples: Sequence[Sequence[float]]) -> None:
    """Print each build's median, and the median of its change within a round."""
    print(title)
    for index, (build, values) in enumerate(zip(compared, samples, strict=True)):
        line = f"  {build.name:24}{statistics.median(values):10,.0f}"
        if index:
            changes = [(value / other - 1) * 100 for value, other in zip(values, samples[index - 1], strict=True)]
            line += f"  {statistics.median(changes):+.1f} % over {compared[index - 1].name}"
            if len(changes) > 3:
                low, _, high = statistics.quantiles(changes)
                line += f", quartiles {low:+.1f} and {high:+.1f}"
            line += f" (target: at most +{build.target_percent} %)"
        print(line, flush=True)


def perf_counts(output: str) -> list[int]:
    return [int(count) for count in re.findall(r"^(\d+),[^,]*,[^,]*instructions", output, re.M)]


def has_perf() -> bool:
    return bool(shutil.which("perf")
                and perf_counts(subprocess.run([*PERF, "true"], capture_output=True, text=True, check=False).stderr))


def perf_instructions(node: Node, connections: Sequence[Connection], requests: int) -> float:
    with subprocess.Popen([*PERF, "-p", str(node.pid)], stderr=subprocess.PIPE, text=True) as perf:
        try:
            time.sleep(0.5)  # perf does not report when it has attached.
            count = produce(connections, requests)
        finally:
            perf.send_signal(signal.SIGINT)
        return sum(perf_counts(perf.communicate()[1])) / count


def cpu_time(compared: Sequence[Build], requests: int, rounds: int, work: Path) -> None:
    """All nodes run at once and take turns, so that a change in the machine's speed affects them equally."""
    with ExitStack() as stack:
        nodes = [stack.enter_context(running(build.millrace, work / f"cpu-{index}", build.acls))
                 for index, build in enumerate(compared)]
        clients = [connect(node, stack) for node in nodes]
        for connections in clients:
            produce(connections, requests)
        samples: list[list[float]] = [[] for _ in nodes]
        for number in range(rounds):
            for turn in range(len(nodes)):
                index = (number + turn) % len(nodes)
                before = nodes[index].cpu_nanoseconds()
                count = produce(clients[index], requests)
                samples[index].append((nodes[index].cpu_nanoseconds() - before) / count)
        report(f"Broker CPU per one-record Produce, in ns (median of {rounds} rounds)", compared, samples)
        if has_perf():
            counts = [[perf_instructions(*pair, requests)] for pair in zip(nodes, clients, strict=True)]
            report("Instructions per one-record Produce (perf)", compared, counts)
        else:
            print("  perf cannot count instructions on this machine")
