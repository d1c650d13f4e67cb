"""Keeps the module names of releases 0.2 and 0.3 importable, because stored pickles can contain them."""
from __future__ import annotations

import importlib
from importlib.machinery import ModuleSpec
from types import ModuleType

# The modules of this package that have the members of each released module.
MOVED = {
    "sql_udf_aggregates": "sql.aggregates",
    "sql_udf_flink": "sql.flink",
    "sql_udf_signatures": "sql.signatures",
    "sql_udf_state": "sql.state",
    "sql_udf_values": "functions.values",
    "sql_udf_worker": "sql.worker sql.calls functions.channel functions.archives",
    "sql_udf_spark": "spark.shared spark.udf.worker",
    "sql_udf_spark_pandas": "spark.udf.pandas_functions spark.udf.groups",
    "sql_udf_spark_values": "spark.udf.values",
    "millrace_classic": "spark.shared spark.classic.context spark.classic.frames spark.classic.sessions spark.classic.install",
    "millrace_refusals": "spark.classic.refusals",
    "millrace_streams": "spark.classic.streams",
}


def successors(name: str) -> list[str]:
    return [f"_millrace.{module}" for module in MOVED.get(name, "").split()]


class Finder:
    """Follows the other finders, so that a user's file with such a name is imported instead."""

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        return ModuleSpec(name, self) if name in MOVED else None  # type: ignore[arg-type]

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        def attribute(name: str) -> object:
            for successor in [] if name.startswith("__") else successors(module.__name__):
                if name in (members := vars(importlib.import_module(successor))):
                    return members[name]
            raise AttributeError(f"module {module.__name__!r} has no attribute {name!r}")

        vars(module)["__getattr__"] = attribute
