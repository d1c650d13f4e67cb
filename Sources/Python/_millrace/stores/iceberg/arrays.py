"""Gives Arrow arrays the shape of an Iceberg schema, for reading and for writing.

pyiceberg's own projection turns NULL into an empty value in lists and maps of structs.
"""
from __future__ import annotations

import uuid
from collections.abc import Callable, Sequence
from typing import Any

import pyarrow
from pyarrow import compute
from pyarrow import types as arrow
from pyiceberg import types as iceberg

from _millrace.stores.errors import StoreError

# Gets Arrow fields and an Iceberg field, and returns the index of the one that has its values.
Finder = Callable[[Sequence[Any], Any], "int | None"]


def refusal(condition: str, problem: str) -> StoreError:
    return StoreError(f"[{condition}] Cannot write to the Iceberg table: {problem}.", "analysis")


def by_name(fields: Sequence[Any], wanted: Any) -> int | None:
    found = [index for index, field in enumerate(fields) if field.name == wanted.name]
    found = found or [index for index, field in enumerate(fields) if field.name.lower() == wanted.name.lower()]
    return found[0] if found else None


def is_number(kind: Any) -> bool:
    return bool(arrow.is_integer(kind) or arrow.is_floating(kind) or arrow.is_decimal(kind))


def is_text(kind: Any) -> bool:
    return bool(arrow.is_string(kind) or arrow.is_large_string(kind))


def converted(array: Any, kind: Any, target: Any) -> Any:
    """Convert primitive values. Spark has a string for Iceberg's uuid and time."""
    if isinstance(array, pyarrow.ExtensionArray):
        array = array.storage
    if isinstance(kind, iceberg.UUIDType) and is_text(target) and not is_text(array.type):
        return pyarrow.array([value and str(uuid.UUID(bytes=value)) for value in array.to_pylist()], target)
    if isinstance(kind, iceberg.UUIDType) and is_text(array.type) and not is_text(target):
        array = pyarrow.array([None if value is None else uuid.UUID(value).bytes for value in array.to_pylist()],
                              pyarrow.binary(16))
    elif arrow.is_time(target) and is_text(array.type):
        array = compute.binary_join_element_wise("1970-01-01", array.cast(pyarrow.string()), " ").cast(pyarrow.timestamp("us"))
    elif arrow.is_decimal(target) and arrow.is_integer(array.type):
        array = array.cast(pyarrow.decimal128(20))
    elif arrow.is_decimal(target) and arrow.is_decimal(array.type) and array.type.scale > target.scale:
        array = compute.round(array.cast(pyarrow.decimal256(40, array.type.scale)), target.scale, "half_towards_infinity")
    elif arrow.is_floating(target) and arrow.is_decimal(array.type):
        # Arrow's direct cast is not correctly rounded.
        array = array.cast(pyarrow.string())
    return array.cast(target, safe=not arrow.is_floating(target) and not arrow.is_timestamp(target))


