"""Buckets and clustering. They change no result, so they are checked but not applied."""
from __future__ import annotations

from collections.abc import Sequence

from pyspark.sql.types import StructType

from _millrace.stores.base import warn
from _millrace.tables import names
from _millrace.tables.assignments import find, quoted, type_at


def accept_layout(columns: Sequence[str | Sequence[str]], schema: StructType | None) -> None:
    """The schema is None if it comes from existing files."""
    for column in columns:
        path = names.split(column)
        if schema is not None and type_at(schema, path) is None and not find(schema, ".".join(path)):
            raise names.error("COLUMN_NOT_DEFINED_IN_TABLE", f"The bucket, sort or clustering column {quoted(*path)} is not "
                              f"defined in the table. Its columns are {', '.join(schema.names)}.")

    if columns:
        warn("the buckets and the clustering of a table are only hints and do not change its files; to group rows, use "
             "partitionBy or PARTITIONED BY")
