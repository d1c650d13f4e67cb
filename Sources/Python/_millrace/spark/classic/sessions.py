"""Connects every way of creating a session to the server that has started this process."""
from __future__ import annotations

import atexit
import functools
import importlib.util
import os
import re
import sys
import warnings
from collections.abc import Callable
from typing import Any

import grpc
import pandas
import pyarrow
import pyspark
import pyspark.sql
from pyspark.sql.connect.client import DefaultChannelBuilder
from pyspark.sql.connect.plan import CachedRemoteRelation
from pyspark.sql.connect.session import SparkSession
from pyspark.sql.pandas.types import from_arrow_schema

from _millrace.spark.classic import lists, streams
from _millrace.spark.classic.patching import wraps
from _millrace.spark.rdd import frames
from _millrace.spark.rdd.api import RDD

FALLBACK_SETTING = "spark.sql.execution.arrow.pyspark.fallback.enabled"
JAVA_SETTINGS = ("spark.jars", "spark.sql.extensions", "spark.plugins")

server_url = ""
submitted_settings: dict[str, str] = {}
sessions: list[Any] = []


class LocalChannelBuilder(DefaultChannelBuilder):  # type: ignore[misc]
    """Sends the token as an ordinary header. With call credentials, gRPC starts a thread for each request."""

    def __init__(self, url: str) -> None:
        # A proxy from the environment must not get the token.
        super().__init__(url, [("grpc.enable_http_proxy", 0)])

    def toChannel(self) -> Any:
        return self._secure_channel(self.endpoint, grpc.local_channel_credentials())

    def metadata(self) -> list[tuple[str, str]]:
        return [*super().metadata(), ("authorization", f"Bearer {self.token}")]


@functools.cache
def warn(message: str) -> None:
    print(f"millrace: warning: {message}", file=sys.stderr)


def get_session(options: dict[str, Any], is_new: bool = False) -> Any:
    settings = {key: value for key, value in options.items() if value is not None}
    if settings.pop("spark.remote", server_url) != server_url:
        warn("spark.remote is ignored: the program uses the server that `millrace spark submit` has started")
    for key in settings:
        if key.startswith(JAVA_SETTINGS):
            warn(f"{key} is ignored: Millrace runs no Java code, and has its own connectors")
    with SparkSession._lock:
        session = None if is_new else SparkSession.getActiveSession() or SparkSession._get_default_session()
        if session is None:
            session = SparkSession(LocalChannelBuilder(server_url))
            SparkSession._set_default_and_active_session(session)
    session._builder_settings.update(settings)
    # The server derives the ANSI default from the version of the packages.
    if packages := re.search(r"--(?:packages|jars)[ =]+(\S+)", os.environ.get("PYSPARK_SUBMIT_ARGS", "")):
        settings.setdefault("spark.jars.packages", packages[1].strip("'\""))
    if settings:
        session.conf._set_all(settings, silent=False)
    return session


def has_vectors(table: Any) -> bool:
    return any(hasattr(value, "__UDT__") for _, column in table.items() if column.dtype == object
               for value in column.dropna().head(1))


def install_sessions(url: str, settings: dict[str, str]) -> None:
    global server_url
    server_url = url
    submitted_settings.update(settings)
    lists.install_lists()
    builder = pyspark.sql.SparkSession.Builder
    builder._validate_startup_urls = lambda _: None
    for owner in (builder, SparkSession.Builder):
        owner.getOrCreate = lambda self: get_session(self._options)
        owner.create = lambda self: get_session(self._options, is_new=True)
        owner.enableHiveSupport = lambda self: self
    pyspark.sql.SparkSession.__new__ = lambda *values, **options: get_session({})
    pyspark.sql.SQLContext.__new__ = lambda *values, **options: sql_context()

    @atexit.register
    def stop_all() -> None:
        for session in sessions:
            streams.stop_queries(session)
        # A checkpointed DataFrame would send a request while the interpreter shuts down, which hangs or fails.
        CachedRemoteRelation.__del__ = lambda _: None

    @wraps(SparkSession, "__init__")
    def create(original: Callable[..., Any], session: Any, *values: Any, **options: Any) -> None:
        original(session, *values, **options)
        # A local connection does not break. Reattachment costs two calls for each request, and fails in exit handlers.
        session.client.disable_reattachable_execute()
        sessions.append(session)

    @wraps(SparkSession, "createDataFrame")
    def create_frame(original: Callable[..., Any], session: Any, data: Any, schema: Any = None,
                     samplingRatio: float | None = None, verifySchema: bool | None = True) -> Any:
        """The client takes no RDD, and infers neither the schema of an Arrow table without rows nor vectors in pandas."""
        if isinstance(data, RDD):
            return frames.create_frame(session, data, schema, samplingRatio, verifySchema)
        if isinstance(data, pyarrow.Table) and not len(data) and (schema is None or isinstance(schema, (list, tuple))):
            schema = from_arrow_schema(data.rename_columns(schema or data.column_names).schema)
        rows = data
        if isinstance(data, pandas.DataFrame) and (schema is None or isinstance(schema, (list, tuple))) and has_vectors(data):
            rows, schema = data.to_dict("split")["data"], schema or list(map(str, data.columns))
        is_inferred = schema is None or isinstance(schema, (list, tuple))
        with lists.converting(is_verified=verifySchema is not False and not is_inferred):
            try:
                frame = original(session, rows, schema)
            except (TypeError, ValueError, pyarrow.ArrowException) as error:
                if not isinstance(rows, pandas.DataFrame) or session.conf.get(FALLBACK_SETTING).lower() != "true":
                    raise
                warnings.warn(f"createDataFrame converts the rows one by one, because Arrow has failed: {error}", stacklevel=3)
                zone = session.conf.get("spark.sql.session.timeZone")
                frame = original(session, lists.rows_of(rows, zone), schema or list(map(str, rows.columns)))
        if type(data).__module__.partition(".")[0] in ("pandas", "numpy", "pyarrow"):
            # Classic PySpark computes the random values over such a table once, also on the static side of a join.
            frame = frame.hint("millrace-local")
            frame._plan.is_local = True
        return frame

    @wraps(SparkSession, "stop")
    def stop(original: Callable[..., Any], session: Any) -> None:
        streams.stop_queries(session)
        if session.release_session_on_close:
            original(session)
        if getattr(pyspark.SparkContext._active_spark_context, "_session", None) is session:
            pyspark.SparkContext._active_spark_context = None
        sessions[:] = [other for other in sessions if other is not session]

    @wraps(pyspark.SparkConf, "__init__")
    def load_defaults(original: Callable[..., Any], conf: Any, loadDefaults: bool = True) -> None:
        original(conf)
        conf.setAll(submitted_settings.items() if loadDefaults else [])


def sql_context() -> Any:
    session = get_session({})
    if importlib.util.find_spec("pyspark.sql.connect.context") is None:
        return session
    context = importlib.import_module("pyspark.sql.connect.context").SQLContext._from_session(session)
    context._sc = session.sparkContext
    return context
