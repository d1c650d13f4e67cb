"""Start the jobs of a fixture once more, after `resume`. They now read what the current build has stored.

Each function takes the `RestoredCluster`. The writers of the fixtures compute the rows of an uninterrupted run.
"""
import importlib
import json
import pathlib
import sys
import tempfile

from harness import ROOT

from broker import upgrade_broker, upgrade_features, upgrade_journals, upgrade_processes, upgrade_programs, upgrade_spark
from broker.upgrade_cluster import eventually, job


def fixture_module(name):
    sys.path.append(str(ROOT / "Tests/Fixtures"))
    return importlib.import_module(name)


def sql(cluster):
    writer = fixture_module("write_features")
    cluster.expected["sql"].update(input=writer.sql_records(range(200, 240)), resumed=writer.sql_results(range(240)))
    upgrade_features.continue_sql(cluster)


def database(cluster):
    pathlib.Path(cluster.folder, "sales/3.csv").write_text("id,customer,cents,note\n90,customer 1,7,last\n")
    cluster.expected["database"]["sales"].append([90, "customer 1", 7, "last"])
    upgrade_features.continue_database(cluster)


def dashboard(cluster):
    """The flight is in the week of the last one, so it closes no window."""
    last = json.loads(cluster.read("flights")[-1].value())
    cluster.send("flights", [(None, json.dumps({**last, "origin": "EWR", "dest": "again"}))])

    panels = cluster.expected["dashboard"]["stopped"]
    with upgrade_features.running(cluster, "RoutesByWeek"):
        eventually("the flights", lambda: upgrade_features.dashboard_rows(cluster)["flights"], {"": panels["flights"][""] + 1})
    panels["flights"][""] += 1
    panels["routes"]["EWR-again"] = 1


def journals(cluster):
    """The job has no input left. It must not deliver any of it again."""
    with tempfile.TemporaryDirectory() as scratch, upgrade_features.running(cluster, *upgrade_journals.JOB, cwd=scratch) as log:
        eventually("the start of the job", lambda: " started" in log.read_text(), True)
        upgrade_journals.wait_for_sinks(cluster.expected["journals"]["stopped"])


def spark(cluster):
    model = fixture_module("spark_model")
    records = {topic: [row._asdict() for row in rows] for topic, rows in model.part(3).items()}
    upgrade_spark.run_queries(cluster, 3, records)
    cluster.expected["spark"]["stopped"] = json.loads(json.dumps(model.results([0, 1, 2, 3])))


def processes(cluster):
    writer = fixture_module("write_processes")
    expected = cluster.expected["processes"]["stopped"] = writer.output(0, 1, 2, 3)
    job(cluster, "scale", "spread", "2")
    upgrade_processes.process(cluster, writer.numbers(3), expected)


def programs(cluster):
    if "spark_dstreams.py" in cluster.expected["programs"]:
        writer = fixture_module("write_dstreams")
        batch = writer.REPEATED_BATCH + 2
        cluster.send("numbers", [(None, str(number)) for number in range(4 * batch, 4 * batch + 4)])
        upgrade_programs.run(cluster, "spark_dstreams.py", "resume", writer.output([batch]))

    if "spark_lakes.py" in cluster.expected["programs"]:
        # Each run of the current build appends the same rows.
        rows = [*range(7), *range(4, 7)]
        upgrade_programs.run(cluster, "spark_lakes.py", "resume", {"delta": rows, "iceberg": rows})


# By the key in expected.json. The other parts with jobs restart them twice in `resume`.
PARTS = {"lines": upgrade_broker.continue_job, "sql": sql, "database": database, "dashboard": dashboard, "spark": spark,
         "processes": processes, "programs": programs, "journals": journals}
