"""Converts Arrow batches to documents, one column at a time."""
from __future__ import annotations

import decimal
import itertools
from collections.abc import Callable
from typing import Any

import pyarrow
from pyarrow import types

from _millrace.stores.base import Context, Options
from _millrace.stores.errors import StoreError
from _millrace.stores.mongodb.target import NOT_JSON, bson, parse_json
from _millrace.stores.servers import texts, zones


def converted(array: Any, convert: Callable[[Any], Any]) -> list[Any]:
    return [None if value is None else convert(value) for value in array.to_pylist()]


def object_id(value: Any) -> Any:
    return bson.ObjectId(value) if isinstance(value, str) and bson.ObjectId.is_valid(value) else value


class DocumentEncoder:
    def __init__(self, options: Options, context: Context, is_legacy: bool) -> None:
        self.zone = zones.time_zone(context.time_zone)
        self.has_object_ids = options.flag("extendedBsonTypes", is_legacy)
        self.skips_null_fields = options.flag("ignoreNullValues", is_legacy)
        self.skips_null_elements = options.flag("ignoreNullValues")
        self.json = options.choice("convertJson", ["false", "true", "any", "objectOrArrayOnly", "object_or_array_only"], "false")

    def documents(self, names: list[str], columns: list[Any], count: int) -> list[dict[str, Any]]:
        if len(set(names)) < len(names):
            raise StoreError(f"a document cannot have the fields {', '.join(names)}; give each its own name", "analysis")
        rows = zip(*map(self.values, columns)) if columns else [()] * count  # noqa: B905
        if self.skips_null_fields:
            return [{name: value for name, value in zip(names, row) if value is not None} for row in rows]  # noqa: B905
        return list(map(dict, map(zip, itertools.repeat(names), rows)))

    def values(self, array: Any) -> list[Any]:
        kind = array.type
        if types.is_nested(kind):
            values = self.nested(array)
            if not array.null_count:
                return values
            return [value if is_valid else None for value, is_valid in zip(values, array.is_valid().to_pylist())]  # noqa: B905
        if types.is_int64(kind):
            return converted(array, bson.Int64)
        if types.is_decimal(kind):
            return converted(array, self.decimal)
        if types.is_timestamp(kind) or types.is_date(kind):
            times = zones.floored(zones.to_instant(array, self.zone), 1000).cast(pyarrow.timestamp("ms"))
            # NumPy returns a number for a year that Python lacks.
            return [bson.DatetimeMS(time) if type(time) is int else time for time in times.to_numpy(False).tolist()]
        if types.is_temporal(kind):
            array = texts.plain(array)
        elif types.is_string(kind) and self.json != "false":
            return converted(array, self.parsed)
        return list(array.to_pylist())

    def nested(self, array: Any) -> list[Any]:
        if types.is_struct(array.type):
            names = [field.name for field in array.type]
            documents = self.documents(names, array.flatten(), len(array))
            return [object_id(each.get("oid")) for each in documents] if self.has_object_ids and names == ["oid"] else documents
        offsets, elements = texts.entries(array)
        bounds, keeps_null = offsets.to_pylist(), not self.skips_null_elements
        parts = map(slice, bounds, bounds[1:])
        if types.is_map(array.type):
            pairs = list(zip(texts.plain(elements.field(0)).to_pylist(), self.values(elements.field(1))))  # noqa: B905
            return [{key: value for key, value in pairs[part] if keeps_null or value is not None} for part in parts]
        items = self.values(elements)
        return [items[part] if keeps_null else [item for item in items[part] if item is not None] for part in parts]

    @staticmethod
    def decimal(value: Any) -> Any:
        try:
            return bson.Decimal128(value)
        except decimal.Inexact:
            raise StoreError(f"MongoDB cannot store {value}, which has more than 34 digits; round it, or cast it to a string",
                             "argument") from None

    def parsed(self, text: str) -> Any:
        if self.json.startswith("object") and text[:1] + text[-1:] not in ("{}", "[]"):
            return text
        try:
            value = parse_json(text)
            bson.encode({"": value})
            return value
        except NOT_JSON:
            return text
