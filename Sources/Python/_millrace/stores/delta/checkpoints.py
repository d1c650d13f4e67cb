"""Decides when the log gets a checkpoint."""
from __future__ import annotations

import json
from collections.abc import Mapping
from typing import NamedTuple

from _millrace.stores.delta.location import Location, commit_path

HINT = "_delta_log/_last_checkpoint"
# As in Spark. The library's default is 100.
MIN_INTERVAL = 10
# Checkpoints take about this many times the bytes of the commits. A lower ratio makes opening a table slower.
BYTES_RATIO = 8
# An estimate for a checkpoint whose writer has not recorded its bytes.
ACTION_BYTES = 100
SAMPLED_COMMITS = 5


class Checkpoint(NamedTuple):
    version: int = 0
    size: int = 0


def path(version: int) -> str:
    return f"_delta_log/{version:020}.checkpoint.parquet"


def latest(location: Location) -> Checkpoint:
    try:
        with location.files().open_input_file(HINT) as file:
            hint = json.loads(file.read())

        return Checkpoint(hint["version"], hint.get("sizeInBytes") or hint["size"] * ACTION_BYTES)
    except (FileNotFoundError, ValueError, KeyError):
        return Checkpoint()


def is_due(location: Location, properties: Mapping[str, str], before: int, version: int) -> bool:
    """Whether a write that took the table from `before` to `version` is followed by a checkpoint."""
    explicit = properties.get("delta.checkpointInterval", "").strip()
    if explicit.isdecimal() and (interval := int(explicit)):
        return version // interval > before // interval

    if version // MIN_INTERVAL == before // MIN_INTERVAL:
        return False

    last = latest(location)
    sample = location.files().get_file_info([commit_path(version - age) for age in range(SAMPLED_COMMITS)])
    sizes: list[int] = sorted(info.size or 0 for info in sample)
    median = sizes[SAMPLED_COMMITS // 2]

    return (version - last.version) * median * BYTES_RATIO >= last.size
