"""The latest version of a table that a stream writes, which is kept up to date without listing the log.

In a directory, the library lists the whole log for each refresh and each commit, so their time grows with the table's age.
"""
from __future__ import annotations

import collections
import copy
import json
import os
import time
import urllib.parse
import uuid
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from _millrace.stores.delta import checkpoints, staging
from _millrace.stores.delta.location import Location, commit_path
from _millrace.stores.delta.log import UNENCODED, DataFile, Log

# These features require nothing of an append or a compaction that the staging table does not do.
PLAIN_FEATURES = {"appendOnly", "invariants", "checkConstraints", "changeDataFeed", "generatedColumns", "columnMapping",
                  "timestampNtz", "deletionVectors", "v2Checkpoint", "vacuumProtocolCheck", "variantType", "variantType-preview"}
LAST_WRITER_VERSION = 7
SMALL_BYTES = 8 << 20
SMALL_ROWS = 1_000_000

Action = Mapping[str, object]
# The values of a partition, and the number of digits of a row count.
Tier = tuple[tuple[object, ...], int]


def sync(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def create_atomically(path: Path, text: str) -> bool:
    """Return false if the file exists. As in the library, a hard link decides between concurrent writers."""
    temporary = path.with_name(f".{uuid.uuid4().hex}.tmp")
    try:
        temporary.write_text(text)
        sync(temporary)
        os.link(temporary, path)
    except FileExistsError:
        return False
    finally:
        temporary.unlink(missing_ok=True)

    sync(path.parent)
    return True


def unsupported_features(log: Log) -> list[str]:
    protocol = log.table.protocol()
    features = sorted(set(protocol.writer_features or []) - PLAIN_FEATURES)

    if log.mapping != "none":
        features.append("columnMapping")
    if protocol.min_writer_version > LAST_WRITER_VERSION:
        features.append(f"minWriterVersion {protocol.min_writer_version}")

    return features


class Head:
    def __init__(self, log: Log) -> None:
        self.location: Location = log.location
        # The files that commits have added since the last maintenance.
        self.arrived: list[DataFile] = []
        self.load(log)

    def load(self, log: Log) -> None:
        files = log.files()

        # Its version and its metadata are current. Its library table can be behind.
        self.log = log
        self.unsupported = unsupported_features(log)
        self.transactions: dict[str, int | None] = {}
        self.files: dict[str, DataFile] = {}
        # The files that a compaction can merge.
        self.tiers: dict[Tier, dict[str, DataFile]] = collections.defaultdict(dict)

        for file in files:
            self.add(file)

        self.stamp = Log.stamp(self.location, log.version)

    @property
    def can_commit(self) -> bool:
        return self.location.is_local and not self.unsupported

    def tier(self, file: DataFile) -> Tier:
        return tuple(map(file.constants.get, self.log.partition_by)), len(str(file.estimated_rows))

    def add(self, file: DataFile) -> None:
        self.remove(file.path)
        self.files[file.path] = file

        is_small = file.size < SMALL_BYTES and file.estimated_rows < SMALL_ROWS
        if is_small and file.kept is None and file.is_removable and Location.contains(file.path):
            self.tiers[self.tier(file)][file.path] = file

    def remove(self, path: str) -> None:
        if file := self.files.pop(path, None):
            tier = self.tier(file)
            self.tiers[tier].pop(path, None)

            if not self.tiers[tier]:
                del self.tiers[tier]

    def transaction_version(self, application: str) -> int | None:
        if application not in self.transactions:
            self.transactions[application] = Log.open(self.location).transaction_version(application)

        return self.transactions[application]

    def follow(self) -> bool:
        """Apply the new commits. Return false if the table must be loaded again."""
        if not self.stamp or self.stamp != Log.stamp(self.location, self.log.version):
            return False

        while stamp := Log.stamp(self.location, self.log.version + 1):
            actions = self.log.actions(self.log.version + 1)
            added = actions.get("add", [])
            if "metaData" in actions or "protocol" in actions or any(add.get("deletionVector") for add in added):
                return False

            for removal in actions.get("remove", []):
                self.remove(urllib.parse.unquote(removal["path"]))

            for file in map(self.log.file_of, added):
                self.add(file)
                self.arrived.append(file)

            for transaction in actions.get("txn", []):
                if transaction["appId"] in self.transactions:
                    self.transactions[transaction["appId"]] = transaction["version"]

            self.log = copy.copy(self.log)
            self.log.version += 1
            self.stamp = stamp

        # Before a checkpoint, a missing commit can be one that has expired.
        return checkpoints.latest(self.location).version <= self.log.version

    def refresh(self) -> None:
        if not self.follow():
            self.load(Log.open(self.location))

    def check_unchanged(self, base: Log, removed: Sequence[DataFile]) -> None:
        metadata = ("id", "schema", "partition_by", "properties")
        if self.unsupported or any(getattr(base, name) != getattr(self.log, name) for name in metadata):
            raise staging.conflict(base, "DELTA_METADATA_CHANGED", "changed the schema or the properties of")

        if any(file.path not in self.files or self.files[file.path].kept is not None for file in removed):
            raise staging.conflict(base, "DELTA_CONCURRENT_DELETE_DELETE", "rewritten the same files of")

    def commit(self, added: Sequence[Action], removed: Sequence[DataFile], info: Action,
               transaction: tuple[str, int] | None = None, is_stored: Callable[[Head], bool] = lambda _: False) -> None:
        """Append staged files, or replace `removed` with files of the same rows. Requires `can_commit`."""
        base = self.log
        root = Path(self.location.path)
        text = commit_text(added, removed, {**info, "readVersion": base.version}, transaction)

        paths = [Path(str(add["path"])) for add in added]
        for path in {*paths, *(parent for file in paths for parent in file.parents)}:
            sync(root / path)

        for _ in range(staging.ATTEMPTS):
            self.refresh()
            if is_stored(self):
                return

            self.check_unchanged(base, removed)

            version = self.log.version + 1
            if create_atomically(root / commit_path(version), text):
                self.log.checkpoint_if_due(version)
                return

        raise staging.conflict(base, "DELTA_CONCURRENT_WRITE", "repeatedly changed")


def commit_text(added: Sequence[Action], removed: Sequence[DataFile], info: Action, transaction: tuple[str, int] | None) -> str:
    now = int(time.time() * 1000)
    actions: list[Action] = [{"commitInfo": {"timestamp": now, "engineInfo": "Millrace", "isBlindAppend": not removed, **info}}]

    for file in removed:
        values = {name: staging.partition_text(value) for name, value in file.constants.items()}
        actions.append({"remove": {"path": file.encoded, "dataChange": False, "deletionTimestamp": now,
                                   "extendedFileMetadata": True, "partitionValues": values, "size": file.size}})

    for add in added:
        fields = {name: value for name, value in add.items() if value is not None}
        path = urllib.parse.quote(str(add["path"]), safe=UNENCODED)
        actions.append({"add": {**fields, "path": path, "dataChange": not removed}})

    if transaction:
        actions.append({"txn": {"appId": transaction[0], "version": transaction[1]}})

    return "".join(json.dumps(action, separators=(",", ":")) + "\n" for action in actions)
