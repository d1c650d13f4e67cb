"""The module names in the stored accumulators of releases 0.2 and 0.3."""
from __future__ import annotations

import importlib

# The modules of this package that have the members of each former module.
MOVED = {
    "sql_udf_aggregates": "sql.aggregates",
    "sql_udf_flink": "sql.flink",
    "sql_udf_signatures": "sql.signatures",
    "sql_udf_state": "sql.state",
    "sql_udf_values": "functions.values",
    "sql_udf_worker": "sql.worker sql.calls functions.channel functions.archives",
}


def successors(module: str) -> list[str]:
    return [f"_millrace.{name}" for name in MOVED.get(module, "").split()]


def renamed(module: str, member: str) -> str:
    """The module that has the member now."""
    first = member.partition(".")[0]
    return next((name for name in successors(module) if hasattr(importlib.import_module(name), first)), module)
