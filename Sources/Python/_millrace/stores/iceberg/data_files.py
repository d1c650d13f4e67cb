"""Writes rows as the Parquet files of a table, in bounded memory."""
from __future__ import annotations

import collections
import functools
import itertools
import tempfile
import uuid
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

import numpy
import pyarrow
from pyarrow import parquet
from pyarrow import types as arrow
from pyiceberg.io import pyarrow as iceberg_arrow
from pyiceberg.manifest import DataFile, DataFileContent, FileFormat
from pyiceberg.schema import sanitize_column_names
from pyiceberg.typedef import Record

from _millrace.stores.errors import StoreError
from _millrace.stores.iceberg import arrays

# The size in memory of a row group, and of the rows that are divided into partitions at once.
BUFFER_BYTES = 8 << 20
CODEC, LEVEL, TARGET_SIZE = "write.parquet.compression-codec", "write.parquet.compression-level", "write.target-file-size-bytes"


def buffered(batches: Iterable[Any]) -> Iterator[Any]:
    """Join the batches into tables that fill the buffer."""
    pending, size = [], 0
    for batch in batches:
        if batch.num_rows:
            pending.append(batch)
            size += batch.nbytes
        if size >= BUFFER_BYTES:
            yield pyarrow.Table.from_batches(pending)
            pending, size = [], 0
    if pending:
        yield pyarrow.Table.from_batches(pending)


def partition_key(values: Iterable[Any]) -> str:
    """It is equal for equal partitions, also for NaN."""
    return repr([value.bytes if isinstance(value, uuid.UUID) else value for value in values])


