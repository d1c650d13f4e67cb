"""Creates permanent views."""
from __future__ import annotations

import dataclasses

from pyspark.sql.types import StructField, StructType

from _millrace.stores.errors import StoreError
from _millrace.tables import lookup, names
from _millrace.tables.assignments import quoted
from _millrace.tables.clauses import ViewQuery, filled
from _millrace.tables.creation import accepts
from _millrace.tables.names import SESSION_CATALOG, Name
from _millrace.tables.request import Request
from _millrace.tables.warehouse import Table, Warehouse


def complete_name(request: Request, view: Name, parts: list[str]) -> str:
    """The name of a table that a view reads. It depends neither on the current database nor on temporary views."""
    if lookup.is_temporary(request, parts):
        raise names.error("INVALID_TEMP_OBJ_REFERENCE", f"Cannot create the persistent view {view} because it reads the "
                          f"temporary view {names.quote(parts[-1])}. Save that as a table, or use CREATE TEMPORARY VIEW.")

    if not (table := lookup.locate(request, parts)):
        return quoted(*parts)
    return quoted(table.format, str(table.location)) if table.kind == "path" else str(table.name)


def create(request: Request, view: Table, template: ViewQuery, columns: list[tuple[str, str | None]], if_exists: str) -> None:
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

        query = filled(template, [complete_name(request, name, parts) for parts in template["placeholders"]])
        found = request.frame(lookup.named(name, request.relation(request.sql(query)))).schema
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
