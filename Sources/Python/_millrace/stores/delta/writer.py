"""Writes a batch, or a step of a stream, as one commit."""
from __future__ import annotations

import dataclasses
import itertools
import json
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import pyarrow
from pyspark.sql import types

from _millrace.stores.base import Context, PartWriter, Step, StoreWriter, warn
from _millrace.stores.delta import schemas, staging
from _millrace.stores.delta.features import check_writable
from _millrace.stores.delta.head import Head
from _millrace.stores.delta.layout import Action, Layout
from _millrace.stores.delta.location import Location
from _millrace.stores.delta.log import OPERATION, DataFile, Log, reported
from _millrace.stores.delta.maintenance import STREAM_WRITES, Maintenance
from _millrace.stores.delta.reader import CHANGE_FEED, CHANGE_TYPE
from _millrace.stores.delta.rules import Rules, require
from _millrace.stores.delta.running_batch import RunningBatch
from _millrace.stores.delta.selections import ConditionSelection, KeyedMerge
from _millrace.stores.delta.transaction import Transaction, conflict, partition_of, path_of
from _millrace.stores.engine import Engine, Expression
from _millrace.stores.errors import StoreError
from _millrace.stores.pins import Pin

DERIVED = {"delta.identity.start": "identity", "CURRENT_DEFAULT": "default"}
# A larger txnVersion is usually a date or a time, which has gaps.
BATCH_NUMBER_LIMIT = 19_000_000
TRANSACTION_RETENTION = "delta.setTransactionRetentionDuration"
MODE_NAMES = {"error": "ErrorIfExists", "ignore": "Ignore"}


@dataclasses.dataclass
class Choices:
    """The options of a write."""

    overwrites: bool = False
    merges_schema: bool = False
    overwrites_schema: bool = False
    # For REPLACE TABLE ... AS SELECT.
    replaces_table: bool = False
    is_dynamic: bool = False
    changes_data: bool = True
    is_stream: bool = False
    # Overrides the table's delta.autoOptimize.autoCompact.
    compacts: bool | None = None
    replace_where: str | None = None
    checks_replace_where: bool = True
    # Whether values are cast to the table's types, even if some may not fit.
    casts: bool = False
    pin: Pin | None = None
    compression: str = "SNAPPY"
    user_metadata: str | None = None
    # txnAppId and txnVersion.
    transaction: tuple[str, int] | None = None
    # The option acceptLostBatches.
    accepted_loss: str | None = None
    # Those of a new table.
    properties: dict[str, str] = dataclasses.field(default_factory=dict)
    # For MERGE, UPDATE and DELETE: the table's id, the version that was read, the operation and its metrics.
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

    if set(schemas.in_files(schema).names).issubset(names):
        raise StoreError("[DELTA_EMPTY_DATA] All data columns have the type void. Cast one of them.", "analysis")

    return names


def rules_of(layout: Layout, context: Context) -> Rules:
    return Rules(layout.schema, layout.properties, Engine.of(context.settings), layout.partition_by)


class DeltaPart(PartWriter):
    def __init__(self, layout: Layout, compression: str) -> None:
        self.layout = layout
        self.compression = compression
        self.directory = layout.location.path

    def write(self, batches: Iterator[pyarrow.RecordBatch], context: Context) -> dict[str, Action]:
        with reported(self.layout.location):
            added = staging.stage(self.layout, map(rules_of(self.layout, context).apply, batches), self.compression)
        return {f"{self.directory}/{path_of(action)}": action for action in added}


