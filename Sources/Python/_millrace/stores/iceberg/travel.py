"""Selects a snapshot of a table by its id, a reference or a time."""
from __future__ import annotations

import datetime
import re
import zoneinfo
from collections.abc import Mapping
from typing import Any

from _millrace.stores.errors import StoreError

OPTIONS = ("snapshot-id", "as-of-timestamp", "versionAsOf", "timestampAsOf", "branch", "tag")
TIMESTAMP = re.compile(r"(\d{4})-(\d\d?)-(\d\d?)(?:[ T](\d\d?)(?::(\d\d?)(?::(\d\d?)(?:\.(\d*))?)?)?)?\s*(\S*)")


def ancestors(metadata: Any, snapshot: Any) -> list[Any]:
    """A snapshot and those before it, until the first that has expired."""
    others, line = {each.snapshot_id: each for each in metadata.snapshots}, []
    while snapshot is not None:
        line.append(snapshot)
        snapshot = others.pop(snapshot.parent_snapshot_id, None)
    return line


def operation(snapshot: Any) -> str:
    return str(snapshot.summary.operation.value) if snapshot.summary else "overwrite"


def referenced(metadata: Any, name: str, kind: str) -> Any:
    reference = metadata.refs.get(name)
    if reference is None or kind == "branch" != reference.snapshot_ref_type.value:
        raise StoreError(f"the Iceberg table has no {kind} '{name}'; its metadata table `refs` lists them", "argument")
    return metadata.snapshot_by_id(reference.snapshot_id)


def head(metadata: Any, branch: str) -> Any:
    """None if the table is empty."""
    return metadata.current_snapshot() if branch == "main" else referenced(metadata, branch, "branch")


def integer(option: str, text: str) -> int:
    if not re.fullmatch(r"-?[0-9]{1,19}", text.strip()):
        raise StoreError(f"the iceberg option {option} must be an integer, not {text!r}", "argument")
    return int(text)


def by_id(metadata: Any, option: str, text: str) -> Any:
    if (snapshot := metadata.snapshot_by_id(integer(option, text))) is None:
        raise StoreError(f"the Iceberg table has no snapshot {text}; its metadata table `snapshots` lists those that have not "
                         "expired", "argument")
    return snapshot


def milliseconds(text: str, session_zone: str) -> int:
    """As in Spark, a number counts seconds."""
    if text.strip().isdecimal():
        return int(text) * 1000
    try:
        if not (match := TIMESTAMP.fullmatch(text.strip())):
            raise ValueError(text)
        name = match[8] or session_zone
        zone: datetime.tzinfo
        if offset := re.fullmatch(r"Z|UTC|(?:UTC|GMT)?([+-])(\d\d?)(?::?(\d\d))?", name):
            minutes = int(offset[2] or 0) * 60 + int(offset[3] or 0)
            zone = datetime.timezone(datetime.timedelta(minutes=-minutes if offset[1] == "-" else minutes))
        else:
            zone = zoneinfo.ZoneInfo(name)
        year, month, day, hour, minute, second = (int(part or 0) for part in match.groups()[:6])
        seconds = datetime.datetime(year, month, day, hour, minute, second, tzinfo=zone).timestamp()
    except (ValueError, zoneinfo.ZoneInfoNotFoundError):
        raise StoreError(f"timestampAsOf must be a timestamp such as '2026-01-31 12:00:00', not {text!r}", "argument") from None
    return int(seconds) * 1000 + int((match[7] or "").ljust(3, "0")[:3])


def at_time(metadata: Any, time: int, text: str) -> Any:
    entries = [entry for entry in metadata.snapshot_log if entry.timestamp_ms <= time]
    if not entries or (snapshot := metadata.snapshot_by_id(entries[-1].snapshot_id)) is None:
        raise StoreError(f"the Iceberg table has no snapshot at {text}; its metadata table `history` lists their times",
                         "argument")
    return snapshot


def select(metadata: Any, options: Mapping[str, str], session_zone: str) -> tuple[Any, Any]:
    """The snapshot and the schema. As in Iceberg, a branch has the table's current schema, and other versions have their own."""
    if len(options) > 1:
        raise StoreError(f"the iceberg options {' and '.join(options)} each select a snapshot; give only one", "argument")
    option, text = next(iter(options.items()), ("branch", "main"))
    if option == "versionAsOf":
        kind = metadata.refs[text].snapshot_ref_type.value if text in metadata.refs else "tag"
        option = "snapshot-id" if text not in metadata.refs and re.fullmatch(r"-?\d+", text) else kind
    if option == "branch":
        return head(metadata, text), metadata.schema()
    if option == "tag":
        snapshot = referenced(metadata, text, "tag")
    elif option == "snapshot-id":
        snapshot = by_id(metadata, option, text)
    else:
        time = milliseconds(text, session_zone) if option == "timestampAsOf" else integer(option, text)
        snapshot = at_time(metadata, time, text)
    return snapshot, metadata.schema_by_id(snapshot.schema_id) or metadata.schema()
