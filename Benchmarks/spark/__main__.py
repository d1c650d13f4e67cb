"""Benchmark one PySpark program on Millrace and on Spark, and the equivalent SQL job.

join, sessions, words, windows  Input records per CPU-second, with the broker's, in triggers of 250,000 records.
triggers                        The median duration of stateless and stateful triggers of 100 records.
start                           The time from the command to the first result.
udf                             The CPU time of a simple `udf` for each row, over that of the same expression in Spark SQL.
chain                           The median time to define and collect a DataFrame with 500 `withColumn` calls.
dstreams                        The CPU time of a DStream word count with state, for a large and a small batch, with the broker's.
ml                              The CPU time of scoring with pyspark.ml, over that of parsing, and of fitting 100,000 rows.
baseline                        The CPU time on one thread, over that of the build in --baseline.
disk                            The CPU time with a budget of 16 MiB, or with RocksDB in SQL, over that in memory.
threads                         The speedup of a second thread, and the cores that it keeps busy.
lanes                           The triggers of 100 records with the default lanes.
restart                         The time of a restart with a local copy of the state, over that of a full restore.
processes                       The CPU time, small triggers and recovery of a job in 1, 2, 4 and 8 processes.
embedded                        The start time and memory that a checkpoint in a directory adds to one in a cluster.

Millrace reads and writes topics, and Spark reads and writes files with the same records. All runs have checkpoints. Up to
`chain`, they have one lane or shuffle partition; the later sections use the default lanes, and only `dstreams` runs Spark.
`ml` reads files on both systems, with one lane.
CPU times exclude a warm-up run and the fixed cost of a run with 100 records. Every comparison with Spark counts the broker.
The run fails if a result is wrong, but not if a target is missed.

With --instructions, the sections compare the instructions of two builds' servers instead. `chain` and the later sections are
left out. Use about 20,000 records.
"""
import argparse
import json
import os
import shutil
import statistics
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

from Benchmarks.common.arguments import names, positive, suite_parser
from Benchmarks.common.paired import PAIRS, Spread, in_turn
from Benchmarks.common.peers import FIXED_COST_RECORDS, WARM_UP_SHARE, Peer
from Benchmarks.common.processes import BUILT, MILLRACE, Node, run
from Benchmarks.common.targets import Row, print_table
from Benchmarks.spark import scaling
from Benchmarks.spark.bench import CLIENT, ONE_LANE, PROGRAM, Bench
from Benchmarks.spark.dstreams import dstreams
from Benchmarks.spark.embedded import embedded_log
from Benchmarks.common.instructions import Profiles, compare
from Benchmarks.spark.ml_runs import machine_learning
from Benchmarks.spark.processes import processes
from Benchmarks.spark.udf_runs import PROGRAM as UDF_PROGRAM
from Benchmarks.spark.udf_runs import udf_cost
from Benchmarks.stream.workloads import RECORDS_PER_BATCH, Dataset

# The least multiples of Spark's records per CPU-second: of each query, and of their geometric mean.
GOAL, MEAN_GOAL = 5, 7
QUERIES = ["join", "sessions", "words", "windows"]
OTHER_BUILD = "baseline"
SCALING = ["baseline", "disk", "threads", "lanes", "restart", "processes"]
SECTIONS = [*QUERIES, "triggers", "start", "udf", "chain", "dstreams", "ml", *SCALING, "embedded"]
SMALL_TRIGGER, SMALL_TRIGGERS = 100, 200


def parse_options() -> argparse.Namespace:
    parser = suite_parser(__doc__)
    add = parser.add_argument
    add("--only", type=names("section", SECTIONS), default=SECTIONS, metavar="NAME,...", help="run only these sections")
    add("--records", type=positive, default=2_000_000, help="read this many records in each query (default: 2000000)")
    add("--reps", type=positive, default=PAIRS, help=f"repeat the first four sections this many times (default: {PAIRS})")
    add("--scaling-records", type=positive, default=500_000, metavar="RECORDS",
        help="read this many records in the sections from baseline on (default: 500000)")
    add("--baseline", type=Path, metavar="DIR", help="compare CPU times with the millrace and millrace-sql in DIR")
    add("--spark", metavar="PYTHON", help="also run Spark, with this interpreter, which has the full pyspark package")
    add("--instructions", type=Path, metavar="DIR",
        help="count instructions, beside the millrace and millrace-sql in DIR; the profiles are in .build/callgrind")
    options = parser.parse_args()
    if "baseline" in options.only and options.only is not SECTIONS and not options.baseline:
        parser.error("the section baseline requires --baseline DIR")
    return options


