"""Parses and runs SHOW and DESCRIBE. For a temporary view or a query, they return None, and the server runs them."""
from __future__ import annotations

from typing import Any

from _millrace.stores.errors import StoreError
from _millrace.tables import databases, descriptions, lookup, names, results, targets
from _millrace.tables.names import Name
from _millrace.tables.tokens import Cursor


def scope(cursor: Cursor) -> list[str] | None:
    return cursor.name() if cursor.accept("IN", "FROM") else None


def pattern(cursor: Cursor) -> str | None:
    text = cursor.string() if cursor.accept("LIKE") or cursor.peek().kind == "string" else None
    cursor.finish()
    return text


def catalogs(request: Any, cursor: Cursor, phrase: str) -> Any:
    wanted = pattern(cursor)
    return results.local("catalog", [[name] for name in lookup.catalog_names(request) if names.matches(name, wanted)])


def current(request: Any, cursor: Cursor, phrase: str) -> Any:
    cursor.expect("NAMESPACE", "DATABASE", "SCHEMA")
    cursor.finish()
    name = lookup.current(request)
    return results.local("catalog namespace", [[name.catalog, name.database]])


def namespaces(request: Any, cursor: Cursor, phrase: str) -> Any:
    parts, wanted = scope(cursor), pattern(cursor)
    parent = lookup.resolve_database(request, parts) if parts else Name(lookup.current(request).catalog, ())
    found = [name.database for name in databases.listed(request, parent)]
    return results.local("namespace", [[name] for name in found if names.matches(name, wanted)])


def tables(request: Any, cursor: Cursor, phrase: str) -> Any:
    parts, wanted, is_views = scope(cursor), pattern(cursor), phrase == "SHOW VIEWS"
    if parts and parts[0].lower() == "global_temp":
        found = [["".join(view.namespace), view.name, True] for view in request.spark.catalog.listTables("global_temp")]
    else:
        name = databases.required(request, parts)[0]
        found = [[name.database, table.name.table, False] for table in databases.tables(request, name)
                 if table.kind == "view" or not is_views]
        found += [["", view, True] for view in descriptions.temporary_views(request, name)]
    return results.local(f"namespace {'viewName' if is_views else 'tableName'} isTemporary:boolean",
                         [row for row in found if names.matches(str(row[1]), wanted)])


def columns(request: Any, cursor: Cursor, phrase: str) -> Any:
    cursor.expect("IN", "FROM")
    name, database = cursor.name(), scope(cursor)
    cursor.finish()
    parts = [*database, name[-1]] if database else name
    return results.local("col_name", [[name] for name in request.spark.table(".".join(map(names.quote, parts))).columns])


def partitions(request: Any, cursor: Cursor, phrase: str) -> Any:
    table, clause = lookup.required(request, cursor.name(), phrase), cursor.partition()
    cursor.finish()
    return results.local("partition", [[path] for path in descriptions.partition_paths(request, table, clause)])


def properties(request: Any, cursor: Cursor, phrase: str) -> Any:
    table = lookup.required(request, cursor.name())
    keys, found = cursor.enclosed(cursor.key) if cursor.sees("(") else [], targets.properties(request, table)
    cursor.finish()
    return results.local("key value", [[key, found.get(key, f"Table {table.name.text} does not have property: {key}")]
                                       for key in keys or found])


def definition(request: Any, cursor: Cursor, phrase: str) -> Any:
    table = lookup.required(request, cursor.name())
    cursor.finish()
    return results.local("createtab_stmt", [[descriptions.definition(request, table)]])


def describe_database(request: Any, cursor: Cursor, phrase: str) -> Any:
    is_extended = cursor.accept("EXTENDED")
    name, database = databases.required(request, cursor.name())
    cursor.finish()
    rows: list[Any] = [["Catalog Name", name.catalog], ["Namespace Name", name.database], ["Comment", database.comment],
                       ["Location", descriptions.url(database.location)]]
    pairs = ", ".join(f"({key},{value})" for key, value in sorted(database.properties.items()))
    return results.local("info_name info_value", rows + ([["Properties", pairs and f"({pairs})"]] if is_extended else []))


def describe(request: Any, cursor: Cursor, phrase: str) -> Any:
    cursor.accept("TABLE")
    if cursor.sees("QUERY", "SELECT", "WITH", "VALUES", "TABLE", "FUNCTION", "(") and cursor.peek(1).kind != "end":
        return None
    is_extended = cursor.peek(1).is_name and cursor.accept("EXTENDED", "FORMATTED")
    if lookup.is_temporary(request, name := cursor.name()):
        return None
    table = lookup.required(request, name)
    if clause := cursor.sees("PARTITION (", "AS JSON"):
        raise StoreError.unsupported(f"DESCRIBE with {clause.strip(' (')}", "remove the clause")
    if not cursor.is_done:
        schema, wanted = targets.layout(request, table)[0], cursor.name()[-1]
        cursor.finish()
        row = descriptions.column_row(schema[names.find_column(wanted, schema.names)])
        return results.local("info_name info_value", [["col_name", row[0]], ["data_type", row[1]], ["comment", row[2] or "NULL"]])
    rows = descriptions.columns(request, table) + (descriptions.details(request, table) if is_extended else [])
    return results.local("col_name data_type comment", rows)
