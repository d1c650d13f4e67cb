"""A table's copy of symbolic links, in which the library writes files that no reader sees yet.

The library does not sync what it writes, so its files must not appear in the table itself.
"""
from __future__ import annotations

import contextlib
import json
import os
import re
import uuid
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any, NamedTuple

import pyarrow.fs

from _millrace.stores.delta import checkpoints
from _millrace.stores.delta.location import Location, commit_path, library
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

    def followed_by(self, action: Mapping[str, object]) -> Draft:
        """The draft after a commit that the table does not get."""
        (self.directory / commit_path(self.table.version() + 1)).write_text(json.dumps(action))
        return Draft(self.directory, library().DeltaTable(Location(str(self.directory)).uri))

    def new_checkpoint_files(self) -> list[str]:
        """Each comes after the files that it refers to."""
        found = [*self.directory.glob(f"{SIDECARS}/*"), *self.directory.glob(f"{LOG}/*.checkpoint.*"),
                 self.directory / checkpoints.HINT]
        return list(filter(self.is_new, (str(file.relative_to(self.directory)) for file in found)))


def names_in(location: Location, directory: str) -> list[str]:
    if location.is_local:
        # This reads no file's attributes.
        return os.listdir(f"{location}/{directory}")

    return [info.base_name for info in location.files().get_file_info(pyarrow.fs.FileSelector(directory))]


def log_files(location: Location, version: int) -> list[str]:
    """Those that a reader of this version needs."""
    names = names_in(location, LOG)
    first = checkpoints.latest(location).version
    if first > version or os.path.basename(checkpoints.path(first)) not in names:
        first = 0

    sidecars = [f"{SIDECARS}/{name}" for name in names_in(location, SIDECARS)] if os.path.basename(SIDECARS) in names else []
    return sidecars + [f"{LOG}/{name}" for name in names if f"{first:020}" <= name[:20] <= f"{version:020}"
                       and re.fullmatch(r"\d{20}\.(json|checkpoint\.[^#]*)", name)]


@contextlib.contextmanager
def draft(location: Location, version: int, data_files: Iterable[str] = ()) -> Iterator[Draft]:
    """The links of a table that is not local lead to downloaded files."""
    with staging_directory(location) as directory:
        for path in {*log_files(location, version), *filter(Location.contains, data_files)}:
            link = Path(directory, path)
            link.parent.mkdir(parents=True, exist_ok=True)
            target = Path(location.path, path) if location.is_local else Path(directory, uuid.uuid4().hex)
            if not location.is_local:
                pyarrow.fs.copy_files(path, str(target), source_filesystem=location.files())

            link.symlink_to(target)

        yield Draft(Path(directory), library().DeltaTable(Location(directory).uri, version))
