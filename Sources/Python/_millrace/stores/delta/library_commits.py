"""Runs an operation that only the library has, and syncs its files before its commit appears."""
from __future__ import annotations

import itertools
import json
from collections.abc import Callable, Iterable
from typing import Any, TypeVar

from _millrace.stores.delta import drafts, durability, staging
from _millrace.stores.delta.layout import Action, Layout
from _millrace.stores.delta.location import Location, commit_path
from _millrace.stores.delta.log import Log, reported
from _millrace.stores.delta.transaction import Transaction, conflict, path_of

Result = TypeVar("Result")


def run(log: Log, operation: Callable[[Any], Result], data_files: Iterable[str] = (), restores: bool = False) -> Result:
    """`operation` gets the library's table, reads at most `data_files`, and makes at most one commit."""
    with reported(log.location):
        if not log.location.is_local:
            return operation(log.table)

        with drafts.draft(log.location, log.version, data_files, has_history=restores) as draft:
            result = operation(draft.table)
            if draft.is_new(commit_path(log.version + 1)):
                publish(log, draft, restores)
            return result


def publish(log: Log, draft: drafts.Draft, restores: bool) -> None:
    content = (draft.directory / commit_path(log.version + 1)).read_bytes()
    actions = list(map(json.loads, filter(bytes.strip, content.splitlines())))
    added: list[Action] = [action["add"] for action in actions if "add" in action]
    removed = {path_of(action["remove"]) for action in actions if "remove" in action}

    # It only creates the commit, and deletes the new files if that fails.
    commit = Transaction(log, Layout.of(log))
    commit.added = [add for add in added if Location.contains(path_of(add)) and draft.is_new(path_of(add))]
    try:
        for path in map(path_of, commit.added):
            staging.move(str(draft.directory / path), log.location, path)
        durability.sync_files(log.location, map(path_of, commit.added))

        if Log.open(log.location).id != log.id:
            raise conflict(log.location, "DELTA_METADATA_CHANGED", "replaced")

        for version in itertools.count(log.version + 1):
            if not Log.stamp(log.location, version) and commit.create(version, content):
                break
            check_winner(log, version, removed, restores)
    finally:
        commit.discard()

    log.checkpoint_if_due(version)


def check_winner(log: Log, version: int, removed: set[str], restores: bool) -> None:
    """Require that the operation is still valid after another writer's commit."""
    actions = log.actions(version)
    if "metaData" in actions or "protocol" in actions:
        raise conflict(log.location, "DELTA_METADATA_CHANGED", "changed the schema or the properties of")
    if restores or not removed.isdisjoint(map(path_of, actions.get("remove", []))):
        raise conflict(log.location, "DELTA_CONCURRENT_WRITE", "changed")
