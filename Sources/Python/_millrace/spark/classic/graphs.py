"""Adapts graphframes-py to programs that were written for classic PySpark. This module does not import that package."""
from __future__ import annotations

import sys
from collections.abc import Callable
from typing import Any

from pyspark.storagelevel import StorageLevel

from _millrace.spark.classic.patching import wraps
from _millrace.spark.imports import after_import

INSTALL = "`pip install graphframes-py`, or list graphframes-py in the file of --requirements for a submitted job"


class MissingPackage:
    """The last finder. In Spark, `--packages graphframes:...` also provides the Python package."""

    @staticmethod
    def find_spec(name: str, path: Any = None, target: Any = None) -> None:
        # For a program that calls importlib.util.find_spec, the result must remain None.
        if name == "graphframes" and sys._getframe(2).f_code.co_name != "find_spec":
            raise ModuleNotFoundError(f"No module named 'graphframes'; --packages loads nothing in Millrace, so run {INSTALL}",
                                      name=name)


def adapt_package(module: Any) -> None:
    if not hasattr(module, "is_remote"):
        raise ImportError(f"{module.__file__} is from an old GraphFrames that requires Java; remove it (`pip uninstall "
                          f"graphframes`), and then run {INSTALL}", name="graphframes")

    @wraps(module.GraphFrame, "triangleCount")
    def count_triangles(original: Callable[..., Any], graph: Any, storage_level: Any = StorageLevel.MEMORY_AND_DISK,
                        *values: Any, **options: Any) -> Any:
        """Earlier releases have no storage level."""
        return original(graph, storage_level, *values, **options)


def adapt_client(module: Any) -> None:
    @wraps(module.GraphFrameConnect, "_update_page_rank_edge_weights")
    def add_weights(_: Any, graph: Any, ranks: Any) -> Any:
        """As in classic PySpark, a weight is 1 / out-degree. The client multiplies it by the column `pagerank`, and fails if
        there is none."""
        edges, functions = graph._edges, module.F
        vertex = functions.col("_vertex")
        # Only integer ids can name a vertex that has no row.
        if dict(ranks.dtypes)["id"] not in ("tinyint", "smallint", "int", "bigint"):
            for end in ("src", "dst"):
                edges = edges.join(ranks.select(functions.col("id").alias("_vertex")), edges[end] == vertex, "semi")
        weights = edges.groupBy(functions.col("src").alias("_vertex")).agg((1.0 / functions.count("*")).alias("weight"))
        return type(graph)(ranks, edges.join(weights, functions.col("src") == vertex).drop("_vertex"))


def install_graphs() -> None:
    if MissingPackage not in sys.meta_path:
        sys.meta_path.append(MissingPackage)
        after_import("graphframes.graphframe", adapt_package)


def install_edge_weights() -> None:
    after_import("graphframes.connect.graphframes_client", adapt_client)
