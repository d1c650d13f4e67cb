"""Plans the reads of a data source, and runs their partitions."""
from __future__ import annotations

import inspect
import json
import os
import pickle
import struct
from collections.abc import Iterable, Iterator
from typing import Any

import pyarrow
from pyspark import cloudpickle
from pyspark.errors import PySparkNotImplementedError
from pyspark.sql import types
from pyspark.sql.datasource import InputPartition
from pyspark.sql.streaming.datasource import ReadAllAvailable
from pyspark.taskcontext import TaskContext

from _millrace.spark import shared
from _millrace.stores import batches
from _millrace.stores.base import INPUT_FILE
from _millrace.stores.call import Call
from _millrace.stores.errors import StoreError


def framed(parts: Iterable[bytes]) -> bytes:
    return b"".join(piece for part in parts for piece in (struct.pack("<I", len(part)), part))


def pickled(value: Any, call: Call) -> bytes:
    try:
        return bytes(cloudpickle.dumps(value))
    except (TypeError, pickle.PicklingError) as error:
        raise StoreError(f"the reader of '{call.name}' or one of its partitions cannot be pickled: {error}; partitions are "
                         "read in other processes, so create connections inside read()", "python") from None


def scanned(call: Call, columns: list[int]) -> types.StructType:
    """The position after the last column stands for `input_file_name()`."""
    fields = [*call.schema, types.StructField(INPUT_FILE, types.StringType())]
    return types.StructType([fields[index] for index in columns])


def selected(call: Call, columns: list[int]) -> pyarrow.Schema:
    return batches.arrow_schema(scanned(call, columns))


def plan(call: Call, reader: Any, partitions: Any, columns: list[int]) -> bytes:
    """What all tasks share, and then a task for each partition."""
    if not isinstance(partitions, (list, tuple)) or not all(isinstance(each, InputPartition) for each in partitions):
        raise StoreError(f"[DATA_SOURCE_TYPE_MISMATCH] partitions() of '{call.name}' must return a list of InputPartitions.",
                         "python")
    schema = call.schema
    if call.is_store and hasattr(reader, "prune"):
        schema = scanned(call, columns)
        reader.prune(schema.names)
    common = pickled((reader, schema, selected(call, columns), call.name), call)
    is_shared = call.is_store and hasattr(reader, "local_paths")
    needs = [b"L" + b"\0".join(map(os.fsencode, reader.local_paths(partitions)))] if is_shared else []
    return framed([common, *needs, *(b"T" + pickled(partition, call) for partition in partitions)])


def plan_batch(call: Call, columns: list[int]) -> bytes:
    reader = call.batch_reader
    try:
        partitions = reader.partitions()
    except PySparkNotImplementedError:
        partitions = []
    # As in Spark, a program's reader without partitions is called once.
    return plan(call, reader, partitions if call.is_store or partitions != [] else [InputPartition(None)], columns)


def run_task(common: bytes, task: bytes, number: int) -> Iterator[bytes]:
    reader, schema, target, name = pickle.loads(common)
    TaskContext._setTaskContext(shared.task_context(0, {}, number))
    return batches.messages(batches.from_reader(reader.read(pickle.loads(task)), schema, name), target, name)


def offset_text(offset: Any, call: Call) -> str:
    try:
        return json.dumps(offset, sort_keys=True, separators=(",", ":"))
    except TypeError as error:
        raise StoreError(f"an offset of '{call.name}' cannot be stored as JSON: {error}; use a dict of numbers and strings",
                         "python") from None


class Stream:
    """The reader of a running query. Offsets are JSON texts."""

    def __init__(self, call: Call, stops_at_end: bool) -> None:
        call.prepare_read()
        self.call, self.stops_at_end = call, stops_at_end
        try:
            self.reader, self.is_simple = call.source.streamReader(call.schema), False
        except PySparkNotImplementedError:
            self.reader, self.is_simple = call.create("simpleStreamReader", "spark.readStream", call.schema), True
        call.review()
        # As in Spark, a program's tasks get a reader on which nothing was called.
        self.task_reader = self.reader if call.is_store or self.is_simple else call.source.streamReader(call.schema)
        self.knows_end = stops_at_end and hasattr(self.reader, "prepareForTriggerAvailableNow")
        if self.knows_end:
            self.reader.prepareForTriggerAvailableNow()
        self.has_planned = False
        # The offsets and the rows of a simple reader's last call.
        self.fetched: tuple[str, str, list[Any]] | None = None

    def initial(self) -> str:
        return offset_text(self.reader.initialOffset(), self.call)

    def end(self, start: str, is_limited: bool) -> str:
        """As in Spark, availableNow runs one batch unless the reader can fix its end."""
        if self.stops_at_end and not self.knows_end:
            if self.has_planned:
                return start
            self.has_planned, is_limited = True, False
        if self.is_simple:
            return self.fetch(start)
        if not inspect.signature(self.reader.latestOffset).parameters:
            offset = self.reader.latestOffset()
        else:
            limit = self.reader.getDefaultReadLimit() if is_limited else ReadAllAvailable()
            offset = self.reader.latestOffset(json.loads(start), limit)
        return start if offset is None else offset_text(offset, self.call)

    def has_backlog(self) -> bool:
        """Whether a limit has kept known rows out of the last batch. Only the readers of our own stores report that."""
        return self.call.is_store and getattr(self.reader, "has_backlog", False)

    def fetch(self, start: str) -> str:
        rows, offset = self.reader.read(json.loads(start))
        found, end = self.converted(rows), offset_text(offset, self.call)
        if end == start and any(batch.num_rows for batch in found):
            raise StoreError(f"[SIMPLE_STREAM_READER_OFFSET_DID_NOT_ADVANCE] read() of '{self.call.name}' has returned rows "
                             f"and its start offset {start}. Return the offset after the rows.", "python")
        self.fetched = (start, end, found)
        return end

    def converted(self, rows: Any) -> list[Any]:
        return list(batches.from_reader(rows, self.call.schema, self.call.name))

    def plan(self, start: str, end: str, columns: list[int]) -> bytes:
        if not self.is_simple:
            return plan(self.call, self.task_reader, self.reader.partitions(json.loads(start), json.loads(end)), columns)
        if not self.fetched or self.fetched[:2] != (start, end):
            self.fetched = (start, end, self.converted(self.reader.readBetweenOffsets(json.loads(start), json.loads(end))))
        parts = batches.messages(self.fetched[2], selected(self.call, columns), self.call.name)
        return framed([b"", *(b"A" + part for part in parts)])

    def commit(self, end: str) -> None:
        self.fetched = None
        self.reader.commit(json.loads(end))

    def close(self) -> None:
        if not self.is_simple:
            self.reader.stop()
