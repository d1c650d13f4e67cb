"""Adapts the Spark Connect client to programs that were written for classic PySpark."""
from __future__ import annotations

import atexit
import functools
import getpass
import importlib.machinery
import importlib.util
import itertools
import os
import pickle
import sys
import time
import types
from collections.abc import Callable, Iterator
from typing import Any, NoReturn

import millrace_streams
import pyspark
import pyspark.sql
from millrace_refusals import JVM, RDDS, RefusedPackages, refuse, refuse_attribute, refused_class
from millrace_streams import wraps
from pyspark import accumulators
from pyspark.errors import IllegalArgumentException
from pyspark.sql.connect.client import DefaultChannelBuilder, SparkConnectClient
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.connect.plan import CachedRemoteRelation
from pyspark.sql.connect.session import SparkSession

JAVA_SETTINGS = ("spark.jars", "spark.sql.extensions", "spark.plugins")
LOG_LEVELS = ["ALL", "DEBUG", "ERROR", "FATAL", "INFO", "OFF", "TRACE", "WARN"]
RDD_METHODS = {"parallelize", "range", "emptyRDD", "textFile", "wholeTextFiles", "binaryFiles", "binaryRecords", "pickleFile",
               "sequenceFile", "hadoopFile", "hadoopRDD", "newAPIHadoopFile", "newAPIHadoopRDD", "union", "runJob"}

server_url = ""
submitted_settings: dict[str, str] = {}
sessions: list[Any] = []
added_files: dict[str, str] = {}


@functools.cache
def warn(message: str) -> None:
    print(f"millrace: warning: {message}", file=sys.stderr)


class AddedModules:
    """Finds the single files of --py-files and addPyFile, without exposing the other files in their directories."""

    paths: dict[str, str] = {}

    def find_spec(self, name: str, path: Any = None, target: Any = None) -> importlib.machinery.ModuleSpec | None:
        return importlib.util.spec_from_file_location(name, self.paths[name]) if name in self.paths else None


def add_file(path: str) -> str:
    path = os.fspath(path).removeprefix("file://")
    if "://" in path:
        refuse(f"adding a file from a {path.partition(':')[0]} URL", "download it and give its local path")
    os.stat(path)
    added = added_files[os.path.basename(path.rstrip("/"))] = os.path.abspath(path)
    return added


def add_python_path(path: str) -> None:
    path = add_file(path)
    if path.endswith(".py"):
        AddedModules.paths[os.path.basename(path).removesuffix(".py")] = path
    else:
        sys.path.insert(0, path)
        # A package's own directory makes the package importable.
        if os.path.isfile(initializer := os.path.join(path, "__init__.py")):
            AddedModules.paths[os.path.basename(path)] = initializer
    importlib.invalidate_caches()


class SparkFiles:
    @staticmethod
    def get(filename: str) -> str:
        return added_files.get(filename) or os.path.abspath(filename)


class Broadcast:
    """A udf gets a copy of the value with its pickle."""

    def __init__(self, value: Any) -> None:
        self.value = value

    def __class_getitem__(cls, parameter: Any) -> type:
        return cls

    def unpersist(self, blocking: bool = False) -> None:
        pass

    destroy = unpersist


class JavaContext:
    """SparkContext._jsc, through which programs set the endpoint and keys of S3. It is also its Hadoop configuration."""

    def __init__(self, session: Any) -> None:
        self._conf = session.conf

    def __getattr__(self, name: str) -> NoReturn:
        refuse_attribute(f"SparkContext._jsc.{name}", JVM)

    def hadoopConfiguration(self) -> JavaContext:
        return self

    def set(self, key: str, value: str) -> None:
        self._conf.set(f"spark.hadoop.{key}", value)

    def get(self, key: str, default: str | None = None) -> Any:
        return self._conf.get(f"spark.hadoop.{key}", default)


