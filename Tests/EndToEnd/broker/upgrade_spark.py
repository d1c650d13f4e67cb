"""Check and continue the PySpark checkpoints of a fixture, which Tests/Fixtures/write_spark.py writes with these functions."""
import collections
import functools
import json
import re
import subprocess

import pyarrow.dataset
from harness.iceberg import Lake
from harness.postgres_server import PostgresServer, program

from broker.upgrade_cluster import FILES, SPARK_PYTHON, same_rows


@functools.cache
def database():
    server, dump = PostgresServer(settings={"fsync": "off"}), FILES / "database.sql"
    if dump.exists():
        subprocess.run([program("psql"), "--no-psqlrc", "--set=ON_ERROR_STOP=1", "--file", dump, server.url],
                       stdout=subprocess.DEVNULL, check=True)
    return server


def run_queries(cluster, run, records, *flags):
    """Send the input of a run, run the archive's program to its end, and return its messages."""
    for topic, rows in records.items():
        for partition in (0, 1):
            cluster.send(topic, [(None, json.dumps(row)) for row in rows if (row["k"] == "b") == partition], partition=partition)
    (FILES / f"incoming/{run}.json").write_text(json.dumps({"id": run}))
    # The program knows three runs. Later ones are like its last.
    command = [cluster.program, "spark", "submit", "-b", cluster.bootstrap, "--python", SPARK_PYTHON, "--name", "queries",
               *flags, "spark_queries.py", str(min(run, 2)), f"jdbc:postgresql://127.0.0.1:{database().port}/postgres",
               cluster.bootstrap]
    with open(FILES / "console.txt", "a") as console:
        result = subprocess.run(command, cwd=FILES, stdout=console, stderr=subprocess.PIPE, text=True, timeout=300, check=False)
    assert result.returncode == 0 and "new state starts empty" not in result.stderr, result.stderr
    return result.stderr


def kafka_rows(cluster):
    rows = collections.defaultdict(list)
    for message in cluster.read("results"):
        rows[message.key().decode()].append(list(json.loads(message.value()).values()))
    for name in [name for name in rows if name.startswith("graph-")]:
        rows[name] = [pair for pair in dict(rows[name]).items() if pair[1] is not None]
    return rows


def panel_rows(cluster):
    rows = collections.defaultdict(list)
    for key, value in {message.key(): message.value() for message in cluster.read("queries.dashboard")}.items():
        _, panel, *row = json.loads(key)
        if row and value:
            rows[f"panel-{panel}"].append([row[0], json.loads(value)])
    return rows


def file_rows():
    def lines(name):
        return [line for path in FILES.glob(f"out/{name}/part-*") for line in path.read_text().splitlines()]

    rows = collections.defaultdict(list)
    for name, row in map(json.loads, (FILES / "callbacks.jsonl").read_text().splitlines()):
        rows[name].append(row)
    for name in ("csv", "text"):
        rows[name] = [[int(line.split(",")[0]), line.split(",")[1]] for line in lines(name)]
    parquet = pyarrow.dataset.dataset(FILES / "out/parquet", partitioning="hive").to_table()
    console = re.findall(r"Batch: (\d+)\D+(\d+)", (FILES / "console.txt").read_text())
    return rows | {"json": [list(json.loads(line).values()) for line in lines("json")],
                   "parquet": [list(row.values()) for row in parquet.to_pylist()],
                   "console": [list(map(int, batch)) for batch in console]}


def table_rows():
    lake, tables = Lake(), {"append": "appended", "complete": "replaced", "update": "updated"}
    return ({f"iceberg-{mode}": lake.rows(FILES / "lake/spark" / table) for mode, table in tables.items()}
            | {f"jdbc-{mode}": database().execute(f"SELECT * FROM {tables[mode]}") for mode in ("append", "complete")})


def check(cluster):
    expected = cluster.expected["spark"]["stopped"]
    found = {**kafka_rows(cluster), **panel_rows(cluster), **file_rows(), **table_rows()}
    same_rows("the results of the queries", found, expected)


def resume(cluster):
    """Every query continues from its checkpoint with new input."""
    expected = cluster.expected["spark"]
    messages = run_queries(cluster, 2, expected["input"], "--packages", "org.apache.spark:spark-sql-kafka-0-10_2.12:3.5.0")
    assert "the checkpoint keeps spark.sql.ansi.enabled=true" in messages, messages
    expected["stopped"] = expected["resumed"]
