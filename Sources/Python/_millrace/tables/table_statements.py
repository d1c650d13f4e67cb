"""Parses and runs the statements that create, change and drop databases, tables and views."""
from __future__ import annotations

import dataclasses
import re
from typing import Any

from pyspark.sql.types import StructField, StructType

from _millrace.stores.errors import StoreError
from _millrace.tables import alteration, creation, databases, lookup, names, partitions, results, targets, views, writes
from _millrace.tables.alignment import DECLARED_TYPE, DEFAULT
from _millrace.tables.creation import Definition
from _millrace.tables.names import FILE_FORMATS
from _millrace.tables.tokens import Cursor
from _millrace.tables.warehouse import Database, Table

COLUMN_CLAUSES = ("NOT NULL", "COMMENT", "DEFAULT", "GENERATED", "PRIMARY KEY", "FIRST", "AFTER", "COLLATE")
QUERY_STARTS = ("SELECT", "WITH", "VALUES", "TABLE", "(")
REFUSED_CLAUSES = {"CLUSTERED BY": "use PARTITIONED BY", "CLUSTER BY": "use PARTITIONED BY", "STORED BY": "use USING",
                   "ROW FORMAT": "use USING csv, with the delimiter as the option sep", "SKEWED BY": "remove the clause"}


@dataclasses.dataclass
class Column:
    name: str
    type: str
    is_nullable: bool = True
    metadata: dict[str, str] = dataclasses.field(default_factory=dict)


def column(cursor: Cursor) -> Column:
    if phrase := cursor.sees("CONSTRAINT", "PRIMARY KEY", "FOREIGN KEY", "CHECK ("):
        raise StoreError.unsupported(f"the constraint {phrase.strip(' (')} in CREATE TABLE", "remove it")
    name = cursor.identifier()
    if cursor.sees("."):
        raise StoreError.unsupported("adding a nested field", "write rows that have it, with the option mergeSchema")
    result = Column(name, cursor.until(",", *COLUMN_CLAUSES, nests_angles=True))
    if re.fullmatch(r"(var)?char\(\d+\)", declared := "".join(result.type.lower().split())):
        result.type, result.metadata[DECLARED_TYPE] = "STRING", declared
    while clause := cursor.accept(*COLUMN_CLAUSES):
        if clause == "NOT NULL":
            result.is_nullable = False
        elif clause == "COMMENT":
            result.metadata["comment"] = cursor.string()
        elif clause == "DEFAULT":
            result.metadata[DEFAULT] = cursor.until(",", "NOT NULL", "COMMENT")
        else:
            raise StoreError.unsupported(f"{clause} in the definition of a column", "remove it")
    return result


def schema_of(request: Any, columns: list[Column]) -> Any:
    text = ", ".join(f"c{index} {each.type}" for index, each in enumerate(columns))
    parsed = request.spark.client._analyze(method="ddl_parse", ddl_string=text).parsed
    if defaults := [f"CAST(({each.metadata[DEFAULT]}) AS {each.type})" for each in columns if DEFAULT in each.metadata]:
        request.sql(f"SELECT {', '.join(defaults)}").collect()
    return StructType([StructField(each.name, parsed[index].dataType, each.is_nullable, each.metadata)
                       for index, each in enumerate(columns)])


def partition_item(cursor: Cursor, columns: list[Column]) -> str:
    """A column, a transform, or as in Hive a new column with its type."""
    if cursor.peek(1).kind == "word":
        columns.append(column(cursor))
        return columns[-1].name
    name = ".".join(cursor.name())
    arguments = cursor.enclosed(lambda: ".".join(cursor.name())) if cursor.sees("(") else []
    return f"{name.lower()}({', '.join(arguments)})" if arguments else name


def table_clauses(cursor: Cursor, definition: Definition, columns: list[Column]) -> None:
    seen = set()
    while clause := cursor.accept("USING", "STORED AS", "PARTITIONED BY", "LOCATION", "OPTIONS", "TBLPROPERTIES", "COMMENT",
                                  *REFUSED_CLAUSES):
        if clause in REFUSED_CLAUSES:
            raise StoreError.unsupported(f"{clause} in CREATE TABLE", REFUSED_CLAUSES[clause])
        if clause in seen:
            raise names.error("DUPLICATE_CLAUSES", f"Found duplicate clauses: {clause}. Remove one of them.", "parse")
        seen.add(clause)
        if clause in ("USING", "STORED AS"):
            definition.format = ".".join(cursor.name()).lower()
        elif clause == "PARTITIONED BY":
            definition.partition_by = cursor.enclosed(lambda: partition_item(cursor, columns))
        elif clause in ("OPTIONS", "TBLPROPERTIES"):
            (definition.options if clause == "OPTIONS" else definition.properties).update(cursor.properties())
        elif clause == "LOCATION":
            definition.location = cursor.string()
        else:
            definition.comment = cursor.string()
    if definition.location == "" or definition.location and "path" in lookup.merged(definition.options):
        raise StoreError("give the table one location that is not empty: LOCATION or the option path", "parse")


