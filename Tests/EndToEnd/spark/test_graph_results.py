"""GraphFrames gives the results of networkx and of GraphX. test_graphs.py also runs this file through hosted_tests.py.

The expected columns, and the results for odd graphs, follow the source of GraphFrames' own server, which is not on PyPI.
"""
import itertools
import json
import math
import random
import socket
from collections import Counter
from pathlib import Path

import networkx as nx
import pytest
from graphframes import GraphFrame
from harness.recorded import Recording, json_within
from harness.spark_session import serving
from pyspark.sql import SparkSession
from pyspark.sql import functions as F
from pyspark.storagelevel import StorageLevel

LEVEL = StorageLevel.MEMORY_ONLY

pytestmark = [pytest.mark.core, pytest.mark.usefixtures("spark")]


def pytest_generate_tests(metafunc):
    if "seed" in metafunc.fixturenames:
        metafunc.parametrize("seed", getattr(metafunc.config, "seeds", [1, 2]))


@pytest.fixture(scope="module")
def spark_server(millrace, shared_directory):
    """No broker is needed. The port is bound but does not listen, so it refuses connections."""
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        with serving(millrace, shared_directory, "-b", f"127.0.0.1:{reserved.getsockname()[1]}") as server:
            yield server


@pytest.fixture(scope="module")
def recorded():
    return Recording(Path(__file__).parent / "recorded/graphx.txt", json_within(0, relative=1e-9))


def graph_and_calls(recorded, section):
    """The vertices and edges of a section, and its other cases, which are the arguments of calls."""
    vertices, edges, *calls = recorded.section(section)
    return json.loads(vertices.spark[0]), json.loads(edges.spark[0]), calls


def graph(vertices, edges, kind="long"):
    return GraphFrame(SparkSession.active().createDataFrame([(each,) for each in vertices], f"id {kind}"),
                      SparkSession.active().createDataFrame([tuple(edge) for edge in edges], f"src {kind}, dst {kind}"))


def values(frame):
    """The last column by id."""
    rows = frame.collect()
    assert len({row.id for row in rows}) == len(rows), rows
    return {row.id: row[-1] for row in rows}


def groups(frame):
    labels = values(frame)
    return {frozenset(each for each in labels if labels[each] == label) for label in labels.values()}


def close(actual, expected):
    assert set(actual) == set(expected)
    assert all(math.isclose(actual[each], expected[each], rel_tol=1e-9) for each in actual), (actual, expected)


def fails(action, *words):
    try:
        action().collect()
    except Exception as error:
        assert all(word in str(error) for word in words), error
    else:
        raise AssertionError(f"no error with {words}")


def test_page_rank_equals_graphx(spark, recorded):
    vertices, edges, calls = graph_and_calls(recorded, "ranked")
    g = graph(vertices, edges, "int")
    for call in calls:
        result = g.pageRank(**json.loads(call.source))
        # GraphX also ranks the unknown vertices of edges.
        unknown = {each: rank for each, rank in json.loads(call.spark[0]).items() if int(each) not in vertices}
        ranks = values(result.vertices)
        assert sorted(ranks) == vertices
        recorded.compare([call], [[json.dumps(unknown | ranks)]])

    # The stock client of `spark serve` has no SparkContext.
    if hasattr(spark, "sparkContext"):
        degrees = Counter(source for source, _ in edges)
        assert sorted(map(tuple, result.edges.collect())) == sorted((*edge, 1 / degrees[edge[0]]) for edge in edges)
        vectors = values(g.parallelPersonalizedPageRank(sourceIds=[14, 4], maxIter=4).vertices)
        ranks = next(json.loads(call.spark[0]) for call in calls if json.loads(call.source) == {"maxIter": 4, "sourceId": 4})
        close({each: vector[1] for each, vector in vectors.items()}, {each: ranks[str(each)] for each in vertices})
        assert {each for each, vector in vectors.items() if vector[0]} == {14}


