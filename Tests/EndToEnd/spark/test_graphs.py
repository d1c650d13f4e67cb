"""GraphFrames, through graphframes-py."""
import collections
import functools
import json
import runpy
import socket
import subprocess
from pathlib import Path

import pytest
from harness import ROOT
from harness.bare_job import PYTHON, BareJob
from spark.test_jobs import pool  # noqa: F401
from spark.test_starting import environment  # noqa: F401

HERE = Path(__file__).parent
HOST, RESULTS = HERE / "hosted_tests.py", HERE / "test_graph_results.py"

CLASSIC = """
import os
os.environ["PYSPARK_SUBMIT_ARGS"] = "--packages graphframes:graphframes:0.8.2-spark3.2-s_2.12 pyspark-shell"
from graphframes import *
from graphframes.examples import BeliefPropagation, Graphs
from pyspark.sql import SparkSession
import doctest
spark = SparkSession.builder.getOrCreate()
spark.sparkContext.setCheckpointDir("checkpoints")
doctest.run_docstring_examples(GraphFrame, {"spark": spark, "GraphFrame": GraphFrame})
g = Graphs(spark).friends()
print(g.connectedComponents().select("component").distinct().count(), g.triangleCount().agg({"count": "sum"}).first()[0])
print([(row["from"].name, row.to.name) for row in g.bfs("name = 'Esther'", "age < 32").collect()])
beliefs = BeliefPropagation.runBPwithGraphFrames(Graphs(spark).gridIsingModel(3), 2).vertices.collect()
print(sum(0 < row.belief < 1 for row in beliefs))
"""

WITHOUT_PACKAGE = """
import importlib.util, sys
import pyspark
sys.path[:] = sys.argv[1:]
print(importlib.util.find_spec("graphframes") is not None)
from graphframes import *
"""


def ranks_of(flights):
    import networkx  # the other tests save the time to import it

    pairs = [(flight["origin"], flight["dest"]) for flight in flights]
    routes = collections.Counter(route for pair in pairs for route in (pair, pair[::-1]))
    graph = networkx.DiGraph((*pair, {"weight": count}) for pair, count in routes.items())
    return {name: rank * len(graph) for name, rank in networkx.pagerank(graph, tol=1e-12, max_iter=1000).items()}


@pytest.fixture
def flags():
    """No broker is needed. The port is bound but does not listen, so it refuses connections."""
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield ["-b", f"127.0.0.1:{reserved.getsockname()[1]}", "--python", PYTHON]


@pytest.fixture
def submit(run, millrace, directory, flags):
    return functools.partial(run, millrace, "spark", "submit", *flags, cwd=directory)


@pytest.mark.core
def test_a_missing_or_old_package_names_graphframes_py(submit, directory):
    (directory / "app.py").write_text(WITHOUT_PACKAGE)
    old = directory / "old/graphframes"
    old.mkdir(parents=True)
    (old / "__init__.py").write_text("from .graphframe import GraphFrame\n")
    (old / "graphframe.py").write_text("from pyspark import SparkContext\nclass GraphFrame: pass\n")
    for paths, cause in [([], "No module named 'graphframes'"), ([old.parent], "old GraphFrames")]:
        result = submit("app.py", *paths, status=1)
        assert result.stdout == f"{bool(paths)}\n" and cause in result.stderr and "pip install graphframes-py" in result.stderr


@pytest.mark.slow
def test_more_random_graphs_in_three_processes(millrace, cluster, directory):
    with BareJob(millrace, cluster().bootstrap, directory, HOST, 3,
                 ["--conf", "spark.millrace.splitBytes=64b", "--conf", "spark.millrace.lanes=3"]) as job:
        driver = job.start_driver(RESULTS, *map(str, range(3, 9)), stdout=subprocess.PIPE, text=True)
        output, _ = driver.communicate(timeout=600)
        assert driver.returncode == 0 and " passed" in output, output + job.log()


@pytest.mark.slow
def test_the_stock_client_gets_the_same_results(millrace, run, directory, flags):
    command = [millrace, "spark", "serve", *flags, "--port", "0"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as server:
        try:
            remote = dict([server.stdout.readline().strip().split("=", 1)])
            assert " passed" in run(PYTHON, HOST, RESULTS, 9, 10, env=remote, cwd=directory, timeout=300).stdout
        finally:
            server.terminate()


@pytest.mark.slow
def test_python_runs_a_classic_program_and_the_examples_of_the_package(environment, flags):  # noqa: F811
    result = environment.run("python", environment.write("classic.py", CLASSIC), MILLRACE_BOOTSTRAP_SERVER=flags[1])
    assert result.stdout == "1 0\n[('Esther', 'David')]\n9\n"


@pytest.mark.slow
def test_a_graph_of_a_million_edges_equals_scipy(submit):
    assert submit(HERE / "graph_scale.py", ROOT, 1_000_000, timeout=600).stdout.endswith("ok\n")


@pytest.mark.slow
def test_the_example_ranks_airports_on_a_dashboard(pool):  # noqa: F811
    demo = runpy.run_path(ROOT / "deploy/demo/flights.py")
    flights = [{"origin": flight["origin"], "dest": flight["dest"]} for flight in demo["load"]()[:20_000]]
    pool.start(nodes=1, workers=2)
    pool.admin("topic", "create", "flights", "airport-ranks", "--partitions=2")
    pool.grant("airports", "--input=flights", "--input=airport-ranks", "--output=airport-ranks")
    pool.job("submit", ROOT / "Examples/PySpark/airports.py", "--python", PYTHON, "--processes=2")

    def panels():
        described = pool.admin("dashboard", "describe", "airports", "Airports", "-o", "json", status=None).stdout
        return [{row["key"]: row["value"] for row in panel["rows"]} for panel in json.loads(described or "{}").get("panels", [])]

    for start, end in [(0, 1000), (1000, len(flights))]:
        rows = [*flights[start:end], demo["END_OF_YEAR"]]
        pool.admin("produce", "flights", text="".join(json.dumps(row) + "\n" for row in rows))
        expected = ranks_of(flights[:end])
        leaders = dict(sorted(expected.items(), key=lambda pair: -pair[1])[:10])
        wanted = [pytest.approx(ranks, rel=0.01, abs=0.002) for ranks in (leaders, expected)]
        pool.wait("airports", f"the ranks of {end} flights", panels, lambda found, wanted=wanted: len(found) == 2 and wanted == [
            found[0], {airport: row["rank"] for airport, row in found[1].items()}])
