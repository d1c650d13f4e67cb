"""The small results of statements and calls."""
from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any

import pyarrow
from pyspark.sql.connect import proto

TYPES = {"string": pyarrow.string(), "boolean": pyarrow.bool_(), "strings": pyarrow.list_(pyarrow.string())}


def local(columns: str = "", rows: Iterable[Sequence[Any]] = ()) -> Any:
    """A LocalRelation. The columns are like `name isTemporary:boolean`, and are strings by default."""
    fields = [column.partition(":") for column in columns.split()]
    schema = pyarrow.schema([(name, TYPES[kind or "string"]) for name, _, kind in fields])
    sink = pyarrow.BufferOutputStream()
    with pyarrow.ipc.new_stream(sink, schema) as stream:
        if values := [dict(zip(schema.names, row)) for row in rows]:  # noqa: B905 (`strict` requires Python 3.10)
            stream.write_batch(pyarrow.RecordBatch.from_pylist(values, schema))
    return proto.Relation(local_relation=proto.LocalRelation(data=bytes(sink.getvalue())))
