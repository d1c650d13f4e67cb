"""The `hadoop` catalog, with the protocol of FileCatalog.swift: creating metadata/vN.metadata.json commits version N."""
from __future__ import annotations

import contextlib
import gzip
import re
from collections.abc import Mapping, Sequence
from typing import Any

from pyiceberg.exceptions import ValidationError
from pyiceberg.table import Table
from pyiceberg.table.metadata import TableMetadataUtil, new_table_metadata
from pyiceberg.table.sorting import UNSORTED_SORT_ORDER
from pyiceberg.table.update import update_table_metadata

from _millrace.stores.base import warn
from _millrace.stores.errors import StoreError
from _millrace.stores.iceberg.files import TableFiles, resolved

DELETES_VERSIONS, KEPT_VERSIONS = "write.metadata.delete-after-commit.enabled", "write.metadata.previous-versions-max"


def parse(files: TableFiles, path: str, content: bytes) -> Any:
    try:
        metadata = TableMetadataUtil.parse_raw((gzip.decompress(content) if content[:2] == b"\x1f\x8b" else content).decode())
    except (ValidationError, ValueError) as error:
        raise StoreError(f"{path} is not valid Iceberg metadata ({str(error)[:300]}); restore the file") from None
    return Table(("default", "table"), metadata, path, files, None)


class MetadataFile:
    """One version of a table of any catalog, which can only be read."""

    def __init__(self, files: TableFiles, path: str) -> None:
        self.files, self.path = files, path

    def exists(self) -> bool:
        return self.files.exists(self.path)

    def load(self) -> Any:
        return parse(self.files, self.path, self.files.read(self.path)) if self.exists() else None


class HadoopTable:
    """A table in a directory."""

    def __init__(self, files: TableFiles, location: str) -> None:
        self.files, self.location, self.hint = files, location, f"{location}/metadata/version-hint.text"
        self.is_store_checked = False
        # A stream loads the table for each trigger.
        self.parsed: tuple[bytes, Any] = (b"", None)

    def path(self, version: int) -> str:
        return f"{self.location}/metadata/v{version}.metadata.json"

    def metadata_names(self) -> list[str]:
        return [name for name in self.files.names(f"{self.location}/metadata", False) if name.endswith(".metadata.json")]

    def exists(self) -> bool:
        return self.files.exists(self.hint) or bool(self.metadata_names())

    def version(self) -> int:
        """The hint can be stale or missing, or change while it is read."""
        version = 0
        with contextlib.suppress(OSError, ValueError):
            version = int(self.files.read(self.hint))
        if version <= 0 or not self.files.exists(self.path(version)):
            matches = [re.fullmatch(r"v([1-9][0-9]*)\.metadata\.json", name) for name in self.metadata_names()]
            if not all(matches):
                raise StoreError(f"{self.location} has a table of another catalog, or compressed metadata; use its REST "
                                 "catalog, or read it by the path of its current metadata file", "analysis")
            version = max((int(match[1]) for match in matches if match), default=0)
        while version and self.files.exists(self.path(version + 1)):
            version += 1
        return version

    def load(self) -> Any:
        if not (version := self.version()):
            return None
        if (content := self.files.read(self.path(version))) != self.parsed[0]:
            table = parse(self.files, self.path(version), content)
            if resolved(table.location()) != resolved(self.location):
                raise StoreError(f"the Iceberg table in {self.location} was copied or moved from {table.location()}, and still "
                                 "refers to the files there; move it back", "analysis")
            self.parsed = (content, table)
        return self.parsed[1]

    def create(self, schema: Any, spec: Any, properties: Mapping[str, str]) -> bool:
        """False if the table exists."""
        given = {DELETES_VERSIONS: "true", KEPT_VERSIONS: "20", **properties}
        if resolved(given.pop("location", self.location)) != resolved(self.location):
            raise StoreError(f"a table of a hadoop catalog cannot have another location than {self.location}; remove LOCATION",
                             "analysis")
        content = new_table_metadata(schema, spec, UNSORTED_SORT_ORDER, self.location, given).model_dump_json().encode()
        if self.version() or not self.add_version(1, content):
            return False
        self.files.publish(self.hint, b"1", replaces=True)
        return True

    def commit(self, base: Any, requirements: Sequence[Any], updates: Sequence[Any]) -> bool:
        """False if another commit came first. After an error, the outcome is unknown."""
        version = int(base.metadata_location.rpartition("/v")[2].split(".")[0])
        metadata = update_table_metadata(base.metadata, tuple(updates), metadata_location=self.path(version))
        # Readers refuse a history that goes backwards.
        metadata = metadata.model_copy(update={"last_updated_ms": max(metadata.last_updated_ms, base.metadata.last_updated_ms)})
        if not self.files.exists(self.path(version)) or not self.add_version(version + 1, metadata.model_dump_json().encode()):
            return False
        # Versions are removed in ascending order. If the base is gone, the name may have been free only because that version
        # was removed too.
        if not self.files.exists(self.path(version)):
            raise StoreError("other writers changed the Iceberg table many times during a commit")
        self.files.publish(self.hint, str(version + 1).encode(), replaces=True)
        if base.properties.get(DELETES_VERSIONS) == "true":
            try:
                self.remove_versions(version + 1 - max(int(base.properties.get(KEPT_VERSIONS, 100)), 1), base)
            except (OSError, ValueError) as error:
                warn(f"cannot remove old metadata files of {self.location}: {error}")
        return True

    def add_version(self, version: int, content: bytes) -> bool:
        probe = f"{self.location}/metadata/_millrace-probe"
        self.is_store_checked = self.is_store_checked or not all(self.files.publish(probe, b"\n") for _ in range(2))
        if not self.is_store_checked:
            raise StoreError(f"the store of {self.location} ignores conditional writes, so commits could overwrite each other; "
                             "use a REST catalog", "unsupported")
        return self.files.publish(self.path(version), content) or self.files.read(self.path(version)) == content

    def remove_versions(self, end: int, base: Any) -> None:
        first = end
        while first > 1 and self.files.exists(self.path(first - 1)):
            first -= 1
        # Iceberg keeps the files that the log no longer has. Removing only later ones would leave a gap, into which a stale
        # writer could commit.
        is_logged = any(entry.metadata_file.endswith(f"/v{first}.metadata.json") for entry in base.metadata.metadata_log)
        is_from_sink = {KEPT_VERSIONS, "millrace.history.max-snapshots"} <= set(base.properties)
        for version in range(first, end) if is_logged or is_from_sink else ():
            self.files.delete(self.path(version))

    def drop(self, purge: bool) -> None:
        """Other files in the directory stay. So do the data files with gc.enabled=false, which other tables may use."""
        keeps_data = False
        with contextlib.suppress(StoreError):
            keeps_data = (table := self.load()) and table.properties.get("gc.enabled", "").lower() == "false"
        for name in ["metadata"] if keeps_data else ["metadata", "data"]:
            self.files.delete_directory(f"{self.location}/{name}")
        if not self.files.names(self.location, True) and not self.files.names(self.location, False):
            self.files.delete_directory(self.location)


