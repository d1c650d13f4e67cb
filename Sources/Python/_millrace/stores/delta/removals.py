"""The actions that remove files. A file is identified by its path together with its deletion vector."""
from __future__ import annotations

import datetime
import decimal
import json
import time
from collections.abc import Iterator, Sequence

from _millrace.stores.delta import add_actions, schemas
from _millrace.stores.delta.layout import Action
from _millrace.stores.delta.log import DataFile, Log


def partition_text(value: object) -> str | None:
    if isinstance(value, (bool, float)):
        return json.dumps(value)
    if isinstance(value, decimal.Decimal):
        return f"{value:f}"
    if isinstance(value, datetime.datetime) and value.tzinfo:
        return value.astimezone(datetime.timezone.utc).isoformat(timespec="microseconds").replace("+00:00", "Z")

    return None if value is None else value.decode(errors="replace") if isinstance(value, bytes) else str(value)


def deletion_vectors(log: Log, files: Sequence[DataFile]) -> dict[str, object]:
    """The descriptors by their encoded paths. The latest add action of each path has the current one."""
    paths = [file.encoded for file in files if file.kept is not None]
    return {path: add["deletionVector"] for path, add in add_actions.latest(log.location, log.version, paths).items()}


def actions(log: Log, files: Sequence[DataFile], changes_data: bool) -> Iterator[Action]:
    vectors = deletion_vectors(log, files)
    physical = {name: log.schema[name].metadata.get(schemas.PHYSICAL_NAME.decode(), name) for name in log.partition_by}
    now = int(time.time() * 1000)

    for file in files:
        fields = {"path": file.encoded, "dataChange": changes_data, "deletionTimestamp": now, "extendedFileMetadata": True,
                  "partitionValues": {stored: partition_text(file.constants.get(name)) for name, stored in physical.items()},
                  "size": file.size}
        if file.encoded in vectors:
            fields["deletionVector"] = vectors[file.encoded]

        yield {"remove": fields}
