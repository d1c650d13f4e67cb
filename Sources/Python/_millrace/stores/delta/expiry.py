"""Deletes the versions that both retention times of a table have passed, with the files that streams replaced in them.

The generators yield after each few requests, so that the caller can spread the work over several commits.
"""
from __future__ import annotations

import contextlib
import time
import urllib.parse
from collections.abc import Generator, Iterator

import pyarrow.parquet

from _millrace.stores.delta import checkpoints, retention
from _millrace.stores.delta.head import Head
from _millrace.stores.delta.location import Location, commit_path
from _millrace.stores.delta.log import OPERATION, Log

# The files that other operations have replaced are left to VACUUM.
OWN_OPERATIONS = ("OPTIMIZE", "STREAMING UPDATE")
# A round ends at the first checkpoint after this many versions, which bounds its memory.
ROUND_VERSIONS = 10_000
CHECKPOINT_BATCH_ROWS = 4096


def oldest_version(log: Log) -> int:
    low = 0
    high = log.version

    while low < high:
        middle = (low + high) // 2
        if Log.stamp(log.location, middle):
            high = middle
        else:
            low = middle + 1

    return low


class Expiry:
    """One round. The log is deleted last and from its start, so the next round completes an interrupted one."""

    def __init__(self, head: Head) -> None:
        self.head = head
        self.log = head.log
        self.files = head.location.files()

        seconds = max(retention.seconds(self.log.properties, name) for name in retention.DEFAULTS)
        self.cutoff = time.time() - seconds
        # The times of files come from the server's clock, which the commit before this round has read.
        self.file_cutoff = self.files.get_file_info(commit_path(self.log.version)).mtime_ns / 1e9 - seconds

    @property
    def is_valid(self) -> bool:
        return self.head.log.id == self.log.id and self.head.log.properties == self.log.properties

    def expired_versions(self) -> Generator[None, None, range]:
        """The versions before a checkpoint that has itself expired. All later versions stay readable."""
        first = oldest_version(self.log)
        end = first

        for version in range(first, checkpoints.latest(self.log.location).version + 1):
            commit = self.files.get_file_info(commit_path(version))
            if not commit.is_file or commit.mtime_ns / 1e9 > self.file_cutoff or end - first >= ROUND_VERSIONS:
                break

            if self.files.get_file_info(checkpoints.path(version)).size:
                end = version
            yield

        return range(first, end)

    def replaced_files(self, version: int) -> set[str]:
        actions = self.log.actions(version)
        if actions.get("commitInfo", [{}])[0].get(OPERATION) not in OWN_OPERATIONS:
            return set()

        return {urllib.parse.unquote(action["path"]) for kind in ("remove", "cdc") for action in actions.get(kind, [])}

    def recent_removals(self) -> Iterator[list[str]]:
        """RESTORE can add a replaced file again. Its retention then starts with its next removal."""
        version = checkpoints.latest(self.log.location).version

        with self.files.open_input_file(checkpoints.path(version)) as source:
            parquet = pyarrow.parquet.ParquetFile(source, pre_buffer=False, buffer_size=1 << 20)
            for batch in parquet.iter_batches(CHECKPOINT_BATCH_ROWS, columns=["remove.path", "remove.deletionTimestamp"]):
                removals = batch["remove"].drop_null().to_pylist()
                yield [removal["path"] for removal in removals if (removal["deletionTimestamp"] or 0) / 1000 > self.cutoff]

        while version < self.head.log.version:
            version += 1
            yield [removal["path"] for removal in self.log.actions(version).get("remove", [])]

    def delete(self, path: str) -> None:
        with contextlib.suppress(FileNotFoundError):
            self.files.delete_file(path)

    def run(self) -> Iterator[None]:
        versions = yield from self.expired_versions()

        replaced: set[str] = set()
        for version in versions:
            # Another writer of the table can be expiring the same versions.
            if Log.stamp(self.log.location, version):
                replaced |= self.replaced_files(version)
            yield

        for paths in self.recent_removals() if replaced else []:
            replaced.difference_update(map(urllib.parse.unquote, paths))
            yield

        for path in replaced.difference(self.head.files):
            if Location.contains(path) and path not in self.head.files:
                self.delete(path)
            yield

        for version in versions:
            self.delete(checkpoints.path(version))
            self.delete(f"_delta_log/{version:020}.crc")
            self.delete(commit_path(version))
            yield

    def steps(self) -> Iterator[None]:
        """Ends early if the table is replaced, or its retention times can have changed."""
        for _ in self.run():
            yield
            if not self.is_valid:
                return
