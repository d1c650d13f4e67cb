"""Turns the assignments of UPDATE and MERGE into one expression for each column of a table."""
from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from typing import Any

from pyspark.sql import types
from pyspark.sql.connect import functions, proto

from _millrace.stores.errors import StoreError

# The names of a column and of its nested fields.
Path = tuple[str, ...]


def quoted(*names: str) -> str:
    return ".".join("`" + name.replace("`", "``") + "`" for name in names)


def find(struct: Any, name: str) -> Any:
    """The field of this name in any letter case, or None."""
    fields = struct.fields if isinstance(struct, types.StructType) else []
    return next((field for field in fields if field.name.lower() == name.lower()), None)


def type_at(kind: Any, path: Sequence[str]) -> Any:
    for name in path:
        kind = getattr(find(kind, name), "dataType", None)
    return kind


def assigned_path(column: Any, client: Any, qualifier: list[str], schema: Any) -> Path:
    """The left side of an assignment, without the table's alias or the last parts of its name."""
    message: proto.Expression = column.to_plan(client)
    text = (message.unresolved_attribute.unparsed_identifier or message.expression_string.expression).strip()
    part = r"`(?:[^`]|``)+`|[^`.]+"
    if not re.fullmatch(rf"(?:{part})(?:\.(?:{part}))*", text):
        raise StoreError(f"only a column or a field of a struct can be assigned, not {text or column}", "analysis")
    path = tuple(name[1:-1].replace("``", "`") if name[0] == "`" else name.strip() for name in re.findall(part, text))

    for length in reversed(range(1, len(path))):
        is_qualified = [*map(str.lower, path[:length])] == [*map(str.lower, qualifier[-length:])]
        if is_qualified and (type_at(schema, path[length:]) or not type_at(schema, path)):
            return path[length:]
    return path


def widened(kind: Any, other: Any) -> Any:
    """Add the fields that only `other` has. Existing fields keep their types."""
    if isinstance(kind, types.StructType) and isinstance(other, types.StructType):
        kept = [types.StructField(field.name, widened(field.dataType, type_at(other, [field.name])), field.nullable,
                                  field.metadata) for field in kind]
        return types.StructType(kept + [types.StructField(field.name, field.dataType._as_nullable()) for field in other
                                        if not find(kind, field.name)])
    if isinstance(kind, types.ArrayType) and isinstance(other, types.ArrayType):
        return types.ArrayType(widened(kind.elementType, other.elementType), kind.containsNull)
    if isinstance(kind, types.MapType) and isinstance(other, types.MapType):
        return types.MapType(kind.keyType, widened(kind.valueType, other.valueType), kind.valueContainsNull)
    return kind


def nested(path: Sequence[str], kind: Any) -> Any:
    """A schema with only this field."""
    return types.StructType([types.StructField(path[0], nested(path[1:], kind))]) if path else kind


def null(kind: Any) -> Any:
    return functions.lit(None).cast(kind._as_nullable())


def convert(value: Any, source: Any, target: Any, name: str, evolves: bool) -> Any:
    """Cast for storing: structs go by name, and a value that does not fit is an error whatever spark.sql.ansi.enabled says."""
    if source.simpleString() == target.simpleString():
        return value
    if isinstance(source, types.NullType):
        return null(target)
    if isinstance(source, types.StructType) and isinstance(target, types.StructType):
        if not evolves and sorted(map(str.lower, source.names)) != sorted(map(str.lower, target.names)):
            raise StoreError(f"[DELTA_UPDATE_SCHEMA_MISMATCH_EXPRESSION] Cannot cast {source.simpleString()} to "
                             f"{target.simpleString()} for the column {name}. All nested columns must match.", "analysis")
        parts = [convert(value[given.name], given.dataType, field.dataType, name, evolves)
                 if (given := find(source, field.name)) else null(field.dataType) for field in target]
        return functions.when(value.isNotNull(), functions.struct(*map(lambda part, key: part.alias(key), parts, target.names)))
    if isinstance(source, types.ArrayType) and isinstance(target, types.ArrayType):
        return functions.transform(value, lambda item: convert(item, source.elementType, target.elementType, name, evolves))
    if isinstance(source, types.MapType) and isinstance(target, types.MapType):
        value = functions.transform_keys(value, lambda key, _: convert(key, source.keyType, target.keyType, name, evolves))
        return functions.transform_values(value, lambda _, item: convert(item, source.valueType, target.valueType, name, evolves))
    cast = value.try_cast(target)
    problem = (f"[CAST_OVERFLOW_IN_TABLE_INSERT] A value of the type {source.simpleString()} does not fit the column {name} of "
               f"the type {target.simpleString()}. Use try_cast to store NULL instead.")
    return functions.when(value.isNotNull() & cast.isNull(), functions.raise_error(problem)).otherwise(cast)


def check_paths(paths: Iterable[Path], schema: Any) -> None:
    seen: list[Path] = []
    for path in paths:
        if type_at(schema, path) is None:
            raise StoreError(f"[UNRESOLVED_COLUMN] The table has no column {quoted(*path)} to assign. Its columns are "
                             f"{', '.join(schema.names)}.", "analysis")
        lower = tuple(map(str.lower, path))
        if any(lower[:len(other)] == other[:len(lower)] for other in seen):
            raise StoreError(f"[DELTA_CONFLICT_SET_COLUMN] The column {quoted(*path)} is assigned more than once.", "analysis")
        seen.append(lower)


def assigned(old: Any, kind: Any, values: dict[Path, Any], path: Path) -> Any:
    """The new value of a column or a field. The keys of `values` are in lower case."""
    if path in values:
        return values[path]
    if not any(other[:len(path)] == path for other in values):
        return old
    return functions.struct(*[assigned(old[field.name], field.dataType, values, (*path, field.name.lower())).alias(field.name)
                              for field in kind])
