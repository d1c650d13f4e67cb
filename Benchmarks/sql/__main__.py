"""Benchmark streaming SQL against DuckDB and Flink, on the same generated events.

queries       Five queries, from a topic into `blackhole` with --bounded, compared with one DuckDB thread.
job           The same queries as exactly-once jobs, and the time from `job submit` to the first commit.
first-row     The time from starting `millrace sql` on an undeclared topic to its first row.
python        The CPU time of a simple Python call, per row.
nexmark       Events per CPU-second for each query in Benchmarks/sql/nexmark, with --bounded.
nexmark-jobs  The same queries as submitted jobs, compared with Flink with checkpoints.
parquet       Bounded aggregations of a Parquet file with five rows per event, compared with one DuckDB thread.

Only nexmark-jobs counts the broker's CPU time. The run fails if a result is wrong, but not if a goal is missed.
"""
import argparse
import shutil
import tempfile
from dataclasses import replace
from pathlib import Path

from Benchmarks.common.arguments import interpreter, names, positive, suite_parser
from Benchmarks.common.paired import PAIRS
from Benchmarks.sql import nexmark_jobs, nexmark_scripts, parquet_runs, sql_runs

SECTIONS = ["queries", "job", "first-row", "python", "nexmark", "nexmark-jobs", "parquet"]


def parse_options() -> argparse.Namespace:
    parser = suite_parser(__doc__)
    add = parser.add_argument
    add("--only", type=names("section", SECTIONS), default=SECTIONS, metavar="NAME,...", help="run only these sections")
    add("--events", type=positive, help=f"generate this many events (default: 2000000; nexmark-jobs: {nexmark_jobs.EVENTS})")
    add("--reps", type=positive, help=f"report the median of this many runs (default: {PAIRS}; nexmark-jobs: 1)")
    add("--queries", type=names("query", nexmark_scripts.NAMES), default=nexmark_scripts.NAMES, metavar="NAME,...",
        help="nexmark, nexmark-jobs: run only these queries, such as q4,q9")
    add("--flink", type=interpreter, metavar="PYTHON",
        help="job, nexmark-jobs: also run Flink, from an interpreter with apache-flink")
    options = parser.parse_args()
    if options.events and options.events < 1000:
        parser.error(f"--events is {options.events}; use at least 1000")
    return options


def main() -> None:
    options = parse_options()
    # After a failure, the directory is kept for its logs.
    work = Path(tempfile.mkdtemp(prefix="millrace-sql-"))
    # Under root, the worker runs jobs as another user.
    work.chmod(0o755)
    with sql_runs.cluster(options.events or 2_000_000, options.reps or PAIRS, work) as bench:
        if set(options.only) - {"nexmark", "nexmark-jobs", "parquet"}:
            sql_runs.measure_flat_events(bench, options.only, options.flink)
        if "nexmark" in options.only:
            sql_runs.nexmark(bench, options.queries)
        if "nexmark-jobs" in options.only:
            sized = replace(bench, events=options.events or nexmark_jobs.EVENTS, repetitions=options.reps or 1)
            nexmark_jobs.compare(sized, options.queries, options.flink)
        if "parquet" in options.only:
            parquet_runs.compare_parquet(bench)
    shutil.rmtree(work)


if __name__ == "__main__":
    main()