class HadoopCatalog:
    """Tables are in WAREHOUSE/NAMESPACE/TABLE. As in the streaming sink, the directory of a nested namespace is `a.b`."""

    def __init__(self, files: TableFiles, warehouse: str) -> None:
        self.files, self.warehouse = files, warehouse

    def directory(self, *names: str) -> str:
        if invalid := [name for name in names if name in ("", ".", "..") or "/" in name or "\0" in name]:
            raise StoreError(f"{invalid[0]!r} is not a valid name in a hadoop catalog, because it must name a directory",
                             "analysis")
        return "/".join([self.warehouse, *names])

    def table(self, namespace: Sequence[str], name: str) -> HadoopTable:
        return HadoopTable(self.files, self.directory(".".join(namespace), name))

    def tables(self, namespace: Sequence[str]) -> list[str]:
        return [name for name in self.files.names(self.directory(".".join(namespace)), True)
                if self.table(namespace, name).exists()]

    def namespaces(self, parent: Sequence[str]) -> list[tuple[str, ...]]:
        found = [tuple(name.split(".")) for name in self.files.names(self.warehouse, True) if not name.startswith(".")]
        return sorted({name[:len(parent) + 1] for name in found if name[:len(parent)] == tuple(parent) and name[len(parent):]})

    def namespace_properties(self, namespace: Sequence[str]) -> dict[str, str] | None:
        directory = self.directory(".".join(namespace))
        return {"location": directory} if self.files.is_directory(directory) or self.namespaces(namespace) else None

    def create_namespace(self, namespace: Sequence[str], properties: Mapping[str, str]) -> None:
        if properties:
            raise StoreError("a namespace of a hadoop catalog cannot have a comment, a location or properties", "unsupported")
        self.files.create_directory(self.directory(".".join(namespace)))

    def drop_namespace(self, namespace: Sequence[str]) -> None:
        directory = self.directory(".".join(namespace))
        if others := self.files.names(directory, True) + self.files.names(directory, False):
            raise StoreError(f"[SCHEMA_NOT_EMPTY] Cannot drop the namespace, because {directory} still has {others[0]}. Remove "
                             "it first.", "analysis")
        self.files.delete_directory(directory)

    def rename(self, old: Sequence[str], new: Sequence[str]) -> None:
        raise StoreError("a table of a hadoop catalog cannot be renamed; copy it with CREATE TABLE ... AS SELECT", "unsupported")
