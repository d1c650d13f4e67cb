"""VACUUM: deletes the files that no version within the retention time has."""
from __future__ import annotations

import concurrent.futures
import contextlib

from _millrace.stores.delta.layout import Layout
from _millrace.stores.delta.log import Log
from _millrace.stores.delta.staging_directory import server_time
from _millrace.stores.delta.transaction import Transaction

CONCURRENT_REQUESTS = 16


def find(log: Log, hours: int) -> list[str]:
    paths: list[str] = log.table.vacuum(hours, dry_run=True, enforce_retention_duration=False, full=True)
    if not log.location.is_local:
        return paths

    # The library compares the times of files with this host's clock, so it can list those of a running writer.
    cutoff = server_time(log.location.path) - hours * 3600
    infos = log.location.files().get_file_info(paths)
    return [paths[index] for index, info in enumerate(infos) if info.is_file and info.mtime_ns / 1e9 <= cutoff]


def delete(log: Log, paths: list[str]) -> None:
    def record(operation: str, metric: str) -> None:
        latest = Log.open(log.location)
        Transaction(latest, Layout.of(latest), {"operation": operation, "operationMetrics": {metric: str(len(paths))}}).commit()

    def delete_file(path: str) -> None:
        with contextlib.suppress(FileNotFoundError):
            log.location.files().delete_file(path)

    record("VACUUM START", "numFilesToDelete")
    with concurrent.futures.ThreadPoolExecutor(CONCURRENT_REQUESTS) as pool:
        list(pool.map(delete_file, paths))
    record("VACUUM END", "numDeletedFiles")
