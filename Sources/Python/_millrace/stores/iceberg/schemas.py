"""Converts between the types and partition fields of Spark and those of Iceberg."""
from __future__ import annotations

import itertools
import re
from collections.abc import Sequence
from typing import Any

from pyiceberg import transforms
from pyiceberg import types as iceberg
from pyiceberg.partitioning import PartitionField, PartitionSpec
from pyiceberg.schema import Schema, assign_fresh_schema_ids
from pyspark.sql import types as spark

from _millrace.stores.errors import StoreError
from _millrace.tables import names

# In each direction, the first pair of a type applies.
PRIMITIVES = [
    (spark.BooleanType, iceberg.BooleanType), (spark.IntegerType, iceberg.IntegerType), (spark.LongType, iceberg.LongType),
    (spark.FloatType, iceberg.FloatType), (spark.DoubleType, iceberg.DoubleType), (spark.DateType, iceberg.DateType),
    (spark.TimestampType, iceberg.TimestamptzType), (spark.TimestampNTZType, iceberg.TimestampType),
    (spark.StringType, iceberg.StringType), (spark.BinaryType, iceberg.BinaryType), (spark.ByteType, iceberg.IntegerType),
    (spark.ShortType, iceberg.IntegerType), (spark.CharType, iceberg.StringType), (spark.VarcharType, iceberg.StringType),
    (spark.StringType, iceberg.UUIDType), (spark.StringType, iceberg.TimeType), (spark.BinaryType, iceberg.FixedType)]
# The Spark function of each transform, and the end of its field's name.
TRANSFORMS = {"year": ("years", "year"), "month": ("months", "month"), "day": ("days", "day"), "hour": ("hours", "hour"),
              "bucket": ("bucket", "bucket"), "truncate": ("truncate", "trunc")}
SYNONYMS = {"date": "day", "date_hour": "hour"}


def spark_type(kind: Any) -> Any:
    if isinstance(kind, iceberg.StructType):
        return spark.StructType([spark.StructField(field.name, spark_type(field.field_type), field.optional,
                                                   {"comment": field.doc} if field.doc else None) for field in kind.fields])
    if isinstance(kind, iceberg.ListType):
        return spark.ArrayType(spark_type(kind.element_type), not kind.element_required)
    if isinstance(kind, iceberg.MapType):
        return spark.MapType(spark_type(kind.key_type), spark_type(kind.value_type), not kind.value_required)
    if isinstance(kind, iceberg.DecimalType):
        return spark.DecimalType(kind.precision, kind.scale)
    if found := [ours for ours, theirs in PRIMITIVES if isinstance(kind, theirs)]:
        return found[0]()
    raise StoreError.unsupported(f"the Iceberg type {kind}", "read the table with another engine")


def spark_schema(schema: Any) -> Any:
    return spark_type(schema.as_struct())


def iceberg_type(kind: Any, column: str) -> Any:
    """Its field ids are not final. Elements and nested fields are optional, as in a table that Spark creates from a query."""
    ids = itertools.count(1)

    def convert(kind: Any) -> Any:
        if isinstance(kind, spark.StructType) and kind.fields:
            names.check_distinct(kind.names)
            return iceberg.StructType(*[iceberg.NestedField(next(ids), field.name, convert(field.dataType), required=False,
                                                            doc=field.metadata.get("comment")) for field in kind])
        if isinstance(kind, spark.ArrayType):
            return iceberg.ListType(next(ids), convert(kind.elementType), False)
        if isinstance(kind, spark.MapType):
            return iceberg.MapType(next(ids), convert(kind.keyType), next(ids), convert(kind.valueType), False)
        if isinstance(kind, spark.DecimalType):
            return iceberg.DecimalType(kind.precision, kind.scale)
        if found := [theirs for ours, theirs in PRIMITIVES if isinstance(kind, ours)]:
            return found[0]()
        raise StoreError(f"an Iceberg table cannot store the type {kind.simpleString()} of the column {column}; cast it to "
                         "another type", "analysis")

    return convert(kind)


def iceberg_schema(schema: Any) -> Any:
    names.check_distinct(schema.names)
    if not schema.fields:
        raise StoreError("an Iceberg table requires at least one column; list its columns", "analysis")
    return assign_fresh_schema_ids(Schema(*[
        iceberg.NestedField(0, field.name, iceberg_type(field.dataType, field.name), required=not field.nullable,
                            doc=field.metadata.get("comment")) for field in schema]))


def partition_field(text: str, schema: Any, field_id: int) -> Any:
    call = re.fullmatch(r"(\w+)\s*\((?:\s*(\d+)\s*,)?(.*?)(?:,\s*(\d+)\s*)?\)", text.strip(), re.DOTALL)
    function, size, column = "identity", None, text
    if text not in schema.column_names:
        if call:
            function = SYNONYMS.get(call[1].lower(), call[1].lower().removesuffix("s"))
            size, column = call[2] or call[4], call[3]
        column = ".".join(names.split(column))
    source = schema.find_field(names.find_column(column, schema.column_names))
    has_size = function in ("bucket", "truncate")
    if function not in ("identity", *TRANSFORMS) or not (0 < int(size or 0) < 1 << 31 if has_size else size is None):
        raise StoreError(f"{text} is not a partition field; use a column, years(c), months(c), days(c), hours(c), "
                         "bucket(N, c) or truncate(N, c)", "analysis")
    transform = transforms.parse_transform(f"{function}[{size}]" if has_size else function)
    if not transform.can_transform(source.field_type):
        raise StoreError(f"cannot partition by {text}, because the column has the type "
                         f"{spark_type(source.field_type).simpleString()}; choose another column or transform", "analysis")
    name = schema.find_column_name(source.field_id) + ("" if function == "identity" else f"_{TRANSFORMS[function][1]}")
    if function != "identity" and name in schema.column_names:
        raise StoreError(f"cannot partition by {text}, because its field has the name of the column {name}; rename that column",
                         "analysis")
    return PartitionField(source.field_id, field_id, transform, name)


def partition_spec(texts: Sequence[str], schema: Any) -> Any:
    fields = [partition_field(text, schema, 1000 + index) for index, text in enumerate(texts)]
    kinds = [(field.source_id, "time" if isinstance(field.transform, transforms.TimeTransform) else field.name)
             for field in fields]
    if len(set(kinds)) < len(kinds):
        raise StoreError(f"the partition fields {', '.join(texts)} are redundant; keep one of a kind for each column", "analysis")
    return PartitionSpec(*fields)


def partition_texts(spec: Any, schema: Any) -> list[str]:
    texts = []
    for field in spec.fields:
        function, _, size = str(field.transform).rstrip("]").partition("[")
        column = schema.find_column_name(field.source_id)
        if function == "identity":
            texts.append(column)
        elif function != "void":
            texts.append(f"{TRANSFORMS.get(function, [function])[0]}({f'{size}, ' if size else ''}{column})")
    return texts
