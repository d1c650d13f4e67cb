"""Creates commit files atomically, and makes the commits of a table in a directory survive a power cut."""
from __future__ import annotations

import contextlib
import os
import shutil
import uuid
from collections.abc import Iterable, Iterator
from pathlib import Path

from _millrace.disk import sync
from _millrace.stores.delta.location import Location, commit_path


def sync_files(location: Location, paths: Iterable[str]) -> None:
    """Sync files of the table, and the directories that list them."""
    files = list(map(Path, paths)) if location.is_local else []
    for path in {*files, *(parent for file in files for parent in file.parents)}:
        sync(location.path / path)


def publish(source: Path, location: Location, name: str) -> None:
    """Move a file into the log. In a local table, it is synced before it appears."""
    if not location.is_local:
        location.upload(str(source), name)
        return

    path = Path(location.path, name)
    path.parent.mkdir(exist_ok=True)
    with temporary_beside(path) as temporary:
        shutil.move(source, temporary)
        sync(temporary)
        os.replace(temporary, path)

    sync(path.parent)


@contextlib.contextmanager
def temporary_beside(path: Path) -> Iterator[Path]:
    temporary = path.with_name(f".{uuid.uuid4().hex}.tmp")
    try:
        yield temporary
    finally:
        temporary.unlink(missing_ok=True)


def create_log_directory(directory: Path) -> None:
    directory.mkdir(parents=True, exist_ok=True)

    for parent in directory.parents:
        # No entry of ours can be in a directory that we cannot write.
        if not os.access(parent, os.R_OK | os.W_OK):
            return

        sync(parent)
        if parent.is_mount():
            return


def link_new_file(path: Path, content: bytes) -> bool:
    """As in the library, a hard link decides between concurrent writers."""
    with temporary_beside(path) as temporary:
        temporary.write_bytes(content)
        sync(temporary)
        try:
            os.link(temporary, path)
        except FileExistsError:
            return False

    sync(path.parent)
    return True


def create_commit(location: Location, version: int, content: bytes) -> bool:
    """Return false if another writer has taken the version. The content must be unique."""
    if location.is_local:
        path = Path(location.path, commit_path(version))
        if version == 0:
            create_log_directory(path.parent)
        return link_new_file(path, content)

    if location.create(commit_path(version), content):
        return True

    # After a lost response, the existing file is this one.
    with location.files().open_input_file(commit_path(version)) as file:
        return bool(file.read() == content)