def test_label_propagation_equals_graphx(recorded):
    vertices, edges, calls = graph_and_calls(recorded, "labeled")
    g = graph(vertices, [edge[:2] for edge in edges for _ in range(edge[2])])
    recorded.compare(calls, [[json.dumps(values(g.labelPropagation(**json.loads(call.source))))] for call in calls])


def test_results_equal_networkx(spark, seed):
    """The ids are strings for an odd seed. The graph has parallel edges, loops and isolated vertices."""
    generator = random.Random(seed)
    ids = [f"é{number}" if seed % 2 else number for number in generator.sample(range(-500, 500), 30)]
    pairs = [(generator.choice(part), generator.choice(part)) for part in (ids[:18], ids[18:27]) for _ in range(2 * len(part))]
    pairs += [(ids[0], ids[2]), pairs[0], (ids[0], ids[0])]
    edges = [(*pair, number) for number, pair in enumerate(pairs)]
    kind = "string" if seed % 2 else "long"
    v = spark.createDataFrame([(place, each) for place, each in enumerate(ids)], f"place int, id {kind}")
    g = GraphFrame(v, spark.createDataFrame(edges, f"src {kind}, dst {kind}, n int"))
    model = nx.MultiDiGraph()
    model.add_nodes_from(ids)
    model.add_edges_from(edges)

    components = list(nx.weakly_connected_components(model))
    assert groups(g.connectedComponents()) == set(map(frozenset, components))
    assert values(g.connectedComponents(useLabelsAsComponents=True)) == {each: min(part) for part in components for each in part}
    assert groups(g.stronglyConnectedComponents(30)) == set(map(frozenset, nx.strongly_connected_components(model)))
    assert values(g.triangleCount(LEVEL)) == nx.triangles(nx.Graph(model))
    assert values(g.degrees) == {each: degree for each, degree in model.degree if degree}
    for is_directed, paths in [(True, model), (False, model.to_undirected())]:
        hops = {mark: dict(nx.shortest_path_length(paths, target=mark)) for mark in (ids[0], ids[20], ids[29])}
        assert values(g.shortestPaths(list(hops), is_directed=is_directed)) == {
            each: {mark: hops[mark][each] for mark in hops if each in hops[mark]} for each in ids}
    # GraphX's rule converges to the ranks of networkx, times the number of vertices.
    ranks = nx.algorithms.link_analysis.pagerank_alg._pagerank_python(model, tol=1e-15, max_iter=1000)
    close(values(g.pageRank(tol=0).vertices), {each: len(ids) * rank for each, rank in ranks.items()})

    kept = nx.MultiDiGraph([edge for edge in edges if edge[2] % 7])
    kept.add_nodes_from(ids)
    hops = nx.multi_source_dijkstra_path_length(kept, ids[:2])
    length = max(hops.values())
    ends = [each for each in ids if hops.get(each, length) == length]
    found = g.bfs("place < 2", v.id.isin(ends), F.col("n") % 7 != 0, maxPathLength=length)
    assert sorted([row[index][-1] for index in range(len(row))] for row in found.collect()) == (
        sorted([start, *itertools.chain(*((edge[2], edge[1]) for edge in path))]
               for start in ids[:2] for path in nx.all_simple_edge_paths(kept, start, ends, cutoff=length)))

    def motif(pattern, *columns):
        return Counter(map(tuple, g.find(pattern).select(*columns).collect()))

    walks = [(one, two) for one in edges for two in model.out_edges(one[1], keys=True)]
    assert motif("(a)-[x]->(b); (b)-[y]->(c); (c)-[]->(a)", "a.id", "x.n", "y.n") == (
        Counter((one[0], one[2], two[2]) for one, two in walks for _ in range(model.number_of_edges(two[1], one[0]))))
    assert motif("(a)-[]->(b); (b)-[]->(c); !(a)-[]->(c)", "a.id", "b.id", "c.id") == (
        Counter({(*one[:2], two[1]) for one, two in walks if not model.has_edge(one[0], two[1])}))
    assert motif("(a)<-[]-()", "a.id") == Counter((target,) for _, target in pairs)
    assert motif("(a)-[e]->(a)", "e.n") == Counter((number,) for *_, number in nx.selfloop_edges(model, keys=True))
    assert motif("!(a)-[]->()", "a.id") == Counter((each,) for each in ids if not model.out_degree(each))
    sums = Counter()
    for source, target, number in edges:
        sums.update({source: ids.index(target)})
        sums.update({target: number})
    assert values(g.aggregateMessages([F.sum(F.col("MSG"))], sendToSrc=[F.col("dst")["place"]], sendToDst=["edge.n"])) == (
        dict(sums))
    part = g.filterVertices(v.place > 5).filterEdges("n % 2 = 0").dropIsolatedVertices()
    expected = nx.MultiDiGraph([edge for edge in model.subgraph(ids[6:]).edges if edge[2] % 2 == 0])
    assert (set(values(part.vertices)), {row.n for row in part.edges.collect()}) == (
        set(expected), {number for *_, number in expected.edges})


