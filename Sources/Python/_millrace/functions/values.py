"""Convert between Python values and the columns that Millrace sends and receives.

A column is a flag byte; if it is 1, one byte per row that is 1 for NULL; then the values. Numbers take 8 bytes each.
Other values are a 4-byte length for each row, then their bytes. In a request, a zero byte follows each of those values.
Nested values use the encoding of ValueWriter.swift.
"""
from __future__ import annotations

import contextlib
import importlib
import struct
from array import array
from collections.abc import Callable, Iterator, Sequence
from datetime import date, datetime, time, timedelta, timezone
from itertools import compress
from typing import Any

EPOCH = datetime(1970, 1, 1)
EPOCH_DAY = EPOCH.toordinal()
MICROSECOND = timedelta(microseconds=1)
BOOLEANS = {False: 0, True: 1}


class BadValue(Exception):
    """A value that does not fit its annotation or a limit. The message needs no traceback."""


class Reader:
    """Reads a request or a nested value from its start."""

    def __init__(self, data: bytes) -> None:
        self.data, self.offset = data, 0

    def take(self, count: int) -> bytes:
        self.offset += count
        return self.data[self.offset - count:self.offset]

    def number(self, size: int = 4) -> int:
        return int.from_bytes(self.take(size), "little")


def with_nulls(values: Sequence[object], nulls: bytes | None) -> Sequence[object]:
    if not nulls:
        return values

    result = list(values)
    for row in compress(range(len(nulls)), nulls):
        result[row] = None
    return result


class Type:
    """A SQL type. `load` and `store` convert from and to an int, a float or bytes, as `code` says: q, d or s."""

    def __init__(self, name: str, code: str, load: Callable[[Any], Any] | None = None,
                 store: Callable[[Any], Any] | None = None, tokens: Sequence[str] = ()) -> None:
        self.name, self.code, self.load, self.store = name, code, load, store
        self.tokens = [name, *tokens]

    def read_column(self, reader: Reader, count: int) -> tuple[Sequence[Any], bool]:
        """Return the values, and whether a BadValue stands in for any of them."""
        nulls = reader.take(count) if reader.number(1) else None
        stored: Sequence[Any]
        if self.code == "s":
            lengths = array("I", reader.take(4 * count))
            data = reader.take(reader.number())
            if self is STRING:
                strings = data.decode(errors="replace").split("\0")
                if len(strings) == count + 1:
                    strings.pop()
                    return with_nulls(strings, nulls), False
            parts = Reader(data)
            stored = [parts.take(length + 1)[:-1] for length in lengths]
        else:
            stored = array(self.code, reader.take(8 * count))
        if not self.load:
            return with_nulls(stored, nulls), False
        if self is BOOLEAN:
            return with_nulls(list(map(bool, stored)), nulls), False

        values: list[Any] = []
        failed = False
        for value, is_null in zip(stored, nulls or bytes(count)):  # noqa: B905 (strict= requires Python 3.10)
            try:
                values.append(None if is_null else self.load(value))
            except Exception as error:
                values.append(BadValue(f"cannot convert an argument of type {self.name}: {error}"))
                failed = True
        return values, failed

    def write_column(self, values: Sequence[Any]) -> bytes:
        try:
            return b"\0" + self.convert_and_pack(values)
        except Exception:
            nulls = bytes([value is None for value in values])

        if self in (STRING, BIGINT, DOUBLE, BOOLEAN):
            filler = "" if self is STRING else 0
            with contextlib.suppress(Exception):
                return b"\1" + nulls + self.convert_and_pack([filler if value is None else value for value in values])

        empty = b"" if self.code == "s" else 0
        return b"\1" + nulls + self.pack([empty if value is None else self.stored(value) for value in values])

    def convert_and_pack(self, values: Sequence[Any]) -> bytes:
        if self is STRING and (text := "".join(values)).isascii():
            return struct.pack(f"<{len(values)}I", *map(len, values)) + text.encode()
        return self.pack(list(map(self.store, values)) if self.store else values)

    def pack(self, stored: Sequence[Any]) -> bytes:
        if self.code == "s":
            return array("I", map(len, stored)).tobytes() + b"".join(stored)
        return array(self.code, stored).tobytes()

    def stored(self, value: Any) -> Any:
        try:
            result = self.store(value) if self.store else value
            return result if self.code == "s" else array(self.code, [result])[0]
        except OverflowError:
            raise BadValue(f"overflow: the result is out of range for {self.name}") from None
        except UnicodeError:
            raise BadValue("the result is not valid Unicode text") from None
        except (TypeError, AttributeError, KeyError, ValueError):
            raise BadValue(f"the result has a value of type {type(value).__name__}, but its annotation requires "
                           f"{self.name}") from None

    def read_nested(self, reader: Reader, accepts_null: bool) -> Any:
        tag = reader.number(1)
        value: Any
        if tag == 0:
            if accepts_null:
                return None
            raise BadValue(f"it contains a NULL {self.name}; add `| None` to that annotation")
        if self.code == "s":
            value = reader.take(reader.number() if tag == 255 else tag - 128)
        elif self.code == "d":
            value = struct.unpack("<d", reader.take(8))[0]
        else:
            zigzag = reader.number(tag - 1)
            value = (zigzag >> 1) ^ -(zigzag & 1)
        return self.load(value) if self.load else value

    def write_nested(self, value: Any) -> bytes:
        if value is None:
            return b"\0"
        stored = self.stored(value)
        if self.code == "s":
            size = len(stored)
            return (bytes([128 + size]) if size < 127 else struct.pack("<BI", 255, size)) + bytes(stored)
        if self.code == "d":
            # The encoding has one NaN.
            return struct.pack("<Bd", 9, stored if stored == stored else float("nan"))
        zigzag: int = (stored << 1) ^ (stored >> 63)
        size = (zigzag.bit_length() + 7) // 8
        return bytes([size + 1]) + zigzag.to_bytes(size, "little")


