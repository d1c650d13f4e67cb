"""The directory or the URL of a table, and access to its files."""
from __future__ import annotations

import contextlib
import dataclasses
import functools
import os
import re
import shutil
import sys
import urllib.parse
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

import pyarrow.fs

from _millrace.jobs.output import check_output
from _millrace.stores import locations
from _millrace.stores.base import require
from _millrace.stores.errors import StoreError

OLDEST_PYTHON = (3, 11)
S3_PREFIX = locations.S3_PREFIX
# The library's option for each part of a resolved bucket. With keys and a region, it does not search for any.
BUCKET_OPTIONS = {"key": "AWS_ACCESS_KEY_ID", "secret": "AWS_SECRET_ACCESS_KEY", "region": "AWS_REGION",
                  "endpoint": "AWS_ENDPOINT_URL"}


def library(module: str = "") -> Any:
    if sys.version_info[:2] < OLDEST_PYTHON:
        raise StoreError(f"Delta Lake requires Python 3.11 or later, as its library deltalake does, but {sys.executable} is "
                         f"Python {sys.version_info[0]}.{sys.version_info[1]}; install the extra 'delta' in a newer one",
                         "analysis")

    return require(f"deltalake.{module}".rstrip("."), "delta")


def commit_path(version: int) -> str:
    return f"_delta_log/{version:020}.json"


@dataclasses.dataclass(frozen=True)
class Location:
    """Where a table is, and the settings that give access to it."""

    # An absolute path, or a URL that starts with s3://, gs:// or hdfs://.
    path: str
    settings: locations.Settings = dataclasses.field(default_factory=locations.Settings)
    # That of the times in partition values.
    time_zone: str = "UTC"

    @classmethod
    def parse(cls, text: str, settings: Mapping[str, str]) -> Location:
        own = locations.Settings().adding(session=settings)
        path = own.qualified(text)
        # The library reads this variable, so the server's requests must follow it too.
        if path.startswith("s3:") and (endpoint := os.environ.get("AWS_ENDPOINT_URL")):
            own = own.adding(offered={"s3.endpoint": endpoint})

        return cls(path, locations.Settings() if path.startswith("/") else own, settings.get("spark.sql.session.timeZone", "UTC"))

    def __post_init__(self) -> None:
        # The library would decode an escape and use another directory.
        if found := re.search(r"%[0-9A-Fa-f]{2}", self.path):
            raise StoreError.unsupported(f"{found[0]} in the path of the Delta table {found.string}", "rename the directory")

        # In HDFS, it would write to a directory whose name has the escapes of the URL.
        if locations.is_hdfs(self.path) and (found := re.search(r"[^\w.~:/=-]", self.path, re.ASCII)):
            raise StoreError.unsupported(f"{found[0]!r} in the path of the Delta table {self.path}",
                                         "in HDFS, use only ASCII letters, digits and _.~=-")

    def __str__(self) -> str:
        return self.path

    def __repr__(self) -> str:
        return repr(self.path)

    @property
    def is_local(self) -> bool:
        return self.path.startswith("/")

    @property
    def real_path(self) -> str:
        return os.path.realpath(self.path) if self.is_local else self.path

    @property
    def uri(self) -> str:
        """The library reaches Cloud Storage with its client for S3."""
        return Path(self.path).as_uri() if self.is_local else urllib.parse.quote(re.sub("^gs:", "s3:", self.path), safe=":/=")

    @property
    def options(self) -> dict[str, str] | None:
        if self.is_local:
            return None

        access = self.settings.access(self.path)
        if locations.is_hdfs(self.path):
            return {key: value for key, value in access.items() if key != "root"}

        return {"AWS_EC2_METADATA_DISABLED": "true", "AWS_CONDITIONAL_PUT": "etag", "AWS_ALLOW_HTTP": "true",
                "timeout": f"{locations.RELAY_SECONDS}s", **{option: access[part] for part, option in BUCKET_OPTIONS.items()}}

    @staticmethod
    def contains(path: str) -> bool:
        """Whether a path of the log is inside its table. A shallow clone has the paths of another table."""
        return not path.startswith("/") and ":/" not in path and ".." not in path.split("/")

    def child(self, name: str) -> Location:
        return dataclasses.replace(self, path=f"{self.path}/{name}")

    def create(self, path: str, content: bytes) -> bool:
        """Create a file of a table that is not local, atomically. Return false if it exists."""
        return self.settings.create(f"{self.path}/{path}", content)

    def upload(self, source: str, path: str) -> None:
        """Copy a local file into a table that is not local."""
        # The library's stream takes only bytes, and pyarrow's wrapper would pass it buffers. Because this
        # attribute is private, pyproject.toml allows only the tested minor version.
        output = remote_files(self).handler._handler.open_output_stream(path, None)
        with open(source, "rb") as file:
            shutil.copyfileobj(file, output)
        output.close()

    def discard(self, paths: Iterable[str]) -> None:
        """Delete files that no commit refers to, as far as the store allows."""
        with contextlib.suppress(OSError, library("exceptions").DeltaError):
            for path in paths:
                with contextlib.suppress(FileNotFoundError):
                    self.files().delete_file(path)

    def check_output(self, is_stream: bool = False) -> None:
        if self.is_local:
            check_output(self.path, is_stream=is_stream)

    def files(self) -> Any:
        """A pyarrow file system whose paths are relative to the table."""
        if self.is_local:
            return pyarrow.fs.SubTreeFileSystem(self.path, pyarrow.fs.LocalFileSystem())
        return remote_files(self)


@functools.lru_cache(maxsize=16)
def remote_files(location: Location) -> pyarrow.fs.FileSystem:
    """Each has its own connections."""
    return pyarrow.fs.PyFileSystem(library("fs").DeltaStorageHandler(location.uri, location.options))
