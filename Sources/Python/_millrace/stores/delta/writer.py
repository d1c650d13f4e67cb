"""Writes a batch, or a step of a stream, as one commit."""
from __future__ import annotations

import dataclasses
import json
from collections.abc import Iterator
from typing import Any

import pyarrow
from pyspark.sql import types

from _millrace.stores.base import Context, Step, StoreWriter
from _millrace.stores.delta import conditions, schemas, staging
from _millrace.stores.delta.head import Action, Head
from _millrace.stores.delta.location import Location, library
from _millrace.stores.delta.log import OPERATION, DataFile, Log, reported
from _millrace.stores.delta.maintenance import STREAM_WRITES, Maintenance
from _millrace.stores.errors import StoreError

# The library holds a row group in memory for each open file.
ROW_GROUP_ROWS = 65_536
# A larger dictionary would never overflow in such a row group, and so would also hold columns of distinct values.
DICTIONARY_BYTES = 128 << 10
FILE_BYTES = 32 << 20
DERIVED = {"delta.generationExpression": "generated", "delta.identity.start": "identity", "CURRENT_DEFAULT": "default"}


@dataclasses.dataclass
class Choices:
    """The options of a write."""

    overwrites: bool = False
    merges_schema: bool = False
    overwrites_schema: bool = False
    is_dynamic: bool = False
    changes_data: bool = True
    is_stream: bool = False
    # Overrides the table's delta.autoOptimize.autoCompact.
    compacts: bool | None = None
    replace_where: str | None = None
    compression: str = "SNAPPY"
    user_metadata: str | None = None
    # txnAppId and txnVersion.
    transaction: tuple[str, int] | None = None
    # Those of a new table.
    properties: dict[str, str] = dataclasses.field(default_factory=dict)
    # For MERGE, UPDATE and DELETE: the table's id, the version that was read, its replaced files, the operation and its metrics.
    rewrite: dict[str, Any] | None = None


def partition_columns(schema: Any, names: list[str]) -> list[str]:
    names = schemas.column_names(schema, names)
    if len(set(names)) < len(names) or len(names) == len(schema):
        raise StoreError("[DELTA_CANNOT_USE_ALL_COLUMNS_FOR_PARTITION] The partition columns must be distinct, and at least one "
                         "column must not be one of them.", "analysis")
    for name in names:
        if not isinstance(schema[name].dataType, types.AtomicType) or isinstance(schema[name].dataType, types.BinaryType):
            raise StoreError(f"[DELTA_INVALID_PARTITION_COLUMN_TYPE] Cannot partition by the column {name} of the type "
                             f"{schema[name].dataType.simpleString()}. Use a string, a number or a date.", "analysis")
    return names


