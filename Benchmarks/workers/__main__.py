"""Divide the CPU time of one worker alone by that of the busiest of three, and of eight.

The processes of one job stand for the workers. They share this machine's cores, so elapsed times would show nothing.
The run fails if the files that they write have other rows than those of one process.
"""
import contextlib
import os
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import NamedTuple

import duckdb
from harness.bare_job import BareJob

from Benchmarks.common.arguments import names, positive, suite_parser
from Benchmarks.common.paired import Spread
from Benchmarks.common.processes import MILLRACE, Node, run, running_node, tree_cpu
from Benchmarks.common.targets import Row, print_table

PROGRAM = Path(__file__).with_name("program.py")
COUNTS = (3, 8)
# The lanes and threads that a worker with two cores would have.
CORES = 2
# The least gain with each of COUNTS.
WORKLOADS = {"files": (2.6, 6), "join": (2.2, 4.5), "delta": (2.5, 5), "aggregate": (2.5, 5), "words": (2.3, 4),
             "forest": (2.3, 4), "backfill": (None, None)}
BACKFILL_COST = (1.3, 1.5)


class Cost(NamedTuple):
    # In CPU seconds. The driver comes first.
    workers: list[float]
    node: float
    result: object

    @property
    def total(self) -> float:
        return sum(self.workers) + self.node


def result_in(directory: Path) -> object:
    files = [str(file) for file in directory.glob("part-*.parquet")]
    return files and duckdb.execute("SELECT count(*), sum(hash(t)) FROM read_parquet(?) t", [files]).fetchall()


@contextlib.contextmanager
def job(node: Node, processes: int, records: int) -> Iterator[Callable[[str], Cost]]:
    shared = node.work / "shared"
    settings = {"sharedPaths": shared, "lanes": max(CORES * processes, 4), "threads": CORES}
    flags = [word for key, value in settings.items() for word in ("--conf", f"spark.millrace.{key}={value}")]

    def measure(name: str) -> Cost:
        target = Path(tempfile.mkdtemp(dir=shared), "output")
        roots = [driver.pid, *(executor.pid for executor in bare.executors), node.pid]
        before = list(map(tree_cpu, roots))
        print(name, target, file=driver.stdin, flush=True)
        if not driver.stdout or not driver.stdout.readline():
            sys.exit(f"workers: {name} has failed:\n{bare.log()}")

        *workers, broker = (tree_cpu(root) - start for root, start in zip(roots, before, strict=True))
        result = result_in(target)
        shutil.rmtree(target.parent)
        return Cost(workers, broker, result)

    shared.mkdir(exist_ok=True)
    with BareJob(MILLRACE, node.server, node.work, PROGRAM, processes, ["--python", sys.executable, *flags],
                 name=f"job{processes}") as bare:
        with bare.start_driver(shared, str(records), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as driver:
            try:
                yield measure
            finally:
                os.killpg(driver.pid, signal.SIGKILL)


def rows_of(line: int, name: str, costs: dict[int, list[Cost]]) -> Iterator[Row]:
    if len({str(cost.result) for runs in costs.values() for cost in runs}) > 1:
        sys.exit(f"workers: the results of {name} differ: {costs}")

    alone = [cost.workers[0] for cost in costs[1]]
    for count, gain, cost in zip(COUNTS, WORKLOADS[name], BACKFILL_COST, strict=True):
        busiest = [max(each.workers) for each in costs[count]]
        yield Row(line, f"{name}, {count} workers", Spread.of_ratios(alone, busiest), gain, "x",
                  f"alone: {statistics.median(alone):.2f} CPU-s", at_least=True)

        totals = Spread.of_ratios((each.total for each in costs[count]), (each.total for each in costs[1]))
        yield Row(line, f"{name}, {count} workers and the node", totals, cost if name == "backfill" else None, "x one worker",
                  f"node: {statistics.median(each.node for each in costs[count]):.2f} CPU-s")


def main() -> None:
    parser = suite_parser(__doc__)
    parser.add_argument("--only", type=names("workload", list(WORKLOADS)), default=list(WORKLOADS), help="run these workloads")
    parser.add_argument("--records", type=positive, default=4_000_000, help="the rows of each input (default: 4000000)")
    parser.add_argument("--reps", type=positive, default=3, help="repeat each measurement this often (default: 3)")
    options = parser.parse_args()

    rows: list[Row] = []
    with tempfile.TemporaryDirectory(prefix="millrace-workers-") as directory, contextlib.ExitStack() as stack:
        node = stack.enter_context(running_node(Path(directory)))
        run(*node.command("topic", "create", "events", "lines", "sums", "--partitions=24"))
        jobs = {count: stack.enter_context(job(node, count, options.records)) for count in (1, *COUNTS)}
        jobs[1]("prepare")

        for line, name in enumerate(options.only, 1):
            # The first turn starts the Python processes.
            turns = [{count: measure(name) for count, measure in jobs.items()} for _ in range(options.reps + 1)][1:]
            rows += rows_of(line, name, {count: [turn[count] for turn in turns] for count in jobs})
    print_table(rows)


if __name__ == "__main__":
    main()
