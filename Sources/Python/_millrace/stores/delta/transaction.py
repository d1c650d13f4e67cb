"""One commit on the basis of a snapshot. It removes only files of that snapshot, or files with the same rows."""
from __future__ import annotations

import dataclasses
import json
import time
import urllib.parse
import uuid
from collections.abc import Callable, Mapping, Sequence

from _millrace.stores.delta import durability, reader, removals
from _millrace.stores.delta.expiry import Expiry
from _millrace.stores.delta.features import check_writable
from _millrace.stores.delta.head import Head
from _millrace.stores.delta.layout import Action, Layout
from _millrace.stores.delta.location import Location
from _millrace.stores.delta.log import CLEANUP_INTERVAL, DataFile, Log, tolerated
from _millrace.stores.errors import StoreError

ATTEMPTS = 100
# The end of the year 9999, in milliseconds.
LAST_TIME = 253_402_300_799_999

# Whether any of these files has rows that an operation would have read or replaced.
Scope = Callable[[list[DataFile]], bool]


class ConflictError(StoreError):
    """Another writer's commit has prevented this one."""


def conflict(location: Location, condition: str, change: str) -> StoreError:
    return ConflictError(f"[{condition}] Another writer has {change} the Delta table {location} after this operation has "
                         "read it. Nothing was written; try the operation again.")


def path_of(action: Action) -> str:
    return urllib.parse.unquote(str(action["path"]))


def partition_of(file: DataFile) -> frozenset[tuple[str, str | None]]:
    return frozenset((name, removals.partition_text(value)) for name, value in file.constants.items())


def is_blind_append(actions: Mapping[str, list[Action]]) -> bool:
    """Whether a commit's rows do not depend on the table. The library does not always record that."""
    info = actions.get("commitInfo", [{}])[0]
    if info.get("isBlindAppend") is not None:
        return bool(info["isBlindAppend"])

    parameters = info.get("operationParameters")
    overwrites = isinstance(parameters, dict) and parameters.get("mode") == "Overwrite"
    return info.get("operation") not in ("MERGE", "RESTORE") and not overwrites and "remove" not in actions


