"""Check and continue a SQL job with a backlog of typed rows, which Tests/Fixtures/write_journals.py writes."""
import contextlib
import csv
import json
import sqlite3
import tempfile

import pyarrow.parquet
from pyiceberg.table import StaticTable

from broker.upgrade_cluster import FILES, TIMEOUT, eventually, normalized, same_rows
from broker.upgrade_features import running

OUT = FILES / "out"
JOB = ["millrace-sql", "job-run", FILES / "typed.bundle", "--name", "typed", "--lanes", "1"]


def plain(rows):
    """Values that JSON lacks become their text."""
    return json.loads(json.dumps(rows, default=str))


def parquet_rows(paths):
    tables = [pyarrow.parquet.ParquetFile(path).read() for path in paths]
    return [list(row.values()) for table in tables for row in table.to_pylist()]


def lines(pattern):
    return [line for path in OUT.glob(pattern) for line in path.read_text().splitlines()]


def delta_rows():
    """The job only appends, so the table consists of the rows that its log adds. A compaction adds none."""
    actions = map(json.loads, lines("delta/_delta_log/*.json"))
    return parquet_rows(OUT / "delta" / action["add"]["path"] for action in actions if action.get("add", {}).get("dataChange"))


def iceberg_rows():
    try:
        table = StaticTable.from_metadata(str(OUT / "lake/default/to_iceberg"))
    except FileNotFoundError:
        return []
    return parquet_rows(task.file.file_path.removeprefix("file://") for task in table.scan().plan_files())


def database_rows(table):
    with contextlib.closing(sqlite3.connect(OUT / "typed.db", timeout=TIMEOUT)) as connection:
        return connection.execute(f"SELECT * FROM {table}").fetchall()


READERS = {
    "parquet": lambda: parquet_rows(OUT.glob("parquet/part-*")),
    "csv": lambda: list(csv.reader(lines("csv/part-*"))),
    "json": lambda: [list(json.loads(line).values()) for line in lines("json/part-*")],
    "items": lambda: database_rows("items"),
    "shops": lambda: database_rows("shops"),
    "delta": delta_rows,
    "iceberg": iceberg_rows,
}


def wait_for_sinks(expected):
    for name, read in READERS.items():
        eventually(f"the rows of {name}", lambda read=read: normalized(plain(read())), normalized(expected[name]), interval=0.3)


def check(cluster):
    found = {name: plain(read()) for name, read in READERS.items()}
    same_rows("the rows of the sinks", found, cluster.expected["journals"]["stopped"])


def resume(cluster):
    """The input files and the captured database are gone, so all new rows come from the outboxes and the journals."""
    expected = cluster.expected["journals"]
    with tempfile.TemporaryDirectory() as scratch, running(cluster, *JOB, cwd=scratch):
        wait_for_sinks(expected["resumed"])
    expected["stopped"] = expected["resumed"]
