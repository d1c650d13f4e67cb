"""RESTORE: a commit that gives a table the files and the definition of an earlier version."""
from __future__ import annotations

import dataclasses

from _millrace.stores.delta import add_actions, removals
from _millrace.stores.delta.layout import Layout
from _millrace.stores.delta.log import DataFile, Log
from _millrace.stores.delta.transaction import Transaction
from _millrace.stores.errors import StoreError


def identified_files(log: Log) -> dict[tuple[str, str], DataFile]:
    """A file with another deletion vector counts as another file."""
    files = log.files()
    vectors = removals.deletion_vectors(log, files)
    return {(file.path, str(vectors.get(file.encoded))): file for file in files}


def restore(log: Log, earlier: Log, timestamp: str | None) -> dict[str, int]:
    """Return Spark's metrics."""
    before = identified_files(log)
    after = identified_files(earlier)
    removed = [file for key, file in before.items() if key not in after]
    restored = [file for key, file in after.items() if key not in before]

    for info in log.location.files().get_file_info([file.path for file in restored if log.location.contains(file.path)]):
        if not info.is_file:
            raise StoreError(f"[DELTA_RESTORE_MISSING_DATA_FILE] The Delta table {log.location} no longer has the file "
                             f"{info.base_name} of version {earlier.version}, as after a VACUUM. Restore a later version.")

    metrics = {"tableSizeAfterRestore": sum(file.size for file in after.values()), "numOfFilesAfterRestore": len(after),
               "numRemovedFiles": len(removed), "numRestoredFiles": len(restored),
               "removedFilesSize": sum(file.size for file in removed), "restoredFilesSize": sum(file.size for file in restored)}
    if earlier.version == log.version:
        return metrics

    layout = dataclasses.replace(Layout.of(earlier), description=earlier.table.metadata().description).continuing(log)
    if layout.description == (log.table.metadata().description or ""):
        layout = dataclasses.replace(layout, description=None)

    info = {"operation": "RESTORE", "operationParameters": {"version": str(earlier.version), "timestamp": timestamp},
            "operationMetrics": {name: str(count) for name, count in metrics.items()}}
    actions = add_actions.latest(log.location, earlier.version, [file.encoded for file in restored])
    Transaction(log, layout, info, removed=removed, restored=list(actions.values()), scope=bool, is_exclusive=True).commit()
    return metrics
