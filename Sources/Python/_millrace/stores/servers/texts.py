"""Converts whole columns to text and to JSON. NULL stays NULL."""
from __future__ import annotations

import base64
import json
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import pyarrow
from pyarrow import compute, types

from _millrace.stores.errors import StoreError


def slices(batches: Iterable[Any], rows: int) -> Iterator[Any]:
    """Batches that are not empty, and have at most this many rows."""
    for batch in batches:
        for start in range(0, batch.num_rows, rows):
            yield batch.slice(start, rows)


def joined(*parts: Any) -> Any:
    """Concatenate columns and constants."""
    return compute.binary_join_element_wise(*parts, "")


def mapped(array: Any, convert: Callable[[Any], str]) -> Any:
    return pyarrow.array([None if value is None else convert(value) for value in array.to_pylist()], pyarrow.string())


def has_match(texts: Any, pattern: str) -> bool:
    return bool(compute.any(compute.match_substring_regex(texts, pattern)).as_py())


def is_number(kind: Any) -> bool:
    return bool(types.is_integer(kind) or types.is_floating(kind) or types.is_decimal(kind))


def entries(array: Any) -> tuple[Any, Any]:
    """The offsets from 0 and the elements of a list or a map."""
    first, last = array.offsets[0].as_py(), array.offsets[-1].as_py()
    return compute.subtract(array.offsets, pyarrow.scalar(first, pyarrow.int32())), array.values.slice(first, last - first)


def plain(array: Any) -> Any:
    """Times are in ISO 8601, and bytes in Base64."""
    kind = array.type
    if types.is_nested(kind) or types.is_duration(kind) or types.is_interval(kind):
        raise StoreError.unsupported(f"writing a value of the type {kind} here", "cast it to a string")
    if types.is_binary(kind):
        return mapped(array, lambda value: base64.b64encode(value).decode())
    if types.is_timestamp(kind):
        local = array.cast(pyarrow.timestamp("us")).cast(pyarrow.string())
        return joined(compute.replace_substring(local, " ", "T"), "Z" if kind.tz else "")
    texts = array.cast(pyarrow.string())
    if types.is_floating(kind):
        # A server would take 1 for an integer.
        return compute.if_else(compute.ascii_is_decimal(compute.ascii_ltrim(texts, "-")), joined(texts, ".0"), texts)
    return mapped(array, "{:f}".format) if types.is_decimal(kind) and has_match(texts, "E") else texts


def quoted(texts: Any) -> Any:
    """JSON strings."""
    if has_match(texts, r"[\x00-\x1f]"):
        return mapped(texts, json.JSONEncoder(ensure_ascii=False).encode)
    return joined('"', compute.replace_substring(compute.replace_substring(texts, "\\", "\\\\"), '"', '\\"'), '"')


class JSONEncoder:
    """`prepare` can replace a column that is not nested. `keeps` gets the path of a field, and selects it."""

    def __init__(self, writes_null: bool = True, prepare: Callable[[Any], Any] = lambda array: array,
                 keeps: Callable[[str], bool] = lambda path: True) -> None:
        self.writes_null, self.prepare, self.keeps = writes_null, prepare, keeps

    def objects(self, names: list[str], columns: list[Any], count: int, prefix: str = "") -> Any:
        members = [pyarrow.repeat("", count)]
        for name, column in zip(names, columns):  # noqa: B905
            if self.keeps(prefix + name):
                texts = self.encode(column, f"{prefix}{name}.")
                label = f",{json.dumps(name, ensure_ascii=False)}:"
                members.append(joined(label, texts.fill_null("null") if self.writes_null else texts).fill_null(""))
        return joined("{", compute.ascii_ltrim(joined(*members), ","), "}")

    def encode(self, array: Any, prefix: str = "") -> Any:
        if not types.is_nested(array.type):
            array = self.prepare(array)
            texts = plain(array)
            if types.is_floating(array.type):
                names = compute.replace_substring(compute.replace_substring(texts, "inf", "Infinity"), "nan", "NaN")
                return compute.if_else(compute.is_finite(array), texts, joined('"', names, '"'))
            return texts if is_number(array.type) or types.is_boolean(array.type) else quoted(texts)
        if types.is_struct(array.type):
            texts = self.objects([field.name for field in array.type], array.flatten(), len(array), prefix)
        else:
            texts = self.collections(array, prefix)
        return compute.if_else(array.is_valid(), texts, None)

    def collections(self, array: Any, prefix: str) -> Any:
        offsets, elements = entries(array)
        if not types.is_map(array.type):
            items = self.encode(elements, prefix).fill_null("null")
            return joined("[", compute.binary_join(pyarrow.ListArray.from_arrays(offsets, items), ","), "]")
        keys = plain(elements.field(0))
        kept = pyarrow.array([key for key in keys.unique().to_pylist() if self.keeps(f"{prefix}{key}")], pyarrow.string())
        items = joined(",", quoted(keys), ":", self.encode(elements.field(1), prefix + "*.").fill_null("null"))
        lists = pyarrow.ListArray.from_arrays(offsets, compute.if_else(compute.is_in(keys, kept), items, ""))
        return joined("{", compute.ascii_ltrim(compute.binary_join(lists, ""), ","), "}")
