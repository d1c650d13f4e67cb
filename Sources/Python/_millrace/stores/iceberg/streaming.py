"""Reads the rows that snapshots append, as a stream.

An offset has a snapshot and the number of its files that were read, which is null after all of them.
"""
from __future__ import annotations

import sys
from collections.abc import Iterator
from typing import Any

from pyspark.sql.datasource import DataSourceStreamReader
from pyspark.sql.streaming.datasource import ReadAllAvailable, ReadMaxFiles

from _millrace.stores.base import Options, warn
from _millrace.stores.errors import StoreError
from _millrace.stores.iceberg import scanning, travel
from _millrace.stores.iceberg.catalogs import Address

Offset = dict[str, Any]


def operations_to_skip(options: Options) -> list[str]:
    """A compaction changes no rows."""
    return ["replace", *(name for name in ("delete", "overwrite") if options.flag(f"streaming-skip-{name}-snapshots"))]


class StreamReader(DataSourceStreamReader):  # type: ignore[misc]
    def __init__(self, address: Address, branch: str, options: Options) -> None:
        self.address, self.branch, self.skipped = address, branch, operations_to_skip(options)
        self.earliest = options.number("stream-from-timestamp", 0, -sys.maxsize)
        self.most_files, self.most_rows = (options.number(f"streaming-max-{name}-per-micro-batch", sys.maxsize, 1)
                                           for name in ("files", "rows"))
        self.has_backlog = False
        table = address.load()
        self.reader = scanning.FileReader(table, table.schema())
        # With availableNow, the sequence number and the time of the last snapshot to read.
        self.last: tuple[int, int] | None = None

    def __getstate__(self) -> dict[str, Any]:
        return {"reader": self.reader}

    def prune(self, names: list[str]) -> None:
        self.reader.prune(names)

    def local_paths(self, partitions: list[Any]) -> set[str]:
        return self.reader.local_paths(partitions)

    def read(self, partition: Any) -> Iterator[Any]:
        return self.reader.read(partition)

    def history(self) -> tuple[Any, list[Any]]:
        """The table, and the branch's snapshots from the oldest on."""
        table = self.address.load()
        # A catalog can hand out new credentials.
        self.reader.files = table.io
        return table, travel.ancestors(table.metadata, travel.head(table.metadata, self.branch))[::-1]

    def initialOffset(self) -> Offset:
        table, line = self.history()
        offset = {"table": str(table.metadata.table_uuid), "snapshot": line[-1].snapshot_id if line else None, "files": None}
        if unread := [snapshot for snapshot in line if snapshot.timestamp_ms >= self.earliest]:
            if unread[0] is line[0] and line[0].parent_snapshot_id is not None:
                warn(f"older snapshots of {self.address.name} have expired, so the stream lacks their rows; spark.read has them")
            offset.update(snapshot=unread[0].snapshot_id, files=0)
        return offset

    def prepareForTriggerAvailableNow(self) -> None:
        self.last = max(((snapshot.sequence_number or 0, snapshot.timestamp_ms) for snapshot in self.history()[1]),
                        default=(0, 0))

    def getDefaultReadLimit(self) -> Any:
        return ReadMaxFiles(self.most_files)

    def unread(self, start: Offset) -> tuple[Any, list[tuple[Any, int]]]:
        """The table, and the snapshots after an offset, each with the number of its files that were read."""
        table, line = self.history()
        ids = [snapshot.snapshot_id for snapshot in line]
        if start["table"] == str(table.metadata.table_uuid):
            if start["snapshot"] in ids:
                first, *later = line[ids.index(start["snapshot"]):]
                return table, ([] if start["files"] is None else [(first, start["files"])]) + [(each, 0) for each in later]
            if start["files"] is None and start["snapshot"] == (line[0].parent_snapshot_id if line else None):
                return table, [(snapshot, 0) for snapshot in line]
        raise StoreError(f"the stream cannot continue after the snapshot {start['snapshot']} of {self.address.name}: the table "
                         "was replaced or rolled back, or unread snapshots have expired; use a new checkpointLocation")

    def is_read(self, snapshot: Any) -> bool:
        return travel.operation(snapshot) not in self.skipped and snapshot.timestamp_ms >= self.earliest

    def latestOffset(self, start: Offset, limit: Any) -> Offset:
        is_limited = not isinstance(limit, ReadAllAvailable) and min(self.most_files, self.most_rows) < sys.maxsize
        table, unread = self.unread(start)
        end, files, rows = start, 0, 0
        self.has_backlog = False
        for snapshot, done in unread:
            if self.last and (snapshot.sequence_number or 0, snapshot.timestamp_ms) > self.last:
                break
            if self.is_read(snapshot) and (operation := travel.operation(snapshot)) != "append":
                if end != start:
                    break
                raise StoreError(f"the snapshot {snapshot.snapshot_id} of {self.address.name} is of the kind {operation}, and a "
                                 "stream reads only appended rows; to ignore such snapshots, set the option "
                                 f"streaming-skip-{operation}-snapshots to true", "analysis")
            entries = scanning.added_entries(table, snapshot) if is_limited and self.is_read(snapshot) else []
            for number in range(done, len(entries)):
                if files >= self.most_files or rows >= self.most_rows:
                    self.has_backlog = True
                    return {**start, "snapshot": snapshot.snapshot_id, "files": number}
                files, rows = files + 1, rows + entries[number].data_file.record_count
            end = {**start, "snapshot": snapshot.snapshot_id, "files": None}
        return end

    def partitions(self, start: Offset, end: Offset) -> list[Any]:
        if start == end:
            return []
        (table, unread), entries = self.unread(start), []
        for snapshot, done in unread:
            is_last = snapshot.snapshot_id == end["snapshot"]
            if travel.operation(snapshot) == "append" and self.is_read(snapshot):
                entries += scanning.added_entries(table, snapshot)[done:end["files"] if is_last else None]
            if is_last:
                return scanning.grouped(scanning.plan(table, entries))
        raise StoreError(f"the snapshot {end['snapshot']} of {self.address.name}, which ends the stream's next batch, was rolled "
                         "back; start over with a new checkpointLocation")
