"""Converts the rows of `createDataFrame`, from a list or an RDD, to columns of the raw values of udf/values.py."""
from __future__ import annotations

import datetime
import decimal
import math
import numbers
from array import array
from collections.abc import Callable, Sequence

from pyspark.errors import PySparkTypeError, PySparkValueError
from pyspark.sql import types

from _millrace.functions.values import BadValue
from _millrace.spark.udf import values


def fields_by_name(value: object, schema: types.StructType) -> list[object]:
    return list(map((value if isinstance(value, dict) else vars(value)).get, schema.names))


def equal_value(value: object, kind: types.DataType) -> object:
    """The value with the exact class that Spark requires for a type, wherever that loses nothing."""
    name = kind.typeName()
    if type(value).__module__ == "numpy" and hasattr(value, "tolist"):
        value = value.tolist()

    if name == "array" and isinstance(value, (list, tuple, array)):
        return [equal_value(item, kind.elementType) for item in value]
    if name == "map" and isinstance(value, dict):
        return {equal_value(key, kind.keyType): equal_value(item, kind.valueType) for key, item in value.items()}
    if name == "struct" and (isinstance(value, (tuple, list, dict)) or hasattr(value, "__dict__")):
        cells = value if isinstance(value, (tuple, list)) else fields_by_name(value, kind)
        if len(cells) == len(kind):
            return tuple(equal_value(cell, kind[index].dataType) for index, cell in enumerate(cells))

    if isinstance(value, (numbers.Real, decimal.Decimal)):
        if name in ("float", "double") and (isinstance(value, float) or float(value) == value):
            return float(value)
        if name in values.INTEGER_BITS and not isinstance(value, bool) and math.isfinite(value) and math.floor(value) == value:
            return int(math.floor(value))
        if name == "date" and isinstance(value, int):
            return kind.fromInternal(value)

    # Libraries such as pandas have subclasses.
    if name == "date" and isinstance(value, datetime.date):
        return datetime.date(value.year, value.month, value.day)
    if name.startswith("timestamp") and isinstance(value, datetime.datetime):
        return datetime.datetime.combine(value.date(), value.timetz())
    if name == "daytimeinterval" and isinstance(value, datetime.timedelta):
        return datetime.timedelta(value.days, value.seconds, value.microseconds)
    return value


class RowConverter:
    """As in Spark, a value of another type becomes NULL unless the schema is verified.

    With `uses_str`, a value for a string has Python's text, not Java's. Spark does that for a list or an inferred schema.
    With `accepts_equal`, the verification also accepts an equal value of another class, such as 1 for a double.
    """

    def __init__(self, schema: types.StructType, is_verified: bool, uses_str: bool, accepts_equal: bool = False) -> None:
        self.schema = schema
        self.is_verified = is_verified
        self.uses_str = uses_str
        self.accepts_equal = accepts_equal

    def columns(self, elements: Sequence[object]) -> list[Sequence[object]]:
        width = len(self.schema)
        rows = [row if isinstance(row, (tuple, list)) and len(row) == width else self.cells(row) for row in elements]
        return [self.column([row[index] for row in rows], field) for index, field in enumerate(self.schema)]

    def cells(self, element: object) -> Sequence[object]:
        if element is None:
            return [None] * len(self.schema)
        if not isinstance(element, (tuple, list)) and (isinstance(element, dict) or hasattr(element, "__dict__")):
            return fields_by_name(element, self.schema)

        if self.is_verified:
            types._make_type_verifier(self.schema)(element)
        if isinstance(element, (tuple, list)):
            raise BadValue(f"[STRUCT_ARRAY_LENGTH_MISMATCH] a row has {len(element)} values, but the schema has "
                           f"{len(self.schema)} fields: {', '.join(self.schema.names)}; filter such rows out")
        raise BadValue(f"cannot convert an element of type {type(element).__name__} to a row; use tuples, Rows or dicts")

    def column(self, cells: Sequence[object], field: types.StructField) -> Sequence[object]:
        kind = field.dataType
        if values.needs_no_conversion(kind)(cells) and (field.nullable or None not in cells):
            return cells

        if self.is_verified:
            cells = self.verified(cells, kind, types._make_type_verifier(kind, field.nullable, f"field {field.name}"))
        if self.uses_str:
            cells = list(map(types._create_converter(kind), cells))

        converted = list(map(values.from_python(kind), cells))
        if not field.nullable and None in converted:
            raise BadValue(f"the field {field.name} is NOT NULL, but a value is None or has another type; make it nullable")
        return converted

    def verified(self, cells: Sequence[object], kind: types.DataType, verify: Callable[[object], None]) -> Sequence[object]:
        try:
            for cell in cells:
                verify(cell)
            return cells
        except (PySparkTypeError, PySparkValueError):
            if not self.accepts_equal:
                raise

        cells = [equal_value(cell, kind) for cell in cells]
        for cell in cells:
            verify(cell)
        return cells
