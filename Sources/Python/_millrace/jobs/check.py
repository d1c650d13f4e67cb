"""The calls that run in the check of `millrace job upgrade`. All others are skipped, so a new call has no effect there.

UpgradeCheck.swift has the same list for the commands of the server.
"""
from __future__ import annotations

import functools
import glob
import os
import sys

# How the names of the calls that change nothing but the session start.
READS = {
    "SQL": ("SHOW ", "DESCRIBE ", "USE", "READ "),
    "spark.catalog": ("current_", "set_current_", "list_", "get_", "database_exists", "table_exists"),
    "DeltaTable": ("scan", "describe_", "is_delta_table"),
    "FileSystem": ("get", "is", "list", "exists", "globStatus", "descendants", "makeQualified", "newInstance", "close")}


def runs(api: str, name: str) -> bool:
    return name.startswith(READS.get(api, ()))


def mark_prefix() -> str:
    """Any process of the check marks a skipped call with a directory whose path starts like this."""
    return os.environ["MILLRACE_JOB_FILES"] + ".skipped-"


@functools.cache
def note_skipped(call: str) -> None:
    os.makedirs(mark_prefix() + "call", exist_ok=True)
    print(f"the check skips {call}", file=sys.stderr, flush=True)


def has_skipped() -> bool:
    return bool(glob.glob(glob.escape(mark_prefix()) + "*"))
