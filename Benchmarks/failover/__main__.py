"""Measure how long partitions are unavailable when one of three nodes is killed, stopped or paused.

    Benchmarks/run failover [--client probe|kafka-python|librdkafka] [--faults kill,stop,pause] [--times 20] [--partitions 12]
                            [--tls] [--config KEY=VALUE]…

Runs three combined nodes with the settings of a new cluster: 1.2 s broker sessions, replication
factor 3 and min.insync.replicas=2. Each fault is applied to the nodes in turn.

The default client, common/probe.c, sends one record at a time to each partition with acks=all. It
requests metadata every 10 ms while a partition has no leader. The kafka-python and librdkafka
clients (client_probe.py) use their own backoff.

The reported gap is the longest time between two acknowledgements on any one partition. Its baseline
is the gap in the second before the fault. The default client also measures a paused node with
Kafka's default timeouts.

With --minutes, no node fails. All cores are kept busy and the disk is slowed, and the run fails if
a broker is fenced or the controller changes.
"""
import argparse
import json
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from Benchmarks.common.arguments import suite_parser
from Benchmarks.common.processes import BENCHMARKS, MILLRACE
from Benchmarks.failover import overload

TOPIC = "probed"
KAFKA_TIMEOUTS = ["broker.session.timeout.ms=9000", "broker.heartbeat.interval.ms=2000", "controller.quorum.fetch.timeout.ms=2000"]


class Cluster:
    def __init__(self, work, options):
        self.folder = f"{work}/cluster"
        more = [word for setting in options.config for word in ("--config", setting)] + (["--tls"] if options.tls else [])
        told = json.loads(self.run("local", "up", "--dir", self.folder, "--nodes", "3", "-o", "json", *more))
        self.bootstrap, self.nodes = told["bootstrap"]["plaintext"], told["nodes"]
        self.run("topic", "create", TOPIC, "--partitions", str(options.partitions), "--bootstrap-server", self.bootstrap)

    @staticmethod
    def run(*arguments):
        return subprocess.run([MILLRACE, *arguments], check=True, stdout=subprocess.PIPE, text=True).stdout

    def local(self, verb, node):
        self.run("local", verb, "--dir", self.folder, "--node", str(node))

    def controller(self):
        """The active controller: who said last that it is, by the epoch."""
        found = {}
        for node in self.nodes:
            with open(node["log_file"], encoding="utf-8") as file:
                for line in file:
                    if "is the active controller" in line:
                        found[int(re.search(r'epoch"?[=:](\d+)', line).group(1))] = node["id"]
        return found[max(found)]


class Probe:
    def __init__(self, work, bootstrap, client):
        if client == "probe":
            subprocess.run(["cc", "-O2", "-o", f"{work}/probe", f"{BENCHMARKS}/common/probe.c"], check=True)
            command = [f"{work}/probe", bootstrap, TOPIC]
        else:
            command = [sys.executable, f"{BENCHMARKS}/failover/client_probe.py", bootstrap, TOPIC, client]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1)

    def end(self):
        self.process.kill()
        self.process.wait()

    def mark(self):
        self.process.stdin.write("mark\n")

    def tell(self):
        self.process.stdin.write("tell\n")
        return json.loads(self.process.stdout.readline())

    def wait_until_in_sync(self, partitions):
        end = time.monotonic() + 60
        while True:
            seen = self.tell()
            if len(seen["gap_ms"]) == partitions and seen["in_sync"] == 3 and -1 not in seen["leaders"]:
                return
            if time.monotonic() > end:
                sys.exit(f"not all replicas are in sync after 60 s: {seen}")
            time.sleep(0.1)


