"""Writes data files without committing them.

The library writes the rows as a temporary table that has no constraints. Its files are then moved into the real table.
"""
from __future__ import annotations

import dataclasses
import os
import shutil
import urllib.parse
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor

import pyarrow
from pyspark.sql import types
from pyspark.sql.datasource import InputPartition

from _millrace.stores.delta import reader, schemas
from _millrace.stores.delta.features import MAPPING_MODE
from _millrace.stores.delta.layout import COLUMN_ID, LAST_COLUMN_ID, Action, Layout
from _millrace.stores.delta.location import Location, library
from _millrace.stores.delta.log import DataFile, Log
from _millrace.stores.delta.staging_directory import staging_directory

# The library holds a row group in memory for each open file.
ROW_GROUP_ROWS = 65_536
# A larger dictionary would never overflow in such a row group, and so would also hold columns of distinct values.
DICTIONARY_BYTES = 128 << 10
FILE_BYTES = 32 << 20
# The properties that affect how the library writes files.
FILE_PROPERTIES = ("delta.dataSkipping", "delta.columnMapping.")
CHANGE_DIRECTORY = "_change_data"


def read(table: Layout | Log, files: list[DataFile], names: list[str] | None = None,
         row_column: str | None = None) -> Iterator[pyarrow.RecordBatch]:
    """The rows of files, which can be staged again."""
    source = reader.FileReader(table.location, table.schema, row_column)
    source.prune([*(names or table.schema.names), *filter(None, [row_column])])
    batches = source.read(InputPartition(files))

    # The library's writer calls this on a thread of its runtime, where its S3 file system panics.
    with ThreadPoolExecutor(1) as thread:
        while (batch := thread.submit(lambda: next(batches, None)).result()) is not None:
            yield batch.remove_column(0)


def append(log: Log, batches: Iterable[pyarrow.RecordBatch], compression: str) -> None:
    """Call the library's writer. It would report an error of the iterator only as text."""
    target = schemas.to_arrow(log.schema)
    failures = []

    def converted() -> Iterator[pyarrow.RecordBatch]:
        try:
            for batch in filter(len, batches):
                yield schemas.conform(batch, target, log.partition_by)
        except Exception as error:
            failures.append(error)
            raise

    properties = library().WriterProperties(compression=compression, max_row_group_size=ROW_GROUP_ROWS,
                                            dictionary_page_size_limit=DICTIONARY_BYTES)
    try:
        library().write_deltalake(log.table, pyarrow.RecordBatchReader.from_batches(target, converted()), mode="append",
                                  partition_by=log.partition_by, writer_properties=properties, target_file_size=FILE_BYTES)
    except Exception:
        if failures:
            raise failures[0] from None
        raise


def move(source: str, location: Location, path: str) -> None:
    if location.is_local:
        os.makedirs(os.path.dirname(f"{location}/{path}"), exist_ok=True)
        shutil.move(source, f"{location}/{path}")
        return

    location.upload(source, path)


def stage(layout: Layout, batches: Iterable[pyarrow.RecordBatch], compression: str = "SNAPPY") -> list[Action]:
    """Return the add actions of the new files."""
    location = layout.location
    properties = {key: text for key, text in layout.properties.items() if key.startswith(FILE_PROPERTIES)}

    with staging_directory(location) as directory:
        log = dataclasses.replace(layout, location=Location(directory), schema=schemas.in_files(layout.schema),
                                  properties=properties).create_table()
        append(log, batches, compression)

        added = log.actions(log.table.version()).get("add", [])
        paths = [urllib.parse.unquote(action["path"]) for action in added]
        try:
            for path in paths:
                move(f"{directory}/{path}", location, path)
        except Exception:
            location.discard(paths)
            raise

    return [{name: value for name, value in action.items() if value is not None} for action in added]


def stage_changes(layout: Layout, batches: Iterable[pyarrow.RecordBatch]) -> list[Action]:
    """Return the cdc actions for rows that also have the column _change_type."""
    properties = dict(layout.properties)
    metadata: dict[str, object] = {}
    if properties.get(MAPPING_MODE, "none") != "none":
        number = int(properties[LAST_COLUMN_ID]) + 1
        properties[LAST_COLUMN_ID] = str(number)
        metadata = {schemas.PHYSICAL_NAME.decode(): reader.CHANGE_TYPE, COLUMN_ID: number}

    schema = types.StructType(list(layout.schema)).add(reader.CHANGE_TYPE, "string", metadata=metadata)
    added = stage(Layout(layout.location.child(CHANGE_DIRECTORY), schema, layout.partition_by, properties), batches)
    return [{"path": f"{CHANGE_DIRECTORY}/{add['path']}", "partitionValues": add["partitionValues"], "size": add["size"],
             "dataChange": False} for add in added]
