"""Runs a rearrangement of files that only the library has, and commits its result as a Transaction."""
from __future__ import annotations

import json
from collections.abc import Callable, Iterable
from typing import Any, TypeVar

from _millrace.stores.delta import drafts, staging
from _millrace.stores.delta.features import Protocol
from _millrace.stores.delta.layout import Layout
from _millrace.stores.delta.location import commit_path
from _millrace.stores.delta.log import Log, reported
from _millrace.stores.delta.transaction import Transaction, path_of

Result = TypeVar("Result")
# The library refuses to write with these features, which do not affect new data files.
HIDDEN_FEATURES = {"typeWidening", "inCommitTimestamp"}


def run(log: Log, operation: Callable[[Any], Result], data_files: Iterable[str] = ()) -> Result:
    """`operation` gets the library's table, reads at most `data_files`, and makes at most one commit."""
    protocol = Protocol.of(log)
    shown = protocol._replace(features=protocol.features - HIDDEN_FEATURES)

    with reported(log.location):
        if not log.location.is_local and shown == protocol:
            result = operation(log.table)
            log.checkpoint_if_due(log.table.version())
            return result

        with drafts.draft(log.location, log.version, data_files) as draft:
            if shown != protocol:
                draft = draft.followed_by(shown.action())

            version = draft.table.version() + 1
            result = operation(draft.table)
            if draft.is_new(commit_path(version)):
                publish(log, draft, version)
            return result


def publish(log: Log, draft: drafts.Draft, version: int) -> None:
    content = (draft.directory / commit_path(version)).read_bytes()
    actions = list(map(json.loads, filter(bytes.strip, content.splitlines())))
    removed = {path_of(action["remove"]) for action in actions if "remove" in action}
    info = next(action["commitInfo"] for action in actions if "commitInfo" in action)

    commit = Transaction(log, Layout.of(log), {name: info[name] for name in info if name.startswith("operation")},
                         removed=[file for file in log.files() if file.path in removed], changes_data=False)
    commit.added = [{name: value for name, value in action["add"].items() if value is not None}
                    for action in actions if "add" in action]
    try:
        for path in map(path_of, commit.added):
            staging.move(str(draft.directory / path), log.location, path)
    except Exception:
        commit.discard()
        raise

    commit.commit()
