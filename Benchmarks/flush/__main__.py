"""Measures flush.messages=1 on one node and on three, compared with a C program that writes and syncs.

Latency: produce to consume, 5,000 records of 1 KiB per second, acks=all. The baseline appends and syncs
1 KiB at a time for as long.
Throughput: batches of 1 MB with four requests in flight, acks=all. The baseline appends and syncs
1 MB at a time, with one process per replica on the same disk.
"""

import json
import os
import subprocess
import tempfile
import time
from typing import Any

from Benchmarks.common.arguments import suite_parser
from Benchmarks.common.paired import PAIRS, Spread
from Benchmarks.common.processes import BENCHMARKS, MILLRACE

RECORD_BYTES, BATCH_RECORDS = 1024, 960
LATENCY_SECONDS, LATENCY_MEGABYTES = 6, 64
# A disk can stay busy with the blocks of deleted files, which would delay only the first system's syncs.
SETTLING_SECONDS = 2


def output(*command: object) -> str:
    words = [str(word) for word in command]
    return subprocess.run(words, check=True, stdout=subprocess.PIPE, text=True, timeout=300).stdout


def prepare(work: str, megabytes: int) -> None:
    """Touches free memory once: on a virtual machine the first touch costs more than the write."""
    with open(f"{work}/touched", "wb") as file:
        file.writelines(bytes(1 << 20) for _ in range(megabytes))
    os.remove(f"{work}/touched")
    os.sync()


def baseline(work: str, writers: int, size: int, count: int) -> tuple[float, float, float]:
    """Returns the slowest writer's MB/s, and its p50 and p99 in milliseconds per block."""
    paths = [f"{work}/baseline-{number}" for number in range(writers)]
    processes = [
        subprocess.Popen([f"{work}/write_sync", path, str(size), str(count)], stdout=subprocess.PIPE)
        for path in paths
    ]
    results = [[float(word) for word in process.communicate()[0].split()] for process in processes]
    for path in paths:
        os.remove(path)
    seconds, p50, p99 = max(results)
    return size * count / 1e6 / seconds, p50, p99


def measure(work: str, nodes: int, megabytes: int) -> list[float]:
    directory = f"{work}/cluster"
    local = ["--dir", directory]
    setting = ["--config", "log.flush.interval.messages=1"]
    cluster = json.loads(output(MILLRACE, "local", "up", *local, "--nodes", nodes, *setting, "-o", "json"))

    def load(*arguments: object) -> Any:
        target = ["-b", cluster["bootstrap"]["plaintext"], "--rf", nodes, "-P", 1, "-s", RECORD_BYTES]
        return json.loads(output(f"{work}/kload", *arguments, *target))

    try:
        prepare(work, LATENCY_MEGABYTES * nodes)
        time.sleep(SETTLING_SECONDS)
        latency = load("e2e", "-t", "latency", "-r", 5000, "-d", LATENCY_SECONDS, "-l", 0)["lat_ms"]
        _, usual_ms, _ = baseline(work, nodes, RECORD_BYTES, 200)
        _, sync_p50, sync_p99 = baseline(work, nodes, RECORD_BYTES, max(200, int(1000 * LATENCY_SECONDS / usual_ms)))
        prepare(work, 2 * megabytes * nodes)
        rate = load("raw", "-t", "bulk", "-m", megabytes, "-d", 20, "-c", 1, "-F", 4, "-R", BATCH_RECORDS)["mb_s"]
    finally:
        output(MILLRACE, "local", "down", "--delete", *local)
    prepare(work, 2 * megabytes * nodes)
    baseline_rate = baseline(work, nodes, RECORD_BYTES * BATCH_RECORDS, megabytes)[0]
    return [latency["p50"], latency["p99"], sync_p50, sync_p99, rate, baseline_rate]


def main() -> None:
    parser = suite_parser(__doc__)
    parser.add_argument("--reps", type=int, default=PAIRS, help="repetitions; the table shows medians and ranges")
    parser.add_argument("--mb", type=int, default=400, help="megabytes per throughput run")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="millrace-flush-") as work:
        flags = ["-O2", "-msse4.2"] if os.uname().machine == "x86_64" else ["-O2"]
        libraries = ["-lrdkafka", "-lssl", "-lcrypto", "-lpthread"]
        output("cc", *flags, "-o", f"{work}/kload", f"{BENCHMARKS}/common/kload.c", *libraries)
        output("cc", *flags, "-o", f"{work}/write_sync", f"{BENCHMARKS}/flush/write_sync.c")
        print("| Nodes | End-to-end p50, ms | p99 | One sync in C, p50 | p99 | MB/s | Relative to C |")
        print("| --- | --- | --- | --- | --- | --- | --- |")
        for nodes in (1, 3):
            *figures, baseline_rates = zip(*(measure(work, nodes, options.mb) for _ in range(options.reps)), strict=True)
            cells = [nodes, *map(Spread.of, figures), Spread.of_ratios(figures[-1], baseline_rates)]
            print("| " + " | ".join(map(str, cells)) + " |")


if __name__ == "__main__":
    main()
