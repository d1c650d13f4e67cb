"""Runs SHOW and DESCRIBE."""
from __future__ import annotations

from pyspark.sql.connect import proto

from _millrace.tables import databases, descriptions, lookup, names, results, targets
from _millrace.tables.clauses import Pair, partition_values
from _millrace.tables.names import Name
from _millrace.tables.request import Request


def show_catalogs(request: Request, pattern: str | None = None) -> proto.Relation:
    return results.local("catalog", [[name] for name in lookup.catalog_names(request) if names.matches(name, pattern)])


def show_current_database(request: Request) -> proto.Relation:
    name = lookup.current(request)
    return results.local("catalog namespace", [[name.catalog, name.database]])


def show_databases(request: Request, parent: list[str] | None = None, pattern: str | None = None) -> proto.Relation:
    scope = lookup.resolve_database(request, parent) if parent else Name(lookup.current(request).catalog, ())
    found = [name.database for name in databases.listed(request, scope)]
    return results.local("namespace", [[name] for name in found if names.matches(name, pattern)])


def show_tables(request: Request, only_views: bool, database: list[str] | None = None,
                pattern: str | None = None) -> proto.Relation:
    if database and database[0].lower() == "global_temp":
        found = [("".join(view.namespace), view.name, True) for view in request.spark.catalog.listTables("global_temp")]
    else:
        name = databases.required(request, database)[0]
        found = [(name.database, table.name.table, False) for table in databases.tables(request, name)
                 if table.kind == "view" or not only_views]
        found += [("", view, True) for view in descriptions.temporary_views(request, name)]

    return results.local(f"namespace {'viewName' if only_views else 'tableName'} isTemporary:boolean",
                         [row for row in found if names.matches(row[1], pattern)])


def show_partitions(request: Request, name: list[str], partition: list[Pair]) -> proto.Relation:
    table = lookup.required(request, name, "SHOW PARTITIONS")
    paths = descriptions.partition_paths(request, table, partition_values(partition))
    return results.local("partition", [[path] for path in paths])


def show_properties(request: Request, name: list[str], keys: list[str]) -> proto.Relation:
    table = lookup.required(request, name)
    found = targets.properties(request, table)
    return results.local("key value", [[key, found.get(key, f"Table {table.name.text} does not have property: {key}")]
                                       for key in keys or found])


def show_create_table(request: Request, name: list[str]) -> proto.Relation:
    return results.local("createtab_stmt", [[descriptions.definition(request, lookup.required(request, name))]])


def describe_database(request: Request, name: list[str], is_extended: bool) -> proto.Relation:
    complete, database = databases.required(request, name)
    rows = {"Catalog Name": complete.catalog, "Namespace Name": complete.database, "Comment": database.comment,
            "Location": descriptions.url(database.location)}
    if is_extended:
        pairs = ", ".join(f"({key},{value})" for key, value in sorted(database.properties.items()))
        rows["Properties"] = pairs and f"({pairs})"
    return results.local("info_name info_value", rows.items())


def describe_table(request: Request, name: list[str], is_extended: bool, column: str | None = None) -> proto.Relation:
    table = lookup.required(request, name)
    if column is not None:
        schema = targets.layout(request, table)[0]
        row = descriptions.column_row(schema[names.find_column(column, schema.names)])
        return results.local("info_name info_value", [["col_name", row[0]], ["data_type", row[1]], ["comment", row[2] or "NULL"]])

    rows = descriptions.columns(request, table) + (descriptions.details(request, table) if is_extended else [])
    return results.local("col_name data_type comment", rows)
