"""Records the results of Spark's GraphX in recorded/graphx.txt, for test_graph_results.py.

Run it with .venv/pyspark/bin/python, and with Tests/EndToEnd on PYTHONPATH.
"""
import json
import random
import tempfile
from pathlib import Path

from harness.recorded import store
from pyspark import SparkContext

sc = SparkContext("local[1]", "graphx")
sc.setLogLevel("ERROR")
jvm = sc._jvm
graphx, tag = jvm.org.apache.spark.graphx, jvm.scala.reflect.ClassTag.Int()
level = jvm.org.apache.spark.storage.StorageLevel.MEMORY_ONLY()


def load(vertices, edges, directory):
    def read(pairs):
        with tempfile.NamedTemporaryFile("w", dir=directory, delete=False) as file:
            file.writelines(f"{source} {target}\n" for source, target in pairs)
        return graphx.GraphLoader.edgeListFile(sc._jsc.sc(), file.name, False, 1, level, level)

    # An edge list has no isolated vertices, so the vertices come from a graph of loops.
    loops = read(zip(vertices, vertices, strict=True))
    return graphx.Graph.apply(loops.vertices(), read(edges).edges(), 0, level, level, tag, tag)


def values(graph):
    return dict(sorted((pair._1(), pair._2()) for pair in graph.vertices().toJavaRDD().collect()))


generator = random.Random(1)
# The edges have parallel edges, loops and the unknown vertices 0 and 1. The vertices 12 and 13 are sinks, and 14 is isolated.
ranked = {"vertices": list(range(2, 15)), "edges": [(generator.randrange(12), generator.randrange(14)) for _ in range(40)]}
ranked["edges"] += [(3, 3), (4, 12), (4, 12), (5, 13), (0, 5), (6, 1)]
# GraphX breaks ties between labels arbitrarily. There are none if each number of parallel edges is another power of two.
links = [(5, 6), (2, 3), (6, 6), (3, 1), (4, 5), (7, 4), (1, 2), (3, 4), (6, 7)]
labeled = {"vertices": list(range(1, 9)), "edges": [(*link, 2 ** index) for index, link in enumerate(links)]}
with tempfile.TemporaryDirectory() as directory:
    graph, rank = load(ranked["vertices"], ranked["edges"], directory), graphx.lib.PageRank
    # Py4J would send a small number as an Integer.
    source = jvm.org.apache.spark.sql.functions.lit(4).cast("long")
    session = jvm.org.apache.spark.sql.SparkSession.builder().getOrCreate()
    some = session.range(1).select(jvm.PythonUtils.toSeq([source])).head().toSeq().headOption()
    none = jvm.scala.Option.empty()
    ranked["calls"] = [(arguments, values(result)) for arguments, result in [
        ({"maxIter": 1}, rank.runWithOptions(graph, 1, 0.15, none, tag, tag)),
        ({"maxIter": 7, "resetProbability": 0.3}, rank.runWithOptions(graph, 7, 0.3, none, tag, tag)),
        ({"maxIter": 4, "sourceId": 4}, rank.runWithOptions(graph, 4, 0.15, some, tag, tag)),
        ({"tol": 0.01}, rank.runUntilConvergenceWithOptions(graph, 0.01, 0.15, none, tag, tag)),
        ({"tol": 0.02, "sourceId": 4}, rank.runUntilConvergenceWithOptions(graph, 0.02, 0.15, some, tag, tag))]]
    graph = load(labeled["vertices"], [(source, target) for source, target, count in labeled["edges"] for _ in range(count)],
                 directory)
    labeled["calls"] = [({"maxIter": count}, values(graphx.lib.LabelPropagation.run(graph, count, tag))) for count in (1, 2, 5)]

for section, results in ("ranked", ranked), ("labeled", labeled):
    results |= {json.dumps(arguments): result for arguments, result in results.pop("calls")}
    store(Path(__file__).parent / "recorded/graphx.txt", {name: [json.dumps(value)] for name, value in results.items()}, section)
