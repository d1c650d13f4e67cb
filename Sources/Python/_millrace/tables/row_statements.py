"""Runs the statements that change the rows or the files of a table."""
from __future__ import annotations

from pyspark.sql.connect import functions, proto
from pyspark.sql.connect.column import Column
from pyspark.sql.connect.dataframe import DataFrame

from _millrace.stores.errors import StoreError
from _millrace.tables import changes, lookup, targets, writes
from _millrace.tables.alignment import DEFAULT
from _millrace.tables.assignments import quoted
from _millrace.tables.clauses import Assignment, InsertQuery, MergeClause, Pair, filled, partition_values
from _millrace.tables.request import Request
from _millrace.tables.warehouse import Table


def default_values(request: Request, table: Table, clauses: writes.Insert) -> dict[int, str]:
    """The SQL of each column's default, by its index in the inserted rows."""
    defaults = {field.name.lower(): field.metadata.get(DEFAULT) for field in targets.layout(request, table)[0]}
    static = [name.lower() for name, value in clauses.partition.items() if value is not None]
    order = [name.lower() for name in clauses.columns or defaults if name.lower() not in static]
    return {index: f"({defaults[name]})" for index, name in enumerate(order) if defaults.get(name)}


def insert(request: Request, name: list[str], overwrites: bool, partition: list[Pair], by_name: bool, columns: list[str],
           query: InsertQuery, condition: str | None = None) -> None:
    table = lookup.required(request, name, "INSERT")
    clauses = writes.Insert(overwrites, by_name, columns, partition_values(partition), condition)

    defaults = default_values(request, table, clauses) if query["placeholders"] else {}
    text = filled(query, [defaults.get(index, "NULL") for index in query["placeholders"]])
    writes.insert(request, table, request.sql(text), clauses)


def truncate(request: Request, name: list[str], partition: list[Pair]) -> None:
    writes.truncate(request, name, partition_values(partition))


def column_pairs(assignments: list[Assignment]) -> list[tuple[Column, Column]]:
    return [(functions.col(quoted(*each["column"])), functions.expr(each["value"])) for each in assignments]


def expression(text: str | None) -> Column | None:
    return None if text is None else functions.expr(text)


def metrics(request: Request, table: Table, counts: DataFrame) -> proto.Relation | None:
    """Only Delta Lake's statements have a result."""
    return request.relation(counts) if table.format == "delta" else None


def update(request: Request, name: list[str], assignments: list[Assignment], alias: str | None = None,
           condition: str | None = None) -> proto.Relation | None:
    table = lookup.required(request, name, "UPDATE")
    target = targets.target(request, table, "UPDATE")
    counts = changes.update(request, target, alias or table.name, expression(condition), column_pairs(assignments))
    return metrics(request, table, counts)


def delete(request: Request, name: list[str], alias: str | None = None, condition: str | None = None) -> proto.Relation | None:
    table = lookup.required(request, name, "DELETE")
    target = targets.target(request, table, "DELETE")
    return metrics(request, table, changes.delete(request, target, alias or table.name, expression(condition)))


def merge(request: Request, name: list[str], source: str, condition: str, clauses: list[MergeClause], evolves_schema: bool,
          alias: str | None = None, source_alias: str | None = None) -> proto.Relation | None:
    table = lookup.required(request, name, "MERGE INTO")
    target = targets.target(request, table, "MERGE INTO")

    rows = request.sql(source)
    actions = [changes.Clause(each["kind"], each["action"], expression(each.get("condition")),
                              column_pairs(each["assignments"]) if "assignments" in each else None) for each in clauses]
    described = changes.Merge(alias or table.name, rows.alias(source_alias) if source_alias else rows, expression(condition),
                              actions, evolves_schema)
    return metrics(request, table, changes.merge(request, target, described))


def maintain(request: Request, name: list[str], operation: str, method: str, *arguments: object) -> proto.Relation:
    """Call a method of a DeltaTarget."""
    table = lookup.required(request, name, operation)
    target = targets.target(request, table, operation)
    if not hasattr(target, method):
        raise StoreError.unsupported(f"{operation} for the Iceberg table {table.name}", "use the maintenance of another engine")
    return request.relation(getattr(target, method)(*arguments))


def optimize(request: Request, name: list[str], order: list[list[str]], condition: str | None = None) -> proto.Relation:
    return maintain(request, name, "OPTIMIZE", "optimize", condition, [".".join(parts) for parts in order])


def vacuum(request: Request, name: list[str], is_dry_run: bool, hours: float | None = None) -> proto.Relation:
    return maintain(request, name, "VACUUM", "vacuum", hours, is_dry_run)


def restore(request: Request, name: list[str], version: int | None = None, timestamp: str | None = None) -> proto.Relation:
    return maintain(request, name, "RESTORE", "restore", version, timestamp)


def describe_history(request: Request, name: list[str], limit: int | None = None) -> proto.Relation:
    result = maintain(request, name, "DESCRIBE HISTORY", "history")
    return result if limit is None else request.relation(request.frame(result).limit(limit))


def describe_detail(request: Request, name: list[str]) -> proto.Relation:
    shown = None if lookup.path_table(request, name) else lookup.resolve(request, name).text
    return maintain(request, name, "DESCRIBE DETAIL", "detail", shown)
