"""Measure the CPU time of a DStream word count for each batch, with the broker's."""
import random
from functools import partial
from pathlib import Path

from Benchmarks.common.paired import PAIRS, Spread, run_in_turn
from Benchmarks.common.peers import Peer
from Benchmarks.common.processes import run, tree_cpu
from Benchmarks.common.targets import Row
from Benchmarks.spark.bench import Bench

PROGRAM = Path(__file__).with_name("dstream_program.py")
LINE_WORDS, VOCABULARY = 10, 10_000
WARM_UP = 4


def write_batches(bench: Bench, name: str, lines: int, count: int) -> Path:
    """Write a file for each batch, and the same lines to the two partitions of a topic."""
    generator, words = random.Random(1), [f"word{number}" for number in range(VOCABULARY)]
    (directory := bench.node.work / name).mkdir()
    run(*bench.node.command("topic", "create", name, "--partitions", "2"))
    for number in range(count):
        texts = [" ".join(generator.choices(words, k=LINE_WORDS)) + "\n" for _ in range(lines)]
        (directory / f"{number:03}").write_text("".join(texts), encoding="ascii")
        for partition in (0, 1):
            (half := bench.node.work / "half").write_text("".join(texts[partition::2]), encoding="ascii")
            run(*bench.node.command("produce", name, "--partition", str(partition), half))
    return directory


def cpu_per_batch(bench: Bench, words: int, interval: int, count: int) -> dict[str, list[float]]:
    name, lines = f"dstream{words}", words // LINE_WORDS
    directory, arguments = write_batches(bench, name, lines, WARM_UP + count), [str(lines), str(interval)]
    commands: dict[str, list[str | Path]] = {"Millrace": bench.submit(PROGRAM, name, *arguments, settings=""),
                                             "Spark": [bench.spark or "", PROGRAM, directory, *arguments]}

    def measure(system: str) -> float:
        with Peer(system, bench.spark or "", name, 2, bench.node.work, commands[system]) as peer:
            totals = []
            for batch in range(1, WARM_UP + count + 1):
                if (counted := int(peer.expect("batch"))) != batch * words:
                    raise SystemExit(f"bench: {system} has counted {counted} words in {batch} batches of {words}")
                totals.append(peer.cpu() + (tree_cpu(bench.node.pid) if system == "Millrace" else 0))
        return (totals[-1] - totals[WARM_UP - 1]) / count

    return run_in_turn({system: partial(measure, system) for system in bench.systems}, PAIRS)


def dstreams(bench: Bench, line: int) -> list[Row]:
    rows = []
    for words, interval, count, cpu_target, ratio_target in (1000, 1, 30, 0.1, None), (1_000_000, 4, 6, None, 0.5):
        cpu = cpu_per_batch(bench, words, interval, count)
        rows.append(Row(line, f"DStream batch of {words:,} words", Spread.of(cpu["Millrace"]), cpu_target, "CPU-s", ""))
        if "Spark" in cpu:
            rows.append(Row(line, "the same", Spread.of_ratios(cpu["Millrace"], cpu["Spark"]), ratio_target, "x Spark",
                            f"Spark: {Spread.of(cpu['Spark'])}"))
    return rows
