"""Runs the messages that the DeltaTable of the package delta-spark sends."""
from __future__ import annotations

import importlib
import re
from typing import Any

import pyarrow
from pyspark.sql import types
from pyspark.sql.connect.column import Column
from pyspark.sql.connect.types import proto_schema_to_pyspark_data_type

from _millrace.stores.char_types import DECLARED_TYPE
from _millrace.stores.delta.schemas import GENERATED
from _millrace.stores.delta.source import is_set
from _millrace.stores.errors import StoreError
from _millrace.tables import changes, delta_maintenance, hints, lookup, names
from _millrace.tables.delta_table import DeltaTarget
from _millrace.tables.request import Encoded

COPY = "read the rows, and write them as a new Delta table"
FEATURES = "set the feature's table property instead"
REFUSED = {"convert_to_delta": ("convertToDelta", COPY), "clone_table": ("clone", COPY),
           "upgrade_table_protocol": ("upgradeTableProtocol", FEATURES), "add_feature_support": ("addFeatureSupport", FEATURES),
           "drop_feature_support": ("dropFeatureSupport", COPY), "generate": ("generate", "use a reader of Delta's log")}


def unpack(extension: Any, name: str) -> tuple[str, Any]:
    """The kind of a DeltaRelation or a DeltaCommand, and its content."""
    if extension.TypeName() != f"delta.connect.{name}":
        raise StoreError.unsupported(f"the Spark Connect plugin {extension.TypeName()}", "use the DataFrame API")
    try:
        message = getattr(importlib.import_module("delta.connect.proto"), name).FromString(extension.value)
    except ModuleNotFoundError:
        raise StoreError("DeltaTable requires the package delta-spark 4 in the server's Python; run `pip install --no-deps "
                         "delta-spark`", "analysis") from None
    kind = message.WhichOneof(message.DESCRIPTOR.oneofs[0].name)
    if kind in REFUSED:
        raise StoreError.unsupported(f"DeltaTable.{REFUSED[kind][0]}", REFUSED[kind][1])
    return kind, getattr(message, kind)


def location_of(request: Any, table: Any) -> str:
    if table.HasField("path"):
        return str(request.paths.qualified(table.path.path))
    found = lookup.locate(request, table.table_or_view_name)
    if not found or found.format != "delta":
        raise names.error("DELTA_MISSING_DELTA_TABLE", f"{names.quote(table.table_or_view_name)} is not a Delta table.")
    return str(found.location)


def target_of(request: Any, relation: Any) -> tuple[DeltaTarget, str | None]:
    """The table below any aliases, and the name that qualifies its columns."""
    aliases, plan_ids = [], [relation.common.plan_id]
    while relation.HasField("subquery_alias"):
        aliases.append(relation.subquery_alias.alias)
        relation = relation.subquery_alias.input
        plan_ids.append(relation.common.plan_id)
    table = unpack(relation.extension, "DeltaRelation")[1].table
    aliases += names.split(table.table_or_view_name)[-1:] if table.table_or_view_name else []
    return DeltaTarget(request, location_of(request, table), plan_ids), next(iter(aliases), None)


def condition_of(message: Any) -> Any:
    return Column(Encoded(message.condition)) if message.HasField("condition") else None


def assignments_of(message: Any) -> list[tuple[Any, Any]]:
    return [(Column(Encoded(each.field)), Column(Encoded(each.value))) for each in message.assignments]


def merge(request: Any, message: Any) -> Any:
    clauses = []
    for kind in ("matched", "not_matched", "not_matched_by_source"):
        for action in getattr(message, f"{kind}_actions"):
            name = action.WhichOneof("action_type")
            values = assignments_of(getattr(action, name)) if name in ("update_action", "insert_action") else None
            clauses.append(changes.Clause(kind, name.partition("_")[0], condition_of(action), values))
    target, alias = target_of(request, message.target)
    evolves = message.with_schema_evolution or is_set(request.settings, "schema.autoMerge.enabled")
    return changes.merge(request, target, changes.Merge(alias, request.frame(message.source), condition_of(message), clauses,
                                                        evolves))


