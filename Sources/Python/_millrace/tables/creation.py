"""Creates and replaces tables."""
from __future__ import annotations

import contextlib
import dataclasses
import os
import re
from pathlib import Path
from typing import Any

from pyspark.errors import AnalysisException
from pyspark.sql.types import StructType

from _millrace.jobs.output import check_output
from _millrace.stores.base import QUERY_OPTIONS, warn
from _millrace.stores.call import SECRET, SENSITIVE
from _millrace.stores.errors import StoreError
from _millrace.tables import lookup, names, targets, writes
from _millrace.tables.alignment import GENERATED
from _millrace.tables.names import FILE_FORMATS, LAKE_FORMATS, SESSION_CATALOG
from _millrace.tables.warehouse import Table, Warehouse, absolute, is_remote, remove_directory

# The options of one write, which are not those of its table.
TRANSIENT = ("path", *QUERY_OPTIONS, "acceptrepeatedbatches", "partitionoverwritemode", "overwriteschema", "truncate")


@dataclasses.dataclass
class Definition:
    """The clauses of CREATE TABLE, or their equivalents in the DataFrame API."""

    name: list[str]
    format: str | None = None
    schema: Any = None
    # Columns, and for Iceberg also transforms such as days(ts).
    partition_by: list[str] = dataclasses.field(default_factory=list)
    location: str | None = None
    options: dict[str, str] = dataclasses.field(default_factory=dict)
    properties: dict[str, str] = dataclasses.field(default_factory=dict)
    comment: str | None = None
    # The DataFrame of AS SELECT.
    rows: Any = None
    # The save mode for the files that an external location already has.
    mode: str = "error"
    # The sink of a stream creates an Iceberg table itself, with its key.
    is_for_stream: bool = False


def stored_options(definition: Definition, format: str) -> dict[str, str]:
    if format in LAKE_FORMATS:
        return {}
    options = {key: value for key, value in definition.options.items() if key.lower() not in TRANSIENT}
    for key, value in options.items():
        literal = SECRET.sub("", value)
        is_secret = (SENSITIVE.search(key) or re.search("jaas|pwd", key, re.IGNORECASE)) and not SECRET.search(value)
        if is_secret and value.lower() not in ("", "true", "false") or re.search(
                r"://[^/\s:@]*:[^/\s@]+@|(password|pwd)\s*=\s*[\"']?[^&;\"'\s]", literal, re.IGNORECASE):
            raise StoreError(f"the option {key} has a password, which the catalog would store as plain text; write "
                             "${secret:NAME} instead, and put the value into the file NAME of the secrets directory", "analysis")
    return options


def nullable(schema: Any) -> Any:
    return schema._as_nullable()


def partition_columns(table: Table, schema: Any, given: list[str]) -> list[str]:
    """The schema's own spelling. The transforms of an Iceberg table remain."""
    known = {name.lower(): name for name in schema.names}
    for name in given:
        if name.lower() not in known and not (table.format == "iceberg" and "(" in name):
            advice = "Only Iceberg tables have transforms." if "(" in name else f"Its columns are {', '.join(schema.names)}."
            raise names.error("COLUMN_NOT_DEFINED_IN_TABLE",
                              f"The partition column {names.quote(name)} is not defined in table {table.name}. {advice}")
    names.check_distinct(given)
    if given and len(given) == len(schema) and table.format != "iceberg":
        raise names.error("ALL_PARTITION_COLUMNS_NOT_ALLOWED", "Cannot use all columns for partition columns.")
    return [known.get(name.lower(), name) for name in given]


def found_partitions(rows: Any) -> list[str]:
    """The last columns of a read, if its directories have them."""
    directories = [part.partition("=")[0] for url in rows.inputFiles()[:1] for part in url.split("/")[:-1]]
    count = max(count for count in range(len(rows.columns)) if not count or directories[-count:] == rows.columns[-count:])
    return list(rows.columns[len(rows.columns) - count:])


