"""Compare the CPU time of many kinds of programs with Spark's, and with that of the best other peer.

A third of the workloads is untuned: do not profile them, so that their figures predict those of other programs.
The run fails if the results of two systems differ, but not if a target is missed.
"""
import argparse
import os
import shutil
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path

from harness.postgres_server import PostgresServer

from Benchmarks.common.arguments import names, positive, suite_parser
from Benchmarks.common.paired import PAIRS, in_turn
from Benchmarks.common.processes import BUILT
from Benchmarks.everyday.__main__ import CLOCK_TICK
from Benchmarks.sql.sql_runs import cluster
from Benchmarks.wide import data
from Benchmarks.wide.batches import TPCH
from Benchmarks.wide.catalog import WORKLOADS
from Benchmarks.wide.report import Results, print_report
from Benchmarks.wide.streams import POSTGRES_PORT
from Benchmarks.wide.systems import OTHERS, Systems, fill_topics
from Benchmarks.wide.workload import Input, result_directory

SIZES = {"small": 9_600, "large": data.TPCH_RECORDS}
PEERS = ["Spark", *OTHERS]
SETS = {"tuned": [name for name, workload in WORKLOADS.items() if not workload.is_untuned],
        "untuned": [name for name, workload in WORKLOADS.items() if workload.is_untuned]}
for _name, _workload in WORKLOADS.items():
    SETS.setdefault(_workload.group.split()[0].lower(), []).append(_name)


def parse_options() -> argparse.Namespace:
    parser = suite_parser(__doc__, f"Sets: {', '.join(SETS)}\nWorkloads: {', '.join(WORKLOADS)}")
    add = parser.add_argument
    add("--only", type=names("workload or set", [*SETS, *WORKLOADS]), default=list(WORKLOADS), metavar="NAME,...",
        help="run only these workloads or sets")
    add("--sizes", type=names("size", list(SIZES)), default=list(SIZES), metavar="SIZE,...", help="small, large or both")
    add("--peers", type=names("peer", ["none", *PEERS]), default=PEERS, metavar="NAME,...", help=f"some of {', '.join(PEERS)}")
    add("--reps", type=positive, default=PAIRS, help=f"repeat each workload this many times (default: {PAIRS})")
    add("--baseline", type=Path, metavar="DIR", help="also run the millrace and millrace-sql in DIR")
    options = parser.parse_args()
    options.only = list(dict.fromkeys(name for given in options.only for name in SETS.get(given, [given])))
    return options


def run_once(name: str, systems: Systems, able: list[str], source: Input, repetition: int) -> dict[str, float]:
    """Return each system's CPU seconds. The warm-up, which is repetition 0, compares the results."""
    directory = systems.node.work / f"run{source.records}-{repetition}"
    seconds = {}
    for system in in_turn(able, repetition):
        target = directory / system / name
        seconds[system] = max(systems.measure(system, WORKLOADS[name], source, target), CLOCK_TICK)
        systems.fetch_result(system, WORKLOADS[name], target, is_needed=repetition == 0)

    if repetition == 0:
        digests = {system: data.digest(result_directory(directory / system / name)) for system in able}
        # Some of Sail's values differ from Spark's, so only its rows are counted.
        if digests.pop("Sail", digests["Millrace"])[0] != digests["Millrace"][0]:
            print(f"  {name}: Sail fails or has other rows, so it is left out", flush=True)
            del seconds["Sail"]
        if len(set(digests.values())) > 1 or not (digests["Millrace"][0] or WORKLOADS[name].group == TPCH):
            sys.exit(f"bench: the results of {name} in {directory} differ or are empty; rows and checksums: {digests}")

    shutil.rmtree(directory)
    print(f"  {repetition or 'warm-up'}, {name}:", ", ".join(f"{system} {cpu:.2f}" for system, cpu in seconds.items()),
          flush=True)
    return seconds


def measure(systems: Systems, source: Input, options: argparse.Namespace) -> Results:
    data.generate(source)
    if any(WORKLOADS[name].group == TPCH for name in options.only):
        data.generate_tpch(source)
    fill_topics(systems.node, source)

    results: Results = {name: {} for name in options.only}
    for name, seconds in results.items():
        able = list(run_once(name, systems, systems.able(WORKLOADS[name]), source, 0))
        for repetition in range(1, options.reps + 1):
            for system, cpu in run_once(name, systems, able, source, repetition).items():
                seconds.setdefault(system, []).append(cpu)
    return results


def main() -> None:
    options = parse_options()
    # After a failure, the directory is kept for its logs.
    work = Path(tempfile.mkdtemp(prefix="millrace-wide-"))
    # Under root, the worker runs jobs as another user.
    work.chmod(0o755)
    os.environ["MILLRACE_STATE_DIR"] = str(work / "state")
    builds = {"Millrace": BUILT} | ({"baseline": options.baseline.absolute()} if options.baseline else {})

    with cluster(0, 0, work) as bench, ExitStack() as stack:
        if "to_postgres" in options.only:
            os.environ[POSTGRES_PORT] = str(stack.enter_context(PostgresServer()).port)
        systems = Systems(stack, bench.node, bench.worker_pid, builds, [name for name in PEERS if name in options.peers])
        results = {size: measure(systems, Input(work / str(SIZES[size])), options) for size in options.sizes}

    for size, seconds in results.items():
        print(f"\n{size.capitalize()} inputs: {SIZES[size]:,} events")
        print_report(seconds, has_goals=size == "large")
    shutil.rmtree(work)


if __name__ == "__main__":
    main()
