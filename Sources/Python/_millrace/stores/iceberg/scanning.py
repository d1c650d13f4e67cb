"""Lists the data files of a snapshot, and reads them without their deleted rows."""
from __future__ import annotations

import os
import collections
import contextlib
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any, NamedTuple

import numpy
import pyarrow
from pyarrow import compute, parquet
from pyiceberg import types as iceberg
from pyiceberg.io.pyarrow import schema_to_pyarrow
from pyiceberg.manifest import DataFileContent, FileFormat, ManifestContent, ManifestEntry, ManifestEntryStatus
from pyiceberg.schema import Schema
from pyiceberg.table import Table
from pyiceberg.table.delete_file_index import DeleteFileIndex
from pyspark.sql.datasource import InputPartition

from _millrace.stores import batches
from _millrace.stores.base import INPUT_FILE
from _millrace.stores.errors import StoreError
from _millrace.stores.iceberg import arrays, schemas
from _millrace.stores.iceberg.files import is_local, normalized
from _millrace.stores.iceberg.statistics import Selection
from _millrace.stores.skipping.reader import SkippingReader, file_url

# Iceberg's defaults for read.split.target-size and read.split.open-file-cost.
GROUP_BYTES, OPENING_BYTES = 128 << 20, 4 << 20


class FileScan(NamedTuple):
    path: str
    rows: int
    size: int
    # The position delete files that may apply to it.
    deletes: frozenset[str]
    # The values of its identity partition fields, by the id of their column. A file that was imported can lack the column.
    constants: dict[int, Any]


def live_entries(table: Any, snapshot: Any, selection: Selection | None = None) -> list[Any]:
    manifests = snapshot.manifests(table.io) if snapshot else []
    return [entry for manifest in manifests if selection is None or selection.has_manifest(manifest)
            for entry in manifest.fetch_manifest_entry(table.io)]


def added_entries(table: Any, snapshot: Any) -> list[Any]:
    """The data files that a snapshot has added, always in the same order."""
    return [entry for manifest in snapshot.manifests(table.io)
            if manifest.content == ManifestContent.DATA and manifest.added_snapshot_id == snapshot.snapshot_id
            for entry in manifest.fetch_manifest_entry(table.io)
            if entry.status == ManifestEntryStatus.ADDED and entry.snapshot_id == snapshot.snapshot_id]


def of_files(entries: Iterable[ManifestEntry], paths: Iterable[str]) -> list[ManifestEntry]:
    """The entries of these data files, and of all delete files."""
    wanted = set(paths)
    return [entry for entry in entries if entry.data_file.content != DataFileContent.DATA or entry.data_file.file_path in wanted]


def plan(table: Any, entries: Sequence[Any]) -> list[FileScan]:
    """The oldest files come first."""
    index, specs, scans = DeleteFileIndex(), table.specs(), []
    for entry in entries:
        file = entry.data_file
        if file.content == DataFileContent.EQUALITY_DELETES:
            raise StoreError.unsupported("equality delete files, which this Iceberg table has",
                                         "compact the table with the engine that has written them")
        if file.file_format != FileFormat.PARQUET:
            raise StoreError.unsupported(f"the Iceberg file {file.file_path}", "rewrite the table's files as Parquet")
        if file.content == DataFileContent.POSITION_DELETES:
            index.add_delete_file(entry, file.partition)
    for entry in sorted(entries, key=lambda entry: entry.sequence_number or 0):
        if (file := entry.data_file).content == DataFileContent.DATA:
            deletes = frozenset(each.file_path for each in index.for_data_file(entry.sequence_number or 0, file, file.partition))
            constants = {field.source_id: file.partition[position] for position, field in enumerate(specs[file.spec_id].fields)
                         if str(field.transform) == "identity"}
            scans.append(FileScan(file.file_path, file.record_count, file.file_size_in_bytes, deletes, constants))
    return scans


def grouped(scans: Iterable[FileScan]) -> list[Any]:
    groups: list[list[FileScan]] = []
    size = GROUP_BYTES
    for scan in scans:
        if size + max(scan.size, OPENING_BYTES) > GROUP_BYTES:
            groups.append([])
            size = 0
        groups[-1].append(scan)
        size += max(scan.size, OPENING_BYTES)
    return [InputPartition(group) for group in groups]


@contextlib.contextmanager
def opened(files: Any, path: str, **arguments: Any) -> Iterator[Any]:
    try:
        with files.new_input(path).open() as file:
            yield parquet.ParquetFile(file, buffer_size=1 << 20, pre_buffer=False, **arguments)
    except FileNotFoundError:
        raise StoreError(f"the Iceberg file {path} does not exist; if its snapshot has expired, read a newer one") from None
    except (OSError, pyarrow.ArrowInvalid) as error:
        raise StoreError(f"cannot read the Iceberg file {path}: {error}") from None


def deleted_rows(files: Any, scans: Sequence[FileScan]) -> dict[str, Any]:
    """For each of the files that has deleted rows: an array that is true at their positions."""
    targets: dict[str, dict[str, int]] = collections.defaultdict(dict)
    masks: dict[str, Any] = {}
    for scan in scans:
        for path in scan.deletes:
            targets[path][scan.path] = scan.rows
    for path, sizes in targets.items():
        with opened(files, path, read_dictionary=["file_path"]) as file:
            for batch in file.iter_batches(columns=["file_path", "pos"], use_threads=False):
                paths = batch.column("file_path")
                for number, name in enumerate(paths.dictionary.to_pylist()):
                    if name in sizes:
                        positions = batch.column("pos").filter(compute.equal(paths.indices, number)).to_numpy()
                        if name not in masks:
                            masks[name] = numpy.zeros(sizes[name], bool)
                        masks[name][positions[(positions >= 0) & (positions < sizes[name])]] = True
    return masks


