"""Measure the rates that clients achieve under byte-rate quotas."""
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

from Benchmarks.common.nodes import Node, running
from Benchmarks.common.processes import run
from Benchmarks.common.wire import Connection, produce_request

QUOTA_BYTES = 2 << 20
CONNECTIONS = 4
VALUE_BYTES = 16 << 10


def transfer(node: Node, step: Callable[[Connection], int], end: float) -> int:
    """Repeat a request and ignore its throttle time. Return the bytes that were transferred before the end."""
    total = 0
    with closing(node.connect()) as connection:
        while True:
            count = step(connection)
            if time.monotonic() > end:
                return total
            total += count


def measure(millrace: Path, seconds: int, work: Path) -> None:
    request = produce_request(VALUE_BYTES)

    def produce(connection: Connection) -> int:
        connection.socket.sendall(request)
        connection.produced()
        return len(request)

    steps: dict[str, Callable[[Connection], int]] = {"producer": produce, "consumer": lambda connection: connection.fetch(0)}
    with running(millrace, work / "quota") as node, ThreadPoolExecutor(CONNECTIONS * len(steps)) as pool:
        run(millrace, "quota", "set", "--client-id", "bench", *(f"{name}_byte_rate={QUOTA_BYTES}" for name in steps),
            "-b", "{}:{}".format(*node.address))
        end = time.monotonic() + seconds
        totals = {name: [pool.submit(transfer, node, step, end) for _ in range(CONNECTIONS)] for name, step in steps.items()}
        print(f"Rate of {CONNECTIONS} connections that share a quota of {QUOTA_BYTES >> 20} MiB/s, over {seconds} s")
        for name, parts in totals.items():
            rate = sum(part.result() for part in parts) / seconds
            print(f"  {name:10}{rate / (1 << 20):6.2f} MiB/s  {rate / QUOTA_BYTES:.0%} of the quota", flush=True)
