"""A Delta table as the target of statements."""
from __future__ import annotations

import functools
import json
from collections.abc import Mapping, Sequence
from typing import Any

from pyspark.sql import types

from _millrace.stores.base import Context, Options, Step
from _millrace.stores.delta import running_batch, schemas, staging, writer
from _millrace.stores.delta.layout import Layout
from _millrace.stores.delta.location import Location
from _millrace.stores.delta.log import DataFile, Log, reported
from _millrace.stores.delta.rules import CONSTRAINT, Rules
from _millrace.stores.delta.source import SETTINGS, SNAPSHOT, DeltaStore, default_properties, is_set
from _millrace.stores.delta.transaction import ConflictError, Transaction
from _millrace.stores.engine import Engine
from _millrace.stores.errors import StoreError
from _millrace.stores.pins import Pin
from _millrace.tables import changes, delta_definitions, delta_maintenance
from _millrace.tables.changed_rows import FILE, ROW, Action, ChangedRows, Check, StoredFile
from _millrace.tables.column_changes import ColumnChange

METRICS = {Action.UPDATE: "Updated", Action.DELETE: "Deleted", Action.INSERT: "Inserted"}


def operation_metrics(changed: ChangedRows, operation: str) -> dict[str, int]:
    if operation != "MERGE":
        return {f"num{METRICS[Action[operation]]}Rows": changed.count, "numRemovedFiles": len(changed.files)}

    counts = {f"numTargetRows{name}": changed.counts[action] for action, name in METRICS.items()}
    return {**counts, "numSourceRows": changed.source_rows, "numTargetFilesRemoved": len(changed.files)}


