"""OPTIMIZE, VACUUM, RESTORE and the descriptions of a Delta table, with the result columns of Spark."""
from __future__ import annotations

import json
import math
import re
from typing import Any

import pyarrow
from pyspark.sql import types
from pyspark.sql.connect import proto

from _millrace.stores.delta import library_commits, restoration, retention, schemas, unused_files
from _millrace.stores.delta.commit_times import EPOCH, MILLISECOND
from _millrace.stores.delta.location import library
from _millrace.stores.delta.log import OPERATION, Log, parse_time, reported
from _millrace.stores.delta.source import SETTINGS, is_set
from _millrace.stores.errors import StoreError

TEXT, LONG, TIME = pyarrow.string(), pyarrow.int64(), pyarrow.timestamp("us", "UTC")
TEXTS, PAIRS = pyarrow.list_(TEXT), pyarrow.map_(TEXT, TEXT)
HISTORY = {"version": LONG, "timestamp": TIME, "userId": TEXT, "userName": TEXT, "operation": TEXT, "operationParameters": PAIRS,
           "job": TEXT, "notebook": TEXT, "clusterId": TEXT, "readVersion": LONG, "isolationLevel": TEXT,
           "isBlindAppend": pyarrow.bool_(), "operationMetrics": PAIRS, "userMetadata": TEXT, "engineInfo": TEXT}
# Spark's names for the library's metrics.
METRICS = {"num_added_files": "numFiles", "num_added_rows": "numOutputRows", "num_removed_files": "numRemovedFiles",
           "numRemovedFile": "numRemovedFiles", "numRestoredFile": "numRestoredFiles", "numFilesAdded": "numAddedFiles",
           "numFilesRemoved": "numRemovedFiles"}


def frame(request: Any, columns: dict[str, Any], rows: list[dict[str, Any]]) -> Any:
    table, sink = pyarrow.Table.from_pylist(rows, pyarrow.schema(columns)), pyarrow.BufferOutputStream()
    with pyarrow.ipc.new_stream(sink, table.schema) as stream:
        stream.write_table(table)
    return request.frame(proto.Relation(local_relation=proto.LocalRelation(data=bytes(sink.getvalue()))))


def single(request: Any, **values: tuple[Any, Any]) -> Any:
    """One row, from a type and a value for each column."""
    return frame(request, {name: kind for name, (kind, _) in values.items()}, [{name: pair[1] for name, pair in values.items()}])


def text(value: Any) -> str | None:
    return value if value is None or isinstance(value, str) else json.dumps(value)


def history(request: Any, log: Log) -> Any:
    rows = []
    for version, time in sorted(log.times().items(), reverse=True):
        info = log.actions(version).get("commitInfo", [{}])[0]
        row = {name: text(info.get(name)) if kind == TEXT else info.get(name) for name, kind in HISTORY.items()}
        for name in ("operationParameters", "operationMetrics"):
            row[name] = [(METRICS.get(key, key), text(value)) for key, value in (info.get(name) or {}).items()]
        rows.append({**row, "version": version, "timestamp": time, "operation": info.get(OPERATION, row["operation"])})
    return frame(request, HISTORY, rows)


def detail(request: Any, log: Log, name: str | None) -> Any:
    metadata, protocol, files = log.table.metadata(), log.table.protocol(), log.files()
    features = {*(protocol.writer_features or []), *log.features}
    return single(
        request, format=(TEXT, "delta"), id=(TEXT, log.id), name=(TEXT, name or metadata.name),
        description=(TEXT, metadata.description), location=(TEXT, "file:" * log.location.is_local + log.location.path),
        createdAt=(TIME, metadata.created_time and EPOCH + metadata.created_time * MILLISECOND),
        lastModified=(TIME, log.times().get(log.version)), partitionColumns=(TEXTS, log.partition_by),
        clusteringColumns=(TEXTS, []), numFiles=(LONG, len(files)), sizeInBytes=(LONG, sum(file.size for file in files)),
        properties=(PAIRS, list(log.properties.items())), minReaderVersion=(pyarrow.int32(), protocol.min_reader_version),
        minWriterVersion=(pyarrow.int32(), protocol.min_writer_version), tableFeatures=(TEXTS, sorted(features)))


def partition_filters(request: Any, log: Log, where: str) -> list[Any] | None:
    """The library's filters for at least the partitions that meet the condition, or None if there is none."""
    if not log.partition_by:
        raise StoreError("OPTIMIZE accepts only a condition on partition columns, and this table has none", "analysis")
    target = schemas.to_arrow(types.StructType([log.schema[name] for name in log.partition_by]))
    values = frame(request, {field.name: field.type for field in target}, [file.constants for file in log.files()])
    if not len(found := values.distinct().where(where).toArrow()):
        return None
    return [(name, "in", found[name].unique().to_pylist()) for name in log.partition_by
            if not found[name].null_count and not pyarrow.types.is_timestamp(found[name].type)]


def optimize(request: Any, log: Log, where: str | None, z_order: list[str]) -> Any:
    z_order = schemas.column_names(log.schema, z_order)
    filters = partition_filters(request, log, where) if where else []
    size = request.settings.get(SETTINGS + "optimize.maxFileSize", "")
    found: dict[str, Any] = {}
    if filters is not None:
        files = log.files()
        log.check_removable(files)
        log.check_times_for_library()
        options = {"partition_filters": filters, "target_size": int(size) if size.isdecimal() else None,
                   "post_commithook_properties": library().PostCommitHookProperties(False, False)}

        def rewrite(table: Any) -> Any:
            return table.optimize.z_order(z_order, **options) if z_order else table.optimize.compact(**options)

        found = library_commits.run(log, rewrite, (file.path for file in files))
    names = ["numFilesAdded", "numFilesRemoved", "partitionsOptimized", "numBatches", "totalConsideredFiles", "totalFilesSkipped"]
    return single(request, path=(TEXT, log.location.path),
                  metrics=(pyarrow.struct([(name, LONG) for name in names]), {name: found.get(name, 0) for name in names}))


def vacuum(request: Any, log: Log, hours: float | None, is_dry_run: bool) -> Any:
    if hours is not None and not 0 <= hours < 1e7:
        raise StoreError(f"the retention of VACUUM must be a number of hours from 0, not {hours}", "argument")

    check = "retentionDurationCheck.enabled"
    least = retention.seconds(log.properties, retention.DELETED_FILES) / 3600
    if hours is not None and hours < least and is_set(request.settings, check, True):
        raise StoreError(f"[DELTA_VACUUM_RETENTION_PERIOD_TOO_SHORT] A retention of {hours:g} hours is shorter than the "
                         "table's, and can delete files that a reader or a writer still uses. If none does, set "
                         f"{SETTINGS}{check} to false.", "argument")

    with reported(log.location):
        paths = unused_files.find(log, math.ceil(least if hours is None else hours))
        if paths and not is_dry_run:
            unused_files.delete(log, paths)

    listed = [f"{log.location}/{path}" for path in paths] if is_dry_run else [log.location.path]
    return frame(request, {"path": TEXT}, [{"path": path} for path in listed])


def restore(request: Any, log: Log, version: int | None, timestamp: str | None) -> Any:
    if version is None:
        time = parse_time(timestamp or "", request.settings.get("spark.sql.session.timeZone", "UTC"))
        version = log.version_at(time, allows_later=True)

    with reported(log.location):
        metrics = restoration.restore(log, Log.open(log.location, version), timestamp)

    return single(request, **{re.sub("[A-Z]", r"_\g<0>", name).lower(): (LONG, count) for name, count in metrics.items()})
