"""The local directory in which the library writes new data files."""
from __future__ import annotations

import contextlib
import fcntl
import functools
import os
import re
import shutil
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from _millrace.stores.delta.location import Location

# It is not hidden, so VACUUM also deletes the files that a killed writer leaves in a table.
PREFIX = "millrace-staging-"
# A lock does not reach the other hosts of every shared file system.
ABANDONED_SECONDS = 86_400
SWEEP_SECONDS = 3600


@contextlib.contextmanager
def locked(path: str | Path) -> Iterator[None]:
    descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        yield
    finally:
        os.close(descriptor)


def server_time(directory: str) -> float:
    """The time that a new file gets. A file server has its own clock."""
    with tempfile.TemporaryFile(prefix=".", dir=directory) as probe:
        return os.fstat(probe.fileno()).st_mtime


@functools.lru_cache(maxsize=256)
def remove_abandoned(parent: str, period: int) -> None:
    """Runs once in each period, because a table's directory can be large."""
    for path in Path(parent).glob(PREFIX + "*"):
        with contextlib.suppress(OSError):
            if "=" not in path.name and server_time(parent) - path.lstat().st_mtime > ABANDONED_SECONDS:
                with locked(path):
                    shutil.rmtree(path)


@contextlib.contextmanager
def staging_directory(location: Location) -> Iterator[str]:
    """It is inside a local table, unless the library's writer would panic at a character of the real path."""
    is_inside = location.is_local and not re.search(r"[\[\]|]", os.path.realpath(location.path))
    parent = location.path if is_inside else tempfile.gettempdir()
    os.makedirs(parent, exist_ok=True)
    remove_abandoned(parent, int(time.time() // SWEEP_SECONDS))

    with tempfile.TemporaryDirectory(prefix=PREFIX, dir=parent) as directory, contextlib.ExitStack() as stack:
        with contextlib.suppress(OSError):
            stack.enter_context(locked(directory))
        if is_inside:
            shutil.copymode(parent, directory)

        yield directory
