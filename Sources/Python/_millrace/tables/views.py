"""Creates permanent views."""
from __future__ import annotations

import dataclasses
from typing import Any

from pyspark.sql.types import StructField, StructType

from _millrace.stores.errors import StoreError
from _millrace.tables import lookup, names
from _millrace.tables.creation import accepts
from _millrace.tables.names import SESSION_CATALOG, Name
from _millrace.tables.rewriting import with_tables
from _millrace.tables.warehouse import Table, Warehouse


def complete_names(request: Any, view: Name, query: str, is_outer: bool = True) -> str:
    """The query with names that depend neither on the current database nor on temporary views."""
    def replace(parts: list[str]) -> str:
        if is_outer and lookup.is_temporary(request, parts):
            raise names.error("INVALID_TEMP_OBJ_REFERENCE", f"Cannot create the persistent view {view} because it reads the "
                              f"temporary view {names.quote(parts[-1])}. Save that as a table, or use CREATE TEMPORARY VIEW.")
        clause = parts[-1:] if parts[-1].startswith(lookup.OPTIONS_PREFIX) else []
        table = lookup.locate(request, parts[:len(parts) - len(clause)])
        if table and table.name == view:
            raise names.error("RECURSIVE_VIEW", f"The view {view} would read itself. Give the new view another name.")
        if table and table.query:
            complete_names(request, view, table.query, is_outer=False)
        if table:
            parts = [*([table.format, str(table.location)] if table.kind == "path" else table.name.parts), *clause]
        return ".".join(map(names.quote, parts))

    return with_tables(query, replace)


def create(request: Any, view: Table, columns: list[tuple[str, str | None]], if_exists: str) -> None:
    """`columns` has the optional names and comments, and `if_exists` is as in `creation.accepts`."""
    name, warehouse = view.name, Warehouse(request)
    if name.catalog != SESSION_CATALOG:
        raise StoreError.unsupported("views in an Iceberg catalog", f"create the view in {SESSION_CATALOG}")
    with warehouse.lock(name):
        old = lookup.locate(request, name.parts)
        if not accepts(name, old is not None, if_exists):
            return
        if old and old.kind != "view":
            raise names.error("EXPECT_VIEW_NOT_TABLE.NO_ALTERNATIVE", f"{name} is a table, which a view cannot replace.")
        query = complete_names(request, name, str(view.query))
        found = request.sql(query).schema
        columns = columns or [(field.name, field.metadata.get("comment")) for field in found]
        if len(columns) != len(found):
            reason = "NOT_ENOUGH" if len(found) < len(columns) else "TOO_MANY"
            raise names.error(f"CREATE_VIEW_COLUMN_ARITY_MISMATCH.{reason}_DATA_COLUMNS", f"Cannot create the view {name} with "
                              f"{len(columns)} columns from a query with {len(found)}.")
        names.check_distinct([column for column, _ in columns])
        schema = StructType([StructField(column, found[index].dataType, metadata={"comment": comment} if comment else None)
                             for index, (column, comment) in enumerate(columns)])
        # With these names, the view keeps its columns if its query has a `*` and a table gets new ones.
        is_named = len(set(map(str.lower, found.names))) == len(found)
        warehouse.save(dataclasses.replace(view, query=query, query_columns=found.names if is_named else [],
                                           schema=schema.jsonValue()))