def if_exists(cursor: Cursor, phrase: str) -> str:
    """The argument of `creation.accepts`."""
    replacing = "require" if phrase.startswith("REPLACE") else "replace" if "REPLACE" in phrase else None
    if replacing and cursor.sees("IF NOT EXISTS"):
        raise cursor.error("a name, because REPLACE excludes IF NOT EXISTS")
    return replacing or ("ignore" if cursor.accept("IF NOT EXISTS") else "error")


def create_table(request: Any, cursor: Cursor, phrase: str) -> Any:
    existing, definition = if_exists(cursor, phrase), Definition(cursor.name())
    if cursor.accept("LIKE"):
        model = lookup.required(request, cursor.name())
        definition.schema, definition.partition_by = targets.layout(request, model)
        if model.location:
            definition.format, definition.options = model.format, dict(model.options)
    if phrase_of_clone := cursor.sees("SHALLOW CLONE", "DEEP CLONE", "CLONE"):
        raise StoreError.unsupported(phrase_of_clone, "use CREATE TABLE ... AS SELECT")
    has_columns = cursor.sees("(") and cursor.peek(1).keyword not in ("SELECT", "WITH", "(")
    columns = cursor.enclosed(lambda: column(cursor)) if has_columns else []
    table_clauses(cursor, definition, columns)
    if cursor.accept("AS") or cursor.sees(*QUERY_STARTS):
        if columns:
            raise StoreError("Operation not allowed: CREATE TABLE ... AS SELECT takes its columns from the query. Remove the "
                             "list of columns and the types in PARTITIONED BY.", "parse")
        definition.rows = request.sql(cursor.rest())
    cursor.finish()
    if "EXTERNAL" in phrase and not (definition.location or definition.options):
        raise StoreError("CREATE EXTERNAL TABLE requires a LOCATION", "analysis")
    if columns:
        definition.schema = schema_of(request, columns)
    creation.create(request, definition, existing)
    return results.local()


def create_view(request: Any, cursor: Cursor, phrase: str) -> Any:
    def view_column() -> tuple[str, str | None]:
        return cursor.identifier(), cursor.string() if cursor.accept("COMMENT") else None

    existing, view = if_exists(cursor, phrase), Table(lookup.resolve(request, cursor.name()), "view", kind="view")
    columns = cursor.enclosed(view_column) if cursor.sees("(") else []
    while (clause := cursor.expect("COMMENT", "TBLPROPERTIES", "AS")) != "AS":
        if clause == "COMMENT":
            view.comment = cursor.string()
        else:
            view.properties = cursor.properties()
    view.query = cursor.rest()
    views.create(request, view, columns, existing)
    return results.local()


def drop_table(request: Any, cursor: Cursor, phrase: str) -> Any:
    is_optional, name, purges = bool(cursor.accept("IF EXISTS")), cursor.name(), bool(cursor.accept("PURGE"))
    cursor.finish()
    if lookup.is_temporary(request, name):
        return None
    alteration.drop(request, name, is_optional, phrase == "DROP VIEW", purges)
    return results.local()


def alter_partitions(request: Any, cursor: Cursor, table: Table, adds: bool) -> None:
    is_optional = cursor.accept("IF NOT EXISTS" if adds else "IF EXISTS")
    clauses = []
    while cursor.sees("PARTITION"):
        clauses.append(cursor.partition())
        if cursor.accept("LOCATION"):
            raise StoreError.unsupported("the LOCATION of a partition", "move its files to NAME=VALUE in the table's directory")
        cursor.accept(",", "PURGE")
    if not clauses:
        raise cursor.error("PARTITION")
    cursor.finish()
    if table.format not in FILE_FORMATS or not adds and table.kind != "managed":
        raise StoreError.unsupported(f"adding or dropping a partition of {table.name}, because its files define its partitions",
                                     "use INSERT OVERWRITE, or DELETE for a Delta or Iceberg table")
    for clause in clauses:
        if adds:
            partitions.constants(table, *targets.layout(request, table), clause)
        else:
            writes.delete_partitions(request, table, clause, must_exist=not is_optional)


