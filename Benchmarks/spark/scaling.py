"""Measure the cost of lanes and of state on disk, and the gain from threads and local copies."""
import os
import shutil
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from typing import Any, TypeVar

from harness.large_queries import STATEFUL, LargeInput

from Benchmarks.common.paired import PAIRS, Spread
from Benchmarks.common.peers import FIXED_COST_RECORDS
from Benchmarks.common.pool_jobs import run_job
from Benchmarks.common.processes import BUILT, MILLRACE
from Benchmarks.common.targets import Row
from Benchmarks.spark.bench import DATASET_NUMBERS, Bench, Timing

Variant = TypeVar("Variant")
Result = TypeVar("Result")

IN_MEMORY = "state=memory memory=16g"
FIRST_ROWS = """SET 'state.backend.type' = '{backend}';
CREATE TABLE e (id STRING, p AS PROCTIME()) WITH ('connector' = 'kafka', 'topic' = 'events', 'format' = 'json');
INSERT INTO `{topic}` SELECT id FROM (SELECT id, ROW_NUMBER() OVER (PARTITION BY id ORDER BY p) AS n FROM e) WHERE n = 1"""


@contextmanager
def large_input(bench: Bench, records: int) -> Iterator[Any]:
    data = LargeInput(MILLRACE, bench.node.server, bench.node.work / "large", records)
    yield data
    data.delete()


def ratio(line: int, name: str, own: Sequence[float], other: Sequence[float], target: float | None, unit: str,
          at_least: bool = False) -> Row:
    ratios = Spread.of_ratios((max(value, 0.01) for value in own), (max(value, 0.01) for value in other))
    return Row(line, name, ratios, target, unit, f"{Spread.of(own).median:.2f} and {Spread.of(other).median:.2f} s", at_least)


def alternate(variants: Sequence[Variant], measure: Callable[[Variant], Result]) -> list[list[Result]]:
    """The results of each variant. The variants take turns, because the speed of a virtual machine drifts."""
    rounds = [[measure(variant) for variant in variants] for _ in range(PAIRS)]
    return [list(results) for results in zip(*rounds, strict=True)]


def timings(bench: Bench, name: str, records: int, variants: list[tuple[str, Path]]) -> list[tuple[Timing, list[Timing]]]:
    """For each pair of settings and a build, time a query of 100 records, and queries of all records."""
    small, full = bench.dataset(name, FIXED_COST_RECORDS), bench.dataset(name, records)
    with ExitStack() as stack:
        peers = [stack.enter_context(bench.program("Millrace", name, settings=settings, build=build))
                 for settings, build in variants]
        for peer in peers:
            peer.expect("ready")
            bench.query(peer, small)
        fixed = [bench.query(peer, small) for peer in peers]
        return list(zip(fixed, alternate(peers, lambda peer: bench.query(peer, full)), strict=True))


def against_build(bench: Bench, line: int, name: str, records: int, baseline: Path) -> Row:
    # A build without `spark.millrace.threads` refuses the setting, and uses one thread.
    own, other = ([run.cpu - fixed.cpu for run in runs]
                  for fixed, runs in timings(bench, name, records, [("threads=1", BUILT), ("", baseline)]))
    return ratio(line, f"{name}, CPU on one thread", own, other, 1.1, "x baseline")


def disk(bench: Bench, line: int, records: int) -> list[Row]:
    def sql(backend: str) -> float:
        name = f"{backend}{next(DATASET_NUMBERS)}"
        script = bench.node.work / f"{name}.sql"
        script.write_text(FIRST_ROWS.format(backend=backend, topic=name), encoding="ascii")
        cpu = run_job(bench.node, bench.worker, f"first-{name}", ("events",), script, ["--lanes", "1"])
        data.check_topic(name, {"id": "VARCHAR"}, "FROM events")
        return cpu

    with large_input(bench, records) as data:
        cpu = {query: [[run.cpu for run in runs]
                       for runs in alternate(["threads=1 memory=16m", f"threads=1 {IN_MEMORY}"], partial(data.measure, query))]
               for query in STATEFUL}
        cpu["SQL deduplication"] = alternate(["rocksdb", "hashmap"], sql)
    return [ratio(line, f"{query}, CPU on disk", own, other, 3, "x memory") for query, (own, other) in cpu.items()]


def threads(bench: Bench, line: int, records: int) -> list[Row]:
    variants = [f"threads={count} {IN_MEMORY}" for count in (1, 2)]
    joins = timings(bench, "join", records, [(settings, BUILT) for settings in variants])
    found: dict[str, list[Any]] = {"join": [runs for _, runs in joins]}
    with large_input(bench, records) as data:
        found |= {query: alternate(variants, partial(data.measure, query)) for query in ("batch_join", "udf")}

    def cores(runs: list[Any]) -> Spread:
        return Spread.of(run.cpu / run.seconds for run in runs)

    return [row for query, (one, two) in found.items() for row in (
        ratio(line, f"{query}, two threads", [run.seconds for run in one], [run.seconds for run in two], 1.6, "x as fast",
              at_least=True),
        Row(line, f"{query}, busy cores", cores(two), None, "cores", f"One thread: {cores(one)}"))]


def restart(bench: Bench, line: int, records: int) -> list[Row]:
    def seconds(settings: str) -> float:
        data.repeat(FIXED_COST_RECORDS)
        return float(data.run("deduplication", settings).seconds)

    with large_input(bench, records) as data:
        data.run("deduplication", "state=rocksdb")
        with_copy, into_memory, full = [], [], []
        for _ in range(PAIRS):
            with_copy.append(seconds("state=rocksdb"))
            into_memory.append(seconds(IN_MEMORY))
            shutil.rmtree(os.environ["MILLRACE_STATE_DIR"])
            full.append(seconds("state=rocksdb"))
        data.check("deduplication")
    return [ratio(line, "restart with a local copy", with_copy, full, 0.33, "x full restore"),
            ratio(line, "restart with a local copy", with_copy, into_memory, None, "x restore into memory")]