def test_columns(spark):
    v = spark.createDataFrame([("x", 1), ("y", 2), ("z", 3)], "`a.b``c` string, id int")
    g = GraphFrame(v, spark.createDataFrame([(1, 2, 0.5), (2, 3, 1.5)], "src long, dst short, `w t` double"))
    own = [("a.b`c", "string"), ("id", "int")]
    for frame, added in [(g.connectedComponents(), ("component", "bigint")), (g.labelPropagation(2), ("label", "bigint")),
                         (g.pageRank(maxIter=1).vertices, ("pagerank", "double")), (g.triangleCount(LEVEL), ("count", "bigint")),
                         (g.shortestPaths([3]), ("distances", "map<bigint,int>"))]:
        assert (frame.dtypes, frame.first()[0]) == ([*own, added], "x")
    assert [row.asDict(True) for row in g.triplets.where("src.id = 1").collect()] == [
        {"src": {"a.b`c": "x", "id": 1}, "edge": {"src": 1, "dst": 2, "w t": 0.5}, "dst": {"a.b`c": "y", "id": 2}}]
    assert g.find(" (b) <-[e]- (a) ; (c)<-[f]->(b); !(d)-[]->(a);").columns == ["a", "e", "b", "c", "f1", "f2", "d"]
    for arguments, columns, count in [(("id = 1", "id = 3"), ["from", "e0", "v1", "e1", "to"], 1),
                                      (("id < 3", "id > 1"), ["from", "to"], 1), (("id = 3", "id = 1"), v.columns, 0),
                                      (("id = 1", "id = 3", None, 1), v.columns, 0)]:
        found = g.bfs(*arguments)
        assert (found.columns, found.count()) == (columns, count)
    sent = g.aggregateMessages([F.sum(F.col("MSG")["id"]), "max(MSG.half) AS half"],
                               sendToDst=[F.col("src")["id"].alias("id"), F.col("edge")["w t"].alias("half")])
    assert (sent.columns[::2], sorted(map(tuple, sent.collect()))) == (["id", "half"], [(2, 1, 0.5), (3, 2, 1.5)])
    assert g.connectedComponents().cache().storageLevel.useMemory is True


def test_unknown_ends_of_integer_edges():
    # An unknown end links integer vertices, as in GraphX. With other ids, and in joins, its edges are ignored.
    g = graph([2, 3, 4], [(2, 1), (3, 1), (2, 3), (4, 1)])
    assert values(g.connectedComponents()) == {2: 1, 3: 1, 4: 1}
    assert values(g.triangleCount(LEVEL)) == {2: 0, 3: 0, 4: 0}
    assert values(g.shortestPaths([1, 1, 9])) == {2: {1: 1}, 3: {1: 1}, 4: {1: 1}}


