"""Result checks and the output table of Benchmarks/analytics."""
import json
import math
import subprocess
import sys
from pathlib import Path
from typing import Any

ROW = "{:<24}{:>10}  {:<34}{:>10}{:>9}  {}"


def run_program(program: Path, *arguments: object) -> list[dict[str, Any]]:
    """Run a benchmark program and return the JSON object on each line of its output."""
    done = subprocess.run([program, *map(str, arguments)], stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode != 0:
        sys.exit(f"analytics: {program.name} failed with status {done.returncode}")
    return [json.loads(line) for line in done.stdout.splitlines()]


def require_same(workload: str, result: float, expected: float) -> None:
    if not math.isclose(result, expected, rel_tol=1e-9):
        sys.exit(f"analytics: {workload}: the result is {result!r}, but the peer computed {expected!r}")


def duration(seconds: float) -> str:
    unit, factor = next((pair for pair in (("s", 1.0), ("ms", 1e3), ("µs", 1e6)) if seconds * pair[1] >= 1), ("ns", 1e9))
    return f"{seconds * factor:.2f} {unit}"


def print_header() -> None:
    print(ROW.format("Workload", "Millrace", "Compared with", "Its time", "Speedup", "Goal"), flush=True)


def print_row(workload: str, seconds: float, peer: str, peer_seconds: float, goal: float | None = None) -> None:
    """Print a comparison. The goal is the lowest acceptable speedup."""
    speedup = peer_seconds / max(seconds, 1e-12)
    verdict = "" if goal is None else f"{goal:.2f}x: {'met' if speedup >= goal else 'MISSED'}"
    print(ROW.format(workload, duration(seconds), peer, duration(peer_seconds), f"{speedup:.2f}x", verdict).rstrip(), flush=True)
