"""Measure small jobs that are left running on three nodes and one worker.

  costs   CPU, memory and appended bytes of ten jobs, idle and at ten records a second, compared with release 0.4.0
  growth  The second and the last fifth of a long run, with a Delta and an Iceberg sink added and retention times shortened

The run fails if a job fails or a result is wrong, but not if a target is missed.
"""
from pathlib import Path

from harness import ROOT

from Benchmarks.ageing import costs, growth
from Benchmarks.common.arguments import names, positive, suite_parser
from Benchmarks.common.processes import run

PARTS = ("costs", "growth")
BASELINE_COMMIT = "8932f6d"


def main() -> None:
    parser = suite_parser(__doc__)
    parser.add_argument("--only", type=names("part", PARTS), default=PARTS, help="run these parts (default: costs,growth)")
    parser.add_argument("--seconds", type=positive, default=60, help="costs: measure each load for this long (default: 60)")
    parser.add_argument("--minutes", type=positive, default=30, help="growth: run for this long, plus restarts (default: 30)")
    parser.add_argument("--restarts", type=positive, default=3, help="growth: time this many restarts at each end (default: 3)")
    parser.add_argument("--config", action="append", default=[], metavar="KEY=VALUE", help="growth: override a node setting")

    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--baseline", type=Path, metavar="DIR",
                        help=f"costs: compare with these executables (default: those of `.ci/release {BASELINE_COMMIT}`)")
    choice.add_argument("--no-baseline", action="store_true", help="costs: measure only this build")

    options = parser.parse_args()
    if options.baseline and not (options.baseline / "millrace-sql").is_file():
        parser.error(f"--baseline {options.baseline} does not contain millrace-sql; give a directory of executables")

    if "costs" in options.only:
        baseline = None
        if not options.no_baseline:
            baseline = Path(options.baseline or run(ROOT / ".ci/release", BASELINE_COMMIT).strip()).absolute()
        costs.report(options.seconds, baseline)

    if "growth" in options.only:
        growth.report(options.minutes, options.restarts, options.config)


if __name__ == "__main__":
    main()