class SparkContext:
    """The parts of SparkContext that do not involve RDDs. All instances describe the current session."""

    _active_spark_context = None
    _accumulator_ids = itertools.count()
    _local_properties: dict[str, str] = {}
    startTime = int(time.time() * 1000)
    applicationId = f"local-{startTime}"
    pythonVer = "{}.{}".format(*sys.version_info)
    uiWebUrl = None
    defaultMinPartitions = 1

    def __init__(self, master: str | None = None, appName: str | None = None, sparkHome: str | None = None,
                 pyFiles: list[str] | None = None, *others: Any, conf: Any = None, **options: Any) -> None:
        settings = dict(conf.getAll()) if conf else {}
        settings.update({key: value for key, value in [("spark.master", master), ("spark.app.name", appName)] if value})
        self._session = get_session(settings)
        for path in pyFiles or []:
            add_python_path(path)

    @classmethod
    def getOrCreate(cls, conf: Any = None) -> Any:
        return get_session(dict(conf.getAll()) if conf else {}).sparkContext

    def __getattr__(self, name: str) -> NoReturn:
        if name in RDD_METHODS:
            refuse_attribute(f"RDDs (SparkContext.{name})", RDDS)
        refuse_attribute(f"SparkContext.{name}", JVM)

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
    defaultParallelism = property(lambda self: int(self._session.conf.get("spark.millrace.lanes", None) or 1))

    def sparkUser(self) -> str:
        return getpass.getuser()

    def setLogLevel(self, logLevel: str) -> None:
        if logLevel.upper() not in LOG_LEVELS:
            raise IllegalArgumentException(f"{logLevel} is not a valid log level; use one of {', '.join(LOG_LEVELS)}")

    def broadcast(self, value: Any) -> Broadcast:
        return Broadcast(value)

    def accumulator(self, value: Any, accum_param: Any = None) -> Any:
        return accumulators.Accumulator(
            next(self._accumulator_ids), value, accum_param or accumulators.AddingAccumulatorParam(type(value)()))

    def addPyFile(self, path: str) -> None:
        add_python_path(path)

    def addFile(self, path: str, recursive: bool = False) -> None:
        add_file(path)

    def setLocalProperty(self, key: str, value: str) -> None:
        self._local_properties[key] = value

    def getLocalProperty(self, key: str) -> str | None:
        return self._local_properties.get(key)

    @staticmethod
    def _ignore(*values: Any, **options: Any) -> None:
        """For calls that only concern the JVM, Spark's web UI or the checkpoints of RDDs."""

    setCheckpointDir = setJobDescription = setJobGroup = setSystemProperty = _ignore


class FrameRDD:
    """The methods of DataFrame.rdd that programs use to check a batch."""

    def __init__(self, frame: Any) -> None:
        self.isEmpty, self.count, self.collect = frame.isEmpty, frame.count, frame.collect

    def __getattr__(self, name: str) -> NoReturn:
        refuse_attribute(f"RDDs (DataFrame.rdd.{name})", RDDS)

    def getNumPartitions(self) -> int:
        return 1


class JSONLines:
    """The result of toJSON. Classic PySpark returns an RDD of strings, while the client returns rows."""

    def __init__(self, frame: Any) -> None:
        self.frame = frame

    def __getattr__(self, name: str) -> NoReturn:
        refuse_attribute(f"RDDs (toJSON().{name})", "use toJSON().collect(), or df.select(to_json(struct('*')))")

    def toLocalIterator(self) -> Iterator[str]:
        return (row[0] for row in self.frame.toLocalIterator())

    def collect(self) -> list[str]:
        return list(self.toLocalIterator())

    def take(self, num: int) -> list[str]:
        return JSONLines(self.frame.limit(num)).collect()

    def first(self) -> str:
        return self.take(1)[0]


def get_session(options: dict[str, Any], is_new: bool = False) -> Any:
    settings = {key: value for key, value in options.items() if value is not None}
    if settings.pop("spark.remote", server_url) != server_url:
        warn("spark.remote is ignored: the program uses the server that `millrace spark submit` has started")
    for key in settings:
        if key.startswith(JAVA_SETTINGS):
            warn(f"{key} is ignored: Millrace runs no Java code, and Kafka support is built in")
    with SparkSession._lock:
        session = None if is_new else SparkSession.getActiveSession() or SparkSession._get_default_session()
        if session is None:
            # A proxy from the environment must not get the token.
            session = SparkSession(DefaultChannelBuilder(server_url, [("grpc.enable_http_proxy", 0)]))
            SparkSession._set_default_and_active_session(session)
    session._builder_settings.update(settings)
    if sent := {key: value for key, value in settings.items() if not key.startswith(JAVA_SETTINGS)}:
        session.conf._set_all(sent, silent=False)
    return session


