"""Fold the log of one group of an aggregate function. PythonAccumulator.swift describes the log."""
from __future__ import annotations

import pickle
import struct
from collections.abc import Callable, Iterator
from typing import Any

from _millrace.functions.values import BIGINT, BYTES, BadValue, Reader, from_series, to_series
from _millrace.sql.signatures import Signature
from _millrace.sql.state import AccumulatorUnpickler

MAX_ACCUMULATOR_BYTES = 16 << 20
MAX_RESULT_BYTES = 64 << 20
MAX_SERIES_ROWS = 100_000_000
# The accumulator is stored, so its format must not depend on the interpreter's default.
PICKLE_PROTOCOL = 4


class Fold:
    """One request for one group, and its response."""

    def __init__(self, signature: Signature, reader: Reader, describe: Callable[[BaseException], str]) -> None:
        self.signature, self.function, self.reader, self.describe = signature, signature.function, reader, describe
        self.keeps_accumulator = bool(reader.number(1))
        self.rejections: list[bytes] = []

    def run(self) -> bytes:
        stored = b""
        # A failure outside a row or the result would lose the group's state, so it stops the lane.
        if self.keeps_accumulator:
            accumulator = self.accumulate()
            stored = self.serialize(accumulator)
        try:
            if self.signature.kind == "series":
                value = self.reduce()
            else:
                value = self.function.get_value(accumulator if self.keeps_accumulator else self.accumulate())
            status, result = b"R", self.signature.results[0][1].write_nested(value)
            if len(result) > MAX_RESULT_BYTES:
                raise BadValue("the result exceeds 64 MiB; return less data for one group")
        except MemoryError:
            raise
        except Exception as error:
            status, result = b"E", self.describe(error).encode(errors="replace")
        return status + b"".join(struct.pack("<I", len(part)) + part for part in [result, stored, *self.rejections])

    def entries(self) -> Iterator[tuple[int, bytes]]:
        while self.reader.offset < len(self.reader.data):
            yield BIGINT.read_nested(self.reader, False), BYTES.read_nested(self.reader, False)

    def arguments(self, row: bytes) -> list[Any]:
        reader = Reader(row)
        return [kind.read_nested(reader, True) for kind, _ in self.signature.parameters]

    def accumulate(self) -> Any:
        """A method may change the accumulator, or return a new one."""
        function, accumulator, is_started = self.function, None, False
        for weight, data in self.entries():
            if not weight:
                stored = AccumulatorUnpickler(data, function).load()
                returned = function.merge(accumulator, [stored]) if is_started else stored
                accumulator, is_started = accumulator if returned is None else returned, True
                continue
            if not is_started:
                accumulator, is_started = function.create_accumulator(), True
            try:
                for _ in range(abs(weight)):
                    returned = (function.accumulate if weight > 0 else function.retract)(accumulator, *self.arguments(data))
                    accumulator = accumulator if returned is None else returned
            except Exception as error:
                if isinstance(error, MemoryError) or not self.keeps_accumulator:
                    raise
                self.rejections.append(self.describe(error).encode(errors="replace"))
        return accumulator if is_started else function.create_accumulator()

    def serialize(self, accumulator: Any) -> bytes:
        try:
            data = pickle.dumps(accumulator, PICKLE_PROTOCOL)
        except Exception as error:
            raise BadValue(f"cannot pickle the accumulator: {error}; keep only data in it") from None
        if len(data) > MAX_ACCUMULATOR_BYTES:
            raise BadValue("the accumulator of one group exceeds 16 MiB; keep less data in it, or use smaller groups")
        return data

    def reduce(self) -> Any:
        rows: list[list[Any]] = []
        for weight, data in self.entries():
            if len(rows) + weight > MAX_SERIES_ROWS:
                raise BadValue(f"a group has more than {MAX_SERIES_ROWS:,} rows; use a class with an accumulator")
            rows += [self.arguments(data)] * weight
        if not rows:
            return None
        columns = [to_series([row[index] for row in rows], dtype) for index, dtype in enumerate(self.signature.dtypes)]
        return from_series([self.function(*columns)], self.signature.results[0][1])[0]
