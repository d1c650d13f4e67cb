"""Adds rows to an existing table, or replaces them."""
from __future__ import annotations

import dataclasses
from collections.abc import Mapping, Sequence
from typing import Any

from pyspark.sql.connect import functions

from _millrace.stores.errors import StoreError
from _millrace.tables import conditional_overwrites, lookup, names, partitions, targets
from _millrace.tables.alignment import Assignment, reporting_casts
from _millrace.tables.names import FILE_FORMATS, LAKE_FORMATS
from _millrace.tables.warehouse import Table, Warehouse, absolute

OVERWRITE_MODE = "partitionoverwritemode"


@dataclasses.dataclass
class Insert:
    """The clauses of INSERT, or their equivalents in the DataFrame API."""

    overwrites: bool = False
    by_name: bool = False
    columns: list[str] = dataclasses.field(default_factory=list)
    partition: dict[str, str | None] = dataclasses.field(default_factory=dict)
    # The rows that an overwrite replaces, as SQL or a Column.
    condition: Any = None
    options: dict[str, str] = dataclasses.field(default_factory=dict)


def write(request: Any, table: Table, rows: Any, mode: str, options: Mapping[str, str],
          partition_by: Sequence[str] = ()) -> None:
    """Write rows as they are. The server skips this during an upgrade check."""
    given = lookup.merged(table.options, options)
    writer = rows.write.format(table.format).mode(mode).options(**given)
    location = table.location and request.paths.explicit(table.location)
    with reporting_casts():
        writer.partitionBy(*(table.partition_by or partition_by)).save(location)


def insert(request: Any, table: Table, rows: Any, clauses: Insert) -> None:
    if table.kind == "path" and table.format in FILE_FORMATS:
        raise StoreError.unsupported(f"inserting into the path {table.location}", "create a table with this LOCATION first")
    schema, partition_by = targets.layout(request, table)
    values = partitions.constants(table, schema, partition_by, clauses.partition)
    names.check_distinct(clauses.columns)
    listed = [names.find_column(name, schema.names) for name in clauses.columns]
    if repeated := set(listed) & set(values):
        raise names.error("STATIC_PARTITION_COLUMN_IN_INSERT_COLUMN_LIST",
                          f"The static partition column {names.quote(min(repeated))} is also in the column list. Remove it.")
    constants = {name: functions.expr(value) for name, value in values.items()}
    rows = Assignment(request, table, clauses.by_name).rows(rows, schema, listed, constants)
    options = lookup.merged(clauses.options)
    if not clauses.overwrites:
        return write(request, table, rows, "append", options)
    setting = request.settings.get("spark.sql.sources.partitionOverwriteMode", "static")
    mode = lookup.merged({OVERWRITE_MODE: setting}, table.options, options)[OVERWRITE_MODE].lower()
    # With a value for every partition column, that partition is replaced even by no rows.
    is_dynamic = mode == "dynamic" and clauses.condition is None and not (values and len(values) == len(partition_by))
    if clauses.condition is not None or values and not is_dynamic:
        return replace_where(request, table, rows, values, clauses, options)
    if table.format in (*FILE_FORMATS, *LAKE_FORMATS) and "replacewhere" not in options:
        options[OVERWRITE_MODE] = "dynamic" if is_dynamic else "static"
    elif table.format == "jdbc":
        options = lookup.merged({"truncate": "true"}, options)
    write(request, table, rows, "overwrite", options)


def replace_where(request: Any, table: Table, rows: Any, values: dict[str, str], clauses: Insert,
                  options: dict[str, str]) -> None:
    condition = clauses.condition
    if table.format in FILE_FORMATS and condition is None:
        before = partitions.directories(request, table, values)
        write(request, table, rows, "overwrite", {**options, OVERWRITE_MODE: "dynamic"})
        after = partitions.directories(request, table, {})
        unwritten = {path: files for path, files in before.items() if files & after.get(path, set())}
        return partitions.clear(request, table, unwritten, after)

    condition = partitions.condition(values) if condition is None else condition
    if table.format == "delta" and isinstance(condition, str):
        return write(request, table, rows, "overwrite", {**options, OVERWRITE_MODE: "static", "replacewhere": condition})

    conditional_overwrites.overwrite(request, table, rows, functions.expr(condition) if isinstance(condition, str) else condition)


def check_appendable(request: Any, table: Table, format: str | None, partition_by: Sequence[str], path: str | None) -> None:
    """The format, the partitioning and the path of saveAsTable and toTable must be the table's, if they are given."""
    if path and table.kind in ("managed", "external") and table.location and table.location not in (
            absolute(path), absolute(path, Warehouse(request).database_location(table.name))):
        raise StoreError(f"The existing table {table.name} is at {table.location}, not at {path}. Remove the option path, or "
                         "drop the table.", "analysis")
    if format and format != table.format:
        raise StoreError(f"The format of the existing table {table.name} is {table.format}, not {format}. Remove the call of "
                         "format(), or drop the table.", "analysis")
    if partition_by and table.format in FILE_FORMATS and [*map(str.lower, partition_by)] != [*map(str.lower, table.partition_by)]:
        raise StoreError(f"The table {table.name} is partitioned by [{', '.join(table.partition_by)}], not by "
                         f"[{', '.join(partition_by)}]. Remove the call of partitionBy().", "analysis")


def check_columns(table: Table, rows: Any) -> None:
    """A table of plain files does not change its columns with a write."""
    schema = lookup.declared_schema(table)
    if table.format in FILE_FORMATS and sorted(map(str.lower, rows.columns)) != sorted(map(str.lower, schema.names)):
        raise StoreError(f"The table {table.name} has the columns [{', '.join(schema.names)}], but the rows have "
                         f"[{', '.join(rows.columns)}]. Select the table's columns, or run ALTER TABLE ADD COLUMNS.", "analysis")


def delete_partitions(request: Any, table: Table, clause: dict[str, str | None], must_exist: bool) -> None:
    values = partitions.constants(table, *targets.layout(request, table), clause)
    if len(values) < len(clause):
        raise names.error("INVALID_SQL_SYNTAX.EMPTY_PARTITION_VALUE", "Give a value for each partition column.", "parse")
    found = partitions.directories(request, table, values)
    if must_exist and not found:
        raise names.error("PARTITIONS_NOT_FOUND", f"The partition ({partitions.condition(values)}) cannot be found in table "
                          f"{table.name}. Check it with SHOW PARTITIONS.")
    partitions.clear(request, table, found)


def truncate(request: Any, name: str | Sequence[str], clause: dict[str, str | None]) -> None:
    table = lookup.required(request, name, "TRUNCATE TABLE")
    if table.format in FILE_FORMATS and table.kind != "managed":
        raise names.error("CANNOT_TRUNCATE_EXTERNAL_TABLE", f"Operation not allowed: TRUNCATE TABLE on the external table "
                          f"{table.name}. Use INSERT OVERWRITE.")
    if clause and table.format in FILE_FORMATS:
        return delete_partitions(request, table, clause, must_exist=len(clause) == len(table.partition_by))
    empty = request.spark.createDataFrame([], targets.layout(request, table)[0])
    options = {OVERWRITE_MODE: "static"} if table.location else {}
    insert(request, table, empty.drop(*clause), Insert(overwrites=True, partition=clause, options=options))
