"""Measure how logins and idle connections affect another client's latency."""
import resource
import socket
import statistics
import struct
import time
from concurrent.futures import ProcessPoolExecutor
from contextlib import ExitStack, closing
from pathlib import Path

from Benchmarks.common.nodes import Node, p99_microseconds, running
from Benchmarks.common.wire import TIMEOUT_SECONDS

# The load starts this long before a measurement and ends this long after it.
MARGIN_SECONDS = 0.5


def log_in_repeatedly(node: Node, rate: int, seconds: float) -> float:
    """Log in on a new connection each time. Return the achieved logins per second."""
    start, count = time.monotonic(), 0
    while (elapsed := time.monotonic() - start) < seconds:
        time.sleep(max(0, count / rate - elapsed))
        node.connect().close()
        count += 1
    return count / elapsed


def open_idle(node: Node, count: int, stack: ExitStack) -> None:
    for _ in range(min(count, resource.getrlimit(resource.RLIMIT_NOFILE)[0] - 100)):
        connection = stack.enter_context(socket.create_connection(node.address, TIMEOUT_SECONDS))
        # A reset frees the local port for the next round.
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))


def measure(millrace: Path, logins: int, idle: int, seconds: int, rounds: int, work: Path) -> None:
    alone, during_logins, with_idle, rates, held, memory = [], [], [], [], [], []
    with running(millrace, work / "isolation", acls=1) as node, ProcessPoolExecutor(1) as generator:
        # The generator's process starts here, before it could inherit any connection.
        generator.submit(log_in_repeatedly, node, logins, MARGIN_SECONDS).result()
        with closing(node.connect()) as probe:
            for _ in range(rounds):
                time.sleep(MARGIN_SECONDS)
                alone.append(p99_microseconds(probe, seconds))

                load = generator.submit(log_in_repeatedly, node, logins, seconds + 2 * MARGIN_SECONDS)
                time.sleep(MARGIN_SECONDS)
                during_logins.append(p99_microseconds(probe, seconds))
                rates.append(load.result())

                connections, resident = node.connection_count(), node.resident_bytes()
                with ExitStack() as stack:
                    open_idle(node, idle, stack)
                    time.sleep(MARGIN_SECONDS)
                    with_idle.append(p99_microseconds(probe, seconds))
                    held.append(node.connection_count() - connections)
                    memory.append((node.resident_bytes() - resident) / max(1, held[-1]))
    base = statistics.median(alone)
    print(f"Produce p99 of another client, in µs (median of {rounds} rounds)\n  {'alone':44}{base:8,.0f}")
    for name, values in [(f"with {statistics.median(rates):,.0f} SCRAM logins a second", during_logins),
                         (f"with {min(held):,} unauthenticated connections", with_idle)]:
        p99 = statistics.median(values)
        print(f"  {name:44}{p99:8,.0f}  {p99 / base:.2f} times (target: less than 2)")
    # Later rounds reuse the memory of the first.
    print(f"  resident memory per idle connection: {memory[0] / 1024:.2f} KiB (target: less than 16)", flush=True)
    if min(held) < idle:
        print(f"  the node kept only {min(held):,} of {idle:,} connections open; it admits as many as about half of "
              f"the open-file limit, which is {resource.getrlimit(resource.RLIMIT_NOFILE)[1]:,} (ulimit -Hn)")
