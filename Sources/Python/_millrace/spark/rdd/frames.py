"""Converts between RDDs and DataFrames."""
from __future__ import annotations

import copy
import functools
from collections.abc import Callable, Iterator, Sized
from typing import Any

from pyspark.errors import AnalysisException, PySparkTypeError, PySparkValueError, PythonException
from pyspark.sql import types
from pyspark.sql.connect import plan as plans
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.connect.types import pyspark_types_to_proto_types

from _millrace.spark.rdd import columns
from _millrace.spark.rdd.api import RDD
from _millrace.spark.rdd.datasets import Computed, Dataset, Plan, Stage
from _millrace.spark.rdd.engine import BlockSet, Engine

# Spark looks at this many rows to find the type of a field that is None in the first.
INFERENCE_ROWS = 100


def request(engine: Engine, action: str, frame: DataFrame, count: int, partition_bytes: int | None = None) -> dict[str, int]:
    """`count` is the number of partitions unless the program has chosen one."""
    client = frame.sparkSession.client
    plan = frame._plan.plan(client).SerializeToString()
    return dict(engine.call(action, {"count": count, "partitionBytes": partition_bytes}, [plan], client))


def divide(engine: Engine, frame: DataFrame, count: int, partition_bytes: int | None = None,
           action: str = "divide") -> tuple[BlockSet, int]:
    """Run a DataFrame, and return its rows as column blocks, with the number of their partitions."""
    reply = request(engine, action, frame, count, partition_bytes)
    return BlockSet(engine, reply["set"]), reply["count"]


def local_partitions(frame: DataFrame) -> Iterator[Iterator[types.Row]]:
    """The rows of each partition, in the program's process."""
    engine = frame.sparkSession.sparkContext._engine
    if (count := request(engine, "partitions", frame, 1)["count"]) == 1:
        yield frame.toLocalIterator()
        return

    stored, _ = divide(engine, frame, count)
    for index in range(count):
        blocks = engine.stream("read", {"sets": [stored.number], "partitions": [index]}, client=frame.sparkSession.client)
        yield columns.read_rows(index, (block for task, _, block in blocks if task >= 0), frame._schema)


class FrameBlocks(Dataset):
    """The column blocks of a DataFrame, which each action runs again."""

    def __init__(self, context: Any, frame: Any, count: int | None = None) -> None:
        engine = context._engine
        partitions = functools.cache(lambda: count or request(engine, "partitions", frame, context.defaultParallelism)["count"])
        super().__init__(engine, partitions)
        self.run: Callable[[], BlockSet] = lambda: divide(engine, frame, partitions())[0]

    def compute(self, index: int, stage: Stage) -> Plan:
        return stage.read(self.run, index)


class FrameRDD(RDD):
    """`DataFrame.rdd`. The actions that a DataFrame also has need no Python task."""

    def __init__(self, frame: Any, step: tuple[Any, ...] | None = None) -> None:
        if frame.isStreaming:
            raise AnalysisException("Queries with streaming sources must be executed with writeStream.start(); use the "
                                    "DataFrame's rdd inside foreachBatch")
        context = frame.sparkSession.sparkContext
        super().__init__(context, FrameBlocks(context, frame), steps=(step or (columns.read_rows, frame._schema),))
        self._frame = frame

    def _convert(self, rows: list[Any]) -> list[Any]:
        return rows

    def collect(self) -> list[Any]:
        return super().collect() if self.is_cached else self._convert(self._frame.collect())

    def take(self, num: int) -> list[Any]:
        # The limit of a DataFrame has 32 bits.
        return super().take(num) if self.is_cached or num >= 1 << 31 else self._convert(self._frame.take(max(num, 0)))

    def count(self) -> int:
        return super().count() if self.is_cached else int(self._frame.count())

    def isEmpty(self) -> bool:
        return super().isEmpty() if self.is_cached else bool(self._frame.isEmpty())


class JSONLines(FrameRDD):
    """The result of toJSON. Classic PySpark returns an RDD of strings, while the client returns rows."""

    def __init__(self, frame: Any) -> None:
        super().__init__(frame, (columns.read_text, 1, True))

    def _convert(self, rows: list[Any]) -> list[Any]:
        return [row[0] for row in rows]


def infer_schema(session: Any, rdd: RDD, names: list[str] | None, ratio: float | None) -> Any:
    first = rdd.first()
    if isinstance(first, Sized) and not len(first):
        raise PySparkValueError(errorClass="CANNOT_INFER_EMPTY_SCHEMA", messageParameters={})
    time_type, dict_as_struct = session.client.get_configs(
        "spark.sql.timestampType", "spark.sql.pyspark.inferNestedDictAsStruct.enabled")
    infer = functools.partial(types._infer_schema, names=names, infer_dict_as_struct=dict_as_struct == "true",
                              prefer_timestamp_ntz=time_type == "TIMESTAMP_NTZ")
    if ratio is not None:
        return (rdd if ratio >= 0.99 else rdd.sample(False, ratio)).map(infer).reduce(types._merge_type)
    schema = infer(first)
    for row in rdd.take(INFERENCE_ROWS)[1:] if types._has_nulltype(schema) else ():
        if not types._has_nulltype(schema := types._merge_type(schema, infer(row))):
            break
    if types._has_nulltype(schema):
        raise PySparkValueError(errorClass="CANNOT_DETERMINE_TYPE", messageParameters={})
    return schema


def create_frame(session: Any, rdd: RDD, schema: Any, samplingRatio: float | None = None,
                 verifySchema: bool | None = True) -> Any:
    """Compute the RDD now, and return a DataFrame of the stored rows."""
    schema = session._parse_ddl(schema) if isinstance(schema, str) else schema
    if is_inferred := schema is None or isinstance(schema, (list, tuple)):
        names, read = list(schema or ()), infer_schema(session, rdd, list(schema) if schema else None, samplingRatio)
        if len(names) > len(read):
            raise PySparkValueError(errorClass="AXIS_LENGTH_MISMATCH",
                                    messageParameters={"expected_length": str(len(names)), "actual_length": str(len(read))})
        schema = copy.deepcopy(read)
        for index, name in enumerate(names):
            schema.fields[index].name = schema.names[index] = name
    elif isinstance(schema, types.StructType):
        read = schema
    elif isinstance(schema, types.DataType):
        rdd, read = rdd.map(lambda value: (value,)), (schema := types.StructType().add("value", schema))
    else:
        raise PySparkTypeError(f"the schema must be a StructType, a DDL string or a list of names, not {type(schema).__name__}")
    engine, client, encoded = rdd._input.engine, session.client, pyspark_types_to_proto_types(schema).SerializeToString()
    step = (columns.write_rows, read, verifySchema is not False and not is_inferred, is_inferred)
    try:
        stored = Computed(rdd._then(*step)._dataset).materialize()
    except PythonException:
        # The server names a type that it does not support.
        session.createDataFrame([], schema)
        raise
    relation = plans.CachedRemoteRelation(engine.call("frame", {"sets": [stored.number]}, [encoded], client)["relation"], None)
    try:
        # The bound DataFrame keeps the rows from here on.
        return DataFrame(relation, session).toDF(*schema.names)
    finally:
        client.execute_command(plans.RemoveRemoteCachedRelation(relation).command(client))


def text_frame(session: Any, rdd: RDD) -> Any:
    """A DataFrame with the text of each element."""
    schema = types.StructType().add("value", types.StringType())
    # A function of this module would make each task import the Spark Connect client.
    return create_frame(session, rdd.map(columns.as_text), schema, verifySchema=False)