def throughput(bench: Bench, name: str, options: argparse.Namespace) -> dict[str, list[float]]:
    """Return each system's records per CPU-second in each repetition."""
    counts = (options.records // WARM_UP_SHARE, FIXED_COST_RECORDS, options.records)
    warm_up, small, full = (bench.dataset(name, count) for count in counts)
    builds = dict.fromkeys(bench.systems, BUILT) | ({OTHER_BUILD: options.baseline.absolute()} if options.baseline else {})
    cpu: dict[str, list[float]] = {system: [] for system in ["SQL", *builds]}
    with ExitStack() as stack:
        peers = {system: stack.enter_context(bench.program(system, name, build=build)) for system, build in builds.items()}
        for peer in peers.values():
            peer.expect("ready")
            bench.query(peer, warm_up)

        def seconds(system: str, data: Dataset) -> float:
            return bench.sql_job(data, with_broker=True) if system == "SQL" else bench.query(peers[system], data).total_cpu

        fixed = {system: seconds(system, small) for system in cpu}
        for repetition in range(options.reps):
            for system in in_turn(list(cpu), repetition):
                cpu[system].append(max(seconds(system, full) - fixed[system], 0.01))
    return {system: [full.records / value for value in values] for system, values in cpu.items()}


def throughput_rows(rates: dict[str, dict[str, list[float]]]) -> list[Row]:
    rows, gains = [], []
    for name, measured in rates.items():
        line, own = SECTIONS.index(name) + 1, measured["Millrace"]
        rows += [Row(line, name, Spread.of(own), None, "records/CPU-s", ""),
                 Row(line, f"{name}, CPU", Spread.of_ratios(measured["SQL"], own), 1.2, "x SQL",
                     f"SQL job: {Spread.of(measured['SQL'])}")]
        for system, target in (("Spark", GOAL), (OTHER_BUILD, None)):
            if theirs := measured.get(system):
                gain = Spread.of_ratios(own, theirs)
                rows.append(Row(line, name, gain, target, f"x {system}", f"{system}: {Spread.of(theirs)}", at_least=True))
                gains += [gain.median] if system == "Spark" else []
    if len(gains) == len(QUERIES):
        mean = statistics.geometric_mean(gains)
        rows.append(Row(len(QUERIES), "geometric mean", mean, MEAN_GOAL, "x Spark", "", at_least=True))
    return rows


def latency_row(section: str, workload: str, figures: dict[str, float], target: float, unit: str) -> Row:
    baseline = f"Spark: {figures['Spark']:,.3g} {unit}" if "Spark" in figures else ""
    return Row(SECTIONS.index(section) + 1, workload, figures["Millrace"], target, unit, baseline)


def triggers(bench: Bench, name: str, target: float, section: str = "triggers", settings: str = ONE_LANE) -> Row:
    data, medians = bench.dataset(name, SMALL_TRIGGER * SMALL_TRIGGERS, SMALL_TRIGGER), {}
    for system in bench.systems:
        with bench.program(system, name, SMALL_TRIGGER, settings) as peer:
            peer.expect("ready")
            medians[system] = float(statistics.median(bench.query(peer, data).triggers))
    return latency_row(section, f"small trigger, {name}, {settings or 'default lanes'}", medians, target, "ms")


def start(bench: Bench) -> Row:
    def seconds(system: str) -> float:
        data, started = bench.dataset("stateless", FIXED_COST_RECORDS), time.monotonic()
        target = bench.node.work / f"{data.directory.name}-{system}"
        with bench.program(system, "stateless") as peer:
            peer.run(data.directory, target)
            elapsed = time.monotonic() - started
        bench.check(system, data, target)
        return elapsed

    medians = {system: statistics.median(seconds(system) for _ in range(3)) for system in bench.systems}
    return latency_row("start", "first result", medians, 1.5, "s")


def chain(bench: Bench) -> list[Row]:
    program = PROGRAM.with_name("chain_program.py")
    # Spark takes many minutes for all forms, so it runs one of them once.
    commands: dict[str, list[str | Path]] = {"Millrace": bench.submit(program, "3"),
                                             "Spark": [bench.spark or "", program, "1", "independent"]}
    seconds = {system: json.loads(run(*commands[system])) for system in bench.systems}
    return [latency_row("chain", f"withColumn chain, {form}",
                        {system: times[form] for system, times in seconds.items() if form in times}, 2, "s")
            for form in seconds["Millrace"]]


def query_instructions(bench: Bench, section: str, name: str, records: int, baseline: Path) -> list[Row]:
    """Count the start of the server, a first query of 100 records, and then a query of all records."""
    per_trigger = SMALL_TRIGGER if section == "triggers" else RECORDS_PER_BATCH
    # Both builds read the same topics, because the cost of a small trigger depends on the sizes of their batches.
    steps = {"first query": bench.dataset(name, FIXED_COST_RECORDS, per_trigger),
             "full query": bench.dataset(name, records, per_trigger)}

    def count(build: Path, profiles: Profiles) -> dict[str, int]:
        command = profiles.command(bench.submit(PROGRAM, "topics", name, str(per_trigger), build=build))
        with Peer("Millrace", CLIENT, name, 1, bench.node.work, command) as peer:
            peer.expect("ready")
            counts = {"start": profiles.take_from_child(peer.process.pid)}
            for step, data in steps.items():
                target = bench.node.work / f"{data.directory.name}-{build.name}"
                peer.run(data.directory, target)
                counts[step] = profiles.take_from_child(peer.process.pid)
                bench.check("Millrace", data, target)
        return counts

    return compare(SECTIONS.index(section) + 1, name if name == section else f"{section}-{name}", baseline, count)


def instructions(bench: Bench, section: str, records: int, baseline: Path) -> list[Row]:
    def count_udf(build: Path, profiles: Profiles) -> dict[str, int]:
        run(*profiles.command(bench.submit(UDF_PROGRAM, str(records), build=build)))
        return {"whole program": profiles.at_exit()}

    if section == "udf":
        return compare(SECTIONS.index(section) + 1, section, baseline, count_udf)
    if section in ("chain", "dstreams", "ml", *SCALING, "embedded"):
        return []
    small = dict.fromkeys(("stateless", "windows"), SMALL_TRIGGER * SMALL_TRIGGERS)
    queries = {"start": {"stateless": FIXED_COST_RECORDS}, "triggers": small}.get(section, {section: records})
    return [row for name, count in queries.items() for row in query_instructions(bench, section, name, count, baseline)]


def scaling_section(bench: Bench, section: str, records: int, baseline: Path | None) -> list[Row]:
    bench, line = Bench(bench.node, bench.worker, None), SECTIONS.index(section) + 1
    if section == "lanes":
        return [triggers(bench, name, 2, section, settings="") for name in ("stateless", "windows")]
    if section == "baseline":
        return [scaling.against_build(bench, line, name, records, baseline.absolute()) for name in QUERIES] if baseline else []
    sections = {"disk": scaling.disk, "threads": scaling.threads, "restart": scaling.restart, "processes": processes}
    return sections[section](bench, line, records)


def main() -> None:
    options = parse_options()
    # After a failure, the directory is kept for its logs.
    work = Path(tempfile.mkdtemp(prefix="millrace-spark-"))
    # Under root, the worker runs jobs as another user.
    work.chmod(0o755)
    os.environ["MILLRACE_STATE_DIR"] = str(work / "state")
    rows, rates = [], {}
    try:
        description = json.loads(run(MILLRACE, "local", "up", "--dir", work / "node", "--workers", "1", "-o", "json"))
        node = Node(description["bootstrap"]["plaintext"], description["nodes"][0]["pid"], work)
        bench = Bench(node, description["workers"][0]["pid"], options.spark and str(Path(options.spark).absolute()))
        for name in options.only:
            if options.instructions:
                rows += instructions(bench, name, options.records, options.instructions.absolute())
            elif name in QUERIES:
                rates[name] = throughput(bench, name, options)
            elif name in SCALING:
                rows += scaling_section(bench, name, options.scaling_records, options.baseline)
            elif name == "chain":
                rows += chain(bench)
            elif name == "dstreams":
                rows += dstreams(bench, SECTIONS.index(name) + 1)
            elif name == "embedded":
                rows += embedded_log(bench, SECTIONS.index(name) + 1)
            elif name == "ml":
                rows += machine_learning(bench, SECTIONS.index(name) + 1, options.records)
            elif name == "udf":
                rows.append(udf_cost(node, CLIENT, options.records, SECTIONS.index(name) + 1))
            else:
                rows += [start(bench)] if name == "start" else [triggers(bench, "stateless", 20), triggers(bench, "windows", 50)]
    finally:
        run(MILLRACE, "local", "down", "--dir", work / "node")
        print_table(rows + throughput_rows(rates))
    shutil.rmtree(work)


if __name__ == "__main__":
    main()
