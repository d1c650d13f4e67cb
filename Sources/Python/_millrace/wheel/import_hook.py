"""Adapts PySpark when a program imports it. deploy/wheel/_millrace_finder.py calls `find_spec` for four names."""
from __future__ import annotations

import importlib
import importlib.util
import os
import sys
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

from _millrace.spark.installation import Installation

# The import lock guards this flag.
is_searching = False


class PySparkLoader:
    """Adds steps to the loader of PySpark."""

    def __init__(self, loader: Any, installation: Installation) -> None:
        self.loader, self.installation = loader, installation

    def __getattr__(self, name: str) -> Any:
        return getattr(self.loader, name)

    def exec_module(self, module: Any) -> None:
        module.__loader__ = module.__spec__.loader = self.loader
        self.installation.warn_if_mixed()
        if not is_adapted(self.installation):
            self.loader.exec_module(module)
            return
        from _millrace.spark import shared
        from _millrace.wheel import submit_flags

        shared.hide_classic_core()
        self.loader.exec_module(module)
        if not module.__version__.startswith("4."):
            raise ImportError(f"Millrace requires PySpark 4, but {sys.executable} has PySpark {module.__version__}; unset "
                              "MILLRACE_SPARK, or install Millrace with [spark] in a new virtual environment")
        importlib.import_module("_millrace.spark.attached").prepare(submit_flags.server_command)


class CompanionLoader:
    """Loads a module that the adaptation of PySpark provides or changes."""

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        del sys.modules[module.__name__]
        importlib.import_module("pyspark")
        importlib.import_module(module.__name__)


def is_adapted(installation: Installation) -> bool:
    return installation.uses_millrace and "SPARK_REMOTE" not in os.environ


def search(name: str) -> ModuleSpec | None:
    global is_searching
    is_searching = True
    try:
        return importlib.util.find_spec(name)
    finally:
        is_searching = False


def find_spec(name: str) -> ModuleSpec | None:
    if is_searching or "pyspark" in sys.modules or (spec := search("pyspark")) is None or spec.origin is None:
        return None
    installation = Installation(spec.origin)
    loader: Any = PySparkLoader(spec.loader, installation) if name == "pyspark" else CompanionLoader()
    if name != "pyspark":
        # The real findspark fails without Spark's jars.
        return ModuleSpec(name, loader) if is_adapted(installation) and (name != "py4j" or not search(name)) else None
    if is_adapted(installation) or installation.is_mixed:
        spec.loader = loader
    return spec
