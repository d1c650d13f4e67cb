"""The catalog in a warehouse directory.

    .millrace-catalog/DATABASE.json           a database
    .millrace-catalog/DATABASE/TABLE.json     a table or a view
    .millrace-catalog/DATABASE/TABLE.partial  the table's directory is being created or deleted
    .millrace-catalog/.locks/                 files for flock
    DATABASE.db/TABLE/, TABLE/                the files of a managed table; the second form is for `default`

An entry is replaced by a rename, so readers take no lock.
"""
from __future__ import annotations

import contextlib
import dataclasses
import fcntl
import json
import os
import re
import shutil
import uuid
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from _millrace.disk import sync
from _millrace.jobs.output import check_output
from _millrace.migrations import views
from _millrace.stores.errors import StoreError
from _millrace.tables import names
from _millrace.tables.names import SESSION_CATALOG, VALID, Name

VERSION = 1
SETTING = "spark.sql.warehouse.dir"


@dataclasses.dataclass
class Table:
    """A table, a view, or a path that a statement uses as a table."""

    name: Name
    # In lower case; "view" for a view.
    format: str
    # An absolute path or a URL. For a table of an Iceberg catalog, its name.
    location: str | None = None
    # "managed", "external", "view", "path", or "catalog" for a table of an Iceberg catalog.
    kind: str = "external"
    # The JSON of a StructType. Delta and Iceberg tables store their own schema, partitioning and properties.
    schema: dict[str, Any] | None = None
    partition_by: list[str] = dataclasses.field(default_factory=list)
    options: dict[str, str] = dataclasses.field(default_factory=dict)
    properties: dict[str, str] = dataclasses.field(default_factory=dict)
    comment: str | None = None
    # A view's text with complete table names, and the names of that query's columns.
    query: str | None = None
    query_columns: list[str] = dataclasses.field(default_factory=list)


@dataclasses.dataclass
class Database:
    # None for the default place in the warehouse.
    location: str | None = None
    comment: str = ""
    properties: dict[str, str] = dataclasses.field(default_factory=dict)


def is_remote(location: str) -> bool:
    return bool(re.match(r"(?!file:)[a-z][a-z0-9+]*:/", location, re.IGNORECASE))


def absolute(location: str, base: str = ".") -> str:
    if is_remote(location):
        return location.rstrip("/")
    path = re.sub(r"^file:(//(?=/))?", "", location, flags=re.IGNORECASE)
    return f"{base}/{path}" if is_remote(base) and not os.path.isabs(path) else os.path.abspath(os.path.join(base, path))


def remove_directory(path: str) -> None:
    """A symbolic link is removed, but not its target."""
    if os.path.islink(path):
        os.unlink(path)
    elif os.path.exists(path):
        shutil.rmtree(path)


