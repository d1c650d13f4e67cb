"""Provides the modules of RDDs and DStreams, in a program and in the processes of its tasks. Each is loaded at its first use."""
from __future__ import annotations

import importlib
import importlib.machinery
import sys
import types
from typing import Any

from _millrace.spark.imports import Loaders, after_import, load_ml_lazily, load_pregel
from _millrace.spark.mllib import finder as mllib

RDD_MEMBERS = {"RDD": "rdd.api", "portable_hash": "rdd.blocks", "Partitioner": "rdd.blocks", "BoundedFloat": "rdd.actions"}
# The members of each module, with the modules of this package that have them.
PROVIDED = {
    "pyspark.rdd": RDD_MEMBERS,
    "pyspark.streaming.context": {"StreamingContext": "streaming.context"},
    "pyspark.streaming.kafka": dict.fromkeys(
        "Broker KafkaMessageAndMetadata KafkaUtils OffsetRange TopicAndPartition utf8_decoder KafkaRDD KafkaDStream".split(),
        "streaming.kafka"),
    "pyspark.streaming.util": {"TransformFunction": "streaming.nodes", "rddToFileName": "streaming.nodes"},
}


def add_members(module: types.ModuleType, members: dict[str, str]) -> None:
    previous = vars(module).get("__getattr__")

    def attribute(name: str) -> Any:
        # Spark has a subclass for the results of transformations, which programs import for annotations.
        own = "RDD" if name == "PipelinedRDD" else name
        if own in members:
            return getattr(importlib.import_module(f"_millrace.spark.{members[own]}"), own)
        if previous:
            return previous(name)
        raise AttributeError(f"module {module.__name__!r} has no attribute {name!r}")

    vars(module)["__getattr__"] = attribute


class Finder:
    def find_spec(self, name: str, path: Any = None, target: Any = None) -> importlib.machinery.ModuleSpec | None:
        return importlib.machinery.ModuleSpec(name, self) if name in PROVIDED else None  # type: ignore[arg-type]

    def create_module(self, spec: importlib.machinery.ModuleSpec) -> None:
        return None

    def exec_module(self, module: types.ModuleType) -> None:
        vars(module)["__all__"] = list(PROVIDED[module.__name__])
        add_members(module, PROVIDED[module.__name__])


def install(pyspark: types.ModuleType) -> None:
    """Call this after `shared.provide_classes`."""
    if any(isinstance(finder, Finder) for finder in sys.meta_path):
        return
    sys.meta_path[:0] = [Finder(), mllib.Finder()]
    Loaders.add("pyspark.ml", load_ml_lazily)
    Loaders.add("graphframes.lib.pregel", load_pregel)
    after_import("pyspark.streaming.dstream",
                 lambda module: importlib.import_module("_millrace.spark.streaming.context").adapt_dstream(module))
    add_members(pyspark, {"RDD": "rdd.api"})
    levels = importlib.import_module("pyspark.storagelevel").StorageLevel
    # Spark 3 has removed these names.
    for name in ("MEMORY_ONLY", "MEMORY_ONLY_2", "MEMORY_AND_DISK", "MEMORY_AND_DISK_2"):
        setattr(levels, name.removesuffix("_2") + "_SER" + "_2" * name.endswith("_2"), getattr(levels, name))
    vars(pyspark)["rdd"] = sys.modules["pyspark.core.rdd"] = importlib.import_module("pyspark.rdd")
    for name in ("context", "broadcast", "files"):
        sys.modules[f"pyspark.core.{name}"] = sys.modules[f"pyspark.{name}"]
