"""`SparkContext`, which the client lacks. This module does not import the Spark Connect client until `install_context`."""
from __future__ import annotations

import getpass
import importlib
import itertools
import os
import sys
import time
import types
from collections.abc import Callable
from typing import Any, NoReturn

import pyspark.sql
from pyspark import accumulators
from pyspark.errors import IllegalArgumentException, PySparkRuntimeError

from _millrace.functions.archives import has_native_code, unpack
from _millrace.spark.classic import log4j
from _millrace.spark.classic.jvm import JavaContext, JavaPackage, JavaSession
from _millrace.spark.classic.patching import wraps
from _millrace.spark.classic.refusals import HADOOP, JVM, refuse, refuse_attribute
from _millrace.spark.rdd.api import Sources
from _millrace.spark.shared import AddedModules, added_files, added_paths, local_properties

REFUSED_FILES = {"binaryFiles": "binary files", "binaryRecords": "binary records", "pickleFile": "pickle files",
                 **dict.fromkeys(("sequenceFile", "hadoopFile", "hadoopRDD", "newAPIHadoopFile", "newAPIHadoopRDD"),
                                 "Hadoop's input formats")}


def add_file(path: str) -> str:
    path = os.fspath(path).removeprefix("file://")
    if "://" in path:
        refuse(f"adding a file from a {path.partition(':')[0]} URL", "download it and give its local path")
    os.stat(path)
    added = added_files[os.path.basename(path.rstrip("/"))] = os.path.abspath(path)
    return added


def add_python_path(path: str) -> None:
    added_paths.append(path := add_file(path))
    if path.endswith(".py"):
        AddedModules.paths[os.path.basename(path).removesuffix(".py")] = path
    else:
        sys.path.insert(0, unpack(path) if has_native_code(path) else path)
        # A package's own directory makes the package importable.
        if os.path.isfile(initializer := os.path.join(path, "__init__.py")):
            AddedModules.paths[os.path.basename(path)] = initializer
    importlib.invalidate_caches()


def get_session(settings: dict[str, Any]) -> Any:
    return pyspark.sql.SparkSession.builder.config(map=settings).getOrCreate()


class SparkContext(Sources):
    """All instances describe the current session."""

    _active_spark_context: SparkContext | None = None
    _accumulator_ids = itertools.count()
    startTime = int(time.time() * 1000)
    pythonVer = "{}.{}".format(*sys.version_info)
    _jvm = JavaPackage()
    _gateway = types.SimpleNamespace(jvm=_jvm)
    uiWebUrl = None
    # dstream.py passes these on.
    serializer = None
    _getJavaStorageLevel = staticmethod(lambda level: level)
    _checkpoint_directory: str | None = None

    def __init__(self, master: str | None = None, appName: str | None = None, sparkHome: str | None = None,
                 pyFiles: list[str] | None = None, *others: Any, conf: Any = None, **options: Any) -> None:
        settings = dict(conf.getAll()) if conf else {}
        settings.update({key: value for key, value in [("spark.master", master), ("spark.app.name", appName)] if value})
        self._session, SparkContext._active_spark_context = get_session(settings), self
        for path in pyFiles or []:
            add_python_path(path)

    @classmethod
    def getOrCreate(cls, conf: Any = None) -> Any:
        return get_session(dict(conf.getAll()) if conf else {}).sparkContext

    @property
    def applicationId(self) -> str:
        return str(self._session.conf.get("spark.app.id"))

    def __getattr__(self, name: str) -> NoReturn:
        if name in REFUSED_FILES:
            refuse_attribute(f"{REFUSED_FILES[name]} (SparkContext.{name})", HADOOP)
        refuse_attribute(f"SparkContext.{name}", JVM)

    def __reduce__(self) -> NoReturn:
        raise PySparkRuntimeError(errorClass="CONTEXT_ONLY_VALID_ON_DRIVER", messageParameters={})

    def __enter__(self) -> SparkContext:
        return self

    def __exit__(self, *error: Any) -> None:
        self.stop()

    def __repr__(self) -> str:
        return f"<SparkContext master={self.master} appName={self.appName}>"

    def stop(self) -> None:
        self._session.stop()

    def getConf(self) -> Any:
        return pyspark.SparkConf().setAll(self._session._builder_settings.items()).setIfMissing("spark.master", "local[*]")

    _conf = property(getConf)
    _jsc = property(lambda self: JavaContext(self._session))
    appName = property(lambda self: self.getConf().get("spark.app.name"))
    master = property(lambda self: self.getConf().get("spark.master"))
    version = property(lambda self: self._session.version)

    def sparkUser(self) -> str:
        return getpass.getuser()

    def setLogLevel(self, logLevel: str) -> None:
        if logLevel.upper() not in log4j.LEVELS:
            raise IllegalArgumentException(f"{logLevel} is not a valid log level; use one of {', '.join(sorted(log4j.LEVELS))}")
        log4j.root.setLevel(log4j.LEVELS[logLevel.upper()])

    def accumulator(self, value: Any, accum_param: Any = None) -> Any:
        return accumulators.Accumulator(
            next(self._accumulator_ids), value, accum_param or accumulators.AddingAccumulatorParam(type(value)()))

    def addPyFile(self, path: str) -> None:
        add_python_path(path)

    def addFile(self, path: str, recursive: bool = False) -> None:
        add_file(path)

    def setLocalProperty(self, key: str, value: str) -> None:
        local_properties[key] = value

    def getLocalProperty(self, key: str) -> str | None:
        return local_properties.get(key)

    def setCheckpointDir(self, dirName: str) -> None:
        """The checkpoint of an RDD or a DataFrame stays in the server."""
        SparkContext._checkpoint_directory = dirName

    def getCheckpointDir(self) -> str | None:
        return self._checkpoint_directory

    @staticmethod
    def _ignore(*values: Any, **options: Any) -> None:
        """For calls that only concern the JVM or Spark's web UI."""

    setJobDescription = setJobGroup = setSystemProperty = _ignore


def install_context() -> None:
    @wraps(importlib.import_module("pyspark.sql.connect.session").SparkSession, "__getattr__")
    def attribute(original: Callable[..., Any], session: Any, name: str) -> Any:
        if name in ("sparkContext", "_sc"):
            context = session.sparkContext = session._sc = object.__new__(SparkContext)
            context._session, SparkContext._active_spark_context = session, context
            return context
        if name == "_jsc":
            return JavaContext(session)
        if name == "_jvm":
            return SparkContext._jvm
        if name == "_jsparkSession":
            return JavaSession(session)
        if name == "_builder_settings":
            return vars(session).setdefault(name, {})
        return refuse_attribute(f"SparkSession.{name}", JVM) if name.startswith("_j") else original(session, name)