class DataWriter:
    """Each partition gets one file, or more if it exceeds the target size. The files are in one directory, as the sink's are."""

    def __init__(self, table: Any, overrides: Mapping[str, str]) -> None:
        self.files, self.schema, self.spec, properties = table.io, table.schema(), table.spec(), {**table.properties, **overrides}
        self.directory = properties.get("write.data.path", f"{table.location().rstrip('/')}/data").rstrip("/")
        stored = sanitize_column_names(self.schema)
        self.arrow_schema = iceberg_arrow.schema_to_pyarrow(stored)
        self.properties = properties
        self.column_ids = iceberg_arrow.parquet_path_to_id_mapping(stored)
        self.codec = properties.get(CODEC, "zstd").lower()
        if self.codec not in ("zstd", "snappy", "gzip", "brotli", "lz4", "uncompressed") or not all(
                properties.get(key, "1").isdecimal() for key in (LEVEL, TARGET_SIZE)):
            raise StoreError(f"{CODEC} must be zstd, snappy, gzip, brotli, lz4 or uncompressed, and {LEVEL} and {TARGET_SIZE} "
                             "must be integers; correct the Iceberg table's properties or the write's options", "argument")
        self.level = int(properties[LEVEL]) if LEVEL in properties and self.codec in ("zstd", "gzip", "brotli") else None
        self.target_size = int(properties.get(TARGET_SIZE, 512 << 20))
        self.paths: list[str] = []

    @functools.cached_property
    def statistics(self) -> Any:
        """Each process computes it, because its modes are singletons that pickling would make equal."""
        return iceberg_arrow.compute_statistics_plan(sanitize_column_names(self.schema), self.properties)

    def write(self, batches: Iterable[Any]) -> list[Any]:
        """The DataFiles. After an error, none remains."""
        reshaper, kind = arrays.Reshaper(arrays.by_name), self.schema.as_struct()
        rows = (pyarrow.RecordBatch.from_arrays(reshaper.columns(list(batch.schema), batch.columns, batch.num_rows, kind,
                                                                 self.arrow_schema), schema=self.arrow_schema)
                for batch in batches)
        try:
            files = [file for partition, part in (self.clustered(rows) if self.spec.fields else [([], rows)])
                     for file in self.write_partition(partition, buffered(part))]
            self.files.persist(self.paths)
            return files
        except BaseException:
            self.files.discard(self.paths)
            raise

    def partition_values(self, batch: Any, field: Any) -> Any:
        """In the form that a manifest stores."""
        accessor = self.schema.accessor_for_field(field.source_id)
        array = batch.column(accessor.position)
        while accessor := accessor.inner:
            array = array.flatten()[accessor.position]
        array = array.storage if isinstance(array, pyarrow.ExtensionArray) else array
        if arrow.is_large_binary(array.type):
            array = array.cast(pyarrow.binary())
        array = field.transform.pyarrow_transform(self.schema.find_type(field.source_id))(array)
        return array.cast(f"int{array.type.bit_width}") if arrow.is_temporal(array.type) else array

    def divided(self, table: Any) -> Iterator[tuple[list[Any], Any]]:
        [batch] = table.combine_chunks().to_batches()
        keys = {str(field.field_id): self.partition_values(batch, field) for field in self.spec.fields}
        groups = pyarrow.table({**keys, "row": numpy.arange(batch.num_rows)}).group_by(list(keys), use_threads=False).aggregate(
            [("row", "list")])
        for index, values in enumerate(groups.select(list(keys)).to_pylist()):
            yield list(values.values()), batch.take(groups["row_list"][index].values)

    def clustered(self, batches: Iterable[Any]) -> Iterator[tuple[list[Any], Iterable[Any]]]:
        """The rows of each partition. Unless they fit into the buffer, they pass through a temporary file."""
        tables = buffered(batches)
        first = list(itertools.islice(tables, 1))
        if not first or first[0].nbytes < BUFFER_BYTES // 2:
            yield from ((values, [part]) for table in itertools.chain(first, tables) for values, part in self.divided(table))
            return
        partitions, numbers, counter = {}, collections.defaultdict(list), itertools.count()
        with tempfile.TemporaryFile() as spill:
            with pyarrow.ipc.new_file(spill, self.arrow_schema) as writer:
                for table in itertools.chain([first.pop()], tables):
                    for values, part in self.divided(table):
                        partitions[key := partition_key(values)] = values
                        numbers[key].append(next(counter))
                        writer.write_batch(part)
            reader = pyarrow.ipc.open_file(spill)
            for key, values in partitions.items():
                yield values, map(reader.get_batch, numbers[key])

    def write_partition(self, partition: list[Any], tables: Iterator[Any]) -> Iterator[Any]:
        table = next(tables, None)
        while table is not None:
            self.paths.append(path := f"{self.directory}/{uuid.uuid4()}.parquet")
            with self.files.new_output(path).create(overwrite=True) as output:
                with parquet.ParquetWriter(output, self.arrow_schema, compression=self.codec.replace("uncompressed", "none"),
                                           compression_level=self.level, store_decimal_as_integer=True,
                                           store_schema=False) as writer:
                    is_full = False
                    while table is not None and not is_full:
                        writer.write_table(table)
                        table, is_full = next(tables, None), output.tell() >= self.target_size
                size = output.tell()
            file = DataFile.from_args(content=DataFileContent.DATA, file_path=path, file_format=FileFormat.PARQUET,
                                      partition=Record(*partition), file_size_in_bytes=size,
                                      **self.metrics(writer.writer.metadata))
            file.spec_id = self.spec.spec_id
            yield file

    def metrics(self, metadata: Any) -> dict[str, Any]:
        statistics = iceberg_arrow.data_file_statistics_from_parquet_metadata(metadata, self.statistics, self.column_ids)
        # Parquet omits the bounds of a row group with very long values. pyiceberg then reports those of the other groups.
        for group in map(metadata.row_group, range(metadata.num_row_groups)):
            for column in map(group.column, range(metadata.num_columns)):
                if column.is_stats_set and column.statistics.num_values and not column.statistics.has_min_max:
                    statistics.column_aggregates.pop(self.column_ids[column.path_in_schema], None)
        return dict(statistics.to_serialized_dict())
