"""Writes a checkpoint with the library. It keeps the removals of files for the table's retention time, which VACUUM needs."""
from __future__ import annotations

import json
from collections.abc import Mapping
from pathlib import Path

import pyarrow
import pyarrow.parquet

from _millrace.stores.delta import checkpoints, drafts, durability, retention
from _millrace.stores.delta.location import Location, commit_path, library


def create(location: Location, version: int, properties: Mapping[str, str]) -> None:
    with drafts.draft(location, version) as draft:
        if (text := retention.for_library(properties)) is None:
            draft.table.create_checkpoint()
        elif not (draft.directory / checkpoints.path(version)).exists():
            declare(draft, version, {**properties, retention.DELETED_FILES: text})
            library().DeltaTable(Location(str(draft.directory)).uri, version).create_checkpoint()
            correct(draft.directory, version, properties)

        for name in draft.new_checkpoint_files():
            durability.publish(draft.directory / name, location, name)


def declare(draft: drafts.Draft, version: int, properties: Mapping[str, str]) -> None:
    """Give the draft's last commit other properties."""
    old = draft.table.metadata()
    metadata = {"id": str(old.id), "name": old.name, "description": old.description, "createdTime": old.created_time,
                "format": {"provider": "parquet", "options": {}}, "schemaString": draft.table.schema().to_json(),
                "partitionColumns": old.partition_columns, "configuration": properties}

    commit = draft.directory / commit_path(version)
    lines = [line for line in commit.read_bytes().splitlines() if line.strip() and "metaData" not in json.loads(line)]
    commit.unlink()
    commit.write_bytes(b"\n".join([*lines, json.dumps({"metaData": metadata}).encode()]))


def correct(directory: Path, version: int, properties: Mapping[str, str]) -> None:
    """Give the new checkpoint the table's own properties."""
    path = directory / checkpoints.path(version)
    rows = pyarrow.parquet.ParquetFile(path).read()
    field = rows.schema.field("metaData")
    column = [metadata and {**metadata, "configuration": list(properties.items())} for metadata in rows[field.name].to_pylist()]
    rows = rows.set_column(rows.schema.names.index(field.name), field, pyarrow.array(column, field.type))
    pyarrow.parquet.write_table(rows, path)

    hint = directory / checkpoints.HINT
    hint.write_text(json.dumps({"version": version, "size": rows.num_rows, "sizeInBytes": path.stat().st_size}))