class DeltaWriter(StoreWriter):
    def __init__(self, location: Location, given: Any, context: Context, choices: Choices) -> None:
        self.location, self.given, self.context, self.choices = location, given, context, choices
        self.step = Step(None, 0, 0)
        self.maintenance = Maintenance.of(location)
        self.is_maintained = choices.is_stream or bool(choices.compacts) or self.maintenance.writes >= STREAM_WRITES

    def layout(self, log: Log | None) -> tuple[Any, list[str]]:
        """The schema and the partition columns that the table has after the write."""
        choices, wanted = self.choices, self.context.partition_by
        if not log or choices.overwrites_schema:
            schema = schemas.storable(self.given)
            return schema, partition_columns(schema, wanted)
        for field in log.schema:
            for key in DERIVED.keys() & field.metadata.keys():
                if key != "CURRENT_DEFAULT" or not schemas.find(self.given, field.name):
                    raise StoreError.unsupported(f"writing the {DERIVED[key]} column {field.name} of a Delta table",
                                                 "use a plain column, and compute it in the query")
        if wanted and list(map(str.lower, wanted)) != list(map(str.lower, log.partition_by)):
            raise StoreError(f"[DELTA_METADATA_MISMATCH] The partition columns {wanted} differ from those of the Delta table "
                             f"{self.location}, {log.partition_by}. Remove partitionBy, or replace the table with "
                             'mode("overwrite") and the option overwriteSchema.', "analysis")
        schema = schemas.merged(log.schema, self.given)
        if schema != log.schema and not choices.merges_schema:
            raise StoreError(f"[DELTA_METADATA_MISMATCH] A schema mismatch detected when writing to the Delta table "
                             f"{self.location}. The table has {log.schema.simpleString()}, and the data has "
                             f"{self.given.simpleString()}. To add the columns, set the option mergeSchema to true.", "analysis")
        return schema, log.partition_by

    def position(self, stream: str) -> int | None:
        with reported(self.location):
            log = Log.find(self.location)
            return log.transaction_version(stream) if log else None

    def is_stored(self, log: Log | Head) -> bool:
        if not (transaction := self.transaction()) or (stored := log.transaction_version(transaction[0])) is None:
            return False
        if self.step.stream and stored > self.step.start and stored != self.step.end:
            raise StoreError(f"[DELTA_CONCURRENT_TRANSACTION] Another run of this query has written to the Delta table "
                             f"{self.location}. Run only one query with each checkpoint.")
        return bool(stored >= transaction[1])

    def transaction(self) -> tuple[str, int] | None:
        return (self.step.stream, self.step.end) if self.step.stream else self.choices.transaction

    def commit_metadata(self) -> dict[str, object]:
        metadata: dict[str, object] = {"userMetadata": self.choices.user_metadata} if self.choices.user_metadata else {}
        if rewrite := self.choices.rewrite:
            metadata.update({OPERATION: rewrite["operation"], "isBlindAppend": False, "operationMetrics": rewrite["metrics"]})
        elif self.choices.is_stream:
            metadata[OPERATION] = "STREAMING UPDATE"
        return metadata

    def commit_properties(self) -> Any:
        metadata = self.commit_metadata()
        transaction = self.transaction()
        return library().CommitProperties(metadata or None, 100, [library().Transaction(*transaction)] if transaction else None)

    def send(self, table: Any, batches: Iterator[Any], schema: Any, partition_by: list[str], **more: Any) -> None:
        """Call the library's writer. It would report an error of the iterator only as text."""
        target, failures = schemas.to_arrow(schema), []

        def converted() -> Iterator[Any]:
            try:
                for batch in batches:
                    yield schemas.conform(batch, target, partition_by)
            except Exception as error:
                failures.append(error)
                raise

        properties = library().WriterProperties(compression=self.choices.compression, max_row_group_size=ROW_GROUP_ROWS,
                                                dictionary_page_size_limit=DICTIONARY_BYTES)
        rows = pyarrow.RecordBatchReader.from_batches(target, converted())
        try:
            library().write_deltalake(table, rows, partition_by=partition_by, storage_options=self.location.options,
                                      writer_properties=properties, target_file_size=FILE_BYTES, **more)
        except Exception:
            if failures:
                raise failures[0] from None
            raise

    def stage(self, log: Log, batches: Iterator[pyarrow.RecordBatch]) -> list[Action]:
        return staging.stage(log, log.schema,
                             lambda table: self.send(table, batches, log.schema, log.partition_by, mode="append"))

    def write(self, batches: Iterator[pyarrow.RecordBatch], step: Step) -> None:
        self.step = step
        choices = self.choices
        appends = choices.changes_data and not choices.overwrites and not choices.rewrite
        head = self.maintenance.current_head() if self.is_maintained and appends and self.location.is_local else None

        with reported(self.location):
            if head and head.can_commit and self.is_stored(head):
                for _ in batches:
                    pass
            elif head and head.can_commit and self.layout(head.log)[0] == head.log.schema:
                self.append(head, batches)
            else:
                self.write_with_library(batches)

        self.maintenance.writes += 1
        if self.is_maintained:
            self.maintenance.run(self.stage, choices.compacts)

    def append(self, head: Head, batches: Iterator[pyarrow.RecordBatch]) -> None:
        added = self.stage(head.log, batches)
        rows = sum(head.log.file_of(dict(add)).estimated_rows for add in added)
        info = {"operation": "WRITE", "operationParameters": {"mode": "Append"},
                "operationMetrics": {"numFiles": str(len(added)), "numOutputRows": str(rows)}, **self.commit_metadata()}

        head.commit(added, [], info, self.transaction(), self.is_stored)

    def write_with_library(self, batches: Iterator[pyarrow.RecordBatch]) -> None:
        choices = self.choices
        log = Log.open(self.location, choices.rewrite["version"]) if choices.rewrite else Log.find(self.location)
        if log and self.is_stored(log):
            for _ in batches:
                pass
            return
        schema, partition_by = self.layout(log)
        where = None if choices.replace_where is None else conditions.Translator(
            choices.replace_where, schema, self.context.time_zone).translate()
        if not log:
            self.send(self.location.uri, batches, schema, partition_by, mode="error",
                      configuration=choices.properties or None, commit_properties=self.commit_properties())
            return
        if where and schema != log.schema:
            staging.Replacement(log, schema, [], []).commit(library().CommitProperties(), lambda _: False)
            log = Log.open(self.location)
        if choices.rewrite or not choices.changes_data or (choices.is_dynamic and partition_by) or (
                schema != log.schema and not choices.overwrites_schema):
            self.replace(log, batches, schema)
            return
        if choices.overwrites:
            log.check_removable()
        self.send(log.table, batches, schema, partition_by, mode="overwrite" if choices.overwrites else "append",
                  schema_mode="overwrite" if choices.overwrites_schema else None, predicate=where,
                  commit_properties=self.commit_properties(), post_commithook_properties=log.hooks(not self.is_maintained))
        log.committed()

    def replace(self, log: Log, batches: Iterator[Any], schema: Any) -> None:
        choices, rewrite = self.choices, self.choices.rewrite
        if rewrite and rewrite["table"] != log.id:
            raise staging.conflict(log, "DELTA_METADATA_CHANGED", "replaced")
        files: list[DataFile] = log.files() if rewrite or choices.overwrites else []
        if "timestampNtz" not in log.features and '"timestamp_ntz"' in json.dumps(schema.jsonValue()):
            raise StoreError.unsupported(f"adding the first timestamp_ntz column to the Delta table {self.location} in a write",
                                         "cast the column to timestamp, or add it with ALTER TABLE first")
        added = staging.stage(log, schema, lambda table: self.send(table, batches, schema, log.partition_by, mode="append"))
        if rewrite:
            paths = set(rewrite["files"])
            files = [file for file in files if file.path in paths]
        elif choices.is_dynamic and log.partition_by:
            written = {tuple(map(log.file_of(add).constants.get, log.partition_by)) for add in added}
            files = [file for file in files if tuple(map(file.constants.get, log.partition_by)) in written]

        replacement = staging.Replacement(log, schema, added, files, bool(rewrite) or choices.overwrites, choices.changes_data,
                                          cleans_log=not self.is_maintained)
        if not choices.changes_data:
            replacement.check_same_rows()

        replacement.commit(self.commit_properties(), self.is_stored)

    def apply(self, upserts: Any, deletions: Any, step: Step) -> None:
        self.step = step
        with reported(self.location):
            log = Log.find(self.location)
            if not log or not upserts.num_rows + deletions.num_rows:
                return self.write(iter(upserts.to_batches()), step)
            if self.is_stored(log):
                return None
            if (schema := self.layout(log)[0]) != log.schema:
                staging.Replacement(log, schema, [], []).commit(library().CommitProperties(), lambda _: False)
                log = Log.open(self.location)
            log.check_removable()
            self.merge(log, upserts, deletions)
            # The library makes no commit if no row has changed.
            log.committed()
            return self.write(iter(()), step) if step.stream else None

    def merge(self, log: Log, upserts: Any, deletions: Any) -> None:
        """The source's columns are named by their positions. `d` marks a deletion."""
        target, names = schemas.to_arrow(log.schema), log.schema.names
        relaxed = pyarrow.schema([field.with_nullable(True) for field in target])
        parts = [schemas.conform(batch, target, log.partition_by) for batch in upserts.to_batches()]
        parts += [schemas.conform(batch, relaxed, log.partition_by) for batch in deletions.to_batches()]
        source = pyarrow.Table.from_batches([pyarrow.record_batch(part.columns, [f"c{index}" for index in range(len(names))])
                                             for part in parts])
        source = source.append_column("d", pyarrow.array([False] * upserts.num_rows + [True] * deletions.num_rows))
        sides = {name: f"c{names.index(name)}" for name in schemas.column_names(log.schema, self.context.key)}
        # The library skips files only for `=`.
        condition = " AND ".join(f"(t.{conditions.identifier(name)} {'IS NOT DISTINCT FROM' if source[side].null_count else '='} "
                                 f"s.{side})" for name, side in sides.items())
        values = {conditions.identifier(name): f"s.c{names.index(name)}"
                  for name in schemas.column_names(log.schema, self.given.names)}
        merger = log.table.merge(source, condition, "s", "t", streamed_exec=False, commit_properties=self.commit_properties(),
                                 post_commithook_properties=log.hooks(not self.is_maintained))
        merger.when_matched_delete("s.d").when_matched_update(values).when_not_matched_insert(values, "NOT s.d").execute()
