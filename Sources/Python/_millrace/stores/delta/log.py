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
from typing import Any, cast

import pyarrow
import pyarrow.fs

from _millrace.stores.base import warn
from _millrace.stores.delta import add_actions, checkpoint_files, checkpoints, retention, schemas, statistics
from _millrace.stores.delta.commit_times import CommitTimes
from _millrace.stores.delta.location import Location, commit_path, library
from _millrace.stores.errors import StoreError
from _millrace.stores.skipping.predicates import ALWAYS, Predicate

READER_FEATURES = {"columnMapping", "deletionVectors", "timestampNtz", "v2Checkpoint", "vacuumProtocolCheck", "typeWidening",
                   "variantType", "variantType-preview"}
# Marks our own commits, with Spark's name for the operation. Version 0.4.0 has stored that name only here.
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
                             f". Nothing was written. {text[:1000]}", "argument") from None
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


def is_from_library(text: str, path: str) -> bool:
    """Older versions of deltalake write UTC without an offset. Unlike Spark, they keep trailing zeros, and escape the space."""
    return bool(re.search(r"\.\d{5}0$", text)) or urllib.parse.quote(text) in path


def partition_value(text: str | None, kind: Any, path: str, time_zone: str) -> Any:
    """Parse a value of the action for a file."""
    if not text:
        return None
    if pyarrow.types.is_timestamp(kind):
        zone = time_zone if kind.tz and not is_from_library(text, path) else "UTC"
        return parse_time(text, zone).astimezone(datetime.timezone.utc).replace(tzinfo=datetime.timezone.utc if kind.tz else None)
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

    def checkpoint_if_due(self, committed: int) -> None:
        with tolerated("checkpoint", self.location):
            if checkpoints.is_due(self.location, self.properties, self.version, committed):
                latest = Log.open(self.location)
                if self.location.is_local or retention.for_library(latest.properties):
                    checkpoint_files.create(self.location, latest.version, latest.properties)
                else:
                    latest.table.create_checkpoint()

    def transaction_version(self, application: str) -> int | None:
        version: int | None = self.table.transaction_version(application)
        return version

    def is_enabled(self, name: str, default: bool = False) -> bool:
        return str(self.properties.get(name, default)).lower() == "true"

    def files(self, predicate: Predicate = ALWAYS) -> list[DataFile]:
        """Those that can have a matching row, in an order that is the same in every run."""
        if self.table.version() > self.version:
            return Log.open(self.location, self.version).files(predicate)

        with reported(self.location):
            batches = pyarrow.table(self.table.get_add_actions(False)).combine_chunks().to_batches()
            masks = self.masks()

            schema = schemas.to_arrow(self.schema)
            files = []
            for actions in map(self.with_local_times, filter(len, batches)):
                can_match = statistics.can_match(actions, schema, predicate)
                files += self.data_files(actions.filter(pyarrow.array(can_match)))

        if masks:
            kept = self.masks_by_path([path for batch in batches for path in batch["path"].to_pylist()], masks)
            for file in files:
                file.kept = kept.get(file.path)

        return sorted(files, key=lambda file: (file.modified, file.path))

    def with_local_times(self, actions: pyarrow.RecordBatch) -> pyarrow.RecordBatch:
        """Correct the partition times without an offset. The library reads them as UTC, and Spark in the session's zone."""
        names = [name for name in self.partition_by if self.schema[name].dataType.typeName() == "timestamp"]
        if not names or self.location.time_zone in ("UTC", "Etc/UTC"):
            return actions

        paths = actions["path"].to_pylist()
        stored = add_actions.latest(self.location, self.table.version(), paths, ["partitionValues"])
        texts = {path: cast("dict[str, str | None]", add.get("partitionValues", {})) for path, add in stored.items()}

        columns = {field.name: actions["partition"].field(field.name) for field in actions["partition"].type}
        for field in map(schemas.to_arrow(self.schema).field, names):
            values = [partition_value(texts[path].get(schemas.physical_name(field)), field.type, urllib.parse.unquote(path),
                                      self.location.time_zone) for path in paths]
            columns[field.name] = pyarrow.array(values, field.type)

        partitions = pyarrow.StructArray.from_arrays(list(columns.values()), list(columns))
        return actions.drop_columns("partition").append_column("partition", partitions)

    def check_times_for_library(self) -> None:
        """The library's compaction would store a partition time without an offset as UTC."""
        for actions in filter(len, pyarrow.table(self.table.get_add_actions(False)).combine_chunks().to_batches()):
            local = self.with_local_times(actions)
            if local is not actions and local["partition"].to_pylist() != actions["partition"].to_pylist():
                raise StoreError.unsupported(f"OPTIMIZE of the Delta table {self.location}, whose partition times have no offset",
                                             "overwrite the table with its own rows first, with the option dataChange=false")

    @staticmethod
    def data_files(actions: pyarrow.RecordBatch) -> list[DataFile]:
        rows = actions.select([name for name in ("path", "size_bytes", "modification_time", "partition", "num_records")
                               if name in actions.column_names]).to_pylist()
        return [DataFile(urllib.parse.unquote(row["path"]), row["size_bytes"],
                         {name: None if value == "" else value for name, value in (row.get("partition") or {}).items()},
                         row["modification_time"], encoded=row["path"], rows=row.get("num_records")) for row in rows]

    def masks_by_path(self, encoded: list[str], masks: dict[str, list[tuple[str, pyarrow.Array]]]) -> dict[str, pyarrow.Array]:
        kept = {path: mask for path in map(urllib.parse.unquote, encoded) for uri, mask in masks.get(os.path.basename(path), [])
                if uri.endswith("/" + path.rpartition(":")[2].lstrip("/"))}
        if len(kept) != sum(map(len, masks.values())):
            raise StoreError.unsupported(f"the paths of the files with deletion vectors in {self.location}",
                                         "run REORG TABLE ... APPLY (PURGE) in Spark")
        return kept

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
        path = urllib.parse.unquote(action["path"])
        return DataFile(path, action.get("size") or 0,
                        {field.name: partition_value((values or {}).get(schemas.physical_name(field)), field.type, path,
                                                     self.location.time_zone) for field in fields},
                        encoded=action["path"], rows=json.loads(action.get("stats") or "{}").get("numRecords"))

    def commit_time(self) -> int:
        """That of this version, in milliseconds."""
        stamp: int | None = self.actions(self.version).get("commitInfo", [{}])[0].get("inCommitTimestamp")
        return stamp or int(self.stamp(self.location, self.version)[0]) // 1_000_000

    def times(self) -> CommitTimes:
        with reported(self.location):
            infos = self.location.files().get_file_info(pyarrow.fs.FileSelector("_delta_log"))

        return CommitTimes(infos, self.properties,
                           lambda version: self.actions(version).get("commitInfo", [{}])[0].get("inCommitTimestamp"))

    def version_at(self, time: datetime.datetime, allows_later: bool = False) -> int:
        times = self.times()
        version = times.last_until(time)
        last = times[max(times)]

        if version is None or (time > last and not allows_later):
            condition = "EARLIER_THAN_COMMIT_RETENTION" if version is None else "GREATER_THAN_COMMIT"
            first = min(times[min(times)], times.get(times.first_stamped, last))
            raise StoreError(f"[DELTA_TIMESTAMP_{condition}] The Delta table {self.location} has no version at {time}. Use a "
                             f"timestamp from {first.astimezone(time.tzinfo)} to {last.astimezone(time.tzinfo)}.", "analysis")
        return version

    def version_from(self, time: datetime.datetime) -> int:
        """The first version that was committed at this time or later."""
        times = self.times()
        version = times.last_until(time)
        if version is None:
            return min(times, default=self.version + 1)

        return version if times[version].timestamp() == time.timestamp() else version + 1
