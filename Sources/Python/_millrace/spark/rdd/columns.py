"""The steps that convert between elements and the column blocks of DataFrames and sources."""
from __future__ import annotations

import contextlib
import struct
from array import array
from collections.abc import Iterable, Iterator, Sequence
from itertools import accumulate, chain, islice, repeat
from typing import Any

from pyspark.sql import types

from _millrace.functions.values import Reader
from _millrace.spark.rdd.blocks import BLOCK_BYTES, Output
from _millrace.spark.rows import RowConverter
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


def write_rows(index: int, elements: Iterable[Any], schema: Any, is_verified: bool, is_inferred: bool) -> Output:
    converter = RowConverter(schema, is_verified, uses_str=is_inferred)
    kinds = [values.raw_type(field.dataType) for field in schema]
    iterator = iter(elements)
    count = 64

    while batch := list(islice(iterator, count)):
        block = bytearray(struct.pack("<I", len(batch)))
        for number, column in enumerate(converter.columns(batch)):
            block += kinds[number].write_column(column)
        yield index, bytes(block)
        count = min(max(count * BLOCK_BYTES // len(block), 1), 8192)
