"""Benchmark the web console in headless Chromium.

latency  Time from a commit until the dashboard shows it, compared with a read_committed consumer.
topics   Time until the topic list appears, compared with `millrace topic list`.
sql      Time until the SQL page shows a first row, compared with `millrace sql`, and until a closed tab's query ends.
idle     Resident memory and CPU of the console, without a page and with an open dashboard.
heap     JavaScript heap and DOM nodes of a dashboard tab during --minutes of updates.

Each section uses a new one-node cluster and a new console. Benchmarks/README.md describes the method.
"""
import argparse
import shutil
import tempfile
from pathlib import Path

from Benchmarks.common.arguments import names, positive, suite_parser
from Benchmarks.console import sections

SECTIONS = ["latency", "topics", "sql", "idle", "heap"]


def duration(text: str) -> float:
    try:
        if 0 < float(text) < float("inf"):
            return float(text)
    except ValueError:
        pass
    raise argparse.ArgumentTypeError(f"'{text}' is not a positive number")


def parse_options() -> argparse.Namespace:
    parser = suite_parser(__doc__)
    add = parser.add_argument
    add("--only", type=names("section", SECTIONS), default=SECTIONS, metavar="NAME,...", help="run only these sections")
    add("--seconds", type=positive, default=60, help="latency, idle: measure for this long (default: 60)")
    add("--rate", type=positive, default=1000, help="latency, heap: update this many rows a second (default: 1000)")
    add("--rows", type=positive, default=10_000, help="latency, idle, heap: put this many rows in the table (default: 10000)")
    add("--topics", type=positive, default=1000, help="topics: create this many topics (default: 1000)")
    add("--partitions", type=positive, default=20, help="topics: give each topic this many partitions (default: 20)")
    add("--reps", type=positive, default=5, help="topics, sql: report the median of this many runs (default: 5)")
    add("--minutes", type=duration, default=5, help="heap: send updates for this long (default: 5)")
    options = parser.parse_args()
    if options.rows > 10_000:
        parser.error(f"--rows is {options.rows}; a panel holds at most 10000 rows")
    if options.rate < 100:
        parser.error(f"--rate is {options.rate}; use at least 100")
    return options


def main() -> None:
    options = parse_options()
    # After a failure, the directory is kept for its logs.
    work = Path(tempfile.mkdtemp(prefix="millrace-console-"))
    if "latency" in options.only:
        sections.latency(options.rate, options.rows, options.seconds, work)
    if "topics" in options.only:
        sections.topic_list(options.topics, options.partitions, options.reps, work)
    if "sql" in options.only:
        sections.sql(options.reps, work)
    if "idle" in options.only:
        sections.idle(options.rows, options.seconds, work)
    if "heap" in options.only:
        sections.heap(options.rate, options.rows, options.minutes, work)
    shutil.rmtree(work)


if __name__ == "__main__":
    main()
