"""GraphFrames gives SciPy's results on a large random graph. The arguments are the repository and the number of edges."""
import sys
import time
from pathlib import Path

import numpy as np
import pyarrow as pa
import pyarrow.parquet
from graphframes import GraphFrame
from pyspark.sql import SparkSession

sys.path += map(str, Path(sys.argv[1], ".venv/test").glob("lib/*/site-packages"))
from scipy.sparse import csgraph, csr_array

size = int(sys.argv[2])
count = size // 6
# Low ids have high degrees.
sources, targets = (np.random.default_rng(1).random((2, size)) ** 3 * count).astype(np.int64)
pyarrow.parquet.write_table(pa.table({"src": sources, "dst": targets}), "edges.parquet")
matrix = csr_array((np.ones(size), (sources, targets)), shape=(count, count))
spark = SparkSession.builder.getOrCreate()
g = GraphFrame(spark.range(count), spark.read.parquet("edges.parquet"))


def column(name, frame, expression):
    start = time.monotonic()
    result = frame.selectExpr(expression).toArrow()[0].to_numpy()
    print(f"{name}: {time.monotonic() - start:.1f} s")
    return result


ranks = np.ones(count)
for _ in range(10):
    ranks = 0.15 + 0.85 * (matrix.T @ (ranks / np.maximum(matrix.sum(axis=1), 1)))
np.testing.assert_allclose(column("pageRank", g.pageRank(maxIter=10).vertices, "pagerank"), ranks * count / ranks.sum(), 1e-9)
for kind, frame in [("weak", g.connectedComponents()), ("strong", g.stronglyConnectedComponents(10))]:
    labels = csgraph.connected_components(matrix, connection=kind)[1]
    smallest = np.unique(labels, return_index=True)[1]
    np.testing.assert_array_equal(column(f"{kind} components", frame, "component"), smallest[labels])
hops = csgraph.dijkstra(matrix.T, indices=7, unweighted=True)
np.testing.assert_array_equal(column("shortestPaths", g.shortestPaths([7]), "coalesce(try_element_at(distances, 7L), -1)"),
                              np.nan_to_num(hops, posinf=-1))
start = int(np.flatnonzero(hops == 3)[0])
walks = matrix[[start]] @ matrix @ matrix
assert len(column("bfs", g.bfs(f"id = {start}", "id = 7"), "to.id")) == walks[0, 7]
print("ok")
