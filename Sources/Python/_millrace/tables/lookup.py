"""Finds the table of a name, and reads it."""
from __future__ import annotations

import contextlib
import json
import os
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from pyspark.sql.connect import functions, proto
from pyspark.sql.types import StructType

from _millrace.stores.errors import StoreError
from _millrace.tables import names
from _millrace.tables.names import FILE_FORMATS, LAKE_FORMATS, SESSION_CATALOG, Name
from _millrace.tables.warehouse import Table, Warehouse, absolute

CATALOG_PREFIX = "spark.sql.catalog."
# The bounds of table_changes, as in "startingVersion=1,endingVersion=3".
CHANGES = "millrace.changes"


def catalog_names(request: Any) -> list[str]:
    found = {key.removeprefix(CATALOG_PREFIX).split(".")[0] for key in request.settings if key.startswith(CATALOG_PREFIX)}
    return sorted({SESSION_CATALOG, *found})


def iceberg_catalog(request: Any, name: str) -> Any:
    """None for a session catalog without an Iceberg catalog of its own, whose Iceberg tables are in the warehouse."""
    kind = " ".join(request.settings.get(f"{CATALOG_PREFIX}{name}.{key}", "") for key in ("type", "catalog-impl")).lower()
    if name == SESSION_CATALOG and "hadoop" not in kind and "rest" not in kind:
        return None
    from _millrace.tables.iceberg_table import IcebergCatalog

    if catalog := IcebergCatalog.find(request.settings, name):
        return catalog
    raise names.error("CATALOG_NOT_FOUND", f"The catalog {names.quote(name)} is not an Iceberg catalog. Set "
                      f"{CATALOG_PREFIX}{name}.type to hadoop or rest.")


def default_namespace(request: Any, catalog: str) -> tuple[str, ...]:
    default = "default" if catalog == SESSION_CATALOG else ""
    return tuple(filter(None, request.settings.get(f"{CATALOG_PREFIX}{catalog}.default-namespace", default).split(".")))


def current(request: Any) -> Name:
    """The current database, which USE selects."""
    if "current" in request.state:
        catalog, *namespace = json.loads(request.state["current"])
        return Name(catalog, tuple(namespace))
    catalog = request.settings.get("spark.sql.defaultCatalog", SESSION_CATALOG)
    return Name(catalog, default_namespace(request, catalog))


def resolve_database(request: Any, name: str | Sequence[str] | None) -> Name:
    """No name is the current database."""
    if not (parts := names.split(name or [])):
        return current(request)
    known = {catalog.lower(): catalog for catalog in catalog_names(request)}
    catalog = known[parts.pop(0).lower()] if parts[0].lower() in known else current(request).catalog
    return Name(catalog, tuple(part.lower() if catalog == SESSION_CATALOG else part for part in parts))


def resolve(request: Any, name: str | Sequence[str]) -> Name:
    """The complete name of a table, which need not exist."""
    *qualifier, table = names.split(name)
    database = resolve_database(request, qualifier)
    if not database.namespace:
        here = current(request)
        namespace = here.namespace if here.catalog == database.catalog else default_namespace(request, database.catalog)
        database = database._replace(namespace=namespace)
    return database._replace(table=table.lower() if database.catalog == SESSION_CATALOG else table)


def path_table(request: Any, name: str | Sequence[str]) -> Table | None:
    """The table of a name such as delta.`/data/orders`, whether or not it has files."""
    first, *rest = names.split(name)
    kind, path = first.lower(), ".".join(rest)
    if kind not in (*FILE_FORMATS, *LAKE_FORMATS) or not path:
        return None
    if "/" in path or os.path.exists(path) and first not in catalog_names(request) and not Warehouse(request).database(kind):
        request.paths.require_scheme(path)
        return Table(Name(SESSION_CATALOG, (kind,), path), kind, absolute(path), "path")
    return None


def locate(request: Any, name: str | Sequence[str]) -> Table | None:
    """The permanent table or view of a name, which is a text with optional backticks, or its parts."""
    if table := path_table(request, name):
        return table
    complete = resolve(request, name)
    if complete.catalog == SESSION_CATALOG and (table := Warehouse(request).table(complete)):
        return table
    if (catalog := iceberg_catalog(request, complete.catalog)) is None:
        return iceberg_part(request, complete)
    exists = catalog.table_exists([*complete.namespace, complete.table])
    return Table(complete, "iceberg", complete.text, "catalog") if exists else None


