"""The methods of `DataFrame` that classic PySpark implements with RDDs, or otherwise than the client."""
from __future__ import annotations

import functools
import importlib
import re
from collections.abc import Callable, Iterator
from typing import Any

import pyspark.sql
from pyspark.sql.connect.catalog import Catalog
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.connect.readwriter import DataFrameReader

from _millrace.spark.classic.jvm import JavaFrame
from _millrace.spark.classic.patching import wraps
from _millrace.spark.imports import after_import
from _millrace.spark.rdd.api import RDD
from _millrace.spark.rdd.frames import FrameRDD, JSONLines, local_partitions, text_frame


def install_frames() -> None:
    def foreach(frame: Any, f: Callable[[Any], object]) -> None:
        for row in frame.toLocalIterator():
            f(row)

    def foreach_partition(frame: Any, f: Callable[[Iterator[Any]], object]) -> None:
        for rows in local_partitions(frame):
            f(rows)

    functions = importlib.import_module("pyspark.sql.connect.functions")
    DataFrame.foreach, DataFrame.foreachPartition = foreach, foreach_partition
    DataFrame.toJSON = lambda frame, use_unicode=True: JSONLines(frame.select(functions.to_json(functions.struct("*"))))

    def read_text(original: Callable[..., Any], reader: Any, path: Any, *values: Any, **options: Any) -> Any:
        return original(reader, text_frame(reader._client, path) if isinstance(path, RDD) else path, *values, **options)

    for name in ("json", "csv"):
        wraps(DataFrameReader, name)(read_text)

    @wraps(Catalog, "createTable")
    def create_table(original: Callable[..., Any], catalog: Any, tableName: str, *values: Any, **options: Any) -> Any:
        """Each action on the client's result would repeat the call."""
        original(catalog, tableName, *values, **options)
        return catalog._sparkSession.table(tableName)

    @wraps(DataFrame, "to")
    def to_schema(original: Callable[..., Any], frame: Any, schema: Any) -> Any:
        """The client would report the given schema, without the metadata that the columns keep."""
        result = original(frame, schema)
        result._cached_schema = None
        return result

    def print_schema(frame: Any, level: int | None = None) -> None:
        """The client would name a vector by its Python class."""
        tree = frame._schema.treeString(level) if level else frame._schema.treeString()
        print(re.sub(r"(?m): (vector|matrix)udt( \(\w+ = \w+\))?$", r": \1\2", tree))

    DataFrame.printSchema = print_schema

    # The client would return a new copy each time, but libraries such as quinn edit the schema in place.
    DataFrame.schema = functools.cached_property(DataFrame.schema.fget)
    DataFrame.schema.__set_name__(DataFrame, "schema")

    # narwhals refuses some of its methods for Spark Connect, and expects the errors of an analysis only from an action.
    after_import("narwhals._namespace", lambda module: setattr(module, "is_native_pyspark_connect", lambda frame: False))

    @wraps(DataFrame, "__getattr__")
    def attribute(original: Callable[..., Any], frame: Any, name: str) -> Any:
        if name == "rdd":
            return FrameRDD(frame)
        return JavaFrame(frame) if name == "_jdf" else original(frame, name)

    # `DataFrame(jdf, spark)` wraps the result of a call on `_jdf`.
    pyspark.sql.DataFrame.__new__ = lambda *values, **options: object.__new__(DataFrame)

    @wraps(DataFrame, "__init__")
    def create(original: Callable[..., Any], frame: Any, *values: Any, **options: Any) -> None:
        if values and isinstance(values[0], JavaFrame):
            vars(frame).update(vars(values[0].frame))
        else:
            original(frame, *values, **options)
