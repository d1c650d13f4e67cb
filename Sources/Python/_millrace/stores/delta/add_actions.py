"""Reads add actions as the log has them. The library returns neither their texts nor their deletion vectors."""
from __future__ import annotations

import json
import re
import urllib.parse
from collections.abc import Iterable, Iterator, Mapping, Sequence

import pyarrow.fs
import pyarrow.parquet

from _millrace.stores.delta.location import Location
from _millrace.stores.errors import StoreError

Action = Mapping[str, object]
# A commit, a checkpoint or a part of one.
LOG_FILE = re.compile(r"(\d{20})(\.checkpoint(\..+)?)?\.(json|parquet)")
FIELDS = ("partitionValues", "size", "modificationTime", "stats", "tags", "deletionVector")


def in_file(files: pyarrow.fs.FileSystem, name: str, fields: Sequence[str]) -> Iterator[Action]:
    with files.open_input_file(f"_delta_log/{name}") as file:
        if name.endswith(".json"):
            actions = [json.loads(line) for line in file.read().splitlines() if line.strip()]
        else:
            columns = ["add.path", "sidecar.path", *(f"add.{field}" for field in fields)]
            actions = pyarrow.parquet.ParquetFile(file, pre_buffer=False).read(columns, use_threads=False).to_pylist()

    for action in actions:
        if add := action.get("add"):
            yield {field: as_json(add[field]) for field in ("path", *fields) if add.get(field) is not None}
        elif sidecar := action.get("sidecar"):
            yield from in_file(files, "_sidecars/" + urllib.parse.unquote(sidecar["path"]).rpartition("/")[2], fields)


def as_json(value: object) -> object:
    """A checkpoint has a map as a list of pairs, and a missing field of a deletion vector as None."""
    if isinstance(value, dict) and "storageType" in value:
        return {name: part for name, part in value.items() if part is not None}

    return dict(value) if isinstance(value, list) else value


def latest(location: Location, version: int, paths: Iterable[str], fields: Sequence[str] = FIELDS) -> dict[str, Action]:
    """Read the log backwards from a version, until it has added all of these encoded paths."""
    missing = set(paths)
    found: dict[str, Action] = {}
    infos = location.files().get_file_info(pyarrow.fs.FileSelector("_delta_log")) if missing else []

    for name in sorted((info.base_name for info in infos), reverse=True):
        if missing and (match := LOG_FILE.fullmatch(name)) and int(match[1]) <= version:
            found.update((str(add["path"]), add) for add in in_file(location.files(), name, fields) if add["path"] in missing)
            missing.difference_update(found)

    if missing:
        raise StoreError(f"the log of the Delta table {location} has no entry for {min(missing)}; if this version has just "
                         "expired, use a later one")

    return found
