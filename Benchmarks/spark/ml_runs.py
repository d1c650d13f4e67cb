"""Measure the CPU time of fitting pyspark.ml pipelines, and of scoring a stream with them."""
import json
import os
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from random import Random
from typing import NamedTuple

from Benchmarks.common.paired import PAIRS, Spread, run_in_turn
from Benchmarks.common.peers import FIXED_COST_RECORDS, WARM_UP_SHARE, Peer
from Benchmarks.common.targets import Row
from Benchmarks.spark.bench import CLIENT, DATASET_NUMBERS, Bench
from Benchmarks.spark.workloads import sentences

PROGRAM = Path(__file__).with_name("ml_program.py")
FEATURES = [f"x{number}" for number in range(10)]
TRAINING_ROWS = 100_000
LEAST_ACCURACY = 0.75


class Input(NamedTuple):
    directory: Path
    rows: int


def examples(name: str, count: int) -> Iterator[dict[str, float | str]]:
    random = Random(1)
    if name == "text":
        for text in sentences(random, count):
            ranks = [int(word[1:]) for word in text.split()]
            yield {"label": float(sum(1 if rank % 2 else -1 for rank in ranks if rank < 100) >= 0), "text": text}
        return
    for _ in range(count):
        values = [round(random.gauss(0, 1), 3) for _ in FEATURES]
        score = 2 * values[0] + values[1] * abs(values[2]) - values[3] + random.gauss(0, 0.5)
        yield {"label": float(score > 0), **dict(zip(FEATURES, values, strict=True))}


def write(work: Path, lines: list[str], copies: int = 1) -> Input:
    directory = work / f"ml{next(DATASET_NUMBERS)}"
    directory.mkdir()
    (directory / "0.json").write_text("".join(lines), encoding="ascii")
    for copy in range(1, copies):
        os.link(directory / "0.json", directory / f"{copy}.json")
    return Input(directory, len(lines) * copies)


def measure(peer: Peer, step: str, data: Input) -> float:
    target = peer.work / f"ml{next(DATASET_NUMBERS)}.{step}"
    cpu, _ = peer.run(data.directory, target)
    if step != "fit":
        rows, mean = json.loads(target.read_text(encoding="ascii"))
        if rows != data.rows or step == "score" and mean < LEAST_ACCURACY:
            sys.exit(f"spark: the step {step} on {peer.name} has {rows} of {data.rows} rows, with the mean {mean}")
    return cpu


def workload(bench: Bench, line: int, name: str, records: int) -> list[Row]:
    work, lines = bench.node.work, [json.dumps(row) + "\n" for row in examples(name, min(records, TRAINING_ROWS))]
    copies = records // len(lines)
    training, small = write(work, lines), write(work, lines[:FIXED_COST_RECORDS])
    warm_up, full = write(work, lines, max(1, copies // WARM_UP_SHARE)), write(work, lines, copies)
    with ExitStack() as stack:
        peers = {}
        for system in bench.systems:
            spark = bench.spark if system == "Spark" else None
            command: list[str | Path] = [spark, PROGRAM, name] if spark else bench.submit(PROGRAM, name)
            peers[system] = stack.enter_context(Peer(system, spark or CLIENT, name, 1, work, command))
            peers[system].expect("ready")
            measure(peers[system], "fit", training)

        def per_row(system: str, step: str) -> Callable[[], float]:
            _, fixed = (measure(peers[system], step, data) for data in (warm_up, small))
            return lambda: max(measure(peers[system], step, full) - fixed, 0.01) / full.rows * 1e6

        fit = run_in_turn({system: partial(measure, peer, "fit", training) for system, peer in peers.items()}, PAIRS)
        score = run_in_turn({"parsing": per_row("Millrace", "parse")} | {system: per_row(system, "score") for system in peers},
                            PAIRS)

    def relative(step: str, results: dict[str, list[float]], other: str, target: float, unit: str) -> Row:
        return Row(line, f"{name}, {step}", Spread.of_ratios(results["Millrace"], results[other]), target, f"x {other}",
                   f"{other}: {Spread.of(results[other])} {unit}")

    rows = [Row(line, f"{name}, scoring", Spread.of(score["Millrace"]), None, "µs/row", ""),
            relative("scoring", score, "parsing", 3, "µs/row"),
            Row(line, f"{name}, fitting {training.rows:,} rows", Spread.of(fit["Millrace"]), None, "CPU-s", "")]
    if "Spark" in fit:
        rows += [relative("scoring", score, "Spark", 0.33, "µs/row"), relative("fitting", fit, "Spark", 1, "CPU-s")]
    return rows


def machine_learning(bench: Bench, line: int, records: int) -> list[Row]:
    return [row for name in ("forest", "text") for row in workload(bench, line, name, records)]
