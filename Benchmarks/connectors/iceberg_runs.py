"""Compare the Iceberg sink with the Parquet sink, and measure the memory of its key index."""
import json
import os
import shutil
import statistics
import sys
from pathlib import Path

from Benchmarks.common.processes import MILLRACE, running_node
from Benchmarks.connectors.connector_runs import ROWS_PER_FILE, run_to_end
from Benchmarks.connectors.sales import FIRST_ID, generate
from Benchmarks.connectors.sql_scripts import table, write_script


def query(script: Path) -> tuple[float, float]:
    """Return the CPU seconds and the peak MiB of a bounded query."""
    log = script.with_suffix(".log")
    process = os.posix_spawn(MILLRACE, [MILLRACE, "sql", "--bounded", "-f", script], os.environ,
                             file_actions=[(os.POSIX_SPAWN_OPEN, 2, log, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600)])
    _, status, usage = os.wait4(process, 0)
    if status:
        sys.exit(f"connectors: {script} failed; see {log}")
    return usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024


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
