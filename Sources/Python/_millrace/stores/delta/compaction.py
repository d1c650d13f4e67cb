"""Merges the small files of a partition that have similar numbers of rows."""
from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

import pyarrow
from pyspark.sql.datasource import InputPartition

from _millrace.stores.delta import reader, staging
from _millrace.stores.delta.head import Action, Head
from _millrace.stores.delta.location import library
from _millrace.stores.delta.log import OPERATION, DataFile, Log

# Ten files of a tier make a file of a higher tier, so a row is rewritten once for each digit of head.SMALL_ROWS at most.
TIER_FILES = 10
# One compaction stops taking files at these limits, unless the commits are so large that it would fall behind.
MAX_FILES = 200
MAX_BYTES = 32 << 20
MAX_ROWS = 2_000_000
CATCH_UP_FACTOR = 4

# Writes rows as files of the table, and returns their add actions.
Stage = Callable[[Log, Iterator[pyarrow.RecordBatch]], list[Action]]


def cost(file: DataFile) -> float:
    """The share of one compaction that the file takes."""
    return max(1 / MAX_FILES, file.size / MAX_BYTES, file.estimated_rows / MAX_ROWS)


def choose(head: Head) -> list[DataFile]:
    budget = max(1, CATCH_UP_FACTOR * sum(map(cost, head.arrived)))
    full = [tier for tier in head.tiers.values() if len(tier) >= TIER_FILES]
    chosen: list[DataFile] = []

    for tier in sorted(full, key=len, reverse=True):
        spent = 0.0
        for file in tier.values():
            chosen.append(file)
            spent += cost(file)
            if spent >= 1:
                break

        budget -= spent
        if budget <= 0:
            break

    return chosen


def read(log: Log, files: list[DataFile]) -> Iterator[pyarrow.RecordBatch]:
    source = reader.FileReader(log.location, log.schema)
    source.prune(log.schema.names)
    batches = source.read(InputPartition(files))

    # The library's writer calls this on a thread of its runtime, where its S3 file system panics.
    with ThreadPoolExecutor(1) as thread:
        while (batch := thread.submit(lambda: next(batches, None)).result()) is not None:
            yield batch.remove_column(0)


def compact(head: Head, files: list[DataFile], stage: Stage) -> None:
    """Make at most one commit, which removes only the files that it has read."""
    log = head.log
    added = stage(log, read(log, files))
    info = {OPERATION: "OPTIMIZE", "isBlindAppend": False, "operationParameters": {"auto": "true"},
            "operationMetrics": {"numAddedFiles": str(len(added)), "numRemovedFiles": str(len(files))}}
    replacement = staging.Replacement(log, log.schema, added, files, changes_data=False, cleans_log=False)
    replacement.check_same_rows()

    try:
        if head.can_commit:
            head.commit(added, files, {**info, "operation": "OPTIMIZE"})
        else:
            replacement.commit(library().CommitProperties(info), lambda _: False)
    except staging.ConflictError:
        # In an object store, the conflicting commit can be this one, after a lost response. Its files must stay.
        for add in added if head.can_commit else []:
            with contextlib.suppress(OSError):
                log.location.files().delete_file(add["path"])
