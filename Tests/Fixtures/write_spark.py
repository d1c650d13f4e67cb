"""The part `spark`: the checkpoints of spark_queries.py after two runs, and the contents of its sinks."""
import shutil
import subprocess
from pathlib import Path

import spark_model
from broker import upgrade_spark
from harness.postgres_server import program
from broker.upgrade_cluster import FILES, normalized

# Their checkpoints have only positions. A query that loses them repeats its output.
STATELESS = {"file-source", "json", "parquet", "csv", "text", "jdbc-append", "iceberg-append"}


def write(writer):
    parts = [{topic: [row._asdict() for row in rows] for topic, rows in spark_model.part(run).items()} for run in range(3)]
    stopped, resumed, restarted = (spark_model.results(runs) for runs in ([0, 1], [0, 1, 2], [2]))
    for name in resumed:
        wrong = [stopped[name], restarted[name], *[stopped[name] + restarted[name]] * (name not in STATELESS)]
        assert normalized(resumed[name]) not in map(normalized, wrong), f"the result of {name} does not depend on its state"
    # The files of a planned batch stay hidden until its commit.
    stopped |= {name: spark_model.results([0])[name] for name in ("json", "parquet")}

    for topic in parts[0]:
        writer.create_topic(topic, 2, {})
    writer.create_topic("results", 1, {})
    (FILES / "incoming").mkdir()
    shutil.copy(Path(__file__).with_name("spark_queries.py"), FILES)
    for run in (0, 1):
        upgrade_spark.run_queries(writer, run, parts[run])
    writer.expected["spark"] = {"stopped": stopped, "input": parts[2], "resumed": resumed}
    upgrade_spark.check(writer)
    subprocess.run([program("pg_dump"), "--no-owner", "--file", FILES / "database.sql", upgrade_spark.database().url], check=True)
