"""Call the functions of `applyInPandas`, `applyInPandasWithState` and `mapInPandas`. worker.py describes the requests."""
from __future__ import annotations

import functools
import inspect
import struct
import threading
from array import array
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import pandas
import pyarrow
from pyspark.sql.streaming.state import GroupState

from _millrace.functions.arrays import encode
from _millrace.functions.channel import exchange
from _millrace.functions.values import BIGINT, BadValue, Reader
from _millrace.spark.udf import task_context
from _millrace.spark.udf.pandas_functions import FRAME_ITERATOR, Column, Frame, GroupColumn, chained, joined
from _millrace.spark.udf.values import from_python, raw_type, to_python

GROUP, GROUP_WITH_STATE = 201, 208
# A DataFrame of an iterator ends at this size, even if it has fewer rows than a batch.
FRAME_BYTES = 64 << 20
RESPONSE_BYTES = 1 << 20
# A result is converted in slices of this many rows.
RESULT_ROWS = 4096
RUNS_MAX = 1024
# Returns the DataFrames of a group with up to this many rows each, or one with all rows.
FrameSource = Callable[["int | None"], Iterator[pandas.DataFrame]]


def batches(parts: Iterable[list[Any]], limit: int) -> Iterator[list[Any]]:
    """Divide parts into batches of `limit` rows. A group without rows has one empty batch."""
    held: list[list[Any]] = []
    rows = size = 0
    for part in parts:
        count, first = len(part[0]) if part else 0, 0
        if not count:
            yield part
        while first < count:
            held.append([values.slice(first, limit - rows) for values in part])
            taken = len(held[-1][0])
            first, rows, size = first + taken, rows + taken, size + sum(values.nbytes for values in held[-1])
            if rows == limit or size >= FRAME_BYTES:
                batch, held, rows, size = joined(held), [], 0, 0
                yield batch
    if held:
        yield joined(held)


class Stream:
    """The requests of a streamed call. The function may read its input on another thread."""

    def __init__(self, has_more: bool) -> None:
        self.has_more, self.lock = has_more, threading.Lock()

    def read(self) -> Reader | None:
        with self.lock:
            if not self.has_more:
                return None
            reader = exchange(b"I")
            reader.take(5)
            self.has_more = bool(reader.number(1))
            return reader

    def write(self, results: bytes) -> None:
        with self.lock:
            exchange(struct.pack("<cII", b"O", 0, 0) + results)

    def close(self) -> None:
        with self.lock:
            self.has_more = False


class Results:
    """Joins the results of consecutive groups into the batches of a response."""

    def __init__(self) -> None:
        self.encoded: list[bytes] = []
        self.parts: list[list[pyarrow.Array]] = []
        self.groups: list[int] = []
        self.size = 0

    def add(self, group: int, columns: list[pyarrow.Array]) -> None:
        self.parts.append(columns)
        self.groups.append(group)
        self.size += len(columns[0]) + sum(map(pyarrow.Array.get_total_buffer_size, columns))
        if self.size >= RESPONSE_BYTES or len(self.parts) >= RUNS_MAX:
            self.end_batch()

    def end_batch(self) -> None:
        if not self.parts:
            return

        self.encoded.append(array("I", [len(self.groups), *self.groups, *(len(part[0]) for part in self.parts)]).tobytes())
        self.encoded += map(encode, zip(*self.parts, strict=True))
        self.parts = []
        self.groups = []
        self.size = 0

    def take(self) -> bytes:
        self.end_batch()
        content = b"".join(self.encoded)
        self.encoded = []
        return content


class GroupFrames:
    """Cuts the DataFrames of a request's groups out of one DataFrame, which is much faster than creating each."""

    def __init__(self, frame: Frame, arrays: list[pyarrow.Array]) -> None:
        self.frame = frame
        self.arrays = arrays
        self.columns = list(map(GroupColumn, frame.columns, arrays))

    @functools.cached_property
    def shared(self) -> pandas.DataFrame:
        return self.frame.assemble([column.shared for column in self.columns])

    def frames(self, start: int, size: int, limit: int | None) -> Iterator[pandas.DataFrame]:
        """Each has up to `limit` rows. A group without rows has one."""
        step = limit or max(size, 1)
        for first in range(0, max(size, 1), step):
            yield self.cut(start + first, min(step, size - first))

    def cut(self, start: int, size: int) -> pandas.DataFrame:
        if not size or not self.arrays or size == len(self.arrays[0]):
            return self.frame.to_frame([values.slice(start, size) for values in self.arrays])

        frame = self.shared[start:start + size].copy()
        frame.index = pandas.RangeIndex(size)
        # A copy shares its labels, which `frame.columns.values[0] = "name"` would change.
        frame.columns = frame.columns.copy(deep=True)
        for index, column in enumerate(self.columns):
            if (own := column.separate(start, size)) is not None:
                frame.isetitem(index, own)
        return frame