@dataclasses.dataclass
class Transaction:
    """Rows that another writer has only appended count as appended after this commit (Delta's WriteSerializable)."""

    # None creates the table.
    base: Log | None
    layout: Layout
    info: Action = dataclasses.field(default_factory=dict)
    added: list[Action] = dataclasses.field(default_factory=list)
    removed: list[DataFile] = dataclasses.field(default_factory=list)
    # The cdc actions.
    changes: list[Action] = dataclasses.field(default_factory=list)
    changes_data: bool = True
    # None if the commit does not depend on the table's rows.
    scope: Scope | None = None
    # Whether appended rows also conflict, because they may not fit the new layout.
    is_exclusive: bool = False
    # Whether it removes every file of the version before its own, so that no change of rows conflicts.
    replaces_latest: bool = False
    # An application's id and version.
    identifier: tuple[str, int] | None = None
    # Whether delta.setTransactionRetentionDuration applies to it. A stream needs its position however long it is idle.
    identifier_expires: bool = True
    # As in RunningBatch.
    stamps: dict[str, int] = dataclasses.field(default_factory=dict)
    # Streams spread the expiry over their commits instead.
    cleans_log: bool = True
    # Whether a compaction of whole partitions continues after another one has merged some of its files.
    overrides_compactions: bool = False
    # The files of other commits that this one adds again.
    restored: list[Action] = dataclasses.field(default_factory=list)
    # The files that other writers have added since the base.
    arrived: dict[str, Action] = dataclasses.field(default_factory=dict, init=False)
    can_be_committed: bool = dataclasses.field(default=False, init=False)

    def conflict(self, condition: str, change: str) -> StoreError:
        return conflict(self.layout.location, condition, change)

    def check_removals(self, base: Log) -> None:
        if self.changes_data:
            if base.is_enabled("delta.appendOnly"):
                raise StoreError(f"[DELTA_CANNOT_MODIFY_APPEND_ONLY] The Delta table {base.location} only allows appends. Set "
                                 "its property delta.appendOnly to false.", "unsupported")
            return

        added = [base.file_of(dict(action)) for action in self.added]
        if any(file.rows is None for file in added + self.removed):
            return

        before = sum(file.estimated_rows - (0 if file.kept is None else file.kept.false_count) for file in self.removed)
        after = sum(file.estimated_rows for file in added)
        if before != after:
            raise StoreError(f"[DELTA_DATA_CHANGE_FALSE] A write with dataChange=false would replace {before} rows of the Delta "
                             f"table {base.location} with {after}. Nothing was written; write the table's own rows, or remove "
                             "the option.", "argument")

    def override(self, log: Log, gone: set[str], merged: Sequence[Action]) -> bool:
        """Undo a compaction that has mixed files of this one with later appends. Those files are still stored."""
        partitions = {partition_of(file) for file in self.removed if file.path in gone}

        def concerned(actions: Sequence[Action]) -> list[Action]:
            return [action for action in actions if partition_of(log.file_of(dict(action))) in partitions]

        later = [self.arrived[path] for path in gone.difference(file.path for file in self.removed) if path in self.arrived]
        if any(action.get("deletionVector") for action in [*later, *merged]):
            return False

        self.restored += concerned(later)
        self.removed = [file for file in self.removed if file.path not in gone]
        self.removed += [log.file_of(dict(action)) for action in concerned(merged)]
        return True

    def is_in_scope(self, log: Log, actions: Sequence[Action]) -> bool:
        if not actions or not self.scope:
            return False
        if log.partition_by and any(action.get("partitionValues") is None for action in actions):
            return True

        return self.scope([log.file_of({**action, "deletionVector": None}) for action in actions])

    def check_commit(self, log: Log, version: int) -> None:
        actions = log.actions(version)
        inserts = reader.changing(actions, "add")
        deletes = reader.changing(actions, "remove")
        gone = set(map(path_of, actions.get("remove", [])))

        if any(file.path in gone for file in self.removed):
            can_override = self.overrides_compactions and not inserts and not deletes
            if not can_override or not self.override(log, gone, actions.get("add", [])):
                raise self.conflict("DELTA_CONCURRENT_DELETE_DELETE", "rewritten the same files of")

        if self.is_in_scope(log, deletes):
            raise self.conflict("DELTA_CONCURRENT_DELETE_READ", "changed rows of")
        if (inserts and self.is_exclusive) or (not is_blind_append(actions) and self.is_in_scope(log, inserts)):
            raise self.conflict("DELTA_CONCURRENT_APPEND", "added rows to")

        if self.overrides_compactions:
            self.arrived.update((path_of(action), action) for action in actions.get("add", []))

    def content(self, latest: Log | None) -> bytes:
        now = int(time.time() * 1000)
        info = {"timestamp": now, "engineInfo": "Millrace", "txnId": str(uuid.uuid4()), "operationParameters": {},
                "isBlindAppend": not self.removed and not self.scope, **self.info}
        if self.base:
            info["readVersion"] = self.base.version

        commit_time = None
        if self.layout.has_commit_times(self.layout.protocol(latest)):
            commit_time = info["inCommitTimestamp"] = max(now, latest.commit_time() + 1 if latest else 0)

        actions: list[Action] = [{"commitInfo": info}, *self.layout.actions(latest, commit_time)]
        actions += removals.actions(self.base, self.removed, self.changes_data) if self.base else []
        actions += [{"add": {**action, "dataChange": self.changes_data}} for action in self.added + self.restored]
        actions += [{"cdc": action} for action in self.changes]
        versions = [self.identifier, *self.stamps.items()] if self.identifier else []
        updated = now if self.identifier_expires else LAST_TIME
        actions += [{"txn": {"appId": name, "version": version, "lastUpdated": updated}} for name, version in versions]

        return "".join(json.dumps(action, separators=(",", ":")) + "\n" for action in actions).encode()

    def commit(self, head: Head | None = None, is_stored: Callable[[Log | Head], bool] = lambda _: False) -> None:
        """`is_stored` reports whether another writer has committed the same identifier."""
        location = self.layout.location
        try:
            durability.sync_files(location, map(path_of, self.added + self.changes))
            if self.base:
                self.commit_after(self.base, head, is_stored)
            elif Log.find(location) or not self.create(0, self.content(None)):
                raise self.conflict("DELTA_PROTOCOL_CHANGED", "created")
        finally:
            self.discard()

    def discard(self) -> None:
        """Delete the new files if no commit can refer to them. A stream's retries would otherwise fill the disk."""
        if not self.can_be_committed:
            self.layout.location.discard(map(path_of, self.added + self.changes))

    def create(self, version: int, content: bytes) -> bool:
        location = self.layout.location
        self.can_be_committed = True
        try:
            self.can_be_committed = durability.create_commit(location, version, content)
        except OSError:
            # A request to a server can still succeed later.
            self.can_be_committed = not location.is_local or bool(Log.stamp(location, version))
            raise

        return self.can_be_committed

    def commit_after(self, base: Log, head: Head | None, is_stored: Callable[[Log | Head], bool]) -> None:
        if self.removed:
            self.check_removals(base)

        checked = base.version
        for _ in range(ATTEMPTS):
            latest = head.refresh() if head else Log.open(base.location)
            if is_stored(head or latest):
                return

            if latest.id != base.id or latest.version < checked or Layout.of(latest) != Layout.of(base):
                raise self.conflict("DELTA_METADATA_CHANGED", "changed the schema or the properties of")
            check_writable(latest)

            if self.replaces_latest and latest.version > checked:
                self.replace_files_of(latest)
            elif self.removed or self.scope or self.is_exclusive:
                for version in range(checked + 1, latest.version + 1):
                    self.check_commit(latest, version)
            checked = latest.version

            if self.create(checked + 1, self.content(latest)):
                self.maintain_log(latest)
                return

        raise self.conflict("DELTA_CONCURRENT_WRITE", "repeatedly changed")

    def replace_files_of(self, latest: Log) -> None:
        self.base = latest
        self.removed = latest.files()
        if self.removed:
            self.check_removals(latest)

    def maintain_log(self, previous: Log) -> None:
        previous.checkpoint_if_due(previous.version + 1)

        is_due = self.cleans_log and (previous.version + 1) % CLEANUP_INTERVAL == 0
        if is_due and previous.is_enabled("delta.enableExpiredLogCleanup", True):
            with tolerated("log cleanup", previous.location):
                for _ in Expiry(Head(Log.open(previous.location))).steps():
                    pass