def microseconds(value: datetime) -> int:
    if value.utcoffset() is not None:
        value = value.astimezone(timezone.utc).replace(tzinfo=None)
    return (value - EPOCH) // MICROSECOND


def since_midnight(value: time) -> int:
    if value.tzinfo is not None:
        raise BadValue("the result has a time zone, but a TIME has none; remove its tzinfo")
    return microseconds(datetime.combine(EPOCH, value))


BOOLEAN = Type("BOOLEAN", "q", bool, BOOLEANS.__getitem__)
BIGINT = Type("BIGINT", "q")
DOUBLE = Type("DOUBLE", "d")
STRING = Type("STRING", "s", lambda data: data.decode(errors="replace"), str.encode)
BYTES = Type("BYTES", "s", None, lambda value: memoryview(value).tobytes())
DATE = Type("DATE", "q", lambda days: date.fromordinal(days + EPOCH_DAY), lambda value: value.toordinal() - EPOCH_DAY)
TIME = Type("TIME", "q", lambda micros: (EPOCH + micros * MICROSECOND).time(), since_midnight)
# Each call determines the type of such a parameter.
ANY = Type("ANY", "s")
TIMESTAMP = Type("TIMESTAMP", "q", lambda micros: EPOCH + micros * MICROSECOND, microseconds)


def array_type(element: Type, accepts_null: bool) -> Type:
    def load(data: bytes) -> list[Any]:
        reader, items = Reader(data), []
        while reader.offset < len(data):
            items.append(element.read_nested(reader, accepts_null))
        return items

    def store(items: Any) -> bytes:
        if isinstance(items, (str, bytes, dict)) or not hasattr(items, "__len__"):
            raise TypeError
        return b"".join(map(element.write_nested, items))

    return Type("ARRAY", "s", load, store, element.tokens)


def map_type(key: Type, key_accepts_null: bool, value: Type, accepts_null: bool) -> Type:
    def load(data: bytes) -> dict[Any, Any]:
        reader, entries = Reader(data), {}
        while reader.offset < len(data):
            name = key.read_nested(reader, key_accepts_null)
            entries[name] = value.read_nested(reader, accepts_null)
        return entries

    def store(entries: Any) -> bytes:
        return b"".join([key.write_nested(name) + value.write_nested(item) for name, item in entries.items()])

    return Type("MAP", "s", load, store, key.tokens + value.tokens)


def row_type(create: Callable[..., Any], fields: Sequence[tuple[str, Type, bool]]) -> Type:
    def load(data: bytes) -> Any:
        reader = Reader(data)
        return create(**{name: kind.read_nested(reader, accepts_null) for name, kind, accepts_null in fields})

    def store(row: Any) -> bytes:
        return b"".join([kind.write_nested(getattr(row, name)) for name, kind, _ in fields])

    tokens = [token for name, kind, _ in fields for token in (name, *kind.tokens)]
    return Type("ROW", "s", load, store, [str(len(fields)), *tokens])


def read_type(tokens: Iterator[str]) -> Type:
    """The type of an argument without an annotation. A ROW becomes a dict."""
    name = next(tokens)
    if name == "ARRAY":
        return array_type(read_type(tokens), True)
    if name == "MAP":
        return map_type(read_type(tokens), True, read_type(tokens), True)
    if name == "ROW":
        return row_type(dict, [(next(tokens), read_type(tokens), True) for _ in range(int(next(tokens)))])
    return next(kind for kind in (BOOLEAN, BIGINT, DOUBLE, STRING, BYTES, DATE, TIME, TIMESTAMP) if kind.name == name)


def series_dtype(kind: Type, accepts_null: bool) -> str:
    """The dtype depends only on the type, not on whether a batch happens to contain NULL."""
    if kind is BIGINT:
        return "Int64" if accepts_null else "int64"
    if kind is BOOLEAN:
        return "boolean" if accepts_null else "bool"
    return {DOUBLE: "float64", TIMESTAMP: "datetime64[us]"}.get(kind, "object")


def to_series(values: Sequence[Any], dtype: str) -> Any:
    return importlib.import_module("pandas").Series(list(values), dtype=dtype)


def from_series(result: Any, kind: Type) -> list[Any]:
    """The values of a Series, a list or an array. NaN, NA and NaT become None."""
    if isinstance(result, (str, bytes, dict)) or not hasattr(result, "__len__"):
        raise BadValue(f"the result must be a Series, not {type(result).__name__}; return one value for each row")
    series = importlib.import_module("pandas").Series(result)
    labels = series.index
    # The arguments have the index 0, 1, 2 and so on. A permutation of it says which row each value belongs to.
    if labels.dtype.kind in "iu" and not labels.is_monotonic_increasing and set(labels) == set(range(len(labels))):
        series = series.sort_index()
    missing = series.isna().tolist()
    values = [None if missing[index] else value for index, value in enumerate(series.tolist())]
    if kind is BIGINT and series.dtype.kind == "f":
        # pandas turns integers into floats when one of them is missing.
        return [int(value) if value is not None and value.is_integer() else value for value in values]
    return values
