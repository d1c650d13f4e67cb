"""Compare Millrace with a minimal Kafka broker in C, alternating between them for each workload.

The baseline, "null-write", is nullbroker.c: one thread that checks CRCs and appends to a file. It syncs before
it responds, as Millrace does by default; in the workloads `*-unsynced`, neither does. It uses libssl for the TLS
workloads and never replicates. The load generator is common/kload.c. It uses librdkafka for
p1k, c1k, lat* and e2e5k, and pre-encoded batches for the other workloads.

Absolute times vary on a shared machine, so each ratio is the median of paired runs, with its range. CPU is server CPU,
summed over all threads and nodes.

`half-peak` first measures Millrace's throughput with raw1k, then offers half of it on a fixed schedule for 30 s. Both servers
roll and sync segments of 1 GiB meanwhile, so the disk needs room for all records. Latency runs from a request's
scheduled time to its acknowledgement.
`half-e2e` adds a consumer, which the C server cannot serve, and measures until the consumer has the batch. Its peak is
measured with the consumer, so its rate is lower.
"""
import argparse
import json
import os
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from harness.ports import free_port
from harness.waiting import wait_until

from Benchmarks.broker import instructions
from Benchmarks.broker.page_cache import touch_memory
from Benchmarks.common import targets
from Benchmarks.common.arguments import suite_parser
from Benchmarks.common.paired import PAIRS, Spread, in_turn
from Benchmarks.common.processes import BENCHMARKS, MILLRACE

OURS, BASELINE, OTHER_BUILD = "millrace", "null-write", "beside"
HALF_PEAK_SECONDS = 30
# One partition, because the C server appends to one file.
PACED = "paced -P 1 -s 1024 -R 64"
CPU = "server_cpu_us_per_rec"

Report = dict[str, Any]


@dataclass(frozen=True)
class Workload:
    description: str
    arguments: str  # For kload.
    target: float | None = None  # The limit of CPU per record, relative to the C server.
    has_baseline: bool = True
    nodes: int = 1
    tls: bool = False
    syncs: bool = True
    latency_target: float | None = None  # The limit of the p99, relative to the C server.
    peak: str | None = None  # Arguments for kload. The workload runs at half of the rate that they reach.

    @property
    def setup(self) -> tuple[int, bool, bool]:
        return self.nodes, self.tls, self.syncs


P1K = "produce -P 1 -s 1024 -m {mb} -d 20"
RAW1K = "raw -P 2 -s 1024 -m {mb} -d 15 -c 2 -F 4 -R 64"
TINY = "raw -P 8 -s 100 -d 5 -c 64 -F 1 -R 1"
WORKLOADS = {
    "p1k": Workload("librdkafka, 1 KiB records", P1K, 1.2),
    "raw1k": Workload("batches of 64 records of 1 KiB", RAW1K, 1.2),
    "raw100": Workload("batches of 500 records of 100 B", "raw -P 2 -s 100 -m {mb_third} -d 15 -c 2 -F 4 -R 500", 1.2),
    "tiny": Workload("one-record requests, 64 connections", TINY, 1.3),
    "tiny1": Workload("one-record requests, one connection", "raw -P 8 -s 100 -d 3 -c 1 -F 1 -R 1"),
    "c1k": Workload("librdkafka consumes the records of p1k", "consume -s 1024 -d 20", has_baseline=False),
    "lat2k": Workload("2,000 records/s", "produce -P 1 -s 1024 -r 2000 -d 6 -l 0"),
    "lat5k": Workload("5,000 records/s", "produce -P 1 -s 1024 -r 5000 -d 6 -l 0"),
    "lat5k-p200": Workload("5,000 records/s on 200 partitions", "produce -P 200 -s 1024 -r 5000 -d 15 -l 0", latency_target=1.5),
    "e2e5k": Workload("5,000 records/s, end to end", "e2e -P 1 -s 1024 -r 5000 -d 8 -l 0", has_baseline=False),
    "p1k-rf3": Workload("p1k with three replicas, all nodes", P1K, 4, nodes=3),
    "p1k-tls": Workload("p1k over TLS", P1K, 1.3, tls=True),
    "raw1k-tls": Workload("raw1k over TLS", RAW1K, 1.3, tls=True),
    "tiny-tls": Workload("tiny over TLS", TINY, 1.3, tls=True),
    "half-peak": Workload("acknowledgements at half of raw1k's throughput", f"{PACED} -d {HALF_PEAK_SECONDS} --no-consumer",
                          latency_target=2, peak=RAW1K),
    # The peak is measured with 400,000 records that are all due within 10 ms.
    "half-e2e": Workload("end to end at half of the throughput with a consumer", f"{PACED} -d {HALF_PEAK_SECONDS}",
                         has_baseline=False, peak=f"{PACED} -d 0.01 -r 40000000"),
}
WORKLOADS |= {f"{name}-unsynced": replace(WORKLOADS[name], description=f"{name} without syncs", syncs=False)
              for name in ("p1k", "raw100", "tiny", "e2e5k", "p1k-rf3", "p1k-tls")}
