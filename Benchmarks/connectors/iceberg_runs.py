"""Compare the Iceberg sink with the Parquet sink, and measure the memory of its key index."""
import json
import shutil
import statistics
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path

from Benchmarks.common.processes import MILLRACE, running_node
from Benchmarks.connectors.connector_runs import ROWS_PER_FILE, run_to_end
from Benchmarks.connectors.sales import FIRST_ID, generate
from Benchmarks.connectors.sql_scripts import table, write_script
from Benchmarks.sql.sql_runs import children_cpu


def query(script: Path) -> tuple[float, float]:
    """Return the CPU seconds and the peak MiB of a bounded query."""
    before, peak = children_cpu(), 0.0
    command: list[str | Path] = [MILLRACE, "sql", "--bounded", "--lanes=1", "-f", script]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as process:
        while process.poll() is None:
            with suppress(IndexError, OSError):  # An exiting process has no VmHWM.
                peak = int(Path(f"/proc/{process.pid}/status").read_text().split("VmHWM:")[1].split()[0]) / 1024
            time.sleep(0.005)
        if process.returncode:
            sys.exit(f"connectors: {script} failed: {process.communicate()[1]}")
    return children_cpu() - before, peak


def check(warehouse: Path, rows: int) -> None:
    metadata = warehouse / "default/sales/metadata"
    version = (metadata / "version-hint.text").read_text()
    summary = json.loads((metadata / f"v{version}.metadata.json").read_text())["snapshots"][-1]["summary"]
    if int(summary["total-records"]) - int(summary["total-position-deletes"]) != rows:
        sys.exit(f"connectors: the Iceberg table should have {rows} rows: {summary}")


def append_cost(kind: str, parameters: dict[str, object], work: Path) -> float:
    if kind == "bounded query":
        return query(write_script(parameters, work))[0]
    with running_node(work) as node:
        return run_to_end(node, "sales", parameters, "SQL").cpu


def compare(rows: int, repetitions: int, work: Path) -> None:
    print(f"iceberg: {rows:,} rows", flush=True)
    sales, target = generate(rows, ROWS_PER_FILE, work / "input"), work / "output"
    for kind in ("bounded query", "job"):
        times: dict[str, list[float]] = {"iceberg": [], "parquet": []}
        for sink in list(times) * repetitions:
            times[sink].append(append_cost(kind, {"case": sink, "input": sales.directory, "output": target}, work))
            if sink == "iceberg":
                check(target, rows)
            shutil.rmtree(target)
        own, base = map(statistics.median, times.values())
        print(f"  append in a {kind}: {own:.2f} CPU-s; Parquet sink: {base:.2f} CPU-s; {own / base:.2f} times", flush=True)
    shutil.rmtree(sales.directory)
    for count in (rows // 10, rows):
        measure_index(count, target, work)


def measure_index(rows: int, target: Path, work: Path) -> None:
    sales = generate(rows, ROWS_PER_FILE, work / "input")
    script = write_script({"case": "iceberg", "input": sales.directory, "output": target}, work)
    _, appending = query(script)
    keyed = table("sales", {"connector": "iceberg", "warehouse": target}, ", PRIMARY KEY (id) NOT ENFORCED")
    script.write_text(f"{keyed} INSERT INTO sales VALUES ({FIRST_ID}, 'changed', 0, '')", encoding="utf-8")
    cpu, updating = query(script)
    check(target, rows)
    print(f"  {rows:,} rows: {appending:.0f} MiB to append; {updating:.0f} MiB and {cpu:.2f} CPU-s to index the keys", flush=True)
    for directory in (sales.directory, target):
        shutil.rmtree(directory)
