"""Measures what syncing costs with many partitions, on a slow disk and on a saturated one.

slow        The median from producer to consumer at 1,000 records/s on 200 partitions, if each sync takes 20 ms longer.
request     The syncs for one Produce request with 96 partitions.
commit      The syncs on the busiest node for one commit of a PySpark word count, back to back and every 300 ms.
throughput  Records of 1 KiB from librdkafka for a minute, on 1 and on 200 partitions. The baseline is a C loop that appends
            the same bytes to one file, and syncs after each MB.
"""
import json
import os
import re
import subprocess
import tempfile
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from itertools import product
from pathlib import Path
from typing import Any

from harness import FAULTS_SOURCE
from kafka import KafkaProducer

from Benchmarks.broker.page_cache import touch_memory
from Benchmarks.common.arguments import suite_parser
from Benchmarks.common.paired import PAIRS, Spread, in_turn
from Benchmarks.common.processes import BENCHMARKS, MILLRACE

BLOCK_BYTES = 1_000_000
SYNC_MS = 20
SPARK_CLIENT = BENCHMARKS.parent / ".venv/spark/bin/python"
# The wanted medians in ms, by the number of nodes.
SLOW_TARGETS = {1: 45, 3: 65}


def output(*command: object, env: dict[str, str] | None = None) -> str:
    words = [str(word) for word in command]
    return subprocess.run(words, check=True, stdout=subprocess.PIPE, text=True, timeout=600, env=os.environ | (env or {})).stdout


@contextmanager
def cluster(work: Path, nodes: int, *flags: str, env: dict[str, str] | None = None) -> Iterator[str]:
    """Yields the address of a new cluster."""
    local = ["--dir", work / "cluster"]
    description = json.loads(output(MILLRACE, "local", "up", *local, "--nodes", nodes, *flags, "-o", "json", env=env))
    try:
        yield description["bootstrap"]["plaintext"]
    finally:
        output(MILLRACE, "local", "down", "--delete", *local)
        os.sync()


def load(work: Path, address: str, arguments: str) -> dict[str, Any]:
    report: dict[str, Any] = json.loads(output(work / "kload", *arguments.split(), "-b", address, "-t", "load", "-s", 1024))
    return report


def slow_median(work: Path, nodes: int, nagle: bool) -> float:
    faults = work / "faults"
    with cluster(work, nodes, env={"LD_PRELOAD": str(work / "faults.so"), "FAULTS": str(faults)}) as address:
        output(work / "kload", "topic", "-P", 200, "--rf", nodes, "-b", address, "-t", "load")
        faults.write_text(f"fdatasync {work}/ delay {SYNC_MS}\n")
        arguments = f"e2e -P 200 --rf {nodes} -r 1000 -d 10 -l 0 -X socket.nagle.disable={str(not nagle).lower()}"
        median = float(load(work, address, arguments)["lat_ms"]["p50"])
        faults.unlink()
    return median


def sync_counts(work: Path) -> list[int]:
    """The number of syncs so far, for each node of the cluster."""
    counts = []
    for node in json.loads(output(MILLRACE, "local", "status", "--dir", work / "cluster", "-o", "json"))["nodes"]:
        address = re.findall(r"millrace.http.listener=(.+)", Path(node["config_file"]).read_text())[-1]
        with urllib.request.urlopen(f"http://{address}/metrics") as page:
            counts.append(int(re.findall(r"millrace_storage_flush_seconds_count (\d+)", page.read().decode())[0]))
    return counts


def syncs_per_commit(work: Path, nodes: int, interval_ms: int) -> float:
    with cluster(work, nodes) as address:
        producer = KafkaProducer(bootstrap_servers=address)
        for index in range(10_000):
            producer.send("lines", b"word%d" % (index % 7))
        producer.close()

        command = [MILLRACE, "spark", "submit", "--python", SPARK_CLIENT, "-b", address, BENCHMARKS / "flush/commit_program.py",
                   work / "cluster/checkpoint", f"{interval_ms} milliseconds", 20 if interval_ms else 300]
        environment = os.environ | {"MILLRACE_STATE_DIR": str(work / "cluster/state")}
        with subprocess.Popen(list(map(str, command)), stdout=subprocess.PIPE, text=True, env=environment) as program:
            (first, before), (last, after) = ((int(line), sync_counts(work)) for line in program.stdout or ())
    return max(end - start for start, end in zip(before, after, strict=True)) / (last - first)


