"""Measure how long a consumer group takes to become stable when all its members join at once.

    Benchmarks/run rebalance [--members 20] [--partitions 40] [--times 3] [--only consumer,eager,cooperative]
                             [--config KEY=VALUE]…

Runs one node. Each member is a librdkafka consumer with its own thread. A run measures the time
from the simultaneous subscribe() calls to the last change of an assignment, once every partition
has one owner, the assignment is balanced and it has not changed for one heartbeat interval. Then one
member leaves, and the run measures the time until the group is stable again.

Each protocol runs with its default heartbeat interval and with 500 ms. The eager (range) and
cooperative (cooperative-sticky) classic groups are the baselines.
"""
import argparse
import json
import statistics
import subprocess
import sys
import tempfile
import threading
import time

from confluent_kafka import Consumer, TopicPartition

from Benchmarks.common.arguments import suite_parser
from Benchmarks.common.processes import MILLRACE

TOPIC = "rebalanced"
TIMEOUT = 120
SHORT_HEARTBEAT_MS = 500
# The client settings and the default heartbeat interval of each protocol.
PROTOCOLS = {
    "consumer": ({"group.protocol": "consumer"}, 5000),
    "eager": ({"partition.assignment.strategy": "range"}, 3000),
    "cooperative": ({"partition.assignment.strategy": "cooperative-sticky"}, 3000),
}


def millrace(*arguments: str) -> str:
    return subprocess.run([MILLRACE, *arguments], check=True, stdout=subprocess.PIPE, text=True).stdout


class Member(threading.Thread):
    def __init__(self, settings: dict[str, object], barrier: threading.Barrier) -> None:
        super().__init__(daemon=True)
        self.consumer, self.barrier = Consumer(settings), barrier
        self.owned: frozenset[int] = frozenset()
        self.changed_at, self.is_stopping = 0.0, False
        self.start()

    def run(self) -> None:
        self.barrier.wait()
        self.consumer.subscribe([TOPIC], on_assign=self.gain, on_revoke=self.lose, on_lost=self.lose)
        while not self.is_stopping:
            message = self.consumer.poll(0.05)
            if message is not None and message.error():
                print(message.error(), file=sys.stderr)
        self.consumer.close()

    def gain(self, _: Consumer, partitions: list[TopicPartition]) -> None:
        self.update(self.owned | {partition.partition for partition in partitions})

    def lose(self, _: Consumer, partitions: list[TopicPartition]) -> None:
        self.update(self.owned - {partition.partition for partition in partitions})

    def update(self, owned: frozenset[int]) -> None:
        if owned != self.owned:
            self.changed_at, self.owned = time.monotonic(), owned


def seconds_until_stable(members: list[Member], start: float, partitions: int, quiet: float) -> float:
    """Waits for a balanced assignment that lasts `quiet` seconds, and returns the time from `start` until it was reached."""
    while time.monotonic() - start < TIMEOUT:
        time.sleep(0.05)
        owned = [member.owned for member in members]
        changed_at = max(member.changed_at for member in members)
        is_complete = sorted(index for indices in owned for index in indices) == list(range(partitions))
        if is_complete and max(map(len, owned)) - min(map(len, owned)) <= 1 and time.monotonic() - changed_at > quiet:
            return changed_at - start
    raise SystemExit(f"the group is not stable after {TIMEOUT} s: {[sorted(member.owned) for member in members]}")


def measure(bootstrap: str, group: str, protocol: str, heartbeat_ms: int, options: argparse.Namespace) -> tuple[float, float]:
    """Returns the seconds until a new group is stable, and until it is stable again after a member has left."""
    settings = {"bootstrap.servers": bootstrap, "group.id": group, "log_level": 3, **PROTOCOLS[protocol][0]}
    if protocol == "consumer":
        millrace("config", "set", "group", group, f"consumer.heartbeat.interval.ms={heartbeat_ms}", "-b", bootstrap)
    else:
        settings["heartbeat.interval.ms"] = heartbeat_ms
    barrier = threading.Barrier(options.members + 1)
    members = [Member(settings, barrier) for _ in range(options.members)]
    quiet = heartbeat_ms / 1000 + 0.2
    start = time.monotonic()
    barrier.wait()
    join = seconds_until_stable(members, start, options.partitions, quiet)
    start, members[0].is_stopping = time.monotonic(), True
    leave = seconds_until_stable(members[1:], start, options.partitions, quiet)
    for member in members:
        member.is_stopping = True
    for member in members:
        member.join(TIMEOUT)
    return join, leave


def report(bootstrap: str, options: argparse.Namespace) -> None:
    print("| protocol | heartbeat ms | join s: median, max | target s | leave s: median, max |\n| --- | --- | --- | --- | --- |")
    for protocol in options.only.split(","):
        for heartbeat_ms in (PROTOCOLS[protocol][1], SHORT_HEARTBEAT_MS):
            joins, leaves = zip(*(measure(bootstrap, f"{protocol}-{heartbeat_ms}-{run}", protocol, heartbeat_ms, options)
                                  for run in range(options.times)), strict=True)
            limit = 2 if heartbeat_ms == SHORT_HEARTBEAT_MS else 2 * heartbeat_ms / 1000
            target = f"{limit:g}{', missed' * (max(joins) > limit)}" if protocol == "consumer" else ""
            join, leave = (f"{statistics.median(values):.2f}, {max(values):.2f}" for values in (joins, leaves))
            print(f"| {protocol} | {heartbeat_ms} | {join} | {target} | {leave} |", flush=True)


def main() -> None:
    parser = suite_parser(__doc__)
    parser.add_argument("--members", type=int, default=20)
    parser.add_argument("--partitions", type=int, default=40)
    parser.add_argument("--times", type=int, default=3)
    parser.add_argument("--only", default=",".join(PROTOCOLS), help="measure only these protocols")
    parser.add_argument("--config", action="append", default=[], help="set a broker setting")
    options = parser.parse_args()
    if not set(options.only.split(",")) <= set(PROTOCOLS):
        parser.error(f"--only takes a list of {', '.join(PROTOCOLS)}")
    if not 2 <= options.members <= options.partitions or options.times < 1:
        parser.error("--members must be between 2 and --partitions, and --times at least 1")
    settings = [f"group.consumer.min.heartbeat.interval.ms={SHORT_HEARTBEAT_MS}", *options.config]
    with tempfile.TemporaryDirectory(prefix="millrace-rebalance-") as work:
        flags = [word for setting in settings for word in ("--config", setting)]
        cluster = json.loads(millrace("local", "up", "--dir", f"{work}/cluster", "--nodes", "1", "-o", "json", *flags))
        try:
            bootstrap = cluster["bootstrap"]["plaintext"]
            millrace("topic", "create", TOPIC, "--partitions", str(options.partitions), "-b", bootstrap)
            # The first use of a group creates the offsets topic, which must not count.
            millrace("consume", TOPIC, "--group", "warm-up", "-e", "-b", bootstrap)
            report(bootstrap, options)
        finally:
            millrace("local", "down", "--dir", f"{work}/cluster")


if __name__ == "__main__":
    main()