class Warehouse:
    def __init__(self, request: Any) -> None:
        self.root = absolute(request.settings.get(SETTING) or "spark-warehouse")
        self.directory = Path(self.root, ".millrace-catalog")

    def read(self, *parts: str) -> dict[str, Any] | None:
        if is_remote(self.root) or not all(map(VALID.fullmatch, parts)):
            return None
        path = self.directory / f"{'/'.join(parts)}.json"
        try:
            entry = json.loads(path.read_bytes())
            version = entry.pop("version")
        except (FileNotFoundError, NotADirectoryError):
            return None
        except (ValueError, KeyError, TypeError, AttributeError):
            raise StoreError(f"the catalog entry {path} is damaged; restore it, or delete it and create the table or the "
                             "database again with its LOCATION") from None
        if version != VERSION:
            raise StoreError(f"the catalog entry {path} has the format version {version}, but this release reads only "
                             f"{VERSION}; upgrade Millrace")
        return dict(entry)

    def write(self, entry: dict[str, Any] | None, *parts: str) -> None:
        """Replace or remove an entry. The caller holds its lock."""
        path = self.directory / f"{'/'.join(parts)}.json"
        if entry is None:
            path.unlink(missing_ok=True)
        else:
            path.parent.mkdir(exist_ok=True)
            staged = path.with_name(f".{uuid.uuid4().hex}")
            with staged.open("w", encoding="ascii") as file:
                json.dump({"version": VERSION, **entry}, file, indent=1)
                file.flush()
                os.fsync(file.fileno())
            staged.replace(path)
        sync(path.parent)

    def listed(self, *parts: str) -> list[str]:
        stored = [] if is_remote(self.root) else [path.stem for path in self.directory.joinpath(*parts).glob("*.json")]
        return sorted(filter(VALID.fullmatch, stored))

    @contextlib.contextmanager
    def flock(self, name: str, mode: int) -> Iterator[None]:
        with contextlib.ExitStack() as stack:
            try:
                (self.directory / ".locks").mkdir(parents=True, exist_ok=True)
                fcntl.flock(stack.enter_context((self.directory / ".locks" / name[:250]).open("a+")), mode)
            except OSError as error:
                raise StoreError(f"cannot change the warehouse {self.root}: {error}; set {SETTING} to a directory that "
                                 "this user can write") from None
            yield

    @contextlib.contextmanager
    def lock(self, name: Name, *others: Name) -> Iterator[None]:
        """Wait until no other process changes these tables, or this database. Every change starts here."""
        if is_remote(self.root):
            raise StoreError.unsupported(f"the warehouse {self.root}, because a catalog requires file locks",
                                         f"set {SETTING} to a directory, and give each table a LOCATION in a bucket")
        check_output(self.root, f"set {SETTING} to an absolute path that all workers have mounted")
        locked = sorted({name, *others})
        for part in [part for each in locked for part in (each.database, each.table or "default")]:
            if not VALID.fullmatch(part):
                raise names.error("INVALID_SCHEMA_OR_RELATION_NAME", f"{names.quote(part)} is not a valid name for a table or "
                                  "a schema. Use up to 200 ASCII letters, digits and underscores.")
        with contextlib.ExitStack() as stack:
            for database in sorted({each.database for each in locked}):
                stack.enter_context(self.flock(database, fcntl.LOCK_SH if name.table else fcntl.LOCK_EX))
            for each in locked if name.table else ():
                self.required_database(each)
                stack.enter_context(self.flock(f"{each.database}.{each.table}", fcntl.LOCK_EX))
            yield

    def databases(self) -> list[str]:
        return sorted({"default", *self.listed()})

    def database(self, name: str) -> Database | None:
        if entry := self.read(name):
            return Database(**entry)
        return Database(comment="default database") if name == "default" else None

    def required_database(self, name: Name) -> Database:
        if found := self.database(name.database):
            return found
        raise names.missing_database(name)

    def database_location(self, name: Name) -> str:
        default = self.root if name.database == "default" else f"{self.root}/{name.database}.db"
        return self.required_database(name).location or default

    def managed_location(self, name: Name) -> str:
        return f"{self.database_location(name)}/{name.table}"

    def table(self, name: Name) -> Table | None:
        if not (entry := self.read(name.database, name.table)):
            return None
        table = Table(name, **entry)
        if table.query and (query := views.migrated(table.query)) != table.query:
            table.query = query
            self.store_migrated(table, entry)

        # No entry can direct DROP TABLE to another directory.
        if table.kind == "managed":
            table.location = self.managed_location(name)
        return table

    def store_migrated(self, table: Table, entry: dict[str, Any]) -> None:
        """A reader does not wait for a lock, and the warehouse may be read-only. A later read then stores the entry."""
        database, name = table.name.database, table.name.table
        with (contextlib.suppress(StoreError, OSError), self.flock(database, fcntl.LOCK_SH | fcntl.LOCK_NB),
              self.flock(f"{database}.{name}", fcntl.LOCK_EX | fcntl.LOCK_NB)):
            if self.read(database, name) == entry:
                self.save(table)

    def tables(self, database: str) -> list[Table]:
        found = [self.table(Name(SESSION_CATALOG, (database,), name)) for name in self.listed(database)]
        return [table for table in found if table]

    def save(self, table: Table) -> None:
        entry = {key: value for key, value in vars(table).items() if value and key != "name"}
        if table.kind == "managed":
            del entry["location"]
        self.write(entry, table.name.database, table.name.table)

    def marker(self, name: Name) -> Path:
        return self.directory / name.database / f"{name.table}.partial"

    @contextlib.contextmanager
    def owning(self, name: Name) -> Iterator[None]:
        """Delete a managed table's directory at the end, unless it has an entry. After a kill, `vacant_location` does that."""
        self.marker(name).parent.mkdir(exist_ok=True)
        self.marker(name).touch()
        try:
            yield
        finally:
            if not self.table(name):
                remove_directory(self.managed_location(name))
            self.marker(name).unlink()

    def vacant_location(self, name: Name) -> str:
        """The directory for a new managed table."""
        location = self.managed_location(name)
        if is_remote(location):
            raise StoreError.unsupported(f"a managed table at {location}", "give the table a LOCATION, or the option path")
        if self.marker(name).exists():
            remove_directory(location)
            self.marker(name).unlink()
        elif os.path.isfile(location) or os.path.isdir(location) and os.listdir(location):
            raise names.error("LOCATION_ALREADY_EXISTS", f"Cannot name the managed table as {name}, as its location {location} "
                              "already exists. Remove it, or keep its files with CREATE TABLE ... USING ... LOCATION.", "runtime")
        return location

    def remove(self, table: Table) -> None:
        with self.owning(table.name) if table.kind == "managed" else contextlib.nullcontext():
            self.write(None, table.name.database, table.name.table)
