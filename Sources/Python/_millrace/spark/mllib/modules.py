"""Loads the client's files of pyspark.mllib, and refuses their parts that require Java."""
from __future__ import annotations

import importlib.machinery
import types
from typing import Any, NoReturn

from _millrace.spark.classic.refusals import JVM, RefusedClass, refuse, refused_class
from _millrace.spark.imports import Loaders, after_import
from _millrace.spark.mllib.checkpoints import store_with_batches

LIBRARY = "use pyspark.ml on a DataFrame, or scikit-learn on rdd.collect() in foreachRDD"
# The modules that are loaded, and their supported classes. None means all classes.
SUPPORTED = {
    "pyspark.mllib": None,
    "pyspark.mllib.linalg": None,
    "pyspark.mllib.util": {"MLUtils", "Saveable", "Loader", "JavaSaveable", "JavaLoader"},
    "pyspark.mllib.clustering": {"KMeansModel", "StreamingKMeansModel", "StreamingKMeans"},
    "pyspark.mllib.regression": {"LabeledPoint", "LinearModel", "LinearRegressionModelBase", "LinearRegressionModel",
                                 "LinearRegressionWithSGD", "StreamingLinearAlgorithm", "StreamingLinearRegressionWithSGD"},
    "pyspark.mllib.classification": {"LinearClassificationModel", "LogisticRegressionModel", "LogisticRegressionWithSGD",
                                     "StreamingLogisticRegressionWithSGD"},
}
ALTERNATIVES = {
    "clustering": f"use StreamingKMeans or KMEANS in spark.sql, or {LIBRARY}",
    "regression": f"use StreamingLinearRegressionWithSGD or LINEAR_REGRESSION in spark.sql, or {LIBRARY}",
    "classification": f"use StreamingLogisticRegressionWithSGD or LOGISTIC_REGRESSION in spark.sql, or {LIBRARY}",
    "feature": "compute the features in rdd.map, for example with scikit-learn's HashingVectorizer",
    "linalg": "use local vectors and matrices, or NumPy in rdd.mapPartitions",
    "random": "use numpy.random in rdd.mapPartitions",
    "stat": "use rdd.stats(), the aggregate functions of DataFrames, or SciPy on rdd.collect()",
    "util": "create the points with sc.parallelize or sc.textFile, and rdd.map",
}


class Bridge:
    """Loads the replacement of pyspark.mllib.common, through which the other modules call the JVM."""

    def create_module(self, spec: importlib.machinery.ModuleSpec) -> None:
        return None

    def exec_module(self, module: types.ModuleType) -> None:
        refused = {name: refused_class(name, module.__name__, JVM) for name in ("callJavaFunc", "_py2java", "_java2py")}
        vars(module).update(refused, callMLlibFunc=call_function, inherit_doc=lambda documented: documented,
                            JavaModelWrapper=type("JavaModelWrapper", (), {}))


class RefusedModule(Bridge):
    """Loads a module whose names are all refused classes."""

    def exec_module(self, module: types.ModuleType) -> None:
        def attribute(name: str) -> RefusedClass:
            if name.startswith("__"):
                raise AttributeError(name)
            return refused_class(name, module.__name__, alternative(module.__name__))

        vars(module).update(__getattr__=attribute, __all__=[])


def find_module(name: str, path: Any) -> importlib.machinery.ModuleSpec | None:
    """None for a module that is loaded without a change."""
    loader: Any = Bridge() if name == "pyspark.mllib.common" else RefusedModule()
    if name not in SUPPORTED:
        return importlib.machinery.ModuleSpec(name, loader, is_package=isinstance(loader, RefusedModule))
    if name not in Loaders.functions and SUPPORTED[name]:
        after_import(name, adapt)
    return Loaders.find_spec(name, path)  # type: ignore[no-any-return]


def alternative(module: str) -> str:
    return ALTERNATIVES.get(module.split(".")[2], LIBRARY)


def adapt(module: Any) -> None:
    supported = SUPPORTED[module.__name__] or ()
    for name, member in list(vars(module).items()):
        if not isinstance(member, type) or member.__module__ != module.__name__:
            continue
        if name not in supported:
            setattr(module, name, refused_class(name, module.__name__, alternative(module.__name__)))
        elif "trainOn" in vars(member):
            store_with_batches(member)
        elif name.endswith("Model") and "save" in vars(member):
            for method in "save", "load":
                setattr(member, method, staticmethod(refuse_files))


def refuse_files(*values: Any, **options: Any) -> NoReturn:
    refuse("save and load of pyspark.mllib's models", "store the model's centers or weights yourself, or use "
           "StreamingContext.getOrCreate, which restores the model of trainOn")


def call_function(name: str, *arguments: Any) -> Any:
    """Replaces callMLlibFunc. A task needs only predictions, and never imports the Connect client for the training."""
    from _millrace.spark.mllib.training import FUNCTIONS

    if name not in FUNCTIONS:
        refuse(f"pyspark.mllib's function {name}", "parse or convert the values in rdd.map")
    return FUNCTIONS[name](*arguments)
