"""Passes the rows of a write to the writer of a data source."""
from __future__ import annotations

import io
import os
import pickle
from collections.abc import Iterator
from typing import Any

import pyarrow
from pyspark import cloudpickle
from pyspark.sql import datasource
from pyspark.taskcontext import TaskContext

from _millrace.functions.channel import exchange
from _millrace.spark import shared
from _millrace.stores import batches
from _millrace.stores.base import Step, StoreWriter
from _millrace.stores.call import Call
from _millrace.stores.errors import StoreError
from _millrace.stores.reading import framed


def received(schema: Any) -> Iterator[Any]:
    """Ask the server for each batch."""
    while (request := exchange(b"I")).take(1) == b"R":
        yield batches.read_batch(request, schema)


class ProgramWriter(StoreWriter):
    """Runs the writer of a program's data source. Each partition gets its own copy, as in Spark."""

    def __init__(self, call: Call, is_stream: bool) -> None:
        self.call, self.is_stream, mode = call, is_stream, call.context.mode
        if mode in ("error", "ignore"):
            raise StoreError(f"[UNSUPPORTED_DATA_SOURCE_SAVE_MODE] The data source '{call.name}' cannot be written in the mode "
                             f"{'ErrorIfExists' if mode == 'error' else 'Ignore'}. Add mode(\"append\") or mode(\"overwrite\").",
                             "analysis")
        if call.context.partition_by:
            raise StoreError.unsupported("partitionBy with a Python data source", "pass the columns as an option")
        method, action = ("streamWriter", "writeStream") if is_stream else ("writer", "df.write")
        self.writer = call.create(method, action, call.schema, mode in ("overwrite", "complete"))
        self.pickled = cloudpickle.dumps(self.writer)
        # The rows of each partition. A batch of a stream has one.
        self.sizes = [int(size) for size in call.entries.all.get("SIZES", "").split()] or [1 << 62]

    def partitions(self, source: Iterator[Any]) -> Iterator[Iterator[Any]]:
        rest: list[Any] = []

        def take(wanted: int) -> Iterator[Any]:
            while wanted and (batch := rest.pop() if rest else next(source, None)) is not None:
                size = min(wanted, batch.num_rows, batches.BATCH_ROWS)
                if size < batch.num_rows:
                    rest.append(batch.slice(size))
                wanted -= size
                yield batch.slice(0, size)

        for rows in self.sizes:
            part = take(rows)
            yield part
            for _ in part:
                pass

    def write(self, source: Iterator[Any], step: Step) -> None:
        arguments = [step.end - 1] if self.is_stream else []
        properties = {"streaming.sql.batchId": str(step.end - 1)} if self.is_stream else {}
        takes_arrow = isinstance(self.writer, (datasource.DataSourceArrowWriter, datasource.DataSourceStreamArrowWriter))
        messages: list[Any] = [None] * len(self.sizes)
        try:
            for number, part in enumerate(self.partitions(source)):
                TaskContext._setTaskContext(shared.task_context(step.end - 1, properties, number))
                message = pickle.loads(self.pickled).write(part if takes_arrow else batches.to_rows(part, self.call.schema))
                if not isinstance(message, datasource.WriterCommitMessage):
                    raise StoreError(f"[DATA_SOURCE_TYPE_MISMATCH] write() of '{self.call.name}' has returned "
                                     f"{type(message).__name__}. Return a WriterCommitMessage.", "python")
                messages[number] = message
            self.writer.commit(messages, *arguments)
        except Exception:
            self.writer.abort(messages, *arguments)
            raise


def last_changes(table: Any, key: list[str]) -> tuple[Any, Any]:
    """The upserts and the deletions that remain of changes in order. The last column is true for a deletion."""
    last = {repr(values): row for row, values in enumerate(zip(*[table[name].to_pylist() for name in key]))}  # noqa: B905
    is_deletion = table.column(table.num_columns - 1).to_pylist()
    rows = table.remove_column(table.num_columns - 1)
    kept = sorted(last.values())
    upserts, deletions = (pyarrow.array([row for row in kept if is_deletion[row] == wanted], pyarrow.int64())
                          for wanted in (False, True))
    return rows.take(upserts), rows.select(key).take(deletions)


def write_part(call: Call, part: bytes) -> bytes:
    writer = pickle.loads(part)
    writer.open(call.source, call.schema)
    return pickle.dumps(writer.write(received(batches.arrow_schema(call.schema)), call.context))


class Sink:
    """The writer of a batch write or of a running query."""

    def __init__(self, call: Call, is_stream: bool) -> None:
        self.key, self.schema = call.context.key, batches.arrow_schema(call.schema)
        self.writer: StoreWriter | None
        if not call.is_store:
            self.writer = ProgramWriter(call, is_stream)
        elif is_stream:
            self.writer = call.create("streamWriter", "writeStream", call.schema, call.context.mode == "complete")
        else:
            self.writer = call.create("writer", "df.write", call.schema, call.context.mode == "overwrite")
        call.review()

    def position(self, stream: str) -> str:
        found = self.writer.position(stream) if self.writer and stream else None
        return "" if found is None else str(found)

    def write(self, step: Step) -> None:
        if self.writer and self.key:
            schema = pyarrow.schema([*(field.with_nullable(True) for field in self.schema), ("", pyarrow.bool_())])
            self.writer.apply(*last_changes(pyarrow.Table.from_batches(received(schema), schema), self.key), step)
        elif self.writer:
            self.writer.write(received(self.schema), step)

    def keys(self) -> str:
        names = self.writer.key_columns() if self.writer else []
        return " ".join(str(number) for number, name in enumerate(self.schema.names) if name in names)

    def plan(self, step: Step) -> bytes:
        part = self.writer.plan(step) if self.writer else None
        return framed([os.fsencode(part.directory)]) + pickle.dumps(part) if part else b""

    def commit(self, results: bytes) -> None:
        stream = io.BytesIO(results)
        files = {}
        while stream.tell() < len(results):
            files.update(pickle.load(stream))

        if missing := [path for path in files if path.startswith("/") and not os.path.exists(path)]:
            raise StoreError(f"the driver cannot find the file {missing[0]}, which another worker has written; mount that "
                             "directory on all workers, or remove it from spark.millrace.sharedPaths")
        if self.writer:
            self.writer.commit(list(files.values()))

    def close(self) -> None:
        if self.writer:
            self.writer.close()
