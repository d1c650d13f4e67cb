"""Run the Nexmark queries as submitted jobs, and in Flink with checkpoints.

Millrace's CPU time is that of the job, its worker and the broker, from the submission until the job has finished. Flink's
is that of a warm JVM that reads a file, less the fixed cost of the query. Both have one parallel task. A job has the
worker's default memory limit, so it can spill its state; Flink's stays on the heap.

On a sample, both must give the rows of a bounded query, which the tests compare with DuckDB's.
"""
import json
import re
import statistics
import sys
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from datetime import datetime
from decimal import Decimal
from functools import partial
from pathlib import Path
from typing import NamedTuple

from harness.waiting import wait_until
from sql.sql_support import difference

from Benchmarks.common.paired import Spread, run_in_turn
from Benchmarks.common.peers import FIXED_COST_RECORDS, Peer
from Benchmarks.common.processes import TIMEOUT_SECONDS, run, tree_cpu
from Benchmarks.common.targets import Row, print_table
from Benchmarks.sql.nexmark_scripts import Events, Scripts, generate, prepared
from Benchmarks.sql.sql_runs import Bench

EVENTS = 10_000_000
# At this rate the sample spans several windows, and no two events have the same time.
SAMPLE_EVENTS, SAMPLE_RATE = 10_000, 125
FILE_QUERY, WALL_CLOCK_QUERY = "q10", "q12"
# Flink's PyPI package has no JDBC connector.
LOOKUP_QUERY = "q13"
UPDATING_QUERIES = ("q4", "q9", "q15", "q16", "q17", "q18", "q19")
SQL_TYPES = {int: "BIGINT", str: "STRING", datetime: "TIMESTAMP(3)"}

Values = tuple[object, ...]


class Cost(NamedTuple):
    """CPU seconds, and the job's peak resident memory."""

    total: float
    broker: float
    peak_mib: int


def child_peak_mib(parent: int) -> int:
    """Return the highest peak resident memory among the running children of a process."""
    peak = 0
    for path in Path("/proc").glob("[0-9]*/status"):
        with suppress(OSError):  # The process has just exited.
            if match := re.search(rb"\nPPid:\t%d\n.*VmHWM:\s+(\d+)" % parent, path.read_bytes(), re.DOTALL):
                peak = max(peak, int(match[1]) >> 10)
    return peak


def run_job(bench: Bench, name: str, script: str, events: Events) -> Cost:
    """Run a job to the end of its input and delete it. Exit if it fails, restarts or drops a record."""
    node, peaks = bench.node, []

    def has_finished() -> bool:
        peaks.append(child_peak_mib(bench.worker_pid))
        # While the job has a process, frequent commands would compete with it and add to the broker's CPU time.
        if peaks[-1] and len(peaks) % 20:
            return False
        [job] = json.loads(run(*node.command("job", "list", "-o", "json")))
        if job["state"] in ("failing", "crash-looping") or job["restarts"]:
            sys.exit(f"sql: {name} failed: {job['trouble']}")
        return bool(job["state"] == "finished")

    worker, broker = tree_cpu(bench.worker_pid), tree_cpu(node.pid)
    run(*node.command("job", "submit", bench.script(script), "--name", name, "--no-wait"), "--", "--lanes", "1", "--until-end")
    wait_until(f"{name} finishes", has_finished, TIMEOUT_SECONDS, interval=0.5,
               details=lambda: run(*node.command("job", "logs", name)))
    worker, broker = tree_cpu(bench.worker_pid) - worker, tree_cpu(node.pid) - broker
    [lane] = json.loads(run(*node.command("job", "progress", name, "-o", "json")))
    read = sum(source["position"] for source in lane["sources"] if source["partition"] == f"{events.topic}-0")
    if read != events.count or any(lane[field] for field in ("bad_records", "late_records", "restarts")):
        sys.exit(f"sql: {name} did not process {events.count} events in one attempt: {lane}")
    run(*node.command("job", "cancel", name))
    run(*node.command("job", "delete", name, "--yes"))
    return Cost(worker + broker, broker, max(peaks))


def values(row: dict[str, object]) -> Values:
    """Return a row's values in one form for all systems, which differ in how they write timestamps."""
    return tuple(datetime.fromisoformat(value) if isinstance(value, str) and re.match(r"\d{4}-\d\d-\d\d[ T]", value) else value
                 for value in row.values())


def parse(lines: Iterable[str]) -> list[Values]:
    return [values(json.loads(line, parse_float=Decimal)) for line in lines if line]


def final_rows(changes: Iterable[str]) -> list[Values]:
    """Apply Debezium change events. A retraction without a row stays in the result, so that the comparison fails."""
    rows: Counter[Values] = Counter()
    for line in changes:
        change = json.loads(line, parse_float=Decimal)
        for field, weight in ("before", -1), ("after", 1):
            if change.get(field):
                rows[values(change[field])] += weight
    return [*rows.elements(), *(("retracted", *row) for row in -rows)]


