"""Compare the second and the last fifth of a long run with shortened retention times."""
import random
import statistics
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing

from Benchmarks.ageing.charts import ChartHistory
from Benchmarks.ageing.deployment import Deployment, deployed
from Benchmarks.ageing.disk import OWN_DATA, file_sizes
from Benchmarks.ageing.figures import CPU, MEMORY, Figures, print_comparison
from Benchmarks.ageing.jobs import LAKE_JOBS, TEN_JOBS
from Benchmarks.ageing.machine import MACHINE, fixed_work_milliseconds
from Benchmarks.ageing.results import Results
from Benchmarks.ageing.retention import Retention
from Benchmarks.ageing.usage import Processes, commit_milliseconds, memory_mib, open_files
from Benchmarks.common.processes import BUILT, tree_cpu

GREATEST_RATIO = 1.2
SINK_INTERVAL_MS = 5000  # At the default of a minute, a fifth of the run has only six commits to time.
COMMIT = "Commit time (ms per batch)"
RESTART = "Restart time (s)"


def summarize(samples: Sequence[dict[str, float]], average: Callable[[list[float]], float]) -> dict[str, float]:
    subjects = dict.fromkeys(subject for sample in samples for subject in sample)
    return {subject: average([sample.get(subject, 0) for sample in samples]) for subject in subjects}


def interquartile_mean(values: list[float]) -> float:
    """PySpark jobs report whole milliseconds, so a median of about 15 would move in steps of 7%."""
    quarter = len(values) // 4
    return statistics.fmean(sorted(values)[quarter:len(values) - quarter])


class Run:
    """The steps of a run whose jobs are receiving records."""

    def __init__(self, deployment: Deployment, retention: Retention, results: Results) -> None:
        self.deployment = deployment
        self.retention = retention
        self.results = results
        self.charts = ChartHistory(deployment, retention.keep)

    def age(self, seconds: float) -> None:
        print(f"ageing: running for {seconds:.0f} s", file=sys.stderr)
        for _ in self._ticks(seconds):
            pass

    def measure(self, seconds: float) -> Figures:
        print(f"ageing: measuring for {seconds:.0f} s", file=sys.stderr)
        processes = Processes(self.deployment)
        cpu = processes.measure(tree_cpu)
        started = time.monotonic()

        samples = [self._sample(processes) for _ in self._ticks(seconds)]

        figures = {CPU: processes.cores_since(cpu, time.monotonic() - started)}
        for measure in samples[0]:
            values = [sample[measure] for sample in samples]
            figures[measure] = summarize(values, interquartile_mean if measure in (COMMIT, MACHINE) else statistics.fmean)
        return figures

    def time_restarts(self, count: int) -> Figures:
        print("ageing: restarting the nodes and the worker", file=sys.stderr)
        samples = []
        for _ in range(count):
            samples.append(self.deployment.restart())
            self.results.consume()

        return {RESTART: summarize(samples, statistics.median)}

    def _ticks(self, seconds: float) -> Iterator[None]:
        """Yield at random intervals, which cannot stay in phase with a periodic cleanup."""
        end = time.monotonic() + seconds
        self.retention.shorten_topics(self.deployment.cluster.admin)

        while (remaining := end - time.monotonic()) > 0:
            time.sleep(min(random.uniform(1, 5), remaining))
            self.results.consume()
            self.charts.expire()
            yield

        self.deployment.require_no_failures()

    def _sample(self, processes: Processes) -> Figures:
        commits = commit_milliseconds(self.deployment)  # First, because the other measurements can delay a batch.
        sizes = file_sizes(self.deployment)

        return {
            MEMORY: processes.measure(memory_mib),
            "Open files": processes.measure(open_files),
            "Disk use (kB)": {kind: sum(each) / 1000 for kind, each in sizes.items()},
            "Files": {kind: len(each) for kind, each in sizes.items()},
            COMMIT: commits,
            MACHINE: fixed_work_milliseconds(),
        }


def start_jobs(deployment: Deployment, retention: Retention) -> None:
    retention.create_delta_table(deployment.outputs / "delta")

    for job in TEN_JOBS + LAKE_JOBS:
        options = retention.iceberg_options() if job == "iceberg" else []
        flags = ["--interval", str(SINK_INTERVAL_MS)] if job in ("parquet", *LAKE_JOBS) else []
        deployment.submit(job, *options, flags=flags)

    deployment.wait_for_batches()


def verdict(subject: str, ratio: float) -> str:
    if subject.startswith((OWN_DATA, "machine")):
        return ""

    return "GREW" if ratio > GREATEST_RATIO else "steady"


def report(minutes: int, restarts: int, settings: Sequence[str]) -> None:
    fifth = minutes * 60 / 5
    retention = Retention.of_run(minutes * 60)

    with deployed(BUILT, [*retention.node_settings(), *settings]) as deployment, closing(Results(deployment)) as results:
        start_jobs(deployment, retention)
        run = Run(deployment, retention, results)

        with deployment.feed.flowing():
            run.age(fifth * 2 / 3)
            early_restarts = run.time_restarts(restarts)
            run.age(fifth / 3)

            # The same processes run through both measurements, so that a leak shows.
            second = run.measure(fifth) | early_restarts
            run.age(2 * fifth)
            last = run.measure(fifth) | run.time_restarts(restarts)

        print(f"\nGrowth in {minutes} min, with a retention of {retention.keep // 1000} s")
        verdicts = print_comparison(["Second fifth", "Last fifth"], second, last, verdict)
        grown = verdicts.count("GREW")
        print(f"\n{grown} of {len(verdicts)} figures grew by more than a fifth: {'MISSED' if grown else 'met'}", flush=True)

        results.require_exact()
        print(f"The results of all {len(deployment.jobs)} jobs are exact for {len(deployment.feed.events):,} records.")
