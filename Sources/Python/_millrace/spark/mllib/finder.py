"""Finds pyspark.mllib in a program and in the processes that run its tasks. This module does not import PySpark or NumPy."""
from __future__ import annotations

import importlib.machinery
from typing import Any


class Finder:
    def find_spec(self, name: str, path: Any = None, target: Any = None) -> importlib.machinery.ModuleSpec | None:
        if name.split(".")[:2] != ["pyspark", "mllib"]:
            return None
        from _millrace.spark.mllib.modules import find_module

        return find_module(name, path)