def test_unknown_repeated_and_null_string_ids():
    g = graph(["b", "c", "c", None], [("b", "a"), ("c", "a"), (None, "b")], "string")
    rows = g.connectedComponents(useLabelsAsComponents=True).collect()
    assert list(map(tuple, rows)) == [("b", "b"), ("c", "c"), ("c", "c")]
    assert (g.triangleCount(LEVEL).count(), g.triplets.count()) == (4, 0)
    fails(lambda: g.shortestPaths(["a"]), "no vertex with the id 'a'")


def test_graphs_without_edges():
    g = graph([], [])
    assert [frame.count() for frame in (g.pageRank(maxIter=2).vertices, g.labelPropagation(1), g.triangleCount(LEVEL),
                                        g.stronglyConnectedComponents(1), g.connectedComponents(), g.bfs("id = 1", "true"))] == (
        [0] * 6)
    assert values(graph([0.5, -1.0], [], "double").pageRank(tol=0.1).vertices) == {0.5: 1.0, -1.0: 1.0}


def test_errors(spark):
    g = graph([1, 2], [(1, 2), (None, 1)])
    # The algorithm would find the NULL.
    assert g.connectedComponents().schema.names == ["id", "component"]
    stream = spark.readStream.format("rate").load().selectExpr("value AS src", "value AS dst")
    dates = g.vertices.select(F.current_date().alias("id"))
    for action, *words in [
            (g.connectedComponents, "column src has a NULL", "dropna"),
            (lambda: GraphFrame(g.vertices, stream).connectedComponents(), "edges are a streaming DataFrame", "foreachBatch"),
            (lambda: GraphFrame(dates, g.edges).connectedComponents(), "id is date", "cast them"),
            (lambda: g.filterEdges("src > 0").pageRank(sourceId=7, maxIter=1).vertices, "no vertex with the id '7'"),
            (lambda: g.shortestPaths(["one"]), "'one' is not a valid vertex id"),
            (lambda: g.pageRank(1.5, maxIter=1).vertices, "resetProbability must be from 0 to 1"),
            (lambda: g.pageRank(0.0, tol=0.1).vertices, "resetProbability above 0"),
            (lambda: g.labelPropagation(0), "maxIter must be at least 1"),
            (lambda: g.connectedComponents("quick"), "'quick' is unknown"),
            (lambda: g.bfs("age = 1", "true"), "UNRESOLVED_COLUMN", "age"),
            (lambda: graph(range(102), zip(range(101), range(1, 102), strict=True)).bfs("id = 0", "id = 101", None, 101),
             "have 101 edges", "shortestPaths"),
            (g.k_core, "k_core of GraphFrames", "networkx"),
            (lambda: g.find("(a)-[e]->(b); (e)"), "'e' needs a name of its own"),
            (lambda: g.find("(a); !(a)-[e]->(b)"), "negated edge"),
            (lambda: g.find("(a)-[e*1..2]->(b)"), "path length in a motif"),
            (lambda: g.find("(a)-[e]-(b)"), "as_undirected"),
            *((lambda text=text: g.find(text), "not a valid motif") for text in ("", "()", "()-[]->()", "(a)->(b)", "(a) (b)"))]:
        fails(action, *words)


def test_streams(spark, tmp_path):
    """A graph of each batch, and a result as the static side of a join."""
    components = graph([0, 1, 2], [(2, 1)]).connectedComponents()
    numbers = spark.readStream.format("rate-micro-batch").option("rowsPerBatch", 3).load().withColumnRenamed("value", "id")

    def save(batch, number):
        edges = batch.selectExpr("id AS src", "component AS dst")
        GraphFrame(batch, edges).pageRank(maxIter=1).vertices.select("id", "pagerank").write.json(f"{tmp_path}/{number}")

    numbers.join(components, "id").writeStream.foreachBatch(save).trigger(once=True).start().awaitTermination()
    close(values(spark.read.json(f"{tmp_path}/0")), {0: 1.0, 1: 1.85, 2: 0.15})
