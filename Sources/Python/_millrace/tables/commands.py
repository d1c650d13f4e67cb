"""saveAsTable, insertInto, writeTo, mergeInto and toTable."""
from __future__ import annotations

from typing import Any

from pyspark.sql.connect import proto
from pyspark.sql.connect.column import Column

from _millrace.stores.errors import StoreError
from _millrace.tables import changes, creation, hints, lookup, names, targets, writes
from _millrace.tables.alignment import Assignment
from _millrace.tables.creation import Definition
from _millrace.tables.names import FILE_FORMATS, LAKE_FORMATS
from _millrace.tables.request import Encoded
from _millrace.tables.warehouse import Table, Warehouse, absolute
from _millrace.tables.writes import OVERWRITE_MODE, Insert

Save, WriteTo, Action = proto.WriteOperation, proto.WriteOperationV2, proto.MergeAction
SAVE_MODES = {Save.SAVE_MODE_APPEND: "append", Save.SAVE_MODE_OVERWRITE: "overwrite", Save.SAVE_MODE_IGNORE: "ignore"}
CREATIONS = {WriteTo.MODE_CREATE: "error", WriteTo.MODE_REPLACE: "require", WriteTo.MODE_CREATE_OR_REPLACE: "replace"}
ACTIONS = {Action.ACTION_TYPE_DELETE: "delete", Action.ACTION_TYPE_INSERT: "insert", Action.ACTION_TYPE_INSERT_STAR: "insert",
           Action.ACTION_TYPE_UPDATE: "update", Action.ACTION_TYPE_UPDATE_STAR: "update"}


def column(message: Any) -> Any:
    return Column(Encoded(message))


def options_of(write: Any) -> dict[str, str]:
    return {**write.options, **({"mergeSchema": "true"} if getattr(write, "with_schema_evolution", False) else {})}


def save(request: Any, write: Any) -> None:
    name, rows, mode = names.split(write.table.table_name), request.frame(write.input), SAVE_MODES.get(write.mode, "error")
    partition_by, format, options = list(write.partitioning_columns), write.source.lower() or None, options_of(write)
    if layout := [*write.bucket_by.bucket_column_names, *write.sort_column_names, *write.clustering_columns]:
        hints.accept_layout(layout, rows.schema)
    if write.table.save_method == Save.SaveTable.TABLE_SAVE_METHOD_INSERT_INTO:
        if partition_by:
            raise names.error("PARTITION_BY_NOT_ALLOWED_WITH_INSERT_INTO", "partitionBy() cannot be used with insertInto(), "
                              "because the table has its own partition columns. Remove the call.")
        clauses = Insert(mode == "overwrite", options=options)
        return writes.insert(request, lookup.required(request, name, "INSERT"), rows, clauses)
    definition = Definition(name, format, None, partition_by, options=options, rows=rows, mode=mode)
    if mode in ("error", "ignore"):
        creation.create(request, definition, mode)
        return
    table = lookup.locate(request, name)
    # Overwriting a Delta table keeps its schema, unless the option overwriteSchema is set.
    if mode == "overwrite" and not (table and table.format == "delta" and format in (None, "delta")):
        creation.create(request, definition, "replace")
        return
    if table is None:
        table, is_new = creation.create(request, definition, "ignore")
        if is_new:
            return
    if table.kind == "view":
        lookup.required(request, table.name.parts, "saveAsTable")
    writes.check_appendable(request, table, format, partition_by, lookup.merged(options).get("path"))
    options = {key: value for key, value in options.items() if key.lower() != "path"}
    if mode == "overwrite" or table.kind == "path" and table.format in LAKE_FORMATS:
        return writes.write(request, table, rows, mode, options, partition_by)
    writes.check_columns(table, rows)
    writes.insert(request, table, rows, Insert(by_name=True, options=options))


def transform(expression: Any) -> str:
    """The text of an argument of partitionedBy."""
    if expression.HasField("unresolved_attribute"):
        return ".".join(names.split(expression.unresolved_attribute.unparsed_identifier))
    if expression.literal.WhichOneof("literal_type") in ("integer", "long"):
        return str(expression.literal.integer or expression.literal.long)
    if not expression.HasField("unresolved_function"):
        raise StoreError("partitionedBy requires columns, or the functions years, months, days, hours and bucket", "analysis")
    call = expression.unresolved_function
    return f"{call.function_name}({', '.join(map(transform, call.arguments))})"


