"""The retention times of a table, as Spark reads them. The library takes most spellings for its default."""
from __future__ import annotations

import math
import re
from collections.abc import Mapping

from _millrace.stores.errors import StoreError

LOG = "delta.logRetentionDuration"
DELETED_FILES = "delta.deletedFileRetentionDuration"
DEFAULTS = {LOG: "interval 30 days", DELETED_FILES: "interval 7 days"}
UNIT_SECONDS = {"microsecond": 1e-6, "millisecond": 0.001, "second": 1, "minute": 60, "hour": 3600, "day": 86_400,
                "week": 604_800}
TERM = rf"\s*\+?([0-9]+(?:\.[0-9]+)?)\s+({'|'.join(UNIT_SECONDS)})s?"


def seconds(properties: Mapping[str, str], name: str) -> float:
    text = properties.get(name, DEFAULTS[name])
    if not re.fullmatch(rf"(?:interval)?(?:{TERM})+", text.strip().lower()):
        raise StoreError(f"{text!r} is not a valid {name}; write it as 'interval 7 days'", "argument")

    return sum(float(count) * UNIT_SECONDS[unit] for count, unit in re.findall(TERM, text.lower()))


def for_library(properties: Mapping[str, str]) -> str | None:
    """The retention of deleted files in the library's spelling, or None if it has that spelling."""
    if re.fullmatch(r"interval [0-9]+ [a-z]+", properties.get(DELETED_FILES, DEFAULTS[DELETED_FILES])):
        return None

    return f"interval {math.ceil(seconds(properties, DELETED_FILES))} seconds"
