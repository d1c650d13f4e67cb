"""The methods of `DataFrame` that classic PySpark implements with RDDs."""
from __future__ import annotations

import importlib
from collections.abc import Callable, Iterator
from typing import Any, NoReturn

import pyspark.sql
from pyspark.sql.connect.dataframe import DataFrame

from _millrace.spark.classic.jvm import JavaFrame
from _millrace.spark.classic.patching import wraps
from _millrace.spark.classic.refusals import RDDS, refuse_attribute


class FrameRDD:
    """The methods of DataFrame.rdd that programs use to check a batch."""

    def __init__(self, frame: Any) -> None:
        self._frame, self.isEmpty, self.count, self.collect = frame, frame.isEmpty, frame.count, frame.collect

    def __getattr__(self, name: str) -> NoReturn:
        refuse_attribute(f"RDDs (DataFrame.rdd.{name})", RDDS)

    def getNumPartitions(self) -> int:
        return int(self._frame.hint("millrace-partitions").collect()[0][0])


class JSONLines:
    """The result of toJSON. Classic PySpark returns an RDD of strings, while the client returns rows."""

    def __init__(self, frame: Any) -> None:
        self.frame = frame

    def __getattr__(self, name: str) -> NoReturn:
        refuse_attribute(f"RDDs (toJSON().{name})", "use toJSON().collect(), or df.select(to_json(struct('*')))")

    def toLocalIterator(self) -> Iterator[str]:
        return (row[0] for row in self.frame.toLocalIterator())

    def collect(self) -> list[str]:
        return list(self.toLocalIterator())

    def take(self, num: int) -> list[str]:
        return JSONLines(self.frame.limit(num)).collect()

    def first(self) -> str:
        return self.take(1)[0]


def install_frames() -> None:
    def foreach(frame: Any, f: Callable[[Any], object]) -> None:
        for row in frame.toLocalIterator():
            f(row)

    def foreach_partition(frame: Any, f: Callable[[Iterator[Any]], object]) -> None:
        f(frame.toLocalIterator())

    functions = importlib.import_module("pyspark.sql.connect.functions")
    DataFrame.foreach, DataFrame.foreachPartition = foreach, foreach_partition
    DataFrame.toJSON = lambda frame, use_unicode=True: JSONLines(frame.select(functions.to_json(functions.struct("*"))))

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
