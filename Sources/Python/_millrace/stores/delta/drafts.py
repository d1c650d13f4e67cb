"""A local table's copy of symbolic links, in which the library writes files that no reader sees yet.

The library does not sync what it writes, so its files must not appear in the table itself.
"""
from __future__ import annotations

import contextlib
import os
import re
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

from _millrace.stores.delta import checkpoints
from _millrace.stores.delta.location import Location, library
from _millrace.stores.delta.staging_directory import staging_directory

LOG = "_delta_log"
SIDECARS = f"{LOG}/_sidecars"


class Draft(NamedTuple):
    directory: Path
    # The library's table.
    table: Any

    def is_new(self, path: str) -> bool:
        """Whether the library has written the file."""
        file = self.directory / path
        return not file.is_symlink() and file.is_file()

    def new_checkpoint_files(self) -> list[str]:
        """Each comes after the files that it refers to."""
        found = [*self.directory.glob(f"{SIDECARS}/*"), *self.directory.glob(f"{LOG}/*.checkpoint.*"),
                 self.directory / LOG / "_last_checkpoint"]
        return list(filter(self.is_new, (str(file.relative_to(self.directory)) for file in found)))


def log_files(location: Location, version: int, has_history: bool) -> list[str]:
    """Those that a reader of this version needs, or of all versions up to it."""
    first = 0 if has_history else checkpoints.latest(location).version
    if first > version or not os.path.exists(f"{location}/{checkpoints.path(first)}"):
        first = 0

    names = [name for name in os.listdir(f"{location}/{LOG}") if f"{first:020}" <= name[:20] <= f"{version:020}"]
    sidecars = [f"{SIDECARS}/{file.name}" for file in Path(location.path, SIDECARS).glob("*")]
    return [f"{LOG}/{name}" for name in names if re.fullmatch(r"\d{20}\.(json|checkpoint\.[^#]*)", name)] + sidecars


@contextlib.contextmanager
def draft(location: Location, version: int, data_files: Iterable[str] = (), has_history: bool = False) -> Iterator[Draft]:
    """Each file has its own link, because VACUUM would delete the table's files through a link to a directory."""
    with staging_directory(location) as directory:
        for path in {*log_files(location, version, has_history), *filter(Location.contains, data_files)}:
            link = Path(directory, path)
            link.parent.mkdir(parents=True, exist_ok=True)
            link.symlink_to(Path(location.path, path))

        yield Draft(Path(directory), library().DeltaTable(Location(directory).uri, version))