def write_to(request: Any, write: Any) -> None:
    name, rows, options = names.split(write.table_name), request.frame(write.input), options_of(write)
    if write.mode in CREATIONS:
        hints.accept_layout(write.clustering_columns, rows.schema)
        properties = dict(write.table_properties)
        creation.create(request, Definition(
            name, write.provider.lower() or None, None, [*map(transform, write.partitioning_columns)],
            properties.pop("location", None), options, properties, properties.pop("comment", None), rows), CREATIONS[write.mode])
        return
    clauses = Insert(write.mode != WriteTo.MODE_APPEND, by_name=True, options=options)
    if clauses.overwrites:
        options[OVERWRITE_MODE] = "dynamic" if write.mode == WriteTo.MODE_OVERWRITE_PARTITIONS else "static"
    if write.mode == WriteTo.MODE_OVERWRITE and not write.overwrite_condition.literal.boolean:
        clauses.condition = column(write.overwrite_condition)
    writes.insert(request, lookup.required(request, name, "writeTo"), rows, clauses)


def merge_into(request: Any, command: Any) -> None:
    def clause(kind: str, action: Any) -> changes.Clause:
        pairs = [(column(pair.key), column(pair.value)) for pair in action.assignments]
        is_listed = action.action_type in (Action.ACTION_TYPE_INSERT, Action.ACTION_TYPE_UPDATE)
        condition = column(action.condition) if action.HasField("condition") else None
        return changes.Clause(kind, ACTIONS[action.action_type], condition, pairs if is_listed else None)

    name = names.split(command.target_table_name)
    table = lookup.required(request, name, "MERGE INTO")
    target = targets.target(request, table, "MERGE INTO")
    groups = {"matched": command.match_actions, "not_matched": command.not_matched_actions,
              "not_matched_by_source": command.not_matched_by_source_actions}
    clauses = [clause(kind, action.merge_action) for kind, actions in groups.items() for action in actions]
    changes.merge(request, target, changes.Merge(table.name, request.frame(command.source_table_plan),
                                                 column(command.merge_condition), clauses, command.with_schema_evolution))


def run_command(request: Any, message: Any) -> None:
    kind = message.WhichOneof("command_type")
    if kind == "extension":
        from _millrace.tables import delta_api

        delta_api.run_command(request, message)
    else:
        {"write_operation": save, "write_operation_v2": write_to, "merge_into_table_command": merge_into}[kind](
            request, getattr(message, kind))


def resolve_stream(request: Any, stream: Any) -> Any:
    """Create a missing table, and direct the stream to its format and its location."""
    name, rows, format = names.split(stream.table_name), request.frame(stream.input), stream.format.lower() or None
    partition_by, options = list(stream.partitioning_column_names), dict(stream.options)
    if not rows.isStreaming:
        raise names.error("WRITE_STREAM_NOT_ALLOWED", "`writeStream` requires a streaming DataFrame. Use saveAsTable.")
    complete, table = lookup.resolve(request, name), lookup.locate(request, name)
    is_in_catalog = format == "iceberg" and lookup.iceberg_catalog(request, complete.catalog)
    if table.kind == "catalog" if table else is_in_catalog or complete.catalog != names.SESSION_CATALOG:
        if format not in (None, "iceberg"):
            raise StoreError(f"the table {complete} is in an Iceberg catalog; use the format iceberg", "analysis")
        stream.table_name = complete.text
        return stream
    if table is None and request.skips("toTable", "CREATE TABLE"):
        format = format or request.settings.get("spark.sql.sources.default", "parquet").lower()
        location = lookup.merged(options).get("path") or Warehouse(request).managed_location(complete)
        table = Table(complete, format, absolute(location), partition_by=partition_by)
        return direct_stream(stream, table, options)
    if table is None:
        table = creation.create(request, Definition(name, format, creation.nullable(rows.schema), partition_by, options=options,
                                                    is_for_stream=True), "ignore")[0]
    if table.kind == "view":
        lookup.required(request, table.name.parts, "toTable")
    writes.check_appendable(request, table, format, partition_by, lookup.merged(options).get("path"))
    if table.format in FILE_FORMATS and table.schema:
        schema = lookup.declared_schema(table)
        if {field.simpleString() for field in schema} != {field.simpleString() for field in rows.schema}:
            stream.input.CopyFrom(request.relation(Assignment(request, table, by_name=True).rows(rows, schema)))
        stream.partitioning_column_names[:] = table.partition_by
    return direct_stream(stream, table, options)


def direct_stream(stream: proto.WriteStreamOperationStart, table: Table,
                  options: dict[str, str]) -> proto.WriteStreamOperationStart:
    stream.ClearField("table_name")
    stream.options.clear()
    stream.options.update({key: value for key, value in lookup.merged(table.options, options).items() if key != "path"})
    stream.format = table.format
    if table.location:
        stream.path = table.location
    return stream