def install_sessions() -> None:
    builder = pyspark.sql.SparkSession.Builder
    builder._validate_startup_urls = lambda _: None
    for owner in (builder, SparkSession.Builder):
        owner.getOrCreate = lambda self: get_session(self._options)
        owner.create = lambda self: get_session(self._options, is_new=True)
        owner.enableHiveSupport = lambda self: self
    pyspark.sql.SparkSession.__new__ = lambda *values, **options: get_session({})
    pyspark.sql.SQLContext.__new__ = lambda *values, **options: sql_context()
    # The client would send this request at every exit, although pyspark.ml is refused.
    SparkConnectClient._cleanup_ml_cache = lambda _: None

    @atexit.register
    def stop_all() -> None:
        for session in sessions:
            millrace_streams.stop_queries(session)
        # A checkpointed DataFrame would send a request while the interpreter shuts down, which hangs or fails.
        CachedRemoteRelation.__del__ = lambda _: None

    @wraps(SparkSession, "__init__")
    def create(original: Callable[..., Any], session: Any, *values: Any, **options: Any) -> None:
        original(session, *values, **options)
        # A local connection does not break. Reattachment costs two calls for each request, and fails in exit handlers.
        session.client.disable_reattachable_execute()
        sessions.append(session)

    @wraps(SparkSession, "stop")
    def stop(original: Callable[..., Any], session: Any) -> None:
        millrace_streams.stop_queries(session)
        if session.release_session_on_close:
            original(session)
        sessions[:] = [other for other in sessions if other is not session]

    @wraps(SparkSession, "__getattr__")
    def attribute(original: Callable[..., Any], session: Any, name: str) -> Any:
        if name in ("sparkContext", "_sc"):
            context = session.sparkContext = session._sc = object.__new__(SparkContext)
            context._session = session
            return context
        if name == "_jsc":
            return JavaContext(session)
        if name == "_builder_settings":
            return vars(session).setdefault(name, {})
        return refuse_attribute(f"SparkSession.{name}", JVM) if name.startswith("_j") else original(session, name)

    @wraps(pyspark.SparkConf, "__init__")
    def load_defaults(original: Callable[..., Any], conf: Any, loadDefaults: bool = True) -> None:
        original(conf)
        conf.setAll(submitted_settings.items() if loadDefaults else [])


def sql_context() -> Any:
    session = get_session({})
    if importlib.util.find_spec("pyspark.sql.connect.context") is None:
        return session
    return importlib.import_module("pyspark.sql.connect.context").SQLContext._from_session(session)


def install_frames() -> None:
    def foreach(frame: Any, f: Callable[[Any], object]) -> None:
        for row in frame.toLocalIterator():
            f(row)

    def foreach_partition(frame: Any, f: Callable[[Iterator[Any]], object]) -> None:
        f(frame.toLocalIterator())

    functions = importlib.import_module("pyspark.sql.connect.functions")
    DataFrame.foreach, DataFrame.foreachPartition = foreach, foreach_partition
    DataFrame.toJSON = lambda frame, use_unicode=True: JSONLines(frame.select(functions.to_json(functions.struct("*"))))

    @wraps(DataFrame, "__getattr__")
    def attribute(original: Callable[..., Any], frame: Any, name: str) -> Any:
        if name == "rdd":
            return FrameRDD(frame)
        return refuse_attribute("DataFrame._jdf", JVM) if name == "_jdf" else original(frame, name)


def install_functions() -> None:
    inherited = dict(os.environ)

    @wraps(importlib.import_module("pyspark.sql.connect.expressions").PythonUDF, "to_plan")
    def add_context(original: Callable[..., Any], function: Any, session: Any) -> Any:
        """A udf runs in another process, in which sql_udf_spark.py applies these changes of the program."""
        plan = original(function, session)
        variables = {name: value for name, value in os.environ.items() if inherited.get(name) != value}
        plan.command = pickle.dumps({"path": sys.path, "modules": AddedModules.paths, "files": added_files,
                                     "environment": variables}) + plan.command
        return plan


def install_modules() -> None:
    def provide(name: str, **members: Any) -> types.ModuleType:
        module = sys.modules[name] = types.ModuleType(name)
        vars(module).update(members)
        return module

    for name, member in [("context", SparkContext), ("broadcast", Broadcast), ("files", SparkFiles)]:
        setattr(pyspark, name, provide(f"pyspark.{name}", **{member.__name__: member}))
        setattr(pyspark, member.__name__, member)
    pyspark.SQLContext, pyspark.HiveContext = pyspark.sql.SQLContext, pyspark.sql.HiveContext
    for name in pyspark.__all__:
        if not hasattr(pyspark, name):
            setattr(pyspark, name, refused_class(name, "RDDs", RDDS))
    provide("findspark", init=SparkContext._ignore, add_packages=SparkContext._ignore, add_jars=SparkContext._ignore,
            find=lambda: os.path.dirname(pyspark.__file__))
    sys.meta_path[:0] = [RefusedPackages(), AddedModules()]


def install(url: str, settings: dict[str, str], paths: list[str]) -> None:
    global server_url
    server_url = os.environ["SPARK_REMOTE"] = url
    submitted_settings.update(settings)
    install_modules()
    install_sessions()
    install_frames()
    install_functions()
    millrace_streams.install_sinks()
    millrace_streams.install_queries()
    millrace_streams.install_listeners()
    for path in reversed(paths):
        add_python_path(path)
