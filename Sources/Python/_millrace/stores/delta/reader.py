"""Reads the files of a snapshot, or those of the change data feed."""
from __future__ import annotations

import itertools
import urllib.parse
from collections.abc import Callable, Iterator
from typing import Any

import numpy
import pyarrow
import pyarrow.parquet
from pyspark.sql import types
from pyspark.sql.datasource import InputPartition

from _millrace.stores import locations
from _millrace.stores.base import INPUT_FILE
from _millrace.stores.batches import BATCH_ROWS
from _millrace.stores.delta import schemas
from _millrace.stores.delta.location import Location
from _millrace.stores.delta.log import DataFile, Log, reported
from _millrace.stores.errors import StoreError
from _millrace.stores.skipping import predicates
from _millrace.stores.skipping.predicates import Bounds, Path, Predicate
from _millrace.stores.skipping.reader import SkippingReader, file_url

PARTITION_BYTES = 16 << 20
# Opening a file counts as this many bytes.
OPEN_BYTES = 64 << 10
NARROW_ROW_BYTES = 100
NARROW_BATCH_ROWS = 32_768
CHANGE_TYPE, COMMIT_VERSION, COMMIT_TIME = "_change_type", "_commit_version", "_commit_timestamp"
CHANGE_FIELDS = [types.StructField(CHANGE_TYPE, types.StringType()), types.StructField(COMMIT_VERSION, types.LongType()),
                 types.StructField(COMMIT_TIME, types.TimestampType())]
CHANGE_FEED = "delta.enableChangeDataFeed"


def grouped(files: list[DataFile]) -> list[Any]:
    groups: list[list[DataFile]] = []
    size = PARTITION_BYTES
    for file in files:
        if size >= PARTITION_BYTES:
            groups.append([])
            size = 0
        groups[-1].append(file)
        size += file.size + OPEN_BYTES
    return [InputPartition(group) for group in groups]


def batch_rows(metadata: pyarrow.parquet.FileMetaData) -> int:
    """Each batch has a fixed cost, so narrow rows get longer ones."""
    size = sum(metadata.row_group(group).total_byte_size for group in range(metadata.num_row_groups))
    is_narrow = size <= NARROW_ROW_BYTES * metadata.num_rows
    return max(1, min(int(metadata.num_rows), NARROW_BATCH_ROWS if is_narrow else BATCH_ROWS))


def changing(actions: dict[str, list[Any]], kind: str) -> list[Any]:
    """Without the actions that only rearrange rows."""
    return [action for action in actions.get(kind, []) if action.get("dataChange", True)]


def as_changes(files: list[DataFile], change: str | None, version: int, time: Any) -> list[DataFile]:
    for file in files:
        file.constants.update({COMMIT_VERSION: version, COMMIT_TIME: time, **({CHANGE_TYPE: change} if change else {})})
    return files


def changed_files(log: Log, version: int, actions: dict[str, list[Any]], time: Any) -> list[DataFile]:
    """The change data of a commit. Without files of its own, whole files were inserted or deleted."""
    if any(str(each["configuration"].get(CHANGE_FEED)).lower() != "true" for each in actions.get("metaData", [])):
        raise missing_changes(log, version)
    if "cdc" in actions:
        return as_changes(list(map(log.file_of, actions["cdc"])), None, version, time)
    return [file for kind, change in (("remove", "delete"), ("add", "insert"))
            for file in as_changes(list(map(log.file_of, changing(actions, kind))), change, version, time)]


def missing_changes(log: Log, version: int) -> StoreError:
    return StoreError(f"[DELTA_MISSING_CHANGE_DATA] The Delta table {log.location} has not recorded its changes at version "
                      f"{version}. Set the table property {CHANGE_FEED} to true, and start from that version.", "analysis")


def in_partitions(log: Log, files: list[DataFile], predicate: Predicate) -> list[DataFile]:
    """The files of the change data feed that can match. They have no statistics."""
    schema = schemas.to_arrow(log.schema)

    def bounds_of(path: Path) -> Bounds | None:
        if path[0] not in log.partition_by:
            return None
        return Bounds.exact(pyarrow.array([file.constants[path[0]] for file in files], schema.field(path[0]).type))

    return list(itertools.compress(files, predicates.within_bounds(predicate, len(files), bounds_of)))


