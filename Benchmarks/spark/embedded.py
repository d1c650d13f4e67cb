"""What a checkpoint in its own directory costs, over one in a running cluster."""
import subprocess
import tempfile
from pathlib import Path

from Benchmarks.common.paired import Spread, run_in_turn
from Benchmarks.common.processes import MILLRACE
from Benchmarks.common.targets import Row
from Benchmarks.spark.bench import CLIENT, Bench

PROGRAM = Path(__file__).with_name("embedded_program.py")
REPETITIONS = 7
# The name, target and unit of each result of `measure`.
FIGURES = [("first start", 0.3, "s"), ("memory", 40, "MiB"), ("restart", 0.3, "s"), ("memory after a restart", 40, "MiB")]


def resident_mib(pid: str) -> float:
    """Include the descendants."""
    process = Path("/proc", pid)
    own = int((process / "status").read_text().partition("VmRSS:")[2].split()[0]) / 1024
    return own + sum(resident_mib(child) for file in process.glob("task/*/children") for child in file.read_text().split())


def measure(work: Path, *flags: str) -> list[float]:
    directory = Path(tempfile.mkdtemp(dir=work))
    (directory / "in").mkdir()
    command: list[str | Path] = [MILLRACE, "spark", "submit", "--python", CLIENT, *flags, PROGRAM, directory]

    figures = []
    for name in ("first", "second"):
        (directory / "in" / name).write_text(name)
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as program:
            assert program.stdout
            figures += [float(program.stdout.readline()), resident_mib(str(program.pid))]
    return figures


def embedded_log(bench: Bench, line: int) -> list[Row]:
    node = bench.node
    systems = {"embedded": lambda: measure(node.work), "cluster": lambda: measure(node.work, "-b", node.server)}
    runs = run_in_turn(systems, REPETITIONS)

    rows = []
    for index, (name, target, unit) in enumerate(FIGURES):
        baseline = [figures[index] for figures in runs["cluster"]]
        added = [figures[index] - other for figures, other in zip(runs["embedded"], baseline, strict=True)]
        rows.append(Row(line, f"embedded log, {name}", Spread.of(added), target, unit, f"in a cluster: {Spread.of(baseline)}"))
    return rows
