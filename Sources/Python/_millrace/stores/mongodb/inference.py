"""Infers a schema from sampled documents."""
from __future__ import annotations

import datetime
from typing import Any

from pyspark.sql import types

from _millrace.stores.base import Options
from _millrace.stores.mongodb.target import bson

SCALARS = {bool: types.BooleanType(), bytes: types.BinaryType(), bson.Binary: types.BinaryType(),
           datetime.datetime: types.TimestampType(), bson.DatetimeMS: types.TimestampType(),
           bson.Timestamp: types.TimestampType()}


class Inference:
    """A type fits all sampled values. Values that have nothing else in common are strings."""

    def __init__(self, options: Options, is_legacy: bool) -> None:
        self.is_legacy, self.sample_size = is_legacy, options.number("sampleSize", 1000, 1)
        self.map_keys = options.number("sql.inferSchema.mapTypes.minimum.key.size", options.number(
            "sql.inferSchema.mapTypes.minimumKeys", 250, 1), 1)
        self.has_maps = options.flag("sql.inferSchema.mapTypes.enabled", True)
        self.is_complete = True

    def schema(self, documents: list[dict[str, Any]]) -> Any:
        self.is_complete = len(documents) < self.sample_size
        return self.struct(documents)

    def struct(self, documents: list[dict[str, Any]]) -> Any:
        fields: dict[str, list[Any]] = {}
        for document in documents:
            for name, value in document.items():
                fields.setdefault(name, []).append(value)
        return types.StructType([types.StructField(name, self.type(fields[name])) for name in sorted(fields)])

    def type(self, values: list[Any]) -> Any:
        values = [value for value in values if value is not None]
        kinds = set(map(type, values))
        if kinds == {dict}:
            struct = self.struct(values)
            if not struct.fields or (self.has_maps and len(struct) >= self.map_keys):
                return types.MapType(types.StringType(), self.type([item for value in values for item in value.values()]))
            return struct
        if kinds == {list}:
            return types.ArrayType(self.type([element for value in values for element in value]))
        if kinds == {bson.ObjectId} and self.is_legacy:
            return types.StructType([types.StructField("oid", types.StringType())])
        if kinds and kinds <= {int, bson.Int64, float, bson.Decimal128}:
            if bson.Decimal128 in kinds and float not in kinds:
                return self.decimal(values)
            return types.DoubleType() if float in kinds else types.LongType() if bson.Int64 in kinds else types.IntegerType()
        found = {SCALARS.get(kind, types.StringType()) for kind in kinds}
        return found.pop() if len(found) == 1 else types.StringType()

    def decimal(self, values: list[Any]) -> Any:
        numbers = [(value if isinstance(value, bson.Decimal128) else bson.Decimal128(str(value))).to_decimal()
                   for value in values]
        if not all(number.is_finite() for number in numbers):
            return types.DoubleType()
        scale = max(0, *(-number.as_tuple().exponent for number in numbers))
        digits = max(1, scale + max(0, *(number.adjusted() + 1 for number in numbers)))
        # A document outside the sample can have a larger number.
        return types.DoubleType() if digits > 38 else types.DecimalType(digits if self.is_complete else 38, scale)