class Reshaper:
    """Matches the fields of structs with `find`. A missing one is NULL."""

    def __init__(self, find: Finder) -> None:
        self.find = find

    def columns(self, fields: Sequence[Any], arrays: Sequence[Any], count: int, kind: Any, targets: Any, path: str = "",
                hidden: int = 0) -> list[Any]:
        """`hidden` counts the rows in which an enclosing struct is NULL."""
        result = []
        for index, field in enumerate(kind.fields):
            found = self.find(fields, field)
            array = pyarrow.nulls(count) if found is None else arrays[found]
            result.append(self.member(array, field, targets[index].type, path + field.name, hidden))
        return result

    def member(self, array: Any, field: Any, target: Any, path: str, hidden: int = 0) -> Any:
        if field.required and array.null_count > hidden:
            raise StoreError(f"[NOT_NULL_ASSERT_VIOLATION] The required Iceberg field {path} has no value. Replace or filter "
                             "out the NULL values.")
        array = self.reshaped(array, field.field_type, target, path)
        if field.required and array.null_count and field.field_type.is_primitive:
            # Parquet's writer refuses NULL in a required field, even below a struct that is NULL.
            return pyarrow.Array.from_buffers(array.type, len(array), [None, *array.buffers()[1:]], 0, array.offset)
        return array

    def reshaped(self, array: Any, kind: Any, target: Any, path: str) -> Any:
        if isinstance(kind, iceberg.StructType):
            fields, arrays = ([], []) if arrow.is_null(array.type) else (list(array.type), array.flatten())
            children = self.columns(fields, arrays, len(array), kind, target, f"{path}.", array.null_count)
            return pyarrow.StructArray.from_arrays(children, fields=list(target), mask=array.is_null())
        if arrow.is_null(array.type):
            return pyarrow.nulls(len(array), target)
        if isinstance(kind, iceberg.ListType):
            array = array.cast((pyarrow.large_list if arrow.is_large_list(target) else pyarrow.list_)(array.type.value_field))
            child = self.member(array.values, kind.element_field, target.value_type, f"{path}.element")
        elif isinstance(kind, iceberg.MapType):
            child = pyarrow.StructArray.from_arrays(
                [self.member(array.values.field(0), kind.key_field, target.key_type, f"{path}.key"),
                 self.member(array.values.field(1), kind.value_field, target.item_type, f"{path}.value")],
                fields=[target.key_field, target.item_field])
        else:
            try:
                return array if array.type == target else converted(array, kind, target)
            except (pyarrow.ArrowException, ValueError) as error:
                raise StoreError(f"[CAST_OVERFLOW_IN_TABLE_INSERT] A value of {path} does not fit the Iceberg type {kind} "
                                 f"({error}). Cast the column, or widen it in the table.") from None
        return pyarrow.Array.from_buffers(target, len(array), array.buffers()[:2], array.null_count, array.offset, [child])


def is_storable(given: Any, kind: Any) -> bool:
    """Whether `converted` gives the result of Spark's ANSI store assignment, or an error."""
    if isinstance(kind, (iceberg.IntegerType, iceberg.LongType, iceberg.FloatType, iceberg.DoubleType, iceberg.DecimalType)):
        return is_number(given)
    if isinstance(kind, iceberg.StringType):
        return bool(is_text(given) or arrow.is_integer(given) or arrow.is_boolean(given) or arrow.is_date(given))
    if isinstance(kind, (iceberg.TimestampType, iceberg.TimestamptzType)):
        return bool(arrow.is_timestamp(given) and (given.tz is None) == isinstance(kind, iceberg.TimestampType))
    tests = {iceberg.BooleanType: arrow.is_boolean, iceberg.DateType: arrow.is_date, iceberg.BinaryType: arrow.is_binary,
             iceberg.FixedType: arrow.is_binary, iceberg.UUIDType: is_text, iceberg.TimeType: is_text}
    return type(kind) in tests and bool(tests[type(kind)](given))


def check(given: Any, kind: Any, path: str = "") -> None:
    """Refuse an Arrow type whose values an Iceberg type cannot store. Fields match by name."""
    if isinstance(kind, iceberg.StructType) and arrow.is_struct(given):
        fields, prefix = list(given), f"{path}." if path else ""
        found = [by_name(fields, field) for field in kind.fields]
        if extra := [prefix + field.name for index, field in enumerate(fields) if index not in found]:
            raise refusal("INCOMPATIBLE_DATA_FOR_TABLE.EXTRA_COLUMNS",
                          f"it lacks {', '.join(extra)}. Drop the extra columns, add them with ALTER TABLE, or set the table "
                          "property write.spark.accept-any-schema and the option mergeSchema")
        for position, field in enumerate(kind.fields):
            if (index := found[position]) is not None:
                check(fields[index].type, field.field_type, prefix + field.name)
            elif field.required:
                raise refusal("INCOMPATIBLE_DATA_FOR_TABLE.CANNOT_FIND_DATA",
                              f"the rows lack the required column {prefix}{field.name}. Add it to them")
    elif isinstance(kind, iceberg.ListType) and arrow.is_list(given):
        check(given.value_type, kind.element_type, f"{path}.element")
    elif isinstance(kind, iceberg.MapType) and arrow.is_map(given):
        check(given.key_type, kind.key_type, f"{path}.key")
        check(given.item_type, kind.value_type, f"{path}.value")
    elif not arrow.is_null(given) and not is_storable(given, kind):
        raise refusal("INCOMPATIBLE_DATA_FOR_TABLE.CANNOT_SAFELY_CAST",
                      f"{path} has the type {given} in the rows, and {kind} in the table. Cast the column")