@dataclass(frozen=True)
class Comparison:
    bench: Bench
    scripts: Scripts
    events: Events
    sample: Events
    tiny: Events

    def run_flink(self, flink: Peer, script: str) -> float:
        self.scripts.clear_output()
        return flink.run(self.bench.script(script), self.bench.node.work / "checkpoints")[0]

    def job_rows(self, name: str, example: Values) -> list[Values]:
        """Return a job's final rows for the sample. `example` provides their types."""
        topic = f"{name}-results"
        options = f"'topic' = '{topic}', 'value.format' = 'json'"
        sink = f"CREATE TABLE results WITH ('connector' = 'kafka', {options}) AS "
        if name in UPDATING_QUERIES:
            types = {f"c{index}": SQL_TYPES[type(value)] for index, value in enumerate(example)}
            columns = ", ".join(map(" ".join, types.items()))
            sink = (f"CREATE TABLE results ({columns}, PRIMARY KEY ({', '.join(types)}) NOT ENFORCED) "
                    f"WITH ('connector' = 'upsert-kafka', 'key.format' = 'json', {options}); INSERT INTO results ")
        run_job(self.bench, f"{name}-sample", self.scripts.for_millrace(name, self.sample, sink), self.sample)
        if name in UPDATING_QUERIES:
            return parse(dict(line.split("\t") for line in self.bench.node.take(topic, r"%k\t%v\n")).values())
        return parse(self.bench.node.take(topic))

    def check_sample(self, name: str, flink: Peer | None) -> None:
        scripts = self.scripts
        expected = parse(self.bench.bounded(scripts.for_millrace(name, self.sample, sink="")).splitlines())
        if not expected:
            sys.exit(f"sql: {name} has no rows to compare")
        found = {"the job": self.job_rows(name, expected[0])}
        if flink:
            sink = ("CREATE TABLE results WITH ('connector' = 'filesystem', 'format' = 'debezium-json', "
                    f"'path' = 'file://{scripts.output}') AS ")
            self.run_flink(flink, scripts.for_flink(name, self.sample, sink))
            found["Flink"] = final_rows(scripts.output_lines())
        for system, rows in found.items():
            if problem := difference(rows, expected):
                sys.exit(f"sql: the result of {name} in {system} differs from the bounded query's: {problem}")

    def check_files(self, name: str, system: str) -> None:
        if name == FILE_QUERY and (lines := sum(1 for _ in self.scripts.output_lines())) != self.events.bids:
            sys.exit(f"sql: {name} wrote {lines} lines in {system} instead of {self.events.bids}")

    def job_cost(self, name: str, repetition: int) -> Cost:
        self.scripts.clear_output()
        cost = run_job(self.bench, f"{name}-{repetition}", self.scripts.for_millrace(name, self.events), self.events)
        self.check_files(name, "the job")
        return cost

    def flink_cpu(self, name: str, flink: Peer) -> float:
        """Return the CPU seconds of a query without its fixed cost."""
        cpu = self.run_flink(flink, self.scripts.for_flink(name, self.events))
        self.check_files(name, "Flink")
        return cpu - self.run_flink(flink, self.scripts.for_flink(name, self.tiny))

    def measure(self, name: str, flink: Peer | None) -> float | None:
        """Print the query's costs. Return Flink's CPU time divided by Millrace's."""
        if name not in (FILE_QUERY, WALL_CLOCK_QUERY):
            self.check_sample(name, flink)
        costs: list[Cost] = []

        def job_cpu() -> float:
            costs.append(self.job_cost(name, len(costs)))
            return costs[-1].total

        systems: dict[str, Callable[[], float]] = {"Millrace": job_cpu}
        if flink:
            systems["Flink"] = partial(self.flink_cpu, name, flink)
        times = run_in_turn(systems, self.bench.repetitions)
        line = (f"  {name:<4} Millrace {Spread.of(times['Millrace'])} (broker {Spread.of(cost.broker for cost in costs)}; "
                f"job {max(cost.peak_mib for cost in costs)} MiB)")
        if not flink or min(times["Flink"]) <= 0:
            print(line + ("  too few events to measure Flink; raise --events" if flink else ""), flush=True)
            return None
        ratio = Spread.of_ratios(times["Flink"], times["Millrace"])
        print(f"{line}  Flink {Spread.of(times['Flink'])}  ratio {ratio}", flush=True)
        return ratio.median


def compare(bench: Bench, names: Sequence[str], flink_python: str | None) -> None:
    node, flink = bench.node, None
    print(f"nexmark-jobs: CPU seconds for {bench.events:,} events (q13 without PostgreSQL's CPU)", flush=True)
    with ExitStack() as stack:
        scripts = stack.enter_context(prepared(node.work))
        comparison = Comparison(bench, scripts, generate(node, "nexmark-full", bench.events),
                                generate(node, "nexmark-sample", SAMPLE_EVENTS, SAMPLE_RATE),
                                generate(node, "nexmark-tiny", FIXED_COST_RECORDS))
        if flink_python:
            flink = stack.enter_context(Peer("Flink_SQL", flink_python, "nexmark", 1, node.work))
            print(f"Warming up Flink {flink.expect('ready')}", flush=True)
            comparison.run_flink(flink, scripts.for_flink("q0", comparison.events))
        ratios = {name: ratio for name in names if (ratio := comparison.measure(name, None if name == LOOKUP_QUERY else flink))}
    if ratios:
        lowest, name = min((ratio, name) for name, ratio in ratios.items())
        baseline, mean = "Flink with checkpoints", statistics.geometric_mean(ratios.values())
        print_table([Row(8, f"Events per CPU-second, geometric mean of {len(ratios)}", mean, 4, "times", baseline, at_least=True),
                     Row(8, f"The lowest ratio, {name}", lowest, 2, "times", baseline, at_least=True)])