def try_fault(fault, victim, cluster, probe, options):
    probe.wait_until_in_sync(options.partitions)
    # Leaders go back to where they were first.
    time.sleep(options.rest)
    probe.mark()
    time.sleep(1)
    before = max(probe.tell()["gap_ms"])
    cluster.local(fault, victim)
    # Frozen: until the session has ended. Libraries have back-offs and time-outs of their own besides, and come to them twice.
    is_probe = options.client == "probe"
    time.sleep((3 if is_probe else 25) if fault == "pause" else 2 if is_probe else 5)
    seen = probe.tell()
    deadline = time.monotonic() + 30
    while is_probe and victim in seen["leaders"] and time.monotonic() < deadline:
        time.sleep(0.5)
        seen = probe.tell()
    cluster.local("resume" if fault == "pause" else "start", victim)
    return {"victim": victim, "before_ms": before, "gap_ms": max(seen["gap_ms"]), "errors": seen["errors"]}


def main():
    parser = suite_parser(__doc__)
    parser.add_argument("--client", default="probe", choices=["probe", "kafka-python", "librdkafka"])
    parser.add_argument("--faults", default="kill,stop,pause")
    parser.add_argument("--times", type=int, default=20)
    parser.add_argument("--partitions", type=int, default=12)
    parser.add_argument("--rest", type=float, default=3,
                        help="wait this many seconds between a recovery and the next fault")
    parser.add_argument("--tls", action="store_true", help="use TLS between the nodes")
    parser.add_argument("--config", action="append", default=[])
    parser.add_argument("--keep", action="store_true", help="keep the cluster's files")
    parser.add_argument("--minutes", type=float, help="count false failovers under overload for this long")
    options = parser.parse_args()
    measure(options)
    if "pause" in options.faults and options.client == "probe" and not options.minutes:
        print("\nBaseline, with Kafka's default timeouts:")
        options.faults, options.times, options.config = "pause", min(options.times, 3), options.config + KAFKA_TIMEOUTS
        measure(options)


def measure(options: argparse.Namespace) -> None:
    work = tempfile.mkdtemp(prefix="millrace-failover-")
    if options.minutes:
        overload.preload_faults(Path(work))
    cluster = Cluster(work, options)
    probe = Probe(work, cluster.bootstrap, options.client)
    try:
        if options.minutes:
            probe.wait_until_in_sync(options.partitions)
            probe.mark()
            logs = [Path(node["log_file"]) for node in cluster.nodes]
            failovers = overload.apply(Path(work), cluster.bootstrap, logs, options.minutes)
            seen = probe.tell()
            print(f"{len(failovers)} false failovers in {options.minutes:g} minutes; {seen['acks']:,} acknowledgements, "
                  f"longest gap {max(seen['gap_ms']):.0f} ms, errors {seen['errors']}")
            sys.exit("\n".join(failovers) or None)
        print("| fault | gap ms: median, max | gap ms before the fault: median | gap ms: active controller failed | errors |\n"
              "| --- | --- | --- | --- | --- |")
        for fault in options.faults.split(","):
            gaps, controllers, errors = [], [], {}
            baselines: list[float] = []
            for turn in range(options.times):
                controller, victim = cluster.controller(), cluster.nodes[turn % 3]["id"]
                seen = try_fault(fault, victim, cluster, probe, options)
                (controllers if victim == controller else gaps).append(seen["gap_ms"])
                baselines.append(seen["before_ms"])
                for code, count in seen["errors"].items():
                    errors[code] = errors.get(code, 0) + count
                print(f"{fault} {victim}{' (controller)' if victim == controller else ''}: {seen}", file=sys.stderr)
            everything = gaps + controllers
            print(f"| {fault} | {statistics.median(everything):.0f}, {max(everything):.0f} | {statistics.median(baselines):.0f} "
                  f"| {', '.join(f'{gap:.0f}' for gap in controllers)} | {errors} |", flush=True)
    finally:
        probe.end()
        cluster.run("local", "down", "--dir", cluster.folder)
        shutil.rmtree(work) if not options.keep else print(work)


if __name__ == "__main__":
    main()
