"""Adds the modules and classes that the client lacks. This module does not import the Spark Connect client."""
from __future__ import annotations

import importlib
import os
import sys

import pyspark
import pyspark.find_spark_home
import pyspark.sql
from pyspark.errors.exceptions import base, captured

from _millrace.spark import finder
from _millrace.spark.classic.context import SparkContext
from _millrace.spark.classic.graphs import install_graphs
from _millrace.spark.classic.learning import install_learning
from _millrace.spark.classic.refusals import JVM, refused_class
from _millrace.spark.shared import AddedModules, provide_classes, provide_companions

# The classes that have a namesake below pyspark.sql.connect, but are not its base class.
TWINS = {"session": ["SparkSession"], "catalog": ["Catalog"], "group": ["GroupedData"],
         "readwriter": ["DataFrameReader", "DataFrameWriter"], "streaming.readwriter": ["DataStreamReader", "DataStreamWriter"],
         "streaming.query": ["StreamingQuery", "StreamingQueryManager"]}


class Twin(type):
    """A classic class for which `isinstance` also accepts the client's class of the same name."""

    def __instancecheck__(cls, instance: object) -> bool:
        twin = (cls.__module__.replace("pyspark.sql.", "pyspark.sql.connect."), cls.__name__)
        bases = [(base.__module__, base.__name__) for base in type(instance).__mro__]
        return twin in bases or super().__instancecheck__(instance)


def install_twins() -> None:
    for path, names in TWINS.items():
        module = importlib.import_module(f"pyspark.sql.{path}")
        for original in [getattr(module, name) for name in names if not isinstance(getattr(module, name), Twin)]:
            twin = Twin(original.__name__, (original,), {"__module__": module.__name__, "__doc__": original.__doc__})
            for owner in (module, pyspark.sql, pyspark.sql.streaming):
                if hasattr(owner, twin.__name__):
                    setattr(owner, twin.__name__, twin)


def install_exceptions() -> None:
    """The client raises none of the classes for errors from Java. They have the same base classes as its own."""
    for name, kind in list(vars(captured).items()):
        if isinstance(kind, type) and issubclass(kind, captured.CapturedException) and hasattr(base, name):
            setattr(captured, name, getattr(base, name))


def find_spark_home() -> str:
    return os.environ.get("SPARK_HOME") or os.path.dirname(pyspark.__file__)


def install_modules() -> None:
    provide_classes(pyspark, SparkContext)
    provide_companions(pyspark)
    install_twins()
    install_exceptions()
    pyspark.SQLContext, pyspark.HiveContext = pyspark.sql.SQLContext, pyspark.sql.HiveContext
    for name in pyspark.__all__:
        if name != "RDD" and not hasattr(pyspark, name):
            setattr(pyspark, name, refused_class(name, "this class", JVM))
    # assertDataFrameEqual calls this function, which exits if it finds no jars.
    pyspark.find_spark_home._find_spark_home = pyspark.sql.utils._find_spark_home = find_spark_home
    sys.meta_path.insert(0, AddedModules())
    finder.install(pyspark)
    install_learning()
    install_graphs()
