"""The versions of a table: its snapshots, their files, and the actions of its commits."""
from __future__ import annotations

import contextlib
import dataclasses
import datetime
import json
import os
import re
import urllib.parse
from collections.abc import Iterator
from typing import Any

import pyarrow
import pyarrow.fs

from _millrace.stores.base import warn
from _millrace.stores.delta import checkpoints, schemas
from _millrace.stores.delta.location import Location, commit_path, library
from _millrace.stores.errors import StoreError

EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.timezone.utc)
MILLISECOND = datetime.timedelta(milliseconds=1)
READER_FEATURES = {"columnMapping", "deletionVectors", "timestampNtz", "v2Checkpoint", "vacuumProtocolCheck", "typeWidening",
                   "variantType", "variantType-preview"}
# The library calls every commit of files WRITE. This key of a commit has Spark's name for it.
OPERATION = "millraceOperation"
# An estimate for a file without statistics.
ROW_BYTES = 100
CLEANUP_INTERVAL = 100
CACHED_TABLES = 8
# The library leaves these characters of a path as they are.
UNENCODED = "!$&'()+,/:;=@"
# The library's tables, each with the stamp of its last commit.
cache: dict[Location, tuple[Any, Any]] = {}


@dataclasses.dataclass
class DataFile:
    # Decoded, and usually relative to the table.
    path: str
    size: int
    # The values of the columns that the file does not store.
    constants: dict[str, Any]
    modified: int = 0
    # For a file with a deletion vector, an Arrow array that is true for the remaining rows.
    kept: Any = None
    # The path as the log has it.
    encoded: str = ""
    rows: int | None = None

    @property
    def estimated_rows(self) -> int:
        return self.size // ROW_BYTES if self.rows is None else self.rows

    @property
    def is_removable(self) -> bool:
        """The library re-encodes the path of a removal. If another writer has encoded it differently, the file would stay."""
        return urllib.parse.quote(self.path, safe=UNENCODED) == self.encoded


@contextlib.contextmanager
def reported(location: Location) -> Iterator[None]:
    """Turn the library's errors into ones that name the table."""
    errors = library("exceptions")
    try:
        yield
    except (errors.DeltaError, OSError, pyarrow.ArrowException) as error:
        text = re.sub(r"\x1b\[[0-9;]*m", "", str(error)).strip()
        if "failed validation check" in text or "Invalid data found" in text:
            # The rest is a preview of the rows.
            raise StoreError(f"[DELTA_VIOLATE_CONSTRAINT_WITH_VALUES] The rows violate a constraint of the Delta table {location}"
                             f", or replaceWhere. Nothing was written. {text[:1000]}", "argument") from None
        if isinstance(error, errors.CommitFailedError) and "oncurrent" in text:
            raise StoreError(f"[DELTA_CONCURRENT_WRITE] Another writer has changed the Delta table {location}: {text} Try the "
                             "operation again.") from None
        raise StoreError(f"the operation on the Delta table {location} failed: {text}") from None


@contextlib.contextmanager
def tolerated(task: str, location: Location) -> Iterator[None]:
    """Log the failure of a task that a write does not depend on."""
    try:
        yield
    except (KeyboardInterrupt, SystemExit):
        raise
    # The library reports a panic as a BaseException.
    except BaseException as error:
        warn(f"the {task} of the Delta table {location} failed and will be retried; writing continues: {error}")


def parse_time(text: str, time_zone: str) -> datetime.datetime:
    """A time without an offset is in the session's time zone."""
    try:
        value = datetime.datetime.fromisoformat(re.sub(r"Z$", "+00:00", text.strip()))
    except ValueError:
        raise StoreError(f"{text!r} is not a valid timestamp; write it as 2024-01-31 or 2024-01-31 12:00", "argument") from None
    if offset := re.fullmatch(r"(?:GMT|UTC?)?([+-])(\d\d?):?(\d\d)?", time_zone):
        time_zone = f"{offset[1]}{int(offset[2]):02}:{offset[3] or '00'}"
    return value if value.tzinfo else value.replace(tzinfo=pyarrow.lib.string_to_tzinfo("UTC" if time_zone == "Z" else time_zone))


def partition_value(text: str | None, kind: Any) -> Any:
    """Parse a value of an action. As in the library, a timestamp without an offset is in UTC."""
    if not text:
        return None
    if pyarrow.types.is_timestamp(kind):
        return parse_time(text, "UTC") if kind.tz else datetime.datetime.fromisoformat(text)
    return pyarrow.scalar(text).cast(kind).as_py()