def fill_files(request: Any, table: Table, definition: Definition, mode: str) -> None:
    """Give a new table of plain files its schema and its directory."""
    location, rows = str(table.location), definition.rows
    schema, partition_by = rows.schema if rows is not None else definition.schema, definition.partition_by
    if schema is None and table.kind == "managed":
        raise names.error("UNABLE_TO_INFER_SCHEMA", f"The table {table.name} has no columns. List them, or give a LOCATION.")
    if schema is None:
        found = lookup.read(request, table)
        schema, partition_by = found.schema, partition_by or found_partitions(found)
    table.partition_by = partition_columns(table, schema, partition_by)
    data = [field for field in schema if field.name not in table.partition_by]
    schema = nullable(StructType([*data, *(schema[name] for name in table.partition_by)]))
    table.schema = schema.jsonValue()
    if rows is None and not (table.kind == "managed" and mode == "overwrite"):
        if not is_remote(location) and not os.path.exists(location):
            os.makedirs(location)
        try:
            # The read checks the options and the types.
            lookup.read(request, table).schema  # noqa: B018
            # A dropped table at this location may still be cached.
            request.spark.catalog.refreshByPath(location)
            return
        except AnalysisException as error:
            if "PATH_NOT_FOUND" not in str(error):
                raise
    if mode == "append" and table.kind != "managed" and (is_remote(location) or any(Path(location).glob("[!._]*"))):
        warn(f"the new table {table.name} keeps any files that its path already has, but Spark deletes them; use the mode "
             "overwrite to replace them")
    if mode == "error" and os.path.isdir(location) and not os.listdir(location):
        mode = "overwrite"
    writes.write(request, table, request.spark.createDataFrame([], schema) if rows is None else rows, mode,
                 {writes.OVERWRITE_MODE: "static"})


def fill_lake(request: Any, table: Table, definition: Definition, mode: str) -> None:
    """Create or replace a Delta or Iceberg table, or adopt the one at its location."""
    rows, target = definition.rows, targets.target(request, table, "CREATE TABLE")
    schema = nullable(rows.schema) if rows is not None else definition.schema
    options = {key: value for key, value in definition.options.items() if key.lower() != "path"}
    properties = {**{key: value for key, value in options.items() if key.startswith("delta.")}, **definition.properties}
    exists = target.exists()
    if exists and rows is None and mode != "overwrite":
        if schema is not None and not definition.is_for_stream:
            check_same_columns(table, schema, target.schema())
        if properties:
            target.set_properties(properties)
        return
    if schema is None:
        raise names.error("UNABLE_TO_INFER_SCHEMA", f"There is no {table.format} table at {table.location}. List the columns "
                          "to create one.")
    partition_by = partition_columns(table, schema, definition.partition_by)
    if rows is None:
        if not (definition.is_for_stream and table.format == "iceberg"):
            target.create(schema, partition_by, properties, definition.comment, exists)
    elif exists and mode == "append":
        writes.write(request, table, rows, mode, options)
    elif exists and mode != "overwrite":
        raise names.error("LOCATION_ALREADY_EXISTS", f"{table.location} already has a {table.format} table; register it with "
                          f"CREATE TABLE ... USING {table.format} LOCATION, or use the mode append or overwrite")
    elif table.format == "iceberg":
        target.create(schema, partition_by, properties, definition.comment, exists, rows, options)
    else:
        # One commit has the schema and the rows, which can come from the table that they replace.
        if exists:
            options.update({"overwriteSchema": "true", "millrace.replaces": "true", writes.OVERWRITE_MODE: "static"})
        own = {key: value for key, value in properties.items() if key.startswith("delta.") and not exists}
        writes.write(request, table, rows, "overwrite" if exists else "error", {**options, **own}, partition_by)
        if len(own) < len(properties):
            target.set_properties(properties)


def check_same_columns(table: Table, declared: Any, found: Any) -> None:
    if sorted(field.simpleString().lower() for field in declared) != sorted(field.simpleString().lower() for field in found):
        raise StoreError(f"the table at {table.location} has the columns {found.simpleString()}, not {declared.simpleString()}; "
                         "omit the columns, or use CREATE OR REPLACE TABLE", "analysis")


def fill(request: Any, table: Table, definition: Definition, mode: str) -> None:
    if table.format != "delta" and any(GENERATED in field.metadata for field in definition.schema or []):
        raise StoreError.unsupported(f"generated columns in the {table.format} table {table.name}", "create it with USING delta")

    if table.format in FILE_FORMATS:
        return fill_files(request, table, definition, mode)
    if table.format in LAKE_FORMATS:
        return fill_lake(request, table, definition, mode)
    if definition.partition_by:
        raise StoreError(f"the format {table.format} has no partition columns; remove them", "analysis")
    table.schema = definition.schema.jsonValue() if definition.schema and table.format not in ("jdbc", "kafka") else None
    if definition.rows is not None:
        table.schema = None
        writes.write(request, table, definition.rows, mode, {})
    elif not definition.is_for_stream:
        lookup.read(request, table).schema  # noqa: B018 (checks the format and the options)


