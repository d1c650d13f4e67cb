"""What the built-in stores add to Spark's Python Data Source API.

A store is a DataSource whose readers yield Arrow batches. A reader may also have `prune(names)`; it then yields only those
columns. With `local_paths(partitions)`, other workers read its partitions if they share those files and directories. A batch
reader that takes filters and limits is a FilteredReader. Its writer is a StoreWriter.
"""
from __future__ import annotations

import dataclasses
import difflib
import importlib
import sys
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, NamedTuple

from pyspark.sql.datasource import CaseInsensitiveDict, DataSource

from _millrace import libraries
from _millrace.stores.errors import StoreError, missing_library, require_tested

# The query reads these itself.
QUERY_OPTIONS = ("checkpointlocation", "queryname", "acceptlostbatches")
# The name that `prune` gets for the column of `input_file_name()`.
INPUT_FILE = "__millrace_input_file"
warned: set[str] = set()


def warn(text: str) -> None:
    """Print a warning, once in this process."""
    if text not in warned:
        warned.add(text)
        print(f"millrace: warning: {text}", file=sys.stderr, flush=True)


def require(module: str, extra: str) -> Any:
    """Import a store's library, or name the extra that installs it."""
    try:
        imported = importlib.import_module(module)
    except ModuleNotFoundError as error:
        raise missing_library(error, extra) from None

    if (package := module.partition(".")[0]) in libraries.TESTED:
        # The __version__ of pymysql is that of mysqlclient, which it imitates.
        members = vars(sys.modules[package])
        require_tested(package, members.get("VERSION_STRING") or members["__version__"])
    return imported


class Options(CaseInsensitiveDict):  # type: ignore[misc]
    """Notes which options a store has asked for, so that `review` can report the others."""

    def __init__(self, store: str, values: Mapping[str, str]) -> None:
        super().__init__(values)
        self.store, self.known = store, set(QUERY_OPTIONS)

    def text(self, *names: str, default: str | None = None) -> str | None:
        """The value of the first of these names that is set."""
        self.accept(*names)
        return next((str(self[name]) for name in names if name in self), default)

    def required(self, *names: str, example: str) -> str:
        if value := self.text(*names):
            return value
        raise StoreError(f"the format '{self.store}' requires the option {names[0]}; add for example "
                         f'.option("{names[0]}", "{example}")', "analysis")

    def choice(self, name: str, values: Iterable[str], default: str) -> str:
        """One of the values, whatever its letter case."""
        allowed, given = list(values), self.text(name, default=default) or ""
        if found := [value for value in allowed if value.lower() == given.strip().lower()]:
            return found[0]
        raise self.invalid(name, "one of " + ", ".join(allowed))

    def flag(self, name: str, default: bool = False) -> bool:
        return self.choice(name, ["true", "false"], str(default)) == "true"

    def number(self, name: str, default: int, least: int = 0) -> int:
        given = (self.text(name, default=str(default)) or "").strip()
        if not (given.isascii() and given.removeprefix("-").isdigit()) or int(given) < least:
            raise self.invalid(name, f"an integer of at least {least}")
        return int(given)

    def invalid(self, name: str, expected: str) -> StoreError:
        return StoreError(f"the {self.store} option {name} must be {expected}, not {self.get(name)!r}", "argument")

    def accept(self, *names: str) -> None:
        """Accept options that cannot change a result, such as those that tune Spark's connector."""
        self.known.update(name.lower() for name in names)

    def refuse(self, name: str, advice: str) -> None:
        if name in self:
            raise StoreError.unsupported(f"the {self.store} option {name}", advice)

    def review(self) -> None:
        """Warn of each option that nothing has asked for. Its value can be a password."""
        for name in sorted(set(self) - self.known):
            near = difflib.get_close_matches(name, self.known, 1, 0.8)
            advice = f"; did you mean {near[0]}?" if near else ""
            warn(f"the {self.store} option {name!r} is unknown and has no effect{advice}")


@dataclasses.dataclass
class Context:
    """What a read or a write has besides its options."""

    # The name that the program has used, in lower case.
    format: str
    # Those settings of the session that stores read. DataSourceNames.swift lists them.
    settings: dict[str, str] = dataclasses.field(default_factory=dict)
    predicates: list[str] = dataclasses.field(default_factory=list)
    # The schema that a read declares.
    schema: Any = None
    # For a batch write: append, overwrite, error or ignore. For a stream: append, complete or update.
    mode: str = "append"
    partition_by: list[str] = dataclasses.field(default_factory=list)
    # The primary key of a SQL table. The writer then gets `apply` instead of `write`.
    key: list[str] = dataclasses.field(default_factory=list)
    is_sql: bool = False

    @property
    def time_zone(self) -> str:
        return self.settings.get("spark.sql.session.timeZone", "UTC")


class Step(NamedTuple):
    """Identifies one batch of a stream. Its positions are batch ids in PySpark, and offsets of the outbox in SQL."""

    # Is the same in all runs from one checkpoint. It is None for a batch write, and without a checkpoint.
    stream: str | None
    start: int
    end: int


class PartWriter:
    """Writes data files that no reader finds before they are committed, or documents. It is pickled for other processes."""

    # The path or the URL of the files' directory.
    directory: str = ""

    def open(self, store: Store, schema: Any) -> None:
        """Is called in the writing process, whose store has that worker's secrets."""

    def write(self, batches: Iterator[Any], context: Context) -> dict[str, Any]:
        """Return what the commit needs of each file, by its path or URL."""
        raise NotImplementedError


class StoreWriter:
    """Writes one batch at a time, and can keep its connection between them. After an error, it is closed."""

    def position(self, stream: str) -> int | None:
        """For an exactly-once store: the `end` of the last stored step, if there is one."""
        return None

    def write(self, batches: Iterator[Any], step: Step) -> None:
        """Store the Arrow batches durably, of which there may be none.

        An exactly-once store stores `step.end` in the same transaction, and only if its position is still `step.start`.
        """
        raise NotImplementedError

    def key_columns(self) -> list[str]:
        """One process writes all rows that are equal in these columns, in their order."""
        return []

    def plan(self, step: Step) -> PartWriter | None:
        """Start a write of rows that several processes hold. `commit` follows, or another `plan`, or `write`."""
        return None

    def commit(self, files: list[Any]) -> None:
        """End the planned write with the files of all processes."""
        raise NotImplementedError

    def apply(self, upserts: Any, deletions: Any, step: Step) -> None:
        """The same for two Arrow tables, which have each key of `Context.key` at most once. A deletion has only the key."""
        raise NotImplementedError

    def close(self) -> None:
        pass


class Store(DataSource):  # type: ignore[misc]
    """`writer` and `streamWriter` return a StoreWriter. `writer` returns None if the mode `ignore` skips the write.

    The constructor, `schema` and the methods that return a reader or a writer must ask for all options that apply.
    """

    options: Options

    def __init__(self, options: Options, context: Context) -> None:
        super().__init__(options)
        self.context = context
