"""Lets pyspark.ml work as in classic PySpark. It takes the client's Spark Connect path, in which the server has the models."""
from __future__ import annotations

import collections
import contextlib
import functools
import importlib
import os
from collections.abc import Callable
from typing import Any, NoReturn

import pyspark.sql
from pyspark.errors import IllegalArgumentException

from _millrace.spark.classic.patching import wraps
from _millrace.spark.classic.refusals import refuse, refuse_attribute
from _millrace.spark.imports import after_import
from _millrace.spark.shared import added_files

# The next command of pyspark.ml deletes these models. A request from a finalizer could deadlock.
released: collections.deque[str] = collections.deque()


def in_session(original: Callable[..., Any], *values: Any, **options: Any) -> Any:
    """The client requires an active session on the calling thread. Classic PySpark takes any session, or creates one."""
    sessions = importlib.import_module("pyspark.sql.connect.session").SparkSession
    if sessions.getActiveSession() is None:
        sessions._active_session.session = sessions._get_default_session() or pyspark.sql.SparkSession.builder.getOrCreate()
    return original(*values, **options)


def adapt_util(util: Any) -> None:
    wraps(util, "invoke_remote_attribute_relation")(in_session)
    session = util.BaseReadWrite.sparkSession.fget
    util.BaseReadWrite.sparkSession = property(lambda owner: in_session(session, owner))
    load_metadata = util.DefaultParamsReader.loadMetadata

    def checked_metadata(path: str, *values: Any, **options: Any) -> Any:
        try:
            return in_session(load_metadata, path, *values, **options)
        except (KeyError, TypeError, ValueError):
            # The argument's own error, if it is not a path.
            directory = os.path.join(path, "metadata")
        raise IllegalArgumentException(f"{directory} is damaged: its first line is not the JSON of a saved stage; copy or save "
                                       "the model again")

    util.DefaultParamsReader.loadMetadata = staticmethod(checked_metadata)


def adapt_wrapper(wrapper: Any) -> None:
    wraps(wrapper.JavaWrapper, "_call_java")(in_session)
    # The finalizer reads it, also after a call of a constructor with wrong arguments.
    wrapper.JavaWrapper._java_obj = None
    # The client's method does nothing.
    wrapper.JavaParams.clear = wrapper.Params.clear


def adapt_files(readwrite: Any) -> None:
    def checked(path: Any, kind: type) -> str:
        """As in classic PySpark, only the classes that Python saves and loads, such as Pipeline, take a pathlib.Path."""
        if isinstance(path, os.PathLike) and not issubclass(kind, readwrite.JavaWrapper):
            path = os.fspath(path)
        if not isinstance(path, str):
            raise TypeError(f"path should be a string, got type {type(path)}; use str(path)")
        return path

    @wraps(readwrite.RemoteMLWriter, "save")
    def save(original: Callable[..., Any], writer: Any, path: Any) -> None:
        in_session(original, writer, checked(path, type(writer._instance)))

    @wraps(readwrite.RemoteMLReader, "load")
    def load(original: Callable[..., Any], reader: Any, path: Any) -> Any:
        path = checked(path, reader._clazz)
        # Only a job has the files of --files in its working directory.
        name, slash, rest = path.partition("/")
        if name in added_files and not os.path.exists(name):
            path = added_files[name] + slash + rest
        return in_session(original, reader, path)


@functools.cache
def install_learning() -> None:
    """These changes apply before there is a session, and suit any server."""
    after_import("pyspark.ml.util", adapt_util)
    after_import("pyspark.ml.wrapper", adapt_wrapper)
    after_import("pyspark.ml.connect.readwrite", adapt_files)


def adapt_references(util: Any) -> None:
    def attribute(reference: Any, name: str) -> NoReturn:
        refuse_attribute(f"_java_obj.{name}", "there is no JVM: call a method of the model, such as getRegParam")

    def reduce(reference: Any) -> NoReturn:
        refuse("pickling a model of pyspark.ml, as for a udf or the function of an RDD",
               "call model.transform on a DataFrame, or store the model with model.save")

    # PySpark before 4.1 has no such class, and its wrappers hold the id.
    if reference := getattr(util, "RemoteModelRef", None):
        # The client counts the owners of a reference under a lock, which a finalizer must not take.
        reference.add_ref = reference.release_ref = lambda _: None
        reference.__del__ = lambda own, append=released.append: append(own._ref_id)
        reference.__getattr__, reference.__reduce__ = attribute, reduce


def install_releases(client_class: Any) -> None:
    """Deletes a model on the server after Python has collected it."""
    after_import("pyspark.ml.util", adapt_references)
    delete = client_class._delete_ml_cache
    # The server frees the models of a session that ends. The client would send this request at every exit.
    client_class._cleanup_ml_cache = lambda _: None

    @wraps(client_class, "execute_command")
    def execute(original: Callable[..., Any], client: Any, command: Any, *values: Any, **options: Any) -> Any:
        if released and command.ml_command.WhichOneof("command") in ("fit", "read"):
            ids = []
            with contextlib.suppress(IndexError):
                while True:
                    ids.append(released.popleft())
            # An id with a dot names a part of another model.
            delete(client, [name for name in ids if "." not in name])
        return original(client, command, *values, **options)
