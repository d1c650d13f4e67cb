"""Changes modules of PySpark when they are imported, so that a process that does not use them does not load them."""
from __future__ import annotations

import copy
import functools
import importlib
import importlib.machinery
import importlib.util
import sys
from collections.abc import Callable
from typing import Any

# The classes of the package pyspark.ml that its own modules import from it.
ML_CLASSES = {**dict.fromkeys(("Estimator", "Model", "Predictor", "PredictionModel", "Transformer", "UnaryTransformer"), "base"),
              "Pipeline": "pipeline", "PipelineModel": "pipeline"}


class Loaders:
    """Replaces the execution of modules by functions that get the original execution and the module."""

    functions: dict[str, list[Callable[..., None]]] = {}

    @classmethod
    def find_spec(cls, name: str, path: Any = None, target: Any = None) -> Any:
        spec: Any = importlib.machinery.PathFinder.find_spec(name, path) if name in cls.functions else None
        if spec:
            # A zip archive has one loader for all its modules.
            spec.loader = copy.copy(spec.loader)
            for function in cls.functions[name]:
                spec.loader.exec_module = functools.partial(function, spec.loader.exec_module)
        return spec

    @classmethod
    def add(cls, name: str, function: Callable[..., None]) -> None:
        if cls not in sys.meta_path:
            sys.meta_path.insert(0, cls)
        cls.functions.setdefault(name, []).append(function)


def after_import(name: str, adapt: Callable[[Any], None]) -> None:
    """Call `adapt` with the module, at once if it is already loaded."""
    def load(execute: Callable[[Any], None], module: Any) -> None:
        execute(module)
        adapt(module)

    if name in sys.modules:
        adapt(sys.modules[name])
    else:
        Loaders.add(name, load)


def load_ml_lazily(execute: Callable[[Any], None], package: Any) -> None:
    """The package would import all its modules and pandas, which takes a second. A udf needs only the vectors."""
    def attribute(name: str) -> Any:
        if name in ML_CLASSES:
            return getattr(importlib.import_module(f"pyspark.ml.{ML_CLASSES[name]}"), name)
        if name in ("__all__", "TorchDistributor"):
            execute(package)
        elif name.isidentifier() and importlib.util.find_spec(f"pyspark.ml.{name}"):
            importlib.import_module(f"pyspark.ml.{name}")
        if name not in vars(package):
            raise AttributeError(f"module 'pyspark.ml' has no attribute {name!r}")
        return vars(package)[name]

    package.__getattr__ = attribute


def load_pregel(execute: Callable[[Any], None], module: Any) -> None:
    """graphframes.lib imports a function of classic PySpark, which only its Pregel for Java calls."""
    members = vars(importlib.import_module("pyspark.sql.column"))
    members["_to_seq"] = None
    try:
        execute(module)
    finally:
        del members["_to_seq"]