class DeltaTarget:
    """A FileTable."""

    def __init__(self, request: Any, location: str, plan_ids: Sequence[int] = ()) -> None:
        """Columns can refer to the table's rows by the `plan_ids` of the program's DataFrames."""
        self.request = request
        self.plan_ids = plan_ids
        self.location = Location.parse(request.paths.explicit(location), request.settings)
        self.url: str = request.paths.explicit(self.location.path)

    def log(self) -> Log:
        return Log.open(self.location)

    def writable(self) -> Log:
        self.location.check_output()
        return self.log()

    def refresh(self) -> None:
        self.request.spark.catalog.refreshByPath(self.location.path)

    def exists(self) -> bool:
        return Log.find(self.location) is not None

    def schema(self) -> Any:
        return self.log().schema

    def partition_columns(self) -> list[str]:
        return list(self.log().partition_by)

    def properties(self) -> dict[str, str]:
        return dict(self.log().properties)

    def create(self, schema: Any, partition_by: list[str], properties: Mapping[str, str], comment: str | None = None,
               replaces: bool = False) -> None:
        self.location.check_output()
        for field in schema:
            for key in writer.DERIVED.keys() & field.metadata.keys():
                raise StoreError.unsupported(f"the {writer.DERIVED[key]} column {field.name} in a Delta table",
                                             "use a plain column, and compute it in the query")
        schema = schemas.storable(schema, keeps_not_null=True)
        partition_by = writer.partition_columns(schema, partition_by)
        given = {**default_properties(self.request.settings), **properties}
        with reported(self.location):
            delta_definitions.create(Layout(self.location, schema, partition_by, given, description=comment),
                                     Engine.of(self.request.settings), replaces)
        self.refresh()

    def set_properties(self, properties: Mapping[str, str | None]) -> None:
        """None removes a property. A key below delta.constraints is a CHECK constraint, which the existing rows must meet."""
        log = self.writable()
        changed = {key: value for key, value in properties.items() if log.properties.get(key) != value or key == "comment"}
        checks = {key: changed.pop(key) for key in list(changed) if key.startswith(CONSTRAINT)}
        with reported(self.location):
            for key, condition in checks.items():
                delta_definitions.set_constraint(log, key, condition, Engine.of(self.request.settings))
                log = self.log()

            if changed:
                delta_definitions.set_properties(log, changed)

    def add_constraint(self, name: str, condition: str) -> None:
        properties = self.properties()
        if (key := delta_definitions.constraint_key(properties, name)) in properties:
            raise StoreError(f"[DELTA_CONSTRAINT_ALREADY_EXISTS] The constraint {name} already exists, as CHECK "
                             f"({properties[key]}). Drop it first.", "analysis")

        self.set_properties({key: condition})

    def drop_constraint(self, name: str, is_optional: bool) -> None:
        properties = self.properties()
        if (key := delta_definitions.constraint_key(properties, name)) not in properties and not is_optional:
            raise StoreError(f"[DELTA_CONSTRAINT_DOES_NOT_EXIST] The Delta table {self.location} has no constraint {name}. "
                             "SHOW TBLPROPERTIES lists them.", "analysis")

        self.set_properties({key: None})

    def reset_transaction(self) -> None:
        """Follow the setting by which the session's txnVersion applies to one write."""
        if is_set(self.request.settings, "write.txnVersion.autoReset.enabled"):
            self.request.spark.conf.unset(SETTINGS + "write.txnVersion")

    def add_columns(self, added: Any) -> None:
        self.alter_columns([], list(added))

    def alter_columns(self, edits: Sequence[ColumnChange], added: Sequence[types.StructField]) -> None:
        log = self.writable()
        schema = types.StructType(log.schema.fields + (schemas.storable(types.StructType(list(added))).fields if added else []))
        for edit in edits:
            schema = edit.applied(schema)

        layout = Layout.of(log).with_columns(schema, log.partition_by)
        with reported(self.location):
            Transaction(log, layout, {"operation": "ADD COLUMNS" if added else "CHANGE COLUMN"}).commit()
        self.refresh()

    def pin(self) -> Any:
        self.pinned = self.writable()
        return self.pinned.schema

    def pin_text(self) -> str:
        return Pin(self.pinned.id, (self.pinned.version,)).text(self.location.real_path)

    def rows(self, files: list[str] | None = None) -> Any:
        snapshot = {"version": self.pinned.version, "schema": self.pinned.schema.jsonValue(), "files": files,
                    "column": FILE, "row": ROW}
        rows = self.request.spark.read.format("delta").option(SNAPSHOT, json.dumps(snapshot)).load(self.url)
        for plan_id in self.plan_ids:
            rows = rows.select("*")
            rows._plan._root_plan_id = plan_id
        return rows

    def data_files(self, paths: list[str]) -> list[DataFile]:
        wanted = set(paths)
        files = [file for file in self.pinned.files() if file.path in wanted] if wanted else []
        if len(files) < len(wanted):
            raise changes.Conflict(f"[DELTA_METADATA_CHANGED] Another writer has replaced the Delta table {self.location}.")

        return files

    def readable(self, files: list[DataFile]) -> dict[str, StoredFile]:
        return {file.path: StoredFile(file.rows, functools.partial(staging.read, self.pinned, [file], row_column=ROW))
                for file in files}

    def stored(self, files: list[str]) -> dict[str, StoredFile]:
        return self.readable(self.data_files(files))

    def row_check(self, schema: types.StructType) -> Check:
        engine = Engine.of(self.request.settings)
        # A deletion does not depend on whether the table's expressions are supported.
        rules = functools.cache(lambda: Rules(schemas.merged(self.pinned.schema, schema), self.pinned.properties, engine,
                                              self.pinned.partition_by))
        return lambda rows: rules().apply(rows, fills_nulls=True)

    def replace(self, changed: ChangedRows, operation: str) -> None:
        if changed.count:
            try:
                self.commit(changed, operation)
            except ConflictError as error:
                raise changes.Conflict(str(error)) from None

            self.refresh()

        self.reset_transaction()

    def commit(self, changed: ChangedRows, operation: str) -> None:
        options = Options("delta", {"path": self.url, "mergeSchema": "true"})
        batch = {running_batch.SETTING: self.request.batch} if self.request.batch else {}
        destination = f"{self.location} {self.request.settings.get(SETTINGS + 'write.txnAppId')}"
        if destination in self.request.written:
            batch[running_batch.WRITTEN_SETTING] = self.request.written[destination]

        output = DeltaStore(options, Context("delta", self.request.settings | batch)).writer(changed.schema, False)
        output.choices.rewrite = {"table": self.pinned.id, "version": self.pinned.version, "operation": operation,
                                  "metrics": operation_metrics(changed, operation)}

        def prepare(commit: Transaction) -> None:
            commit.removed = self.data_files(changed.files)
            # A change in a file that was skipped can also move a row into the operation's reach.
            commit.scope = bool

            # If only whole files are removed, the change data feed reads those.
            if changed.places:
                files = self.readable(commit.removed)
                commit.added = output.stage(commit.layout, changed.result(files))
                output.record(commit, changed.feed(files))

        output.run(Step(None, 0, 0), prepare)
        if batch and output.choices.transaction:
            self.request.state["written"] = f"{output.choices.transaction[1]} {destination}"

    def optimize(self, where: str | None = None, z_order: Sequence[str] = ()) -> Any:
        return delta_maintenance.optimize(self.request, self.writable(), where, list(z_order))

    def vacuum(self, hours: float | None = None, is_dry_run: bool = False) -> Any:
        return delta_maintenance.vacuum(self.request, self.writable(), hours, is_dry_run)

    def history(self) -> Any:
        return delta_maintenance.history(self.request, self.log())

    def detail(self, name: str | None = None) -> Any:
        return delta_maintenance.detail(self.request, self.log(), name)

    def restore(self, version: int | None = None, timestamp: str | None = None) -> Any:
        result = delta_maintenance.restore(self.request, self.writable(), version, timestamp)
        self.refresh()
        return result