class Log:
    """A table at one version. The latest version is shared in the process, so it advances when the table is opened again."""

    def __init__(self, location: Location, table: Any) -> None:
        self.location, self.table = location, table
        protocol, metadata = table.protocol(), table.metadata()
        self.id, self.properties, self.partition_by = str(metadata.id), metadata.configuration, metadata.partition_columns
        self.schema, self.version = schemas.from_delta(table.schema()), int(table.version())
        self.features = set(protocol.reader_features or [])
        self.mapping = self.properties.get("delta.columnMapping.mode", "none")
        unknown = sorted(self.features - READER_FEATURES) + ["columnMapping by id"] * (self.mapping == "id")
        if unknown:
            raise StoreError.unsupported(f"the feature {unknown[0]} of the Delta table {location}",
                                         "copy the rows to a table without it")

    @staticmethod
    def stamp(location: Location, version: int) -> Any:
        """Differs if the table was deleted and created again."""
        info = location.files().get_file_info(commit_path(version))
        return info.mtime_ns and (info.mtime_ns, info.size)

    @classmethod
    def find(cls, location: Location) -> Log | None:
        """The latest version, or None if there is no table."""
        with reported(location):
            table, stamp = cache.pop(location, (None, None))
            if stamp and stamp == cls.stamp(location, table.version()):
                table.update_incremental()
            elif location.is_local and not os.path.isdir(f"{location}/_delta_log"):
                return None
            else:
                try:
                    table = library().DeltaTable(location.uri, storage_options=location.options)
                except library("exceptions").TableNotFoundError:
                    return None
            log = cls(location, table)
            log.remember()
            return log

    @classmethod
    def open(cls, location: Location, version: int | None = None) -> Log:
        if not (latest := cls.find(location)):
            if location.is_local and not os.path.exists(location.path):
                raise StoreError(f"[PATH_NOT_FOUND] Path does not exist: {location}. It is not a Delta table.", "analysis")
            raise StoreError(f"[DELTA_MISSING_DELTA_TABLE] {location} is not a Delta table. Write it first, or read it with the "
                             "format of its files.", "analysis")
        if version is None or version == latest.version:
            return latest
        with reported(location):
            try:
                if 0 <= version < latest.version:
                    return cls(location, library().DeltaTable(location.uri, version, location.options))
            except library("exceptions").DeltaError:
                if version >= min(latest.times()) + CLEANUP_INTERVAL:
                    raise
            raise StoreError(f"[DELTA_VERSION_NOT_FOUND] Cannot time travel the Delta table {location} to version {version}. "
                             f"Available versions: [{min(latest.times())}, {latest.version}].", "analysis")

    def remember(self) -> None:
        cache[self.location] = self.table, self.stamp(self.location, self.table.version())
        if len(cache) > CACHED_TABLES:
            del cache[next(iter(cache))]

    def hooks(self, cleans_log: bool = True) -> Any:
        """The library would list the whole log after each commit, to delete expired entries. Streams have expiry.py."""
        is_due = cleans_log and self.version % CLEANUP_INTERVAL == 0
        return library().PostCommitHookProperties(create_checkpoint=False, cleanup_expired_logs=None if is_due else False)

    def committed(self) -> None:
        """Call this after a commit by the library."""
        with tolerated("checkpoint", self.location):
            if self.table.version() == self.version:
                self.table.update_incremental()

            self.remember()
            self.checkpoint_if_due(self.table.version())

    def checkpoint_if_due(self, committed: int) -> None:
        with tolerated("checkpoint", self.location):
            if checkpoints.is_due(self.location, self.properties, self.version, committed):
                Log.open(self.location).table.create_checkpoint()

    def transaction_version(self, application: str) -> int | None:
        version: int | None = self.table.transaction_version(application)
        return version

    def is_enabled(self, name: str, default: bool = False) -> bool:
        return str(self.properties.get(name, default)).lower() == "true"

    def files(self) -> list[DataFile]:
        """In an order that is the same in every run."""
        with reported(self.location):
            actions, masks = pyarrow.table(self.table.get_add_actions(False)), self.masks()
        rows = actions.select([name for name in ("path", "size_bytes", "modification_time", "partition", "num_records")
                               if name in actions.column_names]).to_pylist()
        files = [DataFile(urllib.parse.unquote(row["path"]), row["size_bytes"],
                          {name: None if value == "" else value for name, value in (row.get("partition") or {}).items()},
                          row["modification_time"], encoded=row["path"], rows=row.get("num_records")) for row in rows]
        for file in files if masks else []:
            tail = "/" + file.path.rpartition(":")[2].lstrip("/")
            file.kept = next((mask for uri, mask in masks.get(os.path.basename(file.path), []) if uri.endswith(tail)), None)
        if sum(file.kept is not None for file in files) != sum(map(len, masks.values())):
            raise StoreError.unsupported(f"the paths of the files with deletion vectors in {self.location}",
                                         "run REORG TABLE ... APPLY (PURGE) in Spark")
        return sorted(files, key=lambda file: (file.modified, file.path))

    def check_removable(self, files: list[DataFile] | None = None) -> None:
        for file in self.files() if files is None else files:
            if not file.is_removable:
                raise StoreError.unsupported(f"replacing the file {file.path} of the Delta table {self.location}, whose writer "
                                             "has encoded its path in another way", "copy the rows to a new table")

    def masks(self) -> dict[str, list[tuple[str, Any]]]:
        """The deletion vectors and their files, by the files' last names."""
        found: dict[str, list[tuple[str, Any]]] = {}
        if "deletionVectors" in self.features:
            for batch in pyarrow.RecordBatchReader.from_stream(self.table.deletion_vectors()):
                for index, uri in enumerate(map(urllib.parse.unquote, batch["filepath"].to_pylist())):
                    mask = pyarrow.concat_arrays([batch["selection_vector"][index].values])
                    found.setdefault(os.path.basename(uri), []).append((uri, mask))
        return found

    def actions(self, version: int) -> dict[str, list[Any]]:
        """The actions of a commit, by their kind."""
        found: dict[str, list[Any]] = {}
        with reported(self.location):
            try:
                with self.location.files().open_input_file(commit_path(version)) as file:
                    lines = file.read().splitlines()
            except FileNotFoundError:
                raise StoreError(f"[DELTA_MISSING_FILES_UNEXPECTED_VERSION] The log of the Delta table {self.location} no longer "
                                 f"has version {version}. Start later, with a new checkpoint.", "analysis") from None
        for line in filter(bytes.strip, lines):
            for kind, action in json.loads(line).items():
                found.setdefault(kind, []).append(action)
        return found

    def file_of(self, action: dict[str, Any]) -> DataFile:
        """The file of an add, a remove or a cdc action."""
        values = action.get("partitionValues")
        if action.get("deletionVector") or (values is None and self.partition_by):
            cause = "a deletion vector" if action.get("deletionVector") else "no partition values"
            raise StoreError.unsupported(f"reading a commit with {cause} from the Delta table {self.location}",
                                         "set the option skipChangeCommits")
        fields = map(schemas.to_arrow(self.schema).field, self.partition_by) if self.partition_by else []
        return DataFile(urllib.parse.unquote(action["path"]), action.get("size") or 0,
                        {field.name: partition_value((values or {}).get(schemas.physical_name(field)), field.type)
                         for field in fields},
                        encoded=action["path"], rows=json.loads(action.get("stats") or "{}").get("numRecords"))

    def times(self) -> dict[int, datetime.datetime]:
        """As in Spark, the time of a commit is that of its file, and later than that of the commit before it."""
        with reported(self.location):
            infos = self.location.files().get_file_info(pyarrow.fs.FileSelector("_delta_log"))
        found, last = {}, 0
        for info in sorted(infos, key=lambda info: str(info.base_name)):
            if re.fullmatch(r"\d{20}\.json", info.base_name):
                last = max(info.mtime_ns // 1_000_000, last + 1)
                found[int(info.base_name[:20])] = EPOCH + last * MILLISECOND
        return found

    def version_at(self, time: datetime.datetime, allows_later: bool = False) -> int:
        times = self.times()
        first, last = min(times.values()), max(times.values())
        if time < first or (time > last and not allows_later):
            condition = "EARLIER_THAN_COMMIT_RETENTION" if time < first else "GREATER_THAN_COMMIT"
            raise StoreError(f"[DELTA_TIMESTAMP_{condition}] The Delta table {self.location} has no version at {time}. Use a "
                             f"timestamp from {first.astimezone(time.tzinfo)} to {last.astimezone(time.tzinfo)}.", "analysis")
        return max(version for version, committed in times.items() if committed <= time)

    def version_from(self, time: datetime.datetime) -> int:
        """The first version that was committed at this time or later."""
        return min((version for version, committed in self.times().items() if committed >= time), default=self.version + 1)