def accepts(name: Any, exists: bool, if_exists: str) -> bool:
    """Whether to continue. `if_exists` is error, ignore, replace, or require for a table that must exist and is replaced."""
    if exists and if_exists == "error":
        raise names.existing_table(name)
    if not exists and if_exists == "require":
        raise names.missing_table(name)
    return not (exists and if_exists == "ignore")


def create(request: Any, definition: Definition, if_exists: str = "error") -> tuple[Table, bool]:
    """Return the new table and True, or the old one and False."""
    columns = definition.rows.schema if definition.rows is not None else definition.schema
    names.check_distinct(columns.names if columns else [])
    definition.location = definition.location or lookup.merged(definition.options).get("path")
    if table := lookup.path_table(request, definition.name):
        if table.format not in LAKE_FORMATS or definition.format not in (None, table.format):
            raise StoreError("only a Delta or Iceberg table can have a path as its name; use a name and LOCATION", "analysis")
        return create_outside(request, table, definition, if_exists)
    name = lookup.resolve(request, definition.name)
    if name.catalog == SESSION_CATALOG and (definition.format != "iceberg" or not lookup.iceberg_catalog(request, name.catalog)):
        warehouse = Warehouse(request)
        with warehouse.lock(name):
            return create_in_warehouse(request, warehouse, definition, if_exists)
    if definition.format not in (None, "iceberg", "parquet"):
        raise StoreError(f"the catalog {name.catalog} can have only Iceberg tables; use the format iceberg, or the catalog "
                         f"{SESSION_CATALOG}", "analysis")
    if definition.location:
        definition.properties["location"] = absolute(definition.location)
    return create_outside(request, Table(name, "iceberg", name.text, "catalog"), definition, if_exists)


def create_outside(request: Any, table: Table, definition: Definition, if_exists: str) -> tuple[Table, bool]:
    """Create a table that the warehouse does not list."""
    exists = lookup.locate(request, table.name.parts) if table.kind == "catalog" else targets.target(request, table, "").exists()
    if not accepts(table.name, bool(exists), if_exists):
        return table, False

    with names.tolerating_existing(if_exists == "ignore"):
        fill(request, table, definition, "overwrite" if exists else "error")
        return table, True

    return table, False


def create_in_warehouse(request: Any, warehouse: Warehouse, definition: Definition, if_exists: str) -> tuple[Table, bool]:
    name = lookup.resolve(request, definition.name)
    old = lookup.locate(request, name.parts)
    if not accepts(name, old is not None, if_exists) and old:
        return old, False
    format = definition.format or (old.format if old else request.settings.get("spark.sql.sources.default", "parquet").lower())
    if old and (old.kind in ("view", "catalog") or old.format != format and not {old.format, format} <= set(FILE_FORMATS)):
        raise StoreError(f"cannot replace {name}, which has the format {old.format}, by a new table; drop it first", "analysis")
    table = Table(name, format, definition.location, options=stored_options(definition, format), comment=definition.comment,
                  properties={} if format in LAKE_FORMATS else definition.properties)
    if format in (*FILE_FORMATS, *LAKE_FORMATS):
        if definition.location:
            if definition.location.startswith("/"):
                request.paths.require_scheme(definition.location)
            table.location = absolute(definition.location, warehouse.database_location(name))
            if not is_remote(table.location):
                check_output(table.location)
        elif old and (old.kind == "managed" or format in LAKE_FORMATS):
            table.location, table.kind = old.location, old.kind
        else:
            table.location, table.kind = warehouse.vacant_location(name), "managed"
    mode = "overwrite" if if_exists in ("replace", "require") else "append" if definition.mode == "append" else "error"
    with warehouse.owning(name) if table.kind == "managed" and not old else contextlib.nullcontext():
        fill(request, table, definition, mode)
        warehouse.save(table)
    if old and old.kind == "managed":
        if not Path(str(table.location)).resolve().is_relative_to(Path(str(old.location)).resolve()):
            remove_directory(str(old.location))
    return table, True