class GroupFunction:
    """A part of a group is an Arrow array for each column."""

    def __init__(self, spec: Any) -> None:
        self.spec, fields = spec, spec.inputs.fields
        self.keys = [Column(field.dataType, spec.zone) for field in fields[:spec.key_count]]
        self.input, self.result = Frame(fields[spec.key_count:], spec.zone), Frame(spec.results.fields, spec.zone)

        # Checkpoints hold the TIME of a state in nanoseconds.
        self.state = raw_type(spec.state, time=BIGINT)
        self.load_state = to_python(spec.state)
        self.store_state = from_python(spec.state)

    @functools.cached_property
    def takes_key(self) -> bool:
        if self.spec.evaluation in (GROUP_WITH_STATE, FRAME_ITERATOR):
            return bool(self.spec.evaluation == GROUP_WITH_STATE)
        return len(inspect.getfullargspec(self.spec.function).args) == 2

    def run(self, reader: Reader) -> bytes:
        groups = self.read_groups(reader)
        arrays = self.read_columns(reader)
        keys = list(map(GroupColumn, self.keys, arrays))
        rows = GroupFrames(self.input, arrays[len(keys):])

        start = 0
        states: list[bytes] = []
        results = Results()
        for number, (size, state) in enumerate(groups):
            for columns in self.call(self.key(keys, start), functools.partial(rows.frames, start, size), state):
                results.add(number, columns)
            states.append(self.write_state(state))
            start += max(size, 1)
            if self.spec.stopwatch.must_pause():
                break
        return b"".join([struct.pack("<cII", b"R", len(states), sum(map(len, states))), *states, results.take()])

    def stream(self, reader: Reader) -> bytes:
        (_, state), = self.read_groups(reader)
        stream = Stream(bool(reader.number(1)))
        results = Results()
        arrays = self.read_columns(reader)

        def parts() -> Iterator[list[Any]]:
            yield arrays[len(self.keys):]
            while request := stream.read():
                yield self.read_columns(request)[len(self.keys):]

        def frames(limit: int | None) -> Iterator[pandas.DataFrame]:
            yield from map(self.input.to_frame, batches(parts(), limit) if limit else [chained(list(parts()))])

        try:
            keys = list(map(GroupColumn, self.keys, [values[:1] for values in arrays]))
            for columns in self.call(self.key(keys, 0), frames, state):
                results.add(0, columns)
                if results.encoded:
                    stream.write(results.take())
        finally:
            stream.close()
        states = self.write_state(state)
        return b"".join([struct.pack("<cII", b"R", 1, len(states)), states, results.take()])

    def read_groups(self, reader: Reader) -> list[tuple[int, Any]]:
        """The size and the state of each group."""
        now, watermark, count = (BIGINT.read_nested(reader, False) for _ in range(3))
        groups = []
        for _ in range(count):
            size, timeout, stored = (kind.read_nested(reader, True) for kind in (BIGINT, BIGINT, self.state))
            state = GroupState(self.load_state(stored), now, watermark, self.spec.timeout, size == 0, watermark >= 0,
                               stored is not None, False, False, GroupState.NO_TIMESTAMP, b"", self.spec.state)
            state._old_timeout_timestamp = timeout
            groups.append((size, state))
        return groups

    def write_state(self, state: Any) -> bytes:
        timeout = int(state._timeout_timestamp)
        return b"".join([BIGINT.write_nested(None if timeout == GroupState.NO_TIMESTAMP else timeout),
                         self.state.write_nested(self.store_state(state.getOption))])

    def read_columns(self, reader: Reader) -> list[Any]:
        return [column.read(reader) for column in self.keys + self.input.columns]

    def key(self, keys: list[GroupColumn], row: int) -> tuple[object, ...]:
        return tuple(column.value(row) for column in keys) if self.takes_key or self.spec.hidden else ()

    def call(self, key: tuple[Any, ...], source: FrameSource, state: GroupState) -> Iterator[list[pyarrow.Array]]:
        """Call the function, and yield the columns of its results."""
        own_keys = len(key) - len(self.spec.hidden)
        if task_context.KEYWORD in self.spec.hidden:
            task_context.enter(int(key[own_keys + self.spec.hidden.index(task_context.KEYWORD)]))
        key = key[:own_keys]

        function, evaluation = self.spec.function, self.spec.evaluation
        keys = [key] if self.takes_key else []
        if evaluation == GROUP:
            results = [function(*keys, *source(None))]
        elif evaluation == GROUP_WITH_STATE:
            results = function(key, source(self.spec.batch_rows), state)
        else:
            results = function(*keys, source(self.spec.batch_rows))

        if isinstance(results, pandas.DataFrame) or not hasattr(results, "__iter__"):
            raise BadValue(f"the result must be an iterable of pandas.DataFrame, not {type(results).__name__}; use yield")
        for frame in results:
            count = len(frame) if isinstance(frame, pandas.DataFrame) else 0
            slices = (frame.iloc[first:first + RESULT_ROWS] for first in range(0, count, RESULT_ROWS))
            for rows in slices if count > RESULT_ROWS else [frame]:
                columns = self.result.from_frame(rows, evaluation)
                if len(columns[0]):
                    yield columns