def syncs_per_request(work: Path) -> float:
    with cluster(work, 1, "--config", "num.partitions=96") as address:
        producer = KafkaProducer(bootstrap_servers=address, linger_ms=10_000)
        counts = []
        for _ in range(2):
            for partition in range(96):
                producer.send("load", bytes(1024), partition=partition)
            producer.flush()
            counts += sync_counts(work)
        producer.close()
    return counts[1] - counts[0]


def throughput(work: Path, partitions: int, seconds: int, megabytes: int, repetition: int) -> list[float]:
    """MB/s of Millrace and of the C loop. Each writes until the time or the size is reached."""
    def ours() -> float:
        with cluster(work, 1) as address:
            return float(load(work, address, f"produce -P {partitions} -d {seconds} -m {megabytes}")["mb_s"])

    def baseline() -> float:
        rate = float(output(work / "write_sync", work / "baseline", BLOCK_BYTES, megabytes, seconds))
        (work / "baseline").unlink()
        os.sync()
        return rate

    rates = {}
    for system in in_turn([ours, baseline], repetition):
        with touch_memory(2_000):
            rates[system] = system()
    return [rates[ours], rates[baseline]]


def build(work: Path) -> None:
    cc = partial(output, "cc", "-O2", *["-msse4.2"] * (os.uname().machine == "x86_64"))
    cc("-o", work / "kload", BENCHMARKS / "common/kload.c", "-lrdkafka", "-lssl", "-lcrypto", "-lpthread")
    cc("-o", work / "write_sync", BENCHMARKS / "flush/write_sync.c")
    cc("-shared", "-fPIC", "-o", work / "faults.so", FAULTS_SOURCE)


def main() -> None:
    parser = suite_parser(__doc__)
    parser.add_argument("--reps", type=int, default=PAIRS, help="repetitions; the table shows medians and ranges")
    parser.add_argument("--only", default="slow,request,commit,throughput", metavar="NAME,...", help="run only these workloads")
    parser.add_argument("--seconds", type=int, default=60, help="the duration of a throughput run")
    parser.add_argument("--mb", type=int, default=30_000, help="the most megabytes that a throughput run writes")
    options = parser.parse_args()
    repetitions = range(options.reps)

    def row(*cells: object) -> None:
        print("| " + " | ".join(map(str, cells)) + " |", flush=True)

    with tempfile.TemporaryDirectory(prefix="millrace-flush-") as directory:
        work = Path(directory)
        build(work)
        row("Workload", "Millrace", "C loop", "Ratio", "Target")
        row(*["---"] * 5)
        for nodes, target in SLOW_TARGETS.items() if "slow" in options.only else ():
            for nagle in (False, True):
                medians = Spread.of([slow_median(work, nodes, nagle) for _ in repetitions])
                row(f"slow, nodes: {nodes}, {'with' if nagle else 'without'} Nagle, ms", medians, "", "", target)
        if "request" in options.only:
            row("request, syncs", Spread.of([syncs_per_request(work) for _ in repetitions]), "", "", 2)
        for nodes, interval_ms in product((1, 3), (0, 300)) if "commit" in options.only else ():
            syncs = Spread.of([syncs_per_commit(work, nodes, interval_ms) for _ in repetitions])
            row(f"commit, nodes: {nodes}, interval: {interval_ms} ms, syncs", syncs, "", "", 4)
        for partitions in (1, 200) if "throughput" in options.only else ():
            pairs = [throughput(work, partitions, options.seconds, options.mb, repetition) for repetition in repetitions]
            ours, baseline = zip(*pairs, strict=True)
            row(f"throughput, partitions: {partitions}, MB/s", Spread.of(ours), Spread.of(baseline),
                Spread.of_ratios(ours, baseline), 0.8)


if __name__ == "__main__":
    main()
