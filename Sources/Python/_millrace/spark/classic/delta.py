"""Adapts delta-spark to programs that were written for classic PySpark. This module does not import that package."""
from __future__ import annotations

import importlib
import importlib.metadata
import importlib.util
import sys
from collections.abc import Callable
from typing import Any

from _millrace.spark.classic.patching import wraps
from _millrace.spark.imports import after_import

INSTALL = "`pip install --no-deps delta-spark`"
EXCEPTIONS = {"DELTA_CONCURRENT_APPEND": "ConcurrentAppendException", "DELTA_CONCURRENT_WRITE": "ConcurrentWriteException",
              "DELTA_CONCURRENT_DELETE_READ": "ConcurrentDeleteReadException",
              "DELTA_CONCURRENT_DELETE_DELETE": "ConcurrentDeleteDeleteException",
              "DELTA_CONCURRENT_TRANSACTION": "ConcurrentTransactionException",
              "DELTA_METADATA_CHANGED": "MetadataChangedException"}


class MissingDelta:
    """The last finder. In Spark, `--packages io.delta:...` also provides the Python package."""

    @staticmethod
    def find_spec(name: str, path: Any = None, target: Any = None) -> None:
        if name == "delta" and sys._getframe(2).f_code.co_name != "find_spec":
            raise ModuleNotFoundError(f"No module named 'delta'; --packages loads nothing in Millrace, so run {INSTALL}",
                                      name=name)


def adapt_package(module: Any) -> None:
    if not hasattr(module, "is_remote"):
        raise ImportError(f"{module.__file__} is from a delta-spark that requires Java; run `pip install --no-deps --upgrade "
                          "delta-spark`", name="delta")
    # configure_spark_with_delta_pip imports this backport, which --no-deps does not install.
    if "importlib_metadata" not in sys.modules and not importlib.util.find_spec("importlib_metadata"):
        sys.modules["importlib_metadata"] = importlib.metadata


def adapt_client(module: Any) -> None:
    table, exceptions = module.DeltaTable, importlib.import_module("delta.connect.exceptions")

    def check_table(original: Callable[..., Any], *values: Any, **options: Any) -> Any:
        """Programs catch the AnalysisException of a missing table."""
        result = original(*values, **options)
        if result._hadoopConf:
            raise ValueError("Millrace does not support hadoopConf in DeltaTable.forPath; use the session's settings")
        result.toDF()
        return result

    wraps(table, "forPath")(check_table)
    wraps(table, "forName")(check_table)
    wraps(table, "isDeltaTable")(lambda original, *values, **options: bool(original(*values, **options)))

    @wraps(table, "vacuum")
    def vacuum(original: Callable[..., Any], target: Any, *values: Any, **options: Any) -> Any:
        original(target, *values, **options)
        return target._spark.range(0).select()

    @wraps(importlib.import_module("pyspark.sql.connect.client.core"), "convert_exception")
    def convert(original: Callable[..., Any], *values: Any, **options: Any) -> Any:
        error = original(*values, **options)
        name = EXCEPTIONS.get(str(error).lstrip("[").partition("]")[0])
        return getattr(exceptions, name)(str(error)) if name else error


def install_delta() -> None:
    if MissingDelta not in sys.meta_path:
        sys.meta_path.append(MissingDelta)
        after_import("delta.tables", adapt_package)
        after_import("delta.connect.tables", adapt_client)
