"""Derives a schema from the mappings of indexes."""
from __future__ import annotations

from collections.abc import Callable
from typing import Any

from pyspark.sql import types

from _millrace.stores.elasticsearch.settings import FieldFilter, Settings, matches

# Each type can hold the values of those before it.
INTEGERS = {"byte": types.ByteType(), "short": types.ShortType(), "integer": types.IntegerType(), "long": types.LongType(),
            "unsigned_long": types.DecimalType(20, 0)}
FRACTIONS = {"half_float": types.FloatType(), "float": types.FloatType(), "scaled_float": types.DoubleType(),
             "double": types.DoubleType()}
OTHERS = {"boolean": types.BooleanType(), "binary": types.BinaryType(), "dense_vector": types.ArrayType(types.FloatType()),
          "knn_vector": types.ArrayType(types.FloatType())}
DATES = {"date", "date_nanos"}


def children(mappings: list[Any]) -> dict[str, list[Any]]:
    """The mappings of each field in all indexes. An alias has no value in a document."""
    found: dict[str, list[Any]] = {}
    for mapping in mappings:
        for name, child in mapping.get("properties", {}).items():
            if child.get("type") != "alias":
                found.setdefault(name, []).append(child)
    return found


def date_formats(mappings: list[Any], prefix: str = "") -> dict[str, set[str]]:
    """The formats of each date field, by its path."""
    found: dict[str, set[str]] = {}
    for name, fields in children(mappings).items():
        if formats := {each.get("format", "date_optional_time||epoch_millis") for each in fields if each.get("type") in DATES}:
            found[prefix + name] = formats
        found.update(date_formats(fields, f"{prefix}{name}."))
    return found


class SchemaRules:
    def __init__(self, settings: Settings) -> None:
        self.keeps, self.has_dates = FieldFilter(settings, "es.read.field"), settings.flag("es.mapping.date.rich", True)
        self.arrays = [part.partition(":")[::2] for part in settings.listed("es.read.field.as.array.include")]
        self.scalars = settings.listed("es.read.field.as.array.exclude")
        if not all(depth in ("", *"123456789") for _, depth in self.arrays):
            raise settings.invalid("es.read.field.as.array.include", "fields between commas, each with an optional :DEPTH")

    def struct(self, mappings: list[Any], sample: Callable[[str], Any], prefix: str = "") -> Any:
        """`sample` returns a value of a field."""
        fields = []
        for name, found in sorted(children(mappings).items()):
            if self.keeps(path := prefix + name):
                kind = self.type(found, sample, path)
                depth = next((int(depth or 1) for pattern, depth in self.arrays if matches(path, [pattern])), 0)
                for _ in range(0 if matches(path, self.scalars) else depth):
                    kind = types.ArrayType(kind)
                fields.append(types.StructField(name, kind))
        return types.StructType(fields)

    def type(self, mappings: list[Any], sample: Callable[[str], Any], path: str) -> Any:
        names = {mapping.get("type", "object") for mapping in mappings}
        if names <= {"object", "nested"} and children(mappings):
            struct = self.struct(mappings, sample, path + ".")
            return types.ArrayType(struct) if "nested" in names else struct
        for family in (INTEGERS, FRACTIONS):
            if names <= set(family):
                return [kind for name, kind in family.items() if name in names][-1]
        if names <= {*INTEGERS, *FRACTIONS}:
            return types.DoubleType()
        if names <= DATES and self.has_dates:
            return types.TimestampType()
        if names == {"geo_point"}:
            point = sample(path)
            if isinstance(point, dict) and "lat" in point:
                return types.StructType([types.StructField(name, types.DoubleType()) for name in ("lat", "lon")])
            if isinstance(point, list) and point and isinstance(point[0], (int, float)):
                return types.ArrayType(types.DoubleType())
        return OTHERS.get(names.pop(), types.StringType()) if len(names) == 1 else types.StringType()
