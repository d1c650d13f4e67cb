"""Measure what authentication, ACLs and quotas cost, with one node on loopback.

cpu        Broker CPU time per one-record Produce: --baseline, security off, and SASL with --acls ACLs.
           It adds instruction counts if `perf` can read them.
isolation  A producer's p99 latency alone, during --logins SCRAM logins a second, and with --idle idle connections.
quota      The rates that a producer and a consumer achieve under a byte-rate quota. A short run overstates them,
           because a client may use 10 seconds' quota at once.
"""
import argparse
import os
import resource
import shutil
import tempfile
from pathlib import Path

from Benchmarks.common.arguments import names, positive, suite_parser
from Benchmarks.common.processes import MILLRACE
from Benchmarks.security import costs, isolation, quotas

SECTIONS = ["cpu", "isolation", "quota"]


def parse_options() -> argparse.Namespace:
    parser = suite_parser(__doc__)
    add = parser.add_argument
    add("--only", type=names("section", SECTIONS), default=SECTIONS, metavar="NAME,...", help="run only these sections")
    add("--baseline", type=Path, metavar="BINARY", help="cpu: also measure this older millrace")
    add("--acls", type=positive, default=10_000, help="cpu: create this many ACLs (default: 10000)")
    add("--requests", type=positive, default=20_000, help="cpu: requests per measurement (default: 20000)")
    add("--rounds", type=positive, default=60, help="cpu: report the median of this many rounds (default: 60)")
    add("--reps", type=positive, default=5, help="isolation: report the median of this many rounds (default: 5)")
    add("--seconds", type=positive, default=3, help="isolation: measure each case for this long (default: 3)")
    add("--logins", type=positive, default=500, help="isolation: log in this often per second (default: 500)")
    add("--idle", type=positive, default=10_000, help="isolation: open this many idle connections (default: 10000)")
    add("--quota-seconds", type=positive, default=55, help="quota: run for this long (default: 55)")
    options = parser.parse_args()
    if options.baseline and not (options.baseline.is_file() and os.access(options.baseline, os.X_OK)):
        parser.error(f"--baseline {options.baseline} is not an executable file")
    return options


def main() -> None:
    options = parse_options()
    files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    builds = costs.builds(MILLRACE, options.baseline and options.baseline.absolute(), options.acls)
    # After a failure, the directory is kept for its logs.
    work = Path(tempfile.mkdtemp(prefix="millrace-security-"))
    if "cpu" in options.only:
        costs.cpu_time(builds, options.requests, options.rounds, work)
    if "isolation" in options.only:
        isolation.measure(MILLRACE, options.logins, options.idle, options.seconds, options.reps, work)
    if "quota" in options.only:
        quotas.measure(MILLRACE, options.quota_seconds, work)
    shutil.rmtree(work)


if __name__ == "__main__":
    main()
