"""The steps that convert between elements and the column blocks of DataFrames and sources."""
from __future__ import annotations

import contextlib
import struct
from array import array
from collections.abc import Iterable, Iterator, Sequence
from itertools import accumulate, chain, islice, repeat
from typing import Any

from pyspark.sql import types

from _millrace.functions.values import BadValue, Reader
from _millrace.spark.rdd.blocks import BLOCK_BYTES, Output
from _millrace.spark.udf import values


def read_bytes(reader: Reader, count: int, errors: str | None) -> Sequence[Any]:
    """Read a column of bytes. With `errors`, decode it as UTF-8 with that handler."""
    nulls = reader.take(count) if reader.number(1) else b""
    lengths, data = array("I", reader.take(4 * count)), reader.take(reader.number())
    if nulls and 0 not in nulls:
        return [None] * count
    parts: list[Any] = []
    if data.count(0) == count:
        with contextlib.suppress(UnicodeDecodeError):
            parts = (data.decode(errors=errors).split("\0") if errors else data.split(b"\0"))[:-1]
    if not parts:
        starts = [0, *accumulate(length + 1 for length in lengths)]
        parts = [data[starts[row]:starts[row + 1] - 1] for row in range(count)]
        parts = [part.decode(errors=errors) for part in parts] if errors else parts
    return [None if nulls[row] else part for row, part in enumerate(parts)] if nulls else parts


def read_text(index: int, blocks: Iterable[bytes], width: int, is_decoded: bool) -> Iterator[Any]:
    """Yield the strings of one column, or tuples of several."""
    def decode(block: bytes) -> Iterable[Any]:
        count = (reader := Reader(block)).number()
        columns = [read_bytes(reader, count, "replace" if is_decoded else None) for _ in range(width)]
        return columns[0] if width == 1 else zip(*columns)  # noqa: B905 (strict= requires Python 3.10)

    return chain.from_iterable(map(decode, blocks))


def read_rows(index: int, blocks: Iterable[bytes], schema: Any) -> Iterator[Any]:
    fields = [(values.raw_type(field.dataType), values.to_python(field.dataType)) for field in schema]
    names, create = schema.names, tuple.__new__
    for block in blocks:
        count = (reader := Reader(block)).number()
        columns = [values.read_values(kind, reader, count) if convert is values.unchanged
                   else list(map(convert, values.read_values(kind, reader, count))) for kind, convert in fields]
        for cells in zip(*columns) if columns else repeat((), count):  # noqa: B905 (strict= requires Python 3.10)
            row = create(types.Row, cells)
            row.__dict__["__fields__"] = names
            yield row


def as_text(element: Any) -> tuple[str]:
    return (element.decode(errors="replace") if isinstance(element, bytes) else str(element),)


def as_cells(element: Any, schema: Any) -> Sequence[Any]:
    if isinstance(element, (tuple, list)):
        if len(element) != len(schema):
            raise BadValue(f"[STRUCT_ARRAY_LENGTH_MISMATCH] an element of the RDD has {len(element)} values, but the schema has "
                           f"{len(schema)} fields: {', '.join(schema.names)}; filter such elements out")
        return element
    if isinstance(element, dict) or hasattr(element, "__dict__"):
        return list(map((element if isinstance(element, dict) else vars(element)).get, schema.names))
    raise BadValue(f"cannot convert an element of type {type(element).__name__} to a row; use tuples, Rows or dicts")


def write_rows(index: int, elements: Iterable[Any], schema: Any, is_verified: bool) -> Output:
    """As in Spark, a value of another type becomes NULL unless the schema is verified."""
    kinds = [field.dataType for field in schema]
    fields = [(values.raw_type(kind), values.needs_no_conversion(kind), values.from_python(kind)) for kind in kinds]
    verify = types._make_type_verifier(schema) if is_verified else None
    iterator, count, width = iter(elements), 64, len(fields)
    while batch := list(islice(iterator, count)):
        for element in batch if verify else ():
            verify(element)  # type: ignore[misc]
        rows = [row if isinstance(row, tuple) and len(row) == width else as_cells(row, schema) for row in batch]
        block = bytearray(struct.pack("<I", len(rows)))
        for number, column in enumerate(zip(*rows)):  # noqa: B905 (strict= requires Python 3.10)
            kind, is_raw, convert = fields[number]
            block += kind.write_column(column if is_raw(column) else list(map(convert, column)))
        yield index, bytes(block)
        count = min(max(count * BLOCK_BYTES // len(block), 1), 8192)