def iceberg_part(request: Any, name: Name) -> Table | None:
    """A metadata table or a branch of an Iceberg table in the warehouse, such as `shop.orders.snapshots`."""
    parent = Warehouse(request).table(resolve(request, name.namespace)) if name.namespace else None
    if not parent or parent.format != "iceberg":
        return None
    from _millrace.stores.iceberg.catalogs import SUFFIX

    return Table(name, "iceberg", f"{parent.location}#{name.table}", "path") if SUFFIX.fullmatch(name.table) else None


def required(request: Any, name: str | Sequence[str], operation: str | None = None) -> Table:
    """With an operation, a view is an error."""
    parts = names.split(name)
    table = None if operation and is_temporary(request, parts) else locate(request, parts)
    if operation and (table.kind == "view" if table else is_temporary(request, parts)):
        raise names.error("EXPECT_TABLE_NOT_VIEW.NO_ALTERNATIVE",
                          f"'{operation}' expects a table, but {'.'.join(map(names.quote, parts))} is a view.")
    if table is None:
        raise names.missing_table(".".join(map(names.quote, parts)))
    return table


def is_temporary(request: Any, name: str | Sequence[str]) -> bool:
    """Whether the server itself resolves the name."""
    parts = [part.lower() for part in names.split(name)]
    return parts[0] == "global_temp" if len(parts) == 2 else len(parts) == 1 and parts[0] in map(str.lower, request.views)


def register(request: Any, name: str | Sequence[str], format: str, location: str | None = None,
             create: Callable[[str], object] | None = None) -> Table:
    """Add a Delta or Iceberg table to the warehouse, unless it is there. Without a location, it is managed.

    `create` gets the location of a new table, and must create the table there. If it fails, nothing is added.
    """
    complete, warehouse = resolve(request, name), Warehouse(request)
    if complete.catalog != SESSION_CATALOG:
        raise StoreError(f"the catalog {complete.catalog} can have only Iceberg tables; use {SESSION_CATALOG}", "analysis")
    with warehouse.lock(complete):
        if table := warehouse.table(complete):
            return table
        if location and location.startswith("/"):
            request.paths.require_scheme(location)
        place = absolute(location, warehouse.database_location(complete)) if location else warehouse.vacant_location(complete)
        table = Table(complete, format, place, "external" if location else "managed")
        with contextlib.nullcontext() if location else warehouse.owning(complete):
            if create:
                create(place)
            warehouse.save(table)
        return table


def merged(*groups: Mapping[str, str]) -> dict[str, str]:
    """Options with keys in lower case. A later group overrides an earlier one."""
    # The options of Delta Lake include properties, whose letter case is stored.
    return {key if key.startswith("delta.") else key.lower(): value for group in groups for key, value in group.items()}


def declared_schema(table: Table) -> Any:
    return StructType.fromJson(table.schema) if table.schema else None


def read(request: Any, table: Table, options: Mapping[str, str] | None = None, is_stream: bool = False) -> Any:
    spark, schema, given = request.spark, declared_schema(table), merged(table.options, options or {})
    if bounds := given.pop(CHANGES, None):
        if table.format != "delta":
            raise names.error("DELTA_TABLE_ONLY_OPERATION", f"table_changes requires a Delta table, and {table.name} is not one.")
        given.update(dict(bound.split("=") for bound in bounds.split(",")), readChangeFeed="true")

    if table.format not in LAKE_FORMATS and {"versionasof", "timestampasof"} & set(given):
        raise names.error("UNSUPPORTED_FEATURE.TIME_TRAVEL", f"The feature is not supported: Time travel on the relation "
                          f"{table.name}. Only Delta and Iceberg tables keep their versions.")
    if table.query is not None:
        if is_stream:
            raise StoreError.unsupported(f"a stream from the view {table.name}", "call readStream.table on its tables")
        rows = request.sql(table.query)
        if table.query_columns:
            rows = rows.select([functions.col(names.quote(name)) for name in table.query_columns])
        return rows.toDF(*schema.names)
    reader = (spark.readStream if is_stream else spark.read).format(table.format).options(**given)
    return (reader.schema(schema) if schema else reader).load(table.location and request.paths.explicit(table.location))


def named(name: Name, rows: proto.Relation) -> proto.Relation:
    """The server qualifies the columns with this name, and refuses rows that read a view of the same name."""
    return proto.Relation(subquery_alias=proto.SubqueryAlias(input=rows, alias=name.table, qualifier=name.parts[:-1]))


def read_table(request: Any, message: Any) -> Any:
    text, options = message.named_table.unparsed_identifier, dict(message.named_table.options)
    if not (table := locate(request, text)):
        return None
    return named(table.name, request.relation(read(request, table, options, message.is_streaming)))
