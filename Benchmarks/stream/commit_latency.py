"""Measure the latency of committed output: from a producer through WordCount to a read_committed consumer.

Each workload runs three times on one cluster: without a job, with `--interval 100` and with `--interval auto`.
"""
import json
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from Benchmarks.common.processes import BENCHMARKS, BUILT, MILLRACE, JobProcess, Node, run
from Benchmarks.common.targets import Row

RECORDS_PER_SECOND = 10_000
SECONDS = 5


@dataclass(frozen=True)
class Workload:
    line: int
    name: str
    lanes: int
    nodes: int
    target_ms: float


WORKLOADS = (Workload(1, "one lane", lanes=1, nodes=1, target_ms=5),
             Workload(2, "four lanes and a shuffle", lanes=4, nodes=1, target_ms=10),
             Workload(2, "four lanes on three nodes", lanes=4, nodes=3, target_ms=15))


@dataclass(frozen=True)
class Result:
    """Latencies in milliseconds, and CPU use in cores."""

    p50: float
    p99: float
    longest: float
    job_cores: float
    broker_cores: float

    def __str__(self) -> str:
        return (f"p50 {self.p50:.1f} ms, p99 {self.p99:.1f} ms, longest {self.longest:.1f} ms; "
                f"cores: job {self.job_cores:.2f}, brokers {self.broker_cores:.2f}")


def cpu_seconds(pids: Sequence[int]) -> float:
    stats = (Path(f"/proc/{pid}/stat").read_bytes().rsplit(b")", 1)[1].split() for pid in pids)
    return sum(int(fields[11]) + int(fields[12]) for fields in stats) / os.sysconf("SC_CLK_TCK")


@dataclass(frozen=True)
class Cluster:
    """A running cluster, and the load generator that measures it."""

    node: Node
    pids: list[int]
    generator: Path

    def create_topic(self, name: str, partitions: int) -> None:
        run(*self.node.command("topic", "create", name, "--partitions", str(partitions)))

    def apply_load(self, source: str, partitions: int, output: str, job_pids: Sequence[int]) -> Result:
        command = [str(self.generator), self.node.server, source, str(partitions), output, str(RECORDS_PER_SECOND), str(SECONDS)]
        samples, last_line = [], ""
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as generator:
            for last_line in generator.stdout or ():
                if last_line in ("start\n", "end\n"):
                    samples.append((time.monotonic(), cpu_seconds(job_pids), cpu_seconds(self.pids)))
        if generator.returncode:
            sys.exit(f"stream: the latency measurement failed; see the logs in {self.node.work}")
        seconds, job, brokers = (end - start for start, end in zip(*samples, strict=True))
        return Result(**json.loads(last_line), job_cores=job / seconds, broker_cores=brokers / seconds)

    def without_job(self, partitions: int) -> Result:
        self.create_topic("direct", partitions)
        return self.apply_load("direct", partitions, "direct", [])

    def with_job(self, lanes: int, interval: str) -> Result:
        self.create_topic("lines", lanes)
        self.create_topic("words", 1)
        first_line = self.node.work / "first-line"
        first_line.write_text("ready", encoding="ascii")
        arguments = ("--lanes", str(lanes), "--interval", interval)
        with JobProcess(BUILT / "WordCount", f"latency-{interval}", self.node, arguments) as job:
            run(*self.node.command("produce", "lines", first_line))
            job.wait_for_output("words", 1)
            result = self.apply_load("lines", lanes, "words", [job.process.pid])
        for topic in ("lines", "words"):
            run(*self.node.command("topic", "delete", topic, "--yes"))
        return result


@contextmanager
def running_cluster(nodes: int, work: Path) -> Iterator[Cluster]:
    directory, generator = work / "cluster", work / "commit_latency"
    if not generator.exists():
        run("cc", "-O2", "-o", generator, BENCHMARKS / "stream/commit_latency.c", "-lrdkafka", "-lpthread")
    description = json.loads(run(MILLRACE, "local", "up", "--dir", directory, "--nodes", str(nodes), "-o", "json"))
    try:
        pids = [node["pid"] for node in description["nodes"]]
        yield Cluster(Node(description["bootstrap"]["plaintext"], pids[0], work), pids, generator)
    finally:
        run(MILLRACE, "local", "down", "--dir", directory)
        shutil.rmtree(directory, ignore_errors=True)


def measure_workload(workload: Workload, work: Path) -> Row:
    with running_cluster(workload.nodes, work) as cluster:
        direct = cluster.without_job(workload.lanes)
        fixed = cluster.with_job(workload.lanes, "100")
        automatic = cluster.with_job(workload.lanes, "auto")
    print(f"latency, {workload.name}:\n  no job:          {direct}\n  --interval 100:  {fixed}\n"
          f"  --interval auto: {automatic}", flush=True)
    return Row(workload.line, f"Committed output, {workload.name}, p99", automatic.p99, workload.target_ms, "ms",
               f"no job: {direct.p99:.1f} ms; --interval 100: {fixed.p99:.0f} ms")


def measure(work: Path) -> list[Row]:
    return [measure_workload(workload, work) for workload in WORKLOADS]