def alter_table(request: Any, cursor: Cursor, phrase: str) -> Any:
    name = cursor.name()
    table = lookup.required(request, name, phrase if lookup.is_temporary(request, name) else None)
    changes: dict[str, str | None] = {}
    if cursor.accept("RENAME TO"):
        parts = cursor.name()
        cursor.finish()
        alteration.rename(request, table, parts)
    elif cursor.accept("SET TBLPROPERTIES"):
        changes.update(cursor.properties())
    elif cursor.accept("UNSET TBLPROPERTIES"):
        cursor.accept("IF EXISTS")
        changes.update(dict.fromkeys(cursor.enclosed(cursor.key)))
    elif phrase == "ALTER VIEW":
        cursor.accept("AS")
        views.create(request, dataclasses.replace(table, query=cursor.rest()), [], "require")
    elif cursor.accept("ADD COLUMNS", "ADD COLUMN"):
        columns = (cursor.enclosed if cursor.sees("(") else cursor.separated)(lambda: column(cursor))
        cursor.finish()
        alteration.add_columns(request, table, schema_of(request, columns))
    elif cursor.sees("ADD", "DROP") and cursor.peek(1).keyword in ("PARTITION", "IF"):
        alter_partitions(request, cursor, table, cursor.take().keyword == "ADD")
    elif not cursor.accept("RECOVER PARTITIONS"):
        raise StoreError.unsupported(f"ALTER TABLE ... {cursor.peek().keyword} {cursor.peek(1).keyword}".strip(),
                                     "use ADD COLUMNS, SET TBLPROPERTIES or RENAME TO, or CREATE OR REPLACE TABLE ... AS SELECT")
    cursor.finish()
    if changes:
        alteration.set_properties(request, table, changes)
    return results.local()


def create_database(request: Any, cursor: Cursor, phrase: str) -> Any:
    is_optional, name, database = bool(cursor.accept("IF NOT EXISTS")), cursor.name(), Database()
    while clause := cursor.accept("COMMENT", "LOCATION", "WITH DBPROPERTIES", "WITH PROPERTIES"):
        if clause == "COMMENT":
            database.comment = cursor.string()
        elif clause == "LOCATION":
            database.location = cursor.string()
        else:
            database.properties = cursor.properties()
    cursor.finish()
    databases.create(request, name, database, is_optional)
    return results.local()


def alter_database(request: Any, cursor: Cursor, phrase: str) -> Any:
    name = cursor.name()
    cursor.expect("SET DBPROPERTIES", "SET PROPERTIES")
    properties = cursor.properties()
    cursor.finish()
    databases.set_properties(request, name, properties)
    return results.local()


def drop_database(request: Any, cursor: Cursor, phrase: str) -> Any:
    is_optional, name, how = bool(cursor.accept("IF EXISTS")), cursor.name(), cursor.accept("CASCADE", "RESTRICT")
    cursor.finish()
    databases.drop(request, name, is_optional, how == "CASCADE")
    return results.local()


def use(request: Any, cursor: Cursor, phrase: str) -> Any:
    if cursor.peek(1).is_name:
        cursor.accept("DATABASE", "SCHEMA", "NAMESPACE", "CATALOG")
    name = [cursor.string()] if cursor.peek().kind == "string" else cursor.name()
    cursor.finish()
    databases.use(request, name)
    return results.local()


def refresh(request: Any, cursor: Cursor, phrase: str) -> Any:
    if phrase == "REFRESH" and cursor.peek().kind == "string":
        request.spark.catalog.refreshByPath(cursor.string())
    else:
        request.spark.catalog.refreshTable(".".join(map(names.quote, cursor.name())))
    cursor.finish()
    return results.local()


def repair(request: Any, cursor: Cursor, phrase: str) -> Any:
    """Every read finds the partitions, and no plan uses statistics."""
    table = lookup.required(request, cursor.name(), phrase)
    if "REPAIR" in phrase and not targets.layout(request, table)[1]:
        raise names.error("NOT_A_PARTITIONED_TABLE", f"Operation {phrase} is not allowed for {table.name} because it is not a "
                          "partitioned table.")
    return results.local()
