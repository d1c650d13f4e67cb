"""Measure the cost of a simple `udf`."""
import json
from pathlib import Path

from Benchmarks.common.processes import Node, run
from Benchmarks.common.targets import Row

PROGRAM = Path(__file__).with_name("udf_program.py")


def udf_cost(node: Node, python: str, rows: int, line: int) -> Row:
    settings = ["--conf=spark.millrace.lanes=1", "--conf=spark.millrace.threads=1"]
    seconds = json.loads(run(*node.command("spark", "submit", "--python", python), *settings, PROGRAM, str(rows)))
    udf, sql = (seconds[name] / rows * 1e6 for name in ("udf", "sql"))
    return Row(line, "udf, CPU over SQL", udf - sql, 1, "µs/row", f"SQL: {sql:.2f} µs/row")
