"""The SQL scripts that do the same as the jobs of ConnectorBench."""
import shlex
import subprocess
import sys
import tempfile
from pathlib import Path

from Benchmarks.common.processes import BUILT, Node

SHELL = BUILT / "millrace-sql"
COLUMNS = {"id": "BIGINT", "customer": "VARCHAR", "cents": "BIGINT", "note": "VARCHAR"}


def literal(value: object) -> str:
    return "'" + str(value).replace("'", "''") + "'"


def table(name: str, options: dict[str, object], key: str = "") -> str:
    columns = ", ".join(f"{column} {kind}" for column, kind in COLUMNS.items()).replace("VARCHAR", "STRING")
    settings = ", ".join(f"{literal(k)} = {literal(v)}" for k, v in options.items())
    return f"CREATE TABLE {name} ({columns}{key}) WITH ({settings});\n"


def write_script(parameters: dict[str, object], work: Path) -> Path:
    """Write the script for the parameters of ConnectorBench."""
    sink: dict[str, object]
    if parameters["case"] == "parquet":
        sink = {"connector": "filesystem", "path": parameters["output"], "format": "parquet"}
    elif parameters["case"] == "iceberg":
        sink = {"connector": "iceberg", "warehouse": parameters["output"]}
    else:
        sink = {"connector": "jdbc", "url": f"jdbc:{parameters['database']}", "table-name": "sales"}
    script = work / "sales.sql"
    script.write_text(table("files", {"connector": "filesystem", "path": parameters["input"], "format": "csv"})
                      + table("sales", sink) + "INSERT INTO sales SELECT * FROM files;\n", encoding="utf-8")
    return script


def job_program(script: Path, node: Node) -> Path:
    """Return a program that runs the script once as a worker does: from a bundle, in a new directory."""
    result = subprocess.run([SHELL, "job-bundle", script, "--bootstrap-server", node.server], capture_output=True, check=False)
    if result.returncode:
        sys.exit(f"connectors: cannot bundle {script}: {result.stderr.decode(errors='replace')}")
    directory = tempfile.mkdtemp(dir=node.work)
    Path(directory, "job.bundle").write_bytes(result.stdout.partition(b"\n")[2])
    program = Path(directory, "run")
    program.write_text(f'#!/bin/sh\ncd {shlex.quote(directory)} && exec {shlex.quote(str(SHELL))} job-run job.bundle "$@"\n',
                       encoding="utf-8")
    program.chmod(0o700)
    return program
