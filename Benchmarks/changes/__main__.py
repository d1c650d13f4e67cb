"""Measure reassignments, rolling restarts and rebalance plans, with three nodes on loopback.

move     The speed of an unthrottled move, compared with a plain copy of the same bytes over loopback to a file.
latency  Another partition's produce p99 (acks=all), alone and during a move at the default throttle.
roll     The longest gap between acknowledgements on a partition during `cluster roll`.
plan     The time to plan a rebalance onto an empty broker, and its moves compared with the minimum.
"""
import argparse
import shutil
import signal
import sys
import tempfile
from pathlib import Path

from Benchmarks.changes import planning, rolling, transfer
from Benchmarks.changes.cluster import running
from Benchmarks.common.arguments import names, positive, suite_parser
from Benchmarks.common.processes import MILLRACE

SECTIONS = ["move", "latency", "roll", "plan"]


def parse_options() -> argparse.Namespace:
    parser = suite_parser(__doc__)
    add = parser.add_argument
    add("--only", type=names("section", SECTIONS), default=SECTIONS, metavar="NAME,...", help="run only these sections")
    add("--mib", type=positive, default=512, help="move, latency: move a partition of this size (default: 512)")
    add("--batch-bytes", type=positive, default=100_000, help="move, latency: size of its batches (default: 100000)")
    add("--rounds", type=positive, default=3, help="move, latency: repeat this many times (default: 3)")
    add("--seconds", type=positive, default=5, help="latency: measure each case for this long (default: 5)")
    add("--partitions", type=positive, default=20_000, help="plan: create this many partitions (default: 20000)")
    options = parser.parse_args()
    return options


def main() -> None:
    options = parse_options()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("changes: terminated"))  # Stops the nodes.
    # After a failure, the directory is kept for its logs.
    work = Path(tempfile.mkdtemp(prefix="millrace-changes-"))
    if "move" in options.only or "latency" in options.only:
        with running(MILLRACE, work / "move") as cluster:
            transfer.fill(cluster, options.mib, options.batch_bytes)
            if "move" in options.only:
                transfer.speed(cluster, options.rounds)
            if "latency" in options.only:
                transfer.latency(cluster, options.seconds, options.rounds)
    if "roll" in options.only:
        with running(MILLRACE, work / "roll") as cluster:
            rolling.measure(cluster)
    if "plan" in options.only:
        with running(MILLRACE, work / "plan") as cluster:
            planning.measure(cluster, options.partitions)
    shutil.rmtree(work)


if __name__ == "__main__":
    main()