class DeltaWriter(StoreWriter):
    """Writes data files for one snapshot, and commits them as a Transaction."""

    def __init__(self, location: Location, given: types.StructType, context: Context, choices: Choices) -> None:
        self.location = location
        self.given = given
        self.context = context
        self.choices = choices
        self.step = Step(None, 0, 0)
        self.planned: tuple[Head | None, Transaction | None] = (None, None)
        self.batch = RunningBatch.of(context.settings)
        self.maintenance = Maintenance.of(location)
        self.is_maintained = choices.is_stream or bool(choices.compacts) or self.maintenance.writes >= STREAM_WRITES

    def layout(self, log: Log | None) -> Layout:
        """That of the table after the write."""
        choices = self.choices
        wanted = self.context.partition_by
        if not log or choices.overwrites_schema:
            schema = schemas.storable(self.given)
            partition_by = partition_columns(schema, wanted)
            if log:
                layout = Layout.of(log).with_columns(schema, partition_by)
                return layout.without_constraints() if choices.replaces_table else layout
            return Layout(self.location, schema, partition_by, choices.properties).completed()

        check_writable(log)
        for field in log.schema:
            for key in DERIVED.keys() & field.metadata.keys():
                if key != "CURRENT_DEFAULT" or not schemas.find(self.given, field.name):
                    raise StoreError.unsupported(f"writing the {DERIVED[key]} column {field.name} of a Delta table",
                                                 "use a plain column, and compute it in the query")

        if wanted and list(map(str.lower, wanted)) != list(map(str.lower, log.partition_by)):
            raise StoreError(f"[DELTA_METADATA_MISMATCH] The partition columns {wanted} differ from those of the Delta table "
                             f"{self.location}, {log.partition_by}. Remove partitionBy, or replace the table with "
                             'mode("overwrite") and the option overwriteSchema.', "analysis")

        schema = schemas.merged(log.schema, self.given, casts=choices.casts)
        if schema != log.schema and not choices.merges_schema:
            raise StoreError(f"[DELTA_METADATA_MISMATCH] A schema mismatch detected when writing to the Delta table "
                             f"{self.location}. The table has {log.schema.simpleString()}, and the data has "
                             f"{self.given.simpleString()}. To add the columns, set the option mergeSchema to true.", "analysis")

        return Layout.of(log).with_columns(schema, log.partition_by)

    def position(self, stream: str) -> int | None:
        with reported(self.location):
            log = Log.find(self.location)
            return log.transaction_version(stream) if log else None

    def is_stored(self, log: Log | Head | None) -> bool:
        if not (identifier := self.identifier()):
            return False

        stored = log.transaction_version(identifier[0]) if log else None
        if self.step.stream and (stored or 0) < self.step.start:
            raise StoreError(f"the Delta table {self.location} has lost commits of this query; restart the query")
        if self.step.stream and (stored or 0) not in (self.step.start, self.step.end):
            raise StoreError(f"[DELTA_CONCURRENT_TRANSACTION] Another run of this query has written to the Delta table "
                             f"{self.location}. Run only one query with each checkpoint.")

        if self.batch and self.batch.written is not None:
            # With this property, Spark removes the versions of idle applications.
            table = log.log if isinstance(log, Head) else log
            if stored is not None or not table or TRANSACTION_RETENTION not in table.properties:
                self.batch.require_written(str(self.location), identifier[0], stored, self.choices.accepted_loss)
        elif not self.step.stream and stored is not None and stored + 1 < identifier[1] < BATCH_NUMBER_LIMIT:
            warn(f"the Delta table {self.location} lacks the previous txnVersion of {identifier[0]!r}; unless the program "
                 "skips versions, the table has lost those batches, as after a restore, and they must be written again")

        if not log or stored is None or stored < identifier[1]:
            return False

        if self.batch and self.batch.id == identifier[1]:
            self.batch.require_repeat(str(self.location), identifier[0], log.transaction_version)
        return True

    def identifier(self) -> tuple[str, int] | None:
        return (self.step.stream, self.step.end) if self.step.stream else self.choices.transaction

    def base(self) -> Log | None:
        """The snapshot that the query has seen."""
        rewrite = self.choices.rewrite
        pin = Pin(rewrite["table"], (rewrite["version"],)) if rewrite else self.choices.pin
        latest = Log.find(self.location)
        if latest and (self.context.mode in ("error", "ignore") or pin == Pin()):
            raise conflict(self.location, "DELTA_PROTOCOL_CHANGED", "created")
        if not pin or not pin.version:
            return latest

        if not latest or latest.id != pin.table_id or latest.version < pin.version[0]:
            raise conflict(self.location, "DELTA_METADATA_CHANGED", "replaced")

        return latest if latest.version == pin.version[0] else Log.open(self.location, pin.version[0])

    def stage(self, layout: Layout, batches: Iterable[pyarrow.RecordBatch]) -> list[Action]:
        return staging.stage(layout, batches, self.choices.compression)

    def rules(self, layout: Layout) -> Rules:
        return rules_of(layout, self.context)

    def run(self, step: Step, prepare: Callable[[Transaction], None]) -> None:
        self.finish(*self.begin(step), prepare)

    def begin(self, step: Step) -> tuple[Head | None, Transaction | None]:
        """There is no transaction if the table has the step."""
        self.step = step
        choices = self.choices
        appends = not (choices.overwrites or choices.rewrite or self.context.key or self.context.mode in ("error", "ignore"))
        head = self.maintenance.current_head() if self.is_maintained and appends else None

        with reported(self.location):
            log = head.log if head else self.base()
            if self.is_stored(head or log):
                return head, None

            commit = Transaction(log, self.layout(log), changes_data=choices.changes_data or not log,
                                 identifier=self.identifier(), identifier_expires=not step.stream,
                                 cleans_log=not self.is_maintained)
            if self.batch and choices.transaction:
                commit.stamps = self.batch.stamps(choices.transaction[0])
            return head, commit

    def finish(self, head: Head | None, commit: Transaction | None, prepare: Callable[[Transaction], None]) -> None:
        """`prepare` stages the new files, and chooses those to remove."""
        if commit:
            with reported(self.location):
                try:
                    prepare(commit)
                except Exception:
                    commit.discard()
                    raise

                commit.info = self.info(commit)
                commit.commit(head, self.is_stored)

        self.maintenance.writes += 1
        if self.is_maintained:
            self.maintenance.run(self.stage, self.choices.compacts)

    def info(self, commit: Transaction) -> Action:
        choices = self.choices
        operation = choices.rewrite["operation"] if choices.rewrite else "STREAMING UPDATE" if choices.is_stream else "WRITE"
        parameters = {"mode": "Overwrite" if choices.overwrites else MODE_NAMES.get(self.context.mode, "Append"),
                      "partitionBy": json.dumps(commit.layout.partition_by)}
        if choices.replace_where:
            parameters["predicate"] = choices.replace_where

        rows = sum(json.loads(str(add.get("stats", "{}"))).get("numRecords", 0) for add in commit.added)
        metrics = {"numFiles": len(commit.added), "numOutputRows": rows, "numRemovedFiles": len(commit.removed)}
        if choices.rewrite:
            written = {"numTargetFilesAdded": len(commit.added), "numOutputRows": rows}
            metrics = choices.rewrite["metrics"] | (written if operation == "MERGE" else {"numAddedFiles": len(commit.added)})
            parameters = {}

        return {"operation": operation, OPERATION: operation, "operationParameters": parameters,
                "operationMetrics": {name: str(count) for name, count in metrics.items()},
                **({"userMetadata": choices.user_metadata} if choices.user_metadata else {})}

    def write(self, batches: Iterator[pyarrow.RecordBatch], step: Step) -> None:
        self.run(step, lambda commit: self.prepare(commit, batches))

    def plan(self, step: Step) -> PartWriter | None:
        if self.choices.replace_where is not None or self.context.key:
            return None

        self.planned = self.begin(step)
        commit = self.planned[1]
        return DeltaPart(commit.layout, self.choices.compression) if commit else None

    def commit(self, files: list[Action]) -> None:
        self.finish(*self.planned, lambda commit: self.adopt(commit, files))

    def prepare(self, commit: Transaction, batches: Iterator[pyarrow.RecordBatch]) -> None:
        choices = self.choices
        rules = self.rules(commit.layout)
        if choices.replace_where is None:
            self.adopt(commit, self.stage(commit.layout, map(rules.apply, batches)))
            return

        files = commit.base.files() if commit.base and choices.overwrites else []
        condition = rules.engine.condition(choices.replace_where, commit.layout.schema, "replaceWhere")
        self.replace_where(commit, files, condition, map(rules.apply, batches))
        self.rearrange(commit)

    def adopt(self, commit: Transaction, added: list[Action]) -> None:
        commit.added = added
        if self.choices.overwrites:
            self.overwrite(commit, commit.base.files() if commit.base else [])
        self.rearrange(commit)

    def overwrite(self, commit: Transaction, files: list[DataFile]) -> None:
        commit.removed = files
        commit.overrides_compactions = not commit.changes_data
        commit.scope = bool
        commit.replaces_latest = self.choices.is_stream
        if not (log := commit.base):
            return

        commit.is_exclusive = self.choices.overwrites_schema and commit.layout != Layout.of(log)
        if self.choices.is_dynamic and commit.layout.partition_by:
            written = {partition_of(log.file_of(dict(add))) for add in commit.added}
            commit.removed = [file for file in files if partition_of(file) in written]
            commit.scope = lambda others: not written.isdisjoint(map(partition_of, others))

    def replace_where(self, commit: Transaction, files: list[DataFile], condition: Expression,
                      batches: Iterator[pyarrow.RecordBatch]) -> None:
        def checked(batch: pyarrow.RecordBatch) -> pyarrow.RecordBatch:
            require(condition, batch, "DELTA_REPLACE_WHERE_MISMATCH")
            return batch

        selection = ConditionSelection(commit.layout, condition)
        commit.removed = selection.files(files)
        commit.scope = selection.concerns
        commit.overrides_compactions = selection.selects_partitions and not commit.changes_data
        commit.added = self.stage(commit.layout, map(checked, batches) if self.choices.checks_replace_where else batches)
        if not commit.base or not commit.removed or selection.selects_partitions:
            return

        inserted = staging.read(commit.layout, [commit.base.file_of(dict(add)) for add in commit.added])
        self.record(commit, itertools.chain((("delete", rows) for rows in selection.rows(commit.removed, True)),
                                            (("insert", rows) for rows in inserted)))
        commit.added += self.stage(commit.layout, selection.rows(commit.removed, False))

    def rearrange(self, commit: Transaction) -> None:
        """A commit that only rearranges rows conflicts only with changes of the rows in its own files."""
        if not commit.removed or commit.changes_data:
            return

        missing = [field.name for field in commit.layout.schema
                   if not schemas.find(self.given, field.name) and schemas.GENERATED not in field.metadata]
        if missing:
            raise StoreError(f"[DELTA_DATA_CHANGE_FALSE] A write with dataChange=false would erase the column {missing[0]} of "
                             f"the Delta table {self.location}. Read the table again, with all its columns.", "analysis")

        commit.scope = None

    def record(self, commit: Transaction, changes: Iterable[tuple[str, pyarrow.RecordBatch]]) -> None:
        """Write the change data of a commit that keeps some rows of its removed files."""
        if commit.base and commit.base.is_enabled(CHANGE_FEED) and commit.changes_data and commit.removed:
            batches = (rows.append_column(CHANGE_TYPE, pyarrow.repeat(kind, rows.num_rows)) for kind, rows in changes)
            commit.changes = staging.stage_changes(commit.layout, batches)

    def apply(self, upserts: pyarrow.Table, deletions: pyarrow.Table, step: Step) -> None:
        self.run(step, lambda commit: self.merge(commit, upserts, deletions))

    def merge(self, commit: Transaction, upserts: pyarrow.Table, deletions: pyarrow.Table) -> None:
        merge = KeyedMerge(commit.layout, self.rules(commit.layout), self.context.key, upserts, deletions)
        if commit.base:
            commit.removed = merge.files(commit.base.files(merge.predicate()))

        commit.scope = merge.concerns
        commit.added = self.stage(commit.layout, merge.results(commit.removed))
        self.record(commit, merge.changes(commit.removed))