COUNTED = ("p1k", "raw1k", "raw100", "tiny")
DEFAULT_WORKLOADS = [name for name in WORKLOADS if name not in ("lat2k", "lat5k")]


def build(work: Path) -> None:
    flags = ["-msse4.2"] if os.uname().machine == "x86_64" else []
    for directory, name, libraries in (("common", "kload", ["-lrdkafka"]), ("broker", "nullbroker", [])):
        source = BENCHMARKS / directory / f"{name}.c"
        subprocess.run(["cc", "-O2", *flags, "-o", str(work / name), str(source), *libraries, "-lssl", "-lcrypto", "-lpthread"],
                       check=True)


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


class Millrace:
    def __init__(self, work: Path, nodes: int = 1, tls: bool = False, program: str | Path = MILLRACE,
                 name: str = OURS, syncs: bool = True) -> None:
        self.directory, self.nodes, self.program, self.name = Path(tempfile.mkdtemp(dir=work)) / "cluster", nodes, program, name
        self.syncs = syncs
        setting = f"log.flush.interval.messages={1 if syncs else 2**63 - 1}"
        cluster = json.loads(self.local("up", "-o", "json", "--nodes", str(nodes), "--config", setting, *["--tls"] * tls))
        self.bootstrap: str = cluster["bootstrap"]["tls" if tls else "plaintext"]
        self.pids: list[int] = [node["pid"] for node in cluster["nodes"]]
        self.settings = ["-X", "security.protocol=ssl", "-X", f"ssl.ca.location={cluster['ca']}"] if tls else []

    def local(self, *arguments: str) -> str:
        command = [self.program, "local", *arguments, "--dir", str(self.directory)]
        return subprocess.run(command, check=True, capture_output=True, text=True).stdout

    def discard(self, topic: str) -> None:
        """Free the disk and the page cache for the next server. Nothing reads the topic afterwards."""
        for segment in self.directory.glob(f"node-*/data/{topic}-[0-9]*/*.log"):
            os.truncate(segment, 0)

    def resident_mib(self) -> float:
        lines = [line for pid in self.pids for line in Path(f"/proc/{pid}/status").read_text().splitlines()]
        return sum(int(line.split()[1]) for line in lines if line.startswith("VmRSS:")) / 1024

    def stop(self) -> None:
        self.local("down")
        shutil.rmtree(self.directory.parent)


class NullWrite:
    """The C server. It syncs, and uses TLS with the same certificate, if `peer` does."""

    def __init__(self, work: Path, peer: Millrace) -> None:
        port = free_port()
        self.name, self.nodes, self.file, self.settings = BASELINE, 1, work / "null.log", peer.settings
        identity = [str(peer.directory / f"node-1/node.{kind}") for kind in ("crt", "key") if peer.settings]
        self.process = subprocess.Popen([str(work / "nullbroker"), str(port), str(self.file), *identity],
                                        stderr=subprocess.DEVNULL, env=os.environ | ({"SYNC": "1"} if peer.syncs else {}))
        wait_until(f"the C server listens on port {port}", lambda: is_listening(port), 5)
        self.bootstrap, self.pids = f"127.0.0.1:{port}", [self.process.pid]

    def stop(self) -> None:
        self.process.terminate()
        self.process.wait()
        self.discard("")
        self.file.unlink()

    def discard(self, topic: str) -> None:
        for segment in self.file.parent.glob(f"{self.file.name}.*"):
            segment.unlink()


Server = Millrace | NullWrite


