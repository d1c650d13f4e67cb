"""Measure the memory of many counted keys, and the CPU time to restore them, beside a C hash table.

WordCount counts distinct 12-byte keys on four lanes. A second process then restores them from the changelog and counts a
sample of the keys again, which shows that every lane has its state. All figures cover the job's whole process.
"""
import collections
import resource
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

from Benchmarks.common.processes import BENCHMARKS, BUILT, JobProcess, Node, run, running_node
from Benchmarks.common.targets import Row

KEYS = 10_000_000
LANES = 4
SAMPLE_KEYS = 1000
WORKER_LIMIT_MIB = 2048


@dataclass(frozen=True)
class Usage:
    """The resources that a process has used. Memory is in bytes."""

    cpu_seconds: float
    resident: int
    peak: int

    def __str__(self) -> str:
        return f"{self.cpu_seconds:.2f} CPU-s, {self.resident >> 20} MiB resident, peak {self.peak >> 20} MiB"


def write_output(path: Path, *command: object) -> Path:
    with path.open("wb") as file:
        subprocess.run([str(argument) for argument in command], stdout=file, check=True)
    return path


def run_baseline(program: Path, keys: int, work: Path) -> Usage:
    dump = write_output(work / "dump", program, "dump", keys)
    loaded, cpu, resident_kib, peak_kib = run(program, "load", dump).split()
    dump.unlink()
    if int(loaded) != keys:
        sys.exit(f"bench: the C table holds {loaded} keys instead of {keys}")
    return Usage(float(cpu), int(resident_kib) << 10, int(peak_kib) << 10)


def run_job(node: Node, results: int, limit_mib: int) -> Usage:
    """Run WordCount, limited as a worker limits it, until its output has this many records."""
    with JobProcess(BUILT / "WordCount", "large-state", node, ("--lanes", str(LANES))) as job:
        if limit_mib:
            resource.prlimit(job.process.pid, resource.RLIMIT_DATA, (limit_mib << 20, limit_mib << 20))
        job.wait_for_input("lines")
        job.wait_for_output("words", results)
        status = Path(f"/proc/{job.process.pid}/status").read_text(encoding="utf-8")
        resident, peak = (int(status.split(field)[1].split()[0]) << 10 for field in ("VmRSS:", "VmHWM:"))
        return Usage(job.cpu(), resident, peak)


def verify(node: Node, keys: int, repeated: int) -> None:
    command = node.command("consume", "words", "--committed", "-e", "-f", r"%v\n")
    with subprocess.Popen(command, stdout=subprocess.PIPE) as consumer:
        counts = collections.Counter(consumer.stdout or [])
    if counts != {b"1\n": keys, b"2\n": repeated}:
        sys.exit(f"bench: expected {keys} counts of 1 and {repeated} counts of 2, found {counts.most_common(3)}")


def measure(work: Path, keys: int = KEYS, limit_mib: int = WORKER_LIMIT_MIB) -> list[Row]:
    program = work / "key_table"
    run("cc", "-O2", "-o", program, BENCHMARKS / "common/key_table.c")
    baseline = run_baseline(program, keys, work)
    sample = [f"usr{100_000_000 + key}\n" for key in range(0, keys, max(keys // SAMPLE_KEYS, 1))]
    with running_node(work) as node:
        run(*node.command("topic", "create", "lines", "--partitions", str(LANES)))
        for partition in range(LANES):
            lines = write_output(work / "lines", program, "lines", keys, partition, LANES)
            run(*node.command("produce", "lines", lines, "-p", str(partition)))
        counting = run_job(node, keys, limit_mib)
        (work / "lines").write_text("".join(sample), encoding="ascii")
        run(*node.command("produce", "lines", work / "lines"))
        restoring = run_job(node, keys + len(sample), limit_mib)
        verify(node, keys, len(sample))
    print(f"{keys:,} keys\n  count:   {counting}\n  restore: {restoring}\n  C table: {baseline}", flush=True)
    millions = keys / 1e6
    return [
        Row(4, "Resident memory per 12-byte key and count", restoring.resident / keys, 64, "B",
            f"C hash table: {baseline.resident / keys:.0f} B"),
        Row(4, "Peak while counting / resident after restoring", counting.peak / restoring.resident, 1.5, "times",
            f"C hash table: {baseline.peak / baseline.resident:.2f} times"),
        Row(5, "Keys restored per CPU-second", millions / max(restoring.cpu_seconds, 0.01), 2, "million",
            f"C hash table, from a file: {millions / max(baseline.cpu_seconds, 0.01):.1f} million", at_least=True),
    ]
