"""Commits that replace chosen files or set an exact schema, which the library's own writer cannot make.

The library writes the rows as a temporary table inside the table. Its files are then moved, and committed with the removals.
"""
from __future__ import annotations

import contextlib
import dataclasses
import os
import time
import urllib.parse
import uuid
from collections.abc import Callable
from typing import Any

from _millrace.stores.delta import reader, schemas
from _millrace.stores.delta.location import Location, library
from _millrace.stores.delta.log import DataFile, Log
from _millrace.stores.errors import StoreError

CONSTRAINT = "delta.constraints."
# The properties that affect how the library writes files.
FILE_PROPERTIES = (CONSTRAINT, "delta.dataSkipping")
ATTEMPTS = 100


class ConflictError(StoreError):
    """Another writer's commit has prevented this one."""


def create_table(location: Location, schema: Any, partition_by: list[str], properties: dict[str, str], **more: Any) -> Any:
    if any(key.startswith(CONSTRAINT) for key in properties):
        # Writers ignore the constraints of a table with an older protocol.
        properties = {"delta.minWriterVersion": "3", **properties}
    return library().DeltaTable.create(location.uri, schemas.to_delta(schema), partition_by=partition_by,
                                       configuration=properties, storage_options=location.options,
                                       raise_if_key_not_exists=False, **more)


def conflict(log: Log, condition: str, change: str) -> StoreError:
    return ConflictError(f"[{condition}] Another writer has {change} the Delta table {log.location} after this operation has "
                         "read it. Nothing was written; try the operation again.")


def check_conflicts(log: Log, versions: range, removed: set[str], has_read: bool) -> None:
    """Rows that another writer has only appended count as appended after this commit (Delta's WriteSerializable)."""
    for actions in map(log.actions, versions):
        if "metaData" in actions or "protocol" in actions:
            raise conflict(log, "DELTA_METADATA_CHANGED", "changed the schema or the properties of")
        if any(urllib.parse.unquote(action["path"]) in removed for action in actions.get("remove", [])):
            raise conflict(log, "DELTA_CONCURRENT_DELETE_DELETE", "rewritten the same files of")
        if has_read and reader.changing(actions, "remove"):
            raise conflict(log, "DELTA_CONCURRENT_DELETE_READ", "changed rows of")
        info = actions.get("commitInfo", [{}])[0]
        if has_read and reader.changing(actions, "add") and not info.get("isBlindAppend", info.get("operation") != "MERGE"):
            raise conflict(log, "DELTA_CONCURRENT_APPEND", "merged rows into")


def partition_text(value: Any) -> str | None:
    if isinstance(value, bool):
        return str(value).lower()
    if getattr(value, "tzinfo", None):
        return str(value.strftime("%Y-%m-%dT%H:%M:%S.%fZ"))
    return None if value is None else value.decode(errors="replace") if isinstance(value, bytes) else str(value)


def stage(log: Log, schema: Any, write: Callable[[Any], None]) -> list[Any]:
    """Return the add actions for the files that `write` has appended to a table of the library."""
    if log.mapping != "none":
        raise StoreError.unsupported(f"rewriting files or adding columns in the Delta table {log.location}, which has column "
                                     "mapping", "append to it, overwrite it, or copy it to a table without column mapping")
    # VACUUM deletes what a killed writer leaves here, because the name is not hidden.
    name, files = f"staging-{uuid.uuid4().hex}", log.location.files()
    location = log.location.child(name)
    try:
        table = create_table(location, schema, log.partition_by,
                             {key: text for key, text in log.properties.items() if key.startswith(FILE_PROPERTIES)})
        write(table)
        added = Log(location, table).actions(table.version()).get("add", [])
        for action in added:
            action["path"] = path = urllib.parse.unquote(action["path"])
            if location.is_local:
                os.makedirs(os.path.dirname(f"{log.location}/{path}"), exist_ok=True)
            files.move(f"{name}/{path}", path)
    finally:
        with contextlib.suppress(OSError):
            files.delete_dir(name)
    return added