def mapped_names(fields: Iterable[Any]) -> dict[int, list[str]]:
    return {key: value for field in fields for key, value in {field.field_id: field.names, **mapped_names(field.fields)}.items()}


class FileReader:
    """Reads groups of files with one of the table's schemas. Two more columns can get each row's file and its position there."""

    def __init__(self, table: Table, schema: Schema, file_column: str | None = None, row_column: str | None = None) -> None:
        self.files = table.io
        self.fields = list(schema.fields)
        self.file_column = file_column
        self.row_column = row_column
        self.mapping = mapped_names(table.name_mapping() or [])
        self.wanted = [*(field.name for field in self.fields), *filter(None, [file_column, row_column])]

    def prune(self, names: list[str]) -> None:
        if missing := set(names) - {self.file_column, self.row_column, INPUT_FILE, *(field.name for field in self.fields)}:
            raise StoreError(f"the column {min(missing)} of the Iceberg table was renamed or dropped; load the table again")
        self.wanted = names

    def local_paths(self, partitions: list[InputPartition]) -> set[str]:
        paths = {path for each in partitions for scan in each.value for path in (scan.path, *scan.deletes)}
        return {os.path.dirname(normalized(path)) for path in paths if is_local(path)}

    def find(self, fields: Sequence[Any], wanted: Any) -> int | None:
        for index, field in enumerate(fields):
            given = (field.metadata or {}).get(b"PARQUET:field_id")
            if int(given) == wanted.field_id if given else field.name in self.mapping.get(wanted.field_id, ()):
                return index
        return None

    def read(self, partition: Any) -> Iterator[Any]:
        masks = deleted_rows(self.files, partition.value)
        kind = iceberg.StructType(*[field for field in self.fields if field.name in self.wanted])
        target = batches.arrow_schema(schemas.spark_type(kind))
        for scan in partition.value:
            start = 0
            for count, columns in self.columns(scan, kind, target):
                # A batch without columns would have no rows.
                batch = pyarrow.RecordBatch.from_arrays([*columns, pyarrow.array(numpy.arange(start, start + count))],
                                                        names=[*target.names, self.row_column or ""])
                if self.file_column in self.wanted:
                    batch = batch.append_column(self.file_column, pyarrow.repeat(scan.path, count))
                if INPUT_FILE in self.wanted:
                    batch = batch.append_column(INPUT_FILE, pyarrow.repeat(file_url(scan.path), count))

                yield batch.filter(pyarrow.array(~masks[scan.path][start:start + count])) if scan.path in masks else batch
                start += count

    def columns(self, scan: FileScan, kind: Any, target: Any) -> Iterator[tuple[int, list[Any]]]:
        if not kind.fields:
            yield from ((min(batches.BATCH_ROWS, scan.rows - start), []) for start in range(0, scan.rows, batches.BATCH_ROWS))
            return
        with opened(self.files, scan.path) as file:
            stored = list(file.schema_arrow)
            if file.metadata.num_rows != scan.rows:
                raise StoreError(f"{scan.path} does not have the {scan.rows} rows of its manifest entry; restore the file")
            if not self.mapping and not any(b"PARQUET:field_id" in (field.metadata or {}) for field in stored):
                raise StoreError(f"{scan.path} has no field ids; set the Iceberg table's property schema.name-mapping.default")
            found = {field.field_id: self.find(stored, field) for field in kind.fields}
            names = [stored[index].name for index in found.values() if index is not None]
            constants = [field for field in kind.fields if found[field.field_id] is None and field.field_id in scan.constants]
            for batch in file.iter_batches(batches.BATCH_ROWS, columns=names or [stored[0].name], use_threads=False):
                for field in constants:
                    own = schema_to_pyarrow(iceberg.StructType(field))[0]
                    batch = batch.append_column(own, pyarrow.repeat(pyarrow.scalar(scan.constants[field.field_id], own.type),
                                                                    batch.num_rows))
                yield batch.num_rows, arrays.Reshaper(self.find).columns(list(batch.schema), batch.columns, batch.num_rows, kind,
                                                                         target)


class BatchReader(FileReader, SkippingReader):
    """Lists its files when it has the query's filters."""

    def __init__(self, table: Table, schema: Schema, list_entries: Callable[[Selection], list[ManifestEntry]],
                 file_column: str | None = None, row_column: str | None = None) -> None:
        super().__init__(table, schema, file_column, row_column)
        self.table = table
        self.schema = schema
        self.list_entries = list_entries

    def __getstate__(self) -> dict[str, object]:
        return {name: value for name, value in vars(self).items() if name not in ("table", "schema", "list_entries", "filters")}

    def partitions(self) -> list[InputPartition]:
        self.prepare(batches.arrow_schema(schemas.spark_schema(self.schema)))
        selection = Selection(self.predicate, self.schema, self.table.specs())

        scans = plan(self.table, selection.entries(self.list_entries(selection)))
        return grouped(self.within_limit(scans, lambda scan: 0 if scan.deletes else scan.rows))

    def read(self, partition: InputPartition) -> Iterator[pyarrow.RecordBatch]:
        return self.needed_rows(super().read(partition))
