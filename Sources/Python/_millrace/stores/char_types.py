"""CHAR and VARCHAR columns, which are strings with their declared type in the metadata."""
from __future__ import annotations

import re

from pyspark.sql.types import StructField

DECLARED_TYPE = "__CHAR_VARCHAR_TYPE_STRING"


def declared_length(field: StructField, kind: str = "char") -> int | None:
    """None unless the column has this kind of type."""
    found = re.fullmatch(rf"{kind}\((\d+)\)", field.metadata.get(DECLARED_TYPE, ""))
    return int(found[1]) if found else None
