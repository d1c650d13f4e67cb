"""Measure the speed of a move, and its effect on the latency of another partition."""
import os
import socket
import statistics
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

from Benchmarks.changes.cluster import Cluster, wait_until
from Benchmarks.common.wire import Connection, check, produce_request

MOVED = "moved"
OTHER = "other"
MIB = 1 << 20
UNTHROTTLED = (1 << 63) - 1


def produce(connection: Connection, request: bytes, topic: str) -> None:
    connection.socket.sendall(request)
    check("Produce", connection.receive(), 14 + len(topic))


def fill(cluster: Cluster, mebibytes: int, batch_bytes: int) -> None:
    """Create the topic to move, on node 1."""
    cluster.create_topic(MOVED, "1")
    request = produce_request(batch_bytes, MOVED)
    with closing(Connection(cluster.address(1))) as connection:
        for _ in range(mebibytes * MIB // batch_bytes):
            produce(connection, request, MOVED)


def receive_file(listener: socket.socket, target: Path) -> None:
    buffer = memoryview(bytearray(MIB))
    with listener.accept()[0] as connection, open(target, "wb", buffering=0) as file:
        while count := connection.recv_into(buffer):
            file.write(buffer[:count])


def copy_seconds(segments: list[Path], target: Path) -> float:
    """Copy files over loopback with sendfile, recv and write. Like a move, it does not sync."""
    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor(1) as pool:
        start = time.monotonic()
        received = pool.submit(receive_file, listener, target)
        with socket.create_connection(listener.getsockname()) as connection:
            for segment in segments:
                with open(segment, "rb") as file:
                    connection.sendfile(file)
        received.result()
        seconds = time.monotonic() - start
    target.unlink()
    return seconds


def start_move(cluster: Cluster, target: int) -> None:
    cluster.command("partition", "reassign", f"{MOVED}:0", "--replicas", str(target), "-y", "--no-wait")


def move_seconds(cluster: Cluster, source: int, target: int) -> float:
    """Return the time from the creation of the new replica to the removal of the old one."""
    old, new = cluster.replica(MOVED, source), cluster.replica(MOVED, target)
    with ThreadPoolExecutor(1) as pool:
        started = pool.submit(start_move, cluster, target)
        wait_until("the move starts", lambda: new.exists() or started.done() and bool(started.result()))
        start = time.monotonic()
        wait_until("the move completes", lambda: not old.exists())
        seconds = time.monotonic() - start
    wait_until("the old replica is deleted", lambda: not any(old.parent.glob(f"{old.name}.*")))
    return seconds


def speed(cluster: Cluster, rounds: int) -> None:
    """Move the topic between nodes 1 and 2. It ends on node 1, with the default throttle."""
    for node in "12":
        cluster.command("config", "set", "broker", node, f"millrace.reassignment.rate={UNTHROTTLED}")
    size = sum(path.stat().st_size for path in cluster.replica(MOVED, 1).glob("*.log")) / MIB
    copies, moves = [], []
    for source, target in [(1, 2), (2, 1)] * rounds:
        os.sync()
        copies.append(size / copy_seconds(sorted(cluster.replica(MOVED, source).glob("*.log")), cluster.directory / "copy"))
        os.sync()
        moves.append(size / move_seconds(cluster, source, target))
    for node in "12":
        cluster.command("config", "unset", "broker", node, "millrace.reassignment.rate")
    copy, move = statistics.median(copies), statistics.median(moves)
    print(f"move: {size:.0f} MiB unthrottled at {move:.0f} MiB/s ({min(moves):.0f} to {max(moves):.0f}); plain copy "
          f"{copy:.0f} MiB/s ({min(copies):.0f} to {max(copies):.0f}); {move / copy:.0%} (target: at least 70%)", flush=True)


def latencies(connection: Connection, seconds: float) -> list[float]:
    """Produce one record with acks=all per millisecond. Return the latencies in milliseconds."""
    request, samples = produce_request(100, OTHER, acks=-1), []
    end = time.monotonic() + seconds
    while (start := time.monotonic()) < end:
        produce(connection, request, OTHER)
        elapsed = time.monotonic() - start
        samples.append(elapsed * 1000)
        time.sleep(max(0.0, 0.001 - elapsed))
    return samples


def latency(cluster: Cluster, seconds: float, rounds: int) -> None:
    """The other partition has the same leader as the moved one, and a follower on its target."""
    cluster.create_topic(OTHER, "1,2,3")
    new = cluster.replica(MOVED, 2)
    alone, moving, rates = [], [], []
    with closing(Connection(cluster.address(1))) as connection:
        for _ in range(rounds):
            os.sync()
            alone += latencies(connection, seconds)
            start_move(cluster, 2)
            moving += latencies(connection, seconds)
            if not cluster.replica(MOVED, 1).exists():
                sys.exit("changes: the move completed during the measurement; raise --mib or lower --seconds")
            rates.append(sum(path.stat().st_size for path in new.glob("*.log")) / MIB / seconds)
            cluster.command("partition", "reassign", f"{MOVED}:0", "--cancel", "-y")
            wait_until("the new replica is deleted", lambda: not any(new.parent.glob(f"{new.name}*")))
    before, during = (statistics.quantiles(samples, n=100)[98] for samples in (alone, moving))
    print(f"latency: produce p99 {before:.2f} ms alone, {during:.2f} ms during a move at {statistics.median(rates):.0f} MiB/s; "
          f"{during / before:.2f}x (target: below 2x)", flush=True)