class FileReader:
    """Is pickled for the tasks, so it holds no object of the library."""

    # The name of a column for each row's position in its file.
    row_column: str | None = None

    def __init__(self, location: Location, schema: Any, row_column: str | None = None) -> None:
        self.location = location
        self.row_column = row_column
        self.fields = [*schemas.to_arrow(schema), pyarrow.field(INPUT_FILE, pyarrow.string())]
        if row_column and row_column not in schema.names:
            self.fields.append(pyarrow.field(row_column, pyarrow.int64()))

    def prune(self, names: list[str]) -> None:
        self.names = names

    def local_paths(self, partitions: list[InputPartition]) -> set[str]:
        if not self.location.is_local:
            return set()

        cloned = {file.path for each in partitions for file in each.value if file.path.startswith(("/", "file:/"))}
        return {self.location.path, *(locations.split(path)[1] for path in cloned)}

    def open(self, files: Any, path: str) -> Any:
        """A shallow clone refers to the files of another table."""
        try:
            if path.startswith(("/", "file:/")) and self.location.is_local:
                return pyarrow.OSFile(locations.split(path)[1])
            if urllib.parse.urlsplit(path).netloc:
                raise StoreError.unsupported(f"the file {path} outside its Delta table", "make a deep clone of the table")
            return files.open_input_file(path)
        except FileNotFoundError:
            raise StoreError(f"[DELTA_FILE_NOT_FOUND] The file {path} of the Delta table {self.location} is missing. VACUUM "
                             "deletes the files of old versions; read a later version.") from None

    def read(self, partition: Any) -> Iterator[Any]:
        fields = [field for name in self.names for field in self.fields if field.name == name]
        with reported(self.location):
            files = self.location.files()
            for file in partition.value:
                if INPUT_FILE in self.names:
                    is_inside = Location.contains(file.path)
                    file.constants[INPUT_FILE] = file_url(f"{self.location}/{file.path}" if is_inside else file.path)

                with self.open(files, file.path) as source:
                    yield from self.read_file(source, file, fields)

    def read_file(self, source: Any, file: DataFile, fields: list[Any]) -> Iterator[Any]:
        parquet = pyarrow.parquet.ParquetFile(source, coerce_int96_timestamp_unit="us", pre_buffer=False, buffer_size=1 << 20)
        stored, start = parquet.schema_arrow.names, 0
        places = {field.name: schemas.position(stored, schemas.physical_name(field)) for field in fields
                  if field.name not in file.constants}
        wanted = {name: stored[index] for name, index in places.items() if index is not None}
        step = batch_rows(parquet.metadata)
        constants = {field.name: pyarrow.repeat(pyarrow.scalar(file.constants.get(field.name), field.type), step)
                     for field in fields if field.name not in wanted}

        for batch in parquet.iter_batches(step, columns=list(wanted.values()), use_threads=False):
            count = batch.num_rows
            arrays = [schemas.reshape(batch[wanted[field.name]], field.type, schemas.physical_name) if field.name in wanted
                      else constants[field.name][:count] for field in fields]
            if self.row_column in self.names:
                arrays[self.names.index(self.row_column)] = pyarrow.array(numpy.arange(start, start + count))
            # The first column keeps the number of rows if the query reads no other.
            batch = pyarrow.record_batch([pyarrow.nulls(count), *arrays], ["", *self.names])
            if file.kept is not None:
                mask = file.kept.slice(min(start, len(file.kept)), count)
                batch = batch.filter(pyarrow.concat_arrays([mask, pyarrow.repeat(True, count - len(mask))]))
            start += count
            yield batch


class BatchReader(FileReader, SkippingReader):
    def __init__(self, location: Location, schema: Any, list_files: Callable[[Predicate], list[DataFile]],
                 row_column: str | None = None) -> None:
        super().__init__(location, schema, row_column)
        self.list_files = list_files

    def __getstate__(self) -> dict[str, Any]:
        return {**vars(self), "list_files": None, "filters": ()}

    def partitions(self) -> list[Any]:
        self.prepare(pyarrow.schema(self.fields))
        files = self.list_files(self.predicate)
        return grouped(self.within_limit(files, lambda file: (file.rows or 0) if file.kept is None else 0))

    def read(self, partition: InputPartition) -> Iterator[pyarrow.RecordBatch]:
        return self.needed_rows(super().read(partition))
