"""The files of tables, on this host, in a bucket or in HDFS."""
from __future__ import annotations

import contextlib
import functools
import os
import uuid
from collections.abc import Iterable
from typing import Any

from pyarrow import fs
from pyiceberg.io import FileIO
from pyiceberg.io.pyarrow import PyArrowFile

from _millrace.disk import sync
from _millrace.jobs.output import check_output
from _millrace.stores import locations


def normalized(location: str) -> str:
    """An absolute path or a URL. The spellings of different engines become equal."""
    return "".join(locations.split(location))


def is_local(location: str) -> bool:
    return normalized(location).startswith("/")


def resolved(location: str) -> str:
    return os.path.realpath(normalized(location)) if is_local(location) else normalized(location)


@functools.lru_cache(maxsize=16)
def remote_system(settings: locations.Settings, root: str) -> fs.FileSystem:
    access = settings.access(root)
    if locations.is_hdfs(root):
        from _millrace.stores.hdfs import arrow, client

        return arrow.ArrowFiles(client.connect(access))

    # The AWS SDK can ask the instance for its region while it creates a client. A program's own data sources keep that ability.
    variable = "AWS_EC2_METADATA_DISABLED"
    previous = os.environ.get(variable)
    os.environ[variable] = "true"
    try:
        return fs.S3FileSystem(access_key=access["key"], secret_key=access["secret"], region=access["region"],
                               endpoint_override=access["endpoint"], request_timeout=locations.RELAY_SECONDS)
    finally:
        if previous is None:
            os.environ.pop(variable, None)
        else:
            os.environ[variable] = previous


class TableFiles(FileIO):  # type: ignore[misc]
    """Opens any location with the settings of one table."""

    def __init__(self, settings: locations.Settings) -> None:
        super().__init__({})
        self.settings = settings

    def find(self, location: str) -> tuple[fs.FileSystem, str]:
        root, path = locations.split(location)
        if not root:
            return fs.LocalFileSystem(), path
        return remote_system(self.settings, root), path if locations.is_hdfs(root) else root.partition("//")[2] + path

    def new_input(self, location: str) -> Any:
        system, path = self.find(location)
        return PyArrowFile(location, path, system)

    def new_output(self, location: str) -> Any:
        if is_local(location):
            self.create_directory(os.path.dirname(location))
        return self.new_input(location)

    def delete(self, location: str) -> None:
        system, path = self.find(location)
        with contextlib.suppress(FileNotFoundError):
            system.delete_file(path)

    def discard(self, locations: Iterable[str]) -> None:
        """Remove files that no commit refers to, as far as the store allows."""
        with contextlib.suppress(OSError):
            for location in locations:
                self.delete(location)

    def kind(self, location: str) -> Any:
        system, path = self.find(location)
        return system.get_file_info(path).type

    def exists(self, location: str) -> bool:
        return bool(self.kind(location) == fs.FileType.File)

    def is_directory(self, location: str) -> bool:
        return bool(self.kind(location) == fs.FileType.Directory)

    def names(self, directory: str, are_directories: bool) -> list[str]:
        system, path = self.find(directory)
        if is_local(directory) and not os.path.isdir(path):
            return []
        entries = system.get_file_info(fs.FileSelector(path, allow_not_found=True))
        return sorted(entry.base_name for entry in entries if (entry.type == fs.FileType.Directory) == are_directories)

    def create_directory(self, location: str) -> None:
        if is_local(location):
            check_output(normalized(location))

        system, path = self.find(location)
        if locations.is_hdfs(location):
            system.create_dir(path)
        elif not is_local(location):
            # pyarrow would first read the bucket's metadata, which a role for objects does not permit.
            self.settings.create(location, b"", suffix="/")
        elif not os.path.isdir(path):
            self.create_directory(os.path.dirname(path))
            os.makedirs(path, exist_ok=True)
            sync(os.path.dirname(path))

    def delete_directory(self, location: str) -> None:
        system, path = self.find(location)
        if self.is_directory(location):
            system.delete_dir(path)

    def read(self, location: str) -> bytes:
        with self.new_input(location).open() as file:
            return bytes(file.read())

    def persist(self, locations: Iterable[str]) -> None:
        """Make written files survive a power cut."""
        paths = [normalized(location) for location in locations if is_local(location)]
        for path in [*paths, *set(map(os.path.dirname, paths))]:
            sync(path)

    def publish(self, location: str, content: bytes, replaces: bool = False) -> bool:
        """Write a file atomically. Unless it `replaces`, the result is False if the file exists."""
        if not is_local(location) and not replaces:
            return self.settings.create(location, content)
        if locations.is_hdfs(location):
            system, path = self.find(location)
            return bool(system.cluster.write(path, content, replaces=True))

        temporary = f"{os.path.dirname(location)}/.{uuid.uuid4()}.tmp" if is_local(location) else location
        try:
            with self.new_output(temporary).create(overwrite=True) as file:
                file.write(content)
        except OSError:
            self.discard([temporary] if is_local(location) else [])
            raise

        if is_local(location):
            try:
                sync(temporary)
                (os.replace if replaces else os.link)(temporary, location)
            except FileExistsError:
                return False
            finally:
                self.delete(temporary)
            sync(os.path.dirname(location))
        return True