@dataclasses.dataclass
class Replacement:
    """One commit, on the basis of a snapshot."""

    log: Log
    schema: Any
    added: list[Any]
    removed: list[DataFile]
    # Whether the new rows depend on the snapshot's rows.
    has_read: bool = False
    changes_data: bool = True
    # The last version that has no conflict with this commit.
    checked: int = 0
    cleans_log: bool = True

    def check_same_rows(self) -> None:
        """Refuse to rearrange rows if their number would change. Files without statistics cannot be checked."""
        added = list(map(self.log.file_of, self.added))
        if not self.removed or any(file.rows is None or file.kept is not None for file in added + self.removed):
            return

        before = sum(file.estimated_rows for file in self.removed)
        after = sum(file.estimated_rows for file in added)
        if before != after:
            raise StoreError(f"[DELTA_CONCURRENT_WRITE] A write with dataChange=false would replace {before} rows of the Delta "
                             f"table {self.log.location} with {after}. Another writer has changed the table, or the query "
                             "changes rows. Nothing was written; use OPTIMIZE to compact a table.")

    def actions(self) -> list[Any]:
        self.log.check_removable(self.removed)
        if any(file.kept is not None for file in self.removed):
            raise StoreError.unsupported(f"rewriting a file with a deletion vector in the Delta table {self.log.location}",
                                         "overwrite the table with its own rows first")
        if self.removed and self.changes_data and self.log.is_enabled("delta.appendOnly"):
            raise StoreError(f"[DELTA_CANNOT_MODIFY_APPEND_ONLY] The Delta table {self.log.location} only allows appends. Set "
                             "its property delta.appendOnly to false.", "unsupported")
        module, now = library("transaction"), int(time.time() * 1000)
        removals = [module.RemoveAction(file.path, self.changes_data, now, file.size,
                                        {name: partition_text(value) for name, value in file.constants.items()})
                    for file in self.removed]
        return removals + [module.AddAction(add["path"], add["size"], add["partitionValues"], add["modificationTime"],
                                            self.changes_data, add["stats"]) for add in self.added]

    def commit(self, properties: Any, is_stored: Callable[[Log], bool]) -> None:
        """`is_stored` reports whether another writer has committed the same transaction."""
        actions, self.checked = self.actions(), self.log.version
        if self.schema == self.log.schema:
            self.attempt(actions, "append", properties, is_stored)
        elif not self.removed:
            self.attempt(actions, "overwrite", properties, is_stored)
        else:
            # The library cannot change the schema in a commit that removes chosen files.
            self.attempt([], "overwrite", library().CommitProperties(), is_stored)
            self.attempt(actions, "append", properties, is_stored)

    def attempt(self, actions: list[Any], mode: str, properties: Any, is_stored: Callable[[Log], bool]) -> None:
        """Only an overwrite can change the schema. Its filter selects no file."""
        nothing: Any = [(self.log.schema.names[0], "in", [])] if mode == "overwrite" else None
        removed, properties.max_commit_retries = {file.path for file in self.removed}, 0
        for attempt in range(ATTEMPTS):
            latest = Log.open(self.log.location)
            if latest.id != self.log.id:
                raise conflict(latest, "DELTA_METADATA_CHANGED", "replaced")
            if is_stored(latest):
                return
            check_conflicts(latest, range(self.checked + 1, latest.version + 1), removed, self.has_read)
            self.checked = latest.version
            try:
                latest.table.create_write_transaction(actions, mode, schemas.to_delta(self.schema), latest.partition_by, nothing,
                                                      commit_properties=properties,
                                                      post_commithook_properties=latest.hooks(self.cleans_log))
            except library("exceptions").CommitFailedError:
                if attempt == ATTEMPTS - 1 or Log.open(latest.location).version == self.checked:
                    raise
            else:
                self.checked += 1
                return latest.committed()
