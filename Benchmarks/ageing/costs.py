"""Measure ten jobs with default settings, idle and at ten records a second, on this build and on a baseline."""
import sys
import time
from collections import defaultdict
from dataclasses import dataclass
from pathlib import Path

from Benchmarks.ageing.deployment import Deployment, deployed
from Benchmarks.ageing.disk import AppendedBytes
from Benchmarks.ageing.feed import RATE
from Benchmarks.ageing.figures import CPU, MEMORY, Figures, number, print_comparison, print_figures, ratio
from Benchmarks.ageing.jobs import TEN_JOBS, topic_kind, topic_owner
from Benchmarks.ageing.usage import Processes, memory_mib
from Benchmarks.common.processes import BUILT, tree_cpu
from Benchmarks.common.targets import print_columns

SETTLE_SECONDS = 10
IDLE = "Idle"
BUSY = f"{RATE} records/s"
BYTES = "Appended (MB per node and day)"
JOB_BYTES = "The same by job, with a tenth of the shared topics"


@dataclass(frozen=True)
class Target:
    """The greatest ratio of a measure's total to the baseline's."""

    load: str
    measure: str
    ratio: float


TARGETS = (Target(IDLE, CPU, 1 / 3), Target(BUSY, CPU, 1 / 2), Target(BUSY, BYTES, 1 / 3))
IDLE_JOB_MB = 20


def daily_megabytes(topics: dict[str, float], seconds: float) -> Figures:
    kinds: dict[str, float] = defaultdict(float)
    owners: dict[str | None, float] = defaultdict(float)

    for topic, size in sorted(topics.items()):
        megabytes = size / 1e6 * 86_400 / seconds
        kinds[topic_kind(topic)] += megabytes
        owners[topic_owner(topic)] += megabytes

    return {
        BYTES: {"total": sum(kinds.values())} | {kind: size for kind, size in kinds.items() if size},
        JOB_BYTES: {f"job {job}": owners[job] + owners[None] / len(TEN_JOBS) for job in TEN_JOBS},
    }


def measure(deployment: Deployment, seconds: int) -> Figures:
    time.sleep(SETTLE_SECONDS)

    processes = Processes(deployment)
    appended = AppendedBytes(deployment)
    cpu = processes.measure(tree_cpu)
    started = time.monotonic()

    while (elapsed := time.monotonic() - started) < seconds:
        time.sleep(min(2, seconds - elapsed))
        appended.sample()

    cores = processes.cores_since(cpu, elapsed)
    deployment.require_no_failures()

    return {
        CPU: {"total": cores["nodes"] + cores["worker and jobs"]} | cores,
        MEMORY: processes.measure(memory_mib),
        **daily_megabytes(appended.per_node(), elapsed),
    }


def measure_build(build: Path, seconds: int) -> dict[str, Figures]:
    print(f"ageing: measuring the costs of {build}", file=sys.stderr)

    with deployed(build) as deployment:
        for job in TEN_JOBS:
            deployment.submit(job)
        deployment.wait_for_batches()

        idle = measure(deployment, seconds)
        with deployment.feed.flowing():
            return {IDLE: idle, BUSY: measure(deployment, seconds)}


def print_targets(current: dict[str, Figures], baseline: dict[str, Figures] | None) -> None:
    largest = max(current[IDLE][JOB_BYTES].values())
    status = "met" if largest < IDLE_JOB_MB else "MISSED"
    table = [["Load", "Measure", "Result", "Target", "Status"],
             [IDLE, "MB per node and day of the largest job", number(largest), f"under {IDLE_JOB_MB}", status]]

    if baseline:
        for target in TARGETS:
            result = ratio(baseline[target.load][target.measure]["total"], current[target.load][target.measure]["total"])
            status = "met" if result <= target.ratio else "MISSED"
            table.append([target.load, target.measure, f"{result:.3f} of the baseline", f"at most {target.ratio:.3f}", status])

    print()
    print_columns(table)


def report(seconds: int, baseline_build: Path | None) -> None:
    current = measure_build(BUILT, seconds)
    baseline = measure_build(baseline_build, seconds) if baseline_build else None

    for load, figures in current.items():
        print(f"\n{load}: ten jobs for {seconds} s")
        if baseline:
            print_comparison(["Baseline", "This build"], baseline[load], figures)
        else:
            print_figures(figures)

    print_targets(current, baseline)