class Session:
    """Runs workloads and collects kload's reports."""

    def __init__(self, work: Path, mb: int, other_build: str | None) -> None:
        self.work, self.mb, self.other_build = work, mb, other_build
        self.reports: dict[tuple[str, str], list[Report]] = {}
        self.idle_mib: list[float] = []
        self.loaded_mib: list[float] = []
        self.has_failed = False

    def sized(self, arguments: str) -> str:
        return arguments.format(mb=self.mb, mb_third=self.mb // 3)

    def load(self, server: Server, arguments: str, topic: str, touched_mb: int) -> Report | None:
        os.sync()
        command = [str(self.work / "kload"), *self.sized(arguments).split(), "-b",
                   server.bootstrap, "-t", topic, "--server-pid", ",".join(map(str, server.pids)), "--rf", str(server.nodes),
                   "--label", topic, *server.settings]
        with touch_memory(touched_mb * server.nodes):
            done = subprocess.run(command, capture_output=True, text=True, timeout=120)
        report: Report | None = None if done.returncode else json.loads(done.stdout)
        if report is None or report["errors"]:
            print(f"{server.name} {topic}: kload failed: {done.stderr[-300:]}", file=sys.stderr)
            self.has_failed = True
            return None
        return report

    def compare(self, name: str, workload: Workload, ours: Millrace, servers: Sequence[Server]) -> None:
        arguments, touched_mb = workload.arguments, 2 * self.mb
        if workload.peak:
            peak = self.load(ours, workload.peak, f"{name}-peak", touched_mb)
            if peak is None:
                return
            arguments += f" -r {peak['rec_s'] // 2}"
            touched_mb += int(peak["mb_s"] / 2 * HALF_PEAK_SECONDS)
        for server in servers:
            if server.name == BASELINE and not workload.has_baseline:
                continue
            if report := self.load(server, arguments, "p1k" if name == "c1k" else name, touched_mb):
                self.reports.setdefault((name, server.name), []).append(report)
            if workload.peak:
                server.discard(name)

    def repeat(self, workloads: dict[str, Workload], repetition: int) -> None:
        """Run each workload once on new servers. Every other repetition reverses the order of the servers."""
        for nodes, tls, syncs in dict.fromkeys(workload.setup for workload in workloads.values()):
            with ExitStack() as stack:
                ours = Millrace(self.work, nodes, tls, syncs=syncs)
                stack.callback(ours.stop)
                servers: list[Server] = [NullWrite(self.work, ours), ours]
                stack.callback(servers[0].stop)
                if self.other_build:
                    servers.append(Millrace(self.work, nodes, tls, self.other_build, OTHER_BUILD, syncs))
                    stack.callback(servers[-1].stop)
                time.sleep(0.5)
                idle_mib = ours.resident_mib()
                for name, workload in workloads.items():
                    if workload.setup == (nodes, tls, syncs):
                        self.compare(name, workload, ours, in_turn(servers, repetition))
                if (nodes, tls, syncs) == (1, False, True):
                    self.idle_mib.append(idle_mib)
                    self.loaded_mib.append(ours.resident_mib())

    def values(self, name: str, server: str, key: str) -> list[float]:
        """A field of the report, or a latency percentile, in each repetition."""
        found = [report.get(key, report.get("lat_ms", {}).get(key)) for report in self.reports.get((name, server), [])]
        return [float(value) for value in found if value is not None]

    def median(self, name: str, server: str, key: str) -> float | None:
        values = self.values(name, server, key)
        return statistics.median(values) if values else None

    def ratio(self, name: str, other: str, key: str) -> Spread | None:
        """Millrace's figure relative to another server's, unless a run of either one has failed."""
        values, baselines = self.values(name, OURS, key), self.values(name, other, key)
        return Spread.of_ratios(values, baselines) if values and len(values) == len(baselines) and all(baselines) else None


def startup_ms(work: Path) -> float:
    """The median time from the start of a formatted node to its first ApiVersions response."""
    node = Millrace(work)
    request = bytes.fromhex("00000010" "0012" "0000" "00000001" "0006") + b"bench!"
    port, times = int(node.bootstrap.rsplit(":", 1)[1]), []
    try:
        for _ in range(5):
            node.local("stop")
            begin = time.monotonic()
            with subprocess.Popen([MILLRACE, "local", "start", "--dir", str(node.directory)], stdout=subprocess.DEVNULL,
                                  stderr=subprocess.DEVNULL):
                wait_until("the node responds", lambda: responds(port, request), 30, interval=0.001)
                times.append((time.monotonic() - begin) * 1000)
    finally:
        node.stop()
    return statistics.median(times)


def responds(port: int, request: bytes) -> bool:
    try:
        with socket.create_connection(("127.0.0.1", port), 1) as connection:
            connection.sendall(request)
            return len(connection.recv(4)) == 4
    except OSError:
        return False


def show(value: float | None, digits: int = 2) -> str:
    return "–" if value is None else f"{value:,.{digits}f}"


def print_table(header: list[str], rows: list[list[str]]) -> None:
    widths = [max(map(len, column)) for column in zip(header, *rows, strict=True)]
    print()
    for cells in (header, ["-" * width for width in widths], *rows):
        print("| " + " | ".join(cell.ljust(width) for cell, width in zip(cells, widths, strict=True)) + " |")


def print_details(session: Session, names: list[str], other: str) -> None:
    def pair(name: str, key: str, digits: int) -> str:
        return f"{show(session.median(name, OURS, key), digits)} ({show(session.median(name, other, key), digits)})"

    rows = [[name, pair(name, "mb_s", 0), pair(name, "rec_s", 0), pair(name, CPU, 3),
             str(session.ratio(name, other, CPU) or "–"), pair(name, "p50", 2), pair(name, "p99", 2),
             pair(name, "p9999", 2)] for name in names]
    title = "Workload: this build (other build)" if other == OTHER_BUILD else "Workload: Millrace (C server)"
    print_table([title, "MB/s", "Records/s", "CPU µs/record", "CPU ratio", "p50 ms", "p99 ms", "p99.99 ms"], rows)


def print_targets(session: Session, workloads: dict[str, Workload]) -> None:
    rows = []
    for name, workload in workloads.items():
        key, unit, target = ("p99", "ms", workload.latency_target) if workload.latency_target else (CPU, "µs", workload.target)
        if target:
            result = session.ratio(name, BASELINE, key)
            ours, baseline = (f"{show(session.median(name, server, key), 3)} {unit}" for server in (OURS, BASELINE))
            status = "FAILED" if result is None else "met" if result.median <= target else "MISSED"
            rows.append([name, workload.description, ours, baseline, str(result or "–"), f"{target:g}", status])
    if rows:
        print_table(["Workload", "Description", "CPU per record, or p99", "C server", "Ratio", "Target", "Status"], rows)


def parse_options() -> tuple[argparse.Namespace, dict[str, Workload]]:
    listing = "\n".join(f"  {name:<17} {workload.description}" for name, workload in WORKLOADS.items())
    parser = suite_parser(__doc__, epilog=f"workloads:\n{listing}")
    parser.add_argument("--reps", type=int, default=PAIRS, help="repeat each workload this many times")
    parser.add_argument("--only", "--cells", metavar="NAME,...", help="run only these workloads")
    parser.add_argument("--nodes", type=int, default=1, help="run every workload with this many nodes and replicas")
    parser.add_argument("--tls", action="store_true", help="run every workload over TLS")
    parser.add_argument("--mb", type=int, default=400, help="produce this many MB in p1k and raw1k, and a third in raw100")
    parser.add_argument("--json", metavar="FILE", help="write all of kload's reports to this file")
    parser.add_argument("--baseline", "--beside", metavar="PROGRAM", help="also run the workloads on this build of millrace")
    parser.add_argument("--instructions", type=Path, metavar="DIR",
                        help=f"count the instructions of {', '.join(COUNTED)} instead, beside the millrace in DIR")
    options = parser.parse_args()
    if min(options.reps, options.nodes) < 1 or options.mb < 3:
        parser.error("--reps and --nodes must be at least 1, and --mb at least 3")
    is_overridden = options.nodes > 1 or options.tls
    defaults = [name for name in DEFAULT_WORKLOADS if not is_overridden or "-" not in name]
    names = options.only.split(",") if options.only else defaults
    for index, name in enumerate(names):
        if name not in WORKLOADS:
            parser.error(f"unknown workload {name}; choose from {', '.join(WORKLOADS)}")
        if name == "c1k" and "p1k" not in names[:index]:
            parser.error("c1k consumes the records of p1k; list p1k before it")
    return options, {name: overridden(WORKLOADS[name], options.nodes, options.tls) for name in names}


def overridden(workload: Workload, nodes: int, tls: bool) -> Workload:
    """Apply --nodes and --tls. The result has a target only if it is one of WORKLOADS."""
    changed = replace(workload, nodes=max(workload.nodes, nodes), tls=workload.tls or tls, target=None, latency_target=None)
    known = [other for other in WORKLOADS.values() if (other.arguments, other.setup) == (changed.arguments, changed.setup)]
    return known[0] if known else changed


def main() -> int:
    options, workloads = parse_options()
    with tempfile.TemporaryDirectory(prefix="millrace-bench-") as directory:
        session = Session(Path(directory), options.mb, options.baseline)
        build(session.work)
        if options.instructions:
            # With a long linger, the size of librdkafka's batches does not depend on the server's speed.
            loads = {name: session.sized(WORKLOADS[name].arguments) + " -l 1000" for name in COUNTED}
            targets.print_table(instructions.measure(loads, options.mb, options.instructions.absolute(), session.work))
            return 0
        startup = startup_ms(session.work)
        for repetition in range(options.reps):
            print(f"repetition {repetition + 1} of {options.reps}", file=sys.stderr)
            session.repeat(workloads, repetition)
    print_details(session, list(workloads), BASELINE)
    if options.baseline:
        print_details(session, list(workloads), OTHER_BUILD)
    print(f"\nStartup to first response: {startup:.0f} ms.")
    if session.idle_mib:
        print(f"Resident memory: {max(session.idle_mib):.0f} MiB idle, {max(session.loaded_mib):.0f} MiB after load.")
    print_targets(session, workloads)
    if options.json:
        Path(options.json).write_text(json.dumps({" ".join(key): value for key, value in session.reports.items()}, indent=1))
    return int(session.has_failed)


if __name__ == "__main__":
    sys.exit(main())