def compute(request: Any, kind: str, message: Any) -> Any:
    if request.skips("DeltaTable", kind):
        return changes.metrics(request, {"num_affected_rows": 0})
    if kind == "merge_into_table":
        return merge(request, message)
    if kind == "update_table":
        return changes.update(request, *target_of(request, message.target), condition_of(message), assignments_of(message))
    if kind == "delete_from_table":
        return changes.delete(request, *target_of(request, message.target), condition_of(message))
    if kind == "is_delta_table":
        request.paths.require_scheme(message.path)
        return delta_maintenance.single(request, value=(pyarrow.bool_(), DeltaTarget(request, message.path).exists()))
    name = message.table.table_or_view_name
    if kind == "scan" and name and (table := lookup.locate(request, name)) and table.format == "delta":
        return lookup.read(request, table)
    target = DeltaTarget(request, location_of(request, message.table))
    if kind == "scan":
        return request.spark.read.format("delta").load(target.url)
    if kind == "optimize_table":
        return target.optimize(" AND ".join(f"({text}\n)" for text in message.partition_filters), message.zorder_columns)
    if kind == "restore_table":
        return target.restore(message.version if message.HasField("version") else None, message.timestamp)
    return target.history() if kind == "describe_history" else target.detail(name or None)


def run_relation(request: Any, relation: Any) -> Any:
    return request.relation(compute(request, *unpack(relation.extension, "DeltaRelation")))


def field_of(request: Any, column: Any) -> Any:
    if column.HasField("identity_info"):
        raise StoreError.unsupported(f"the identity column {column.name} in a Delta table",
                                     "use a plain column, and compute it in the query")
    kind = (request.spark._parse_ddl(column.data_type.unparsed.data_type_string) if column.data_type.HasField("unparsed")
            else proto_schema_to_pyspark_data_type(column.data_type))

    declared = re.sub(r"\s", "", column.data_type.unparsed.data_type_string.lower()) or kind.simpleString()
    metadata = {"comment": column.comment, GENERATED: column.generated_always_as,
                DECLARED_TYPE: declared if "char(" in declared else ""}
    return types.StructField(column.name, kind, column.nullable, {key: text for key, text in metadata.items() if text})


def create(request: Any, message: Any) -> None:
    if not message.table_name and not message.location:
        raise StoreError("a new Delta table requires tableName(...) or location(...)", "analysis")
    mode = type(message).Mode.Name(message.mode)
    schema = types.StructType([field_of(request, column) for column in message.columns])
    hints.accept_layout(message.clustering_columns, schema or None)
    table = lookup.locate(request, message.table_name) if message.table_name else None
    is_path = not message.table_name or bool(table and table.kind == "path")

    def build(location: str, is_known: bool = is_path or bool(table)) -> None:
        """A new name adopts the table at its location."""
        target = DeltaTarget(request, location)
        exists = target.exists()
        if exists and is_known and mode == "MODE_CREATE":
            raise names.error("TABLE_OR_VIEW_ALREADY_EXISTS", f"The Delta table {message.table_name or location} already exists. "
                              "Use createIfNotExists or createOrReplace.")
        if not exists and mode == "MODE_REPLACE":
            raise names.missing_table(message.table_name or location)
        if not exists or "REPLACE" in mode:
            with names.tolerating_existing(mode == "MODE_CREATE_IF_NOT_EXISTS"):
                target.create(schema, list(message.partitioning_columns), dict(message.properties), message.comment or None,
                              exists)

    if table and table.format != "delta":
        if mode != "MODE_CREATE_IF_NOT_EXISTS":
            raise names.existing_table(table.name)
    elif table or is_path:
        build(str(table.location) if table else message.location)
    else:
        lookup.register(request, message.table_name, "delta", message.location or None, build)


def run_command(request: Any, command: Any) -> None:
    kind, message = unpack(command.extension, "DeltaCommand")
    if kind == "create_delta_table":
        create(request, message)
    else:
        DeltaTarget(request, location_of(request, message.table)).vacuum(
            message.retention_hours if message.HasField("retention_hours") else None)
