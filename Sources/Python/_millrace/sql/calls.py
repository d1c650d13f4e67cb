"""Calls a scalar, vectorized or table function for a batch, and finds the rows that fail. worker.py describes the response."""
from __future__ import annotations

import importlib
import os
import struct
from array import array
from collections.abc import Iterator, Sequence
from itertools import islice, repeat, starmap
from typing import Any

from _millrace import tracebacks
from _millrace.functions.values import BadValue, Reader, from_series, to_series
from _millrace.sql.signatures import Signature

MAX_CALL_BYTES = 64 << 20
MAX_RESPONSE_BYTES = 1 << 30
TOO_LARGE = "the call returned more than 64 MiB; return less data for one row"
# A table function's rows are measured only if one call yields this many.
FEW_ROWS = 64


def describe(error: BaseException) -> str:
    """The exception with the innermost file and line of the user's code, or else of a library."""
    if isinstance(error, BadValue):
        return str(error)
    places = [(file, entry.tb_lineno) for file, entry in tracebacks.entries(error.__traceback__)]
    if isinstance(error, SyntaxError) and error.filename:
        places.append((error.filename, error.lineno or 0))
    places = [place for place in places if not place[0].startswith(("<", tracebacks.ROOT))]
    directory = os.path.join(os.getcwd(), "")
    own = [(file[len(directory):], line) for file, line in places if file.startswith(directory) and "-packages/" not in file]
    try:
        message = str(error.msg if isinstance(error, SyntaxError) else error)[:1000]
    except Exception:
        message = ""
    where = "".join(f" ({file}:{line})" for file, line in (own or places)[-1:])
    return type(error).__name__ + (f": {message}" if message else "") + where


class Call:
    """One batch of calls of a function, and its response."""

    def __init__(self, signature: Signature, reader: Reader) -> None:
        self.function, self.signature, self.count = signature.function, signature, reader.number()
        read = [kind.read_column(reader, self.count) for kind, _ in signature.parameters]
        self.columns = [values for values, _ in read]
        self.has_bad_arguments = any(failed for _, failed in read)
        self.response = bytearray()

    def run(self) -> bytearray:
        if self.signature.kind == "vectorized":
            self.run_vectorized(0, self.count)
            return self.response
        function = self.call_checked if self.has_bad_arguments else self.function
        calls = map(function, *self.columns) if self.columns else starmap(function, repeat((), self.count))
        if self.signature.kind == "table":
            self.run_table(calls)
        else:
            self.run_scalar(calls)
        return self.response

    def call_checked(self, *arguments: Any) -> Any:
        for argument in arguments:
            if isinstance(argument, BadValue):
                raise argument
        return self.function(*arguments)

    def run_scalar(self, calls: Iterator[Any]) -> None:
        left = self.count
        while left:
            results: list[Any] = []
            failure: Exception = BadValue("the function raised StopIteration")
            try:
                results.extend(calls)
            except Exception as error:
                failure = error
            self.add(results)
            left -= len(results)
            if left:
                self.reject(failure)
                left -= 1

    def run_vectorized(self, start: int, end: int) -> None:
        """Call the function for a range of rows. After an exception, halve the range to find the bad rows."""
        try:
            columns = [column[start:end] for column in self.columns]
            for value in (value for column in columns for value in column) if self.has_bad_arguments else ():
                if isinstance(value, BadValue):
                    raise value
            values = (self.call_with_series if self.signature.uses_pandas else self.call_with_arrays)(columns, end - start)
        except Exception as error:
            if end - start == 1:
                self.reject(error)
                return
        else:
            self.add(values)
            return
        self.run_vectorized(start, (start + end) // 2)
        self.run_vectorized((start + end) // 2, end)

    def call_with_arrays(self, columns: list[Sequence[Any]], count: int) -> list[Any]:
        numpy = importlib.import_module("numpy")
        result = numpy.asanyarray(self.function(*map(numpy.array, columns, self.signature.dtypes)))
        if result.shape != (count,):
            raise BadValue(f"the result has the shape {result.shape}, not {(count,)}; return one value for each row")
        return list((result.astype("datetime64[us]") if result.dtype.kind == "M" else result).tolist())

    def call_with_series(self, columns: list[Sequence[Any]], count: int) -> list[Any]:
        values = from_series(self.function(*map(to_series, columns, self.signature.dtypes)), self.signature.results[0][1])
        if len(values) != count:
            raise BadValue(f"the length of the result is {len(values)}, not {count}; return one value for each row")
        return values

    def run_table(self, calls: Iterator[Any]) -> None:
        rows: list[Any] = []
        counts: list[int] = []
        for _ in range(self.count):
            start = len(rows)
            try:
                result = next(calls)
                items = iter(() if result is None else result)
                rows.extend(islice(items, FEW_ROWS))
                if len(rows) - start < FEW_ROWS:
                    counts.append(len(rows) - start)
                    continue
                size = self.drain(items, rows, start)
                counts.append(len(rows) - start)
                if size < 1 << 16:
                    continue
                self.add(rows, counts)
            except Exception as error:
                self.add(rows[:start], counts)
                self.reject(error)
            rows, counts = [], []
            if len(self.response) > MAX_CALL_BYTES // 8:
                return
        self.add(rows, counts)

    def drain(self, items: Iterator[Any], rows: list[Any], start: int) -> int:
        """Append the remaining rows of one call, which may never end. Return the size of all its rows."""
        size, piece = 0, rows[start:]
        while piece:
            size += len(self.encode(piece))
            if size > MAX_CALL_BYTES:
                raise BadValue(TOO_LARGE)
            count = len(rows) - start
            piece = list(islice(items, min(count, 4096, (MAX_CALL_BYTES - size) * count // size + 1)))
            rows += piece
        return size

    def encode(self, rows: list[Any]) -> bytes:
        signature = self.signature
        if not signature.getters:
            return signature.results[0][1].write_column(rows)
        try:
            if signature.width and not all(isinstance(row, (tuple, list)) and len(row) == signature.width for row in rows):
                raise TypeError
            columns = [list(map(getter, rows)) for getter in signature.getters]
        except (TypeError, AttributeError):
            raise BadValue(f"a yielded row does not have the {len(signature.getters)} columns of the annotation") from None
        return b"".join([kind.write_column(columns[index]) for index, (_, kind) in enumerate(signature.results)])

    def add(self, rows: list[Any], counts: list[int] | None = None) -> None:
        """Add the results of consecutive calls. If one of them is invalid, halve the calls to find it."""
        calls = len(rows if counts is None else counts)
        if not calls:
            return
        try:
            data = self.encode(rows)
            # The allowance is for the flag and the length of a single value.
            if len(data) > MAX_CALL_BYTES + 5:
                raise BadValue(TOO_LARGE)
        except Exception as error:
            if calls == 1:
                self.reject(error)
                return
        else:
            self.response += struct.pack("<cI", b"R", calls) + array("I", counts or ()).tobytes()
            self.response += data
            if len(self.response) > MAX_RESPONSE_BYTES:
                raise BadValue("the results of one batch exceed 1 GiB; return less data for each row")
            return
        half = calls // 2
        split = half if counts is None else sum(counts[:half])
        self.add(rows[:split], counts and counts[:half])
        self.add(rows[split:], counts and counts[half:])

    def reject(self, error: Exception) -> None:
        # A lack of memory is not the record's fault.
        if isinstance(error, MemoryError) or len(self.response) > MAX_RESPONSE_BYTES:
            raise error
        message = describe(error).encode(errors="replace")
        self.response += struct.pack("<cI", b"E", len(message)) + message
