"""Gives errors the classes of classic PySpark, and shortens tracebacks to the frames that help a program's author."""
from __future__ import annotations

import os
import re
import sys
import threading
import traceback
from collections.abc import Callable
from typing import Any

import grpc
import pyspark
from pyspark.errors import PySparkException
from pyspark.errors.exceptions import captured, connect
from pyspark.errors.exceptions.connect import SparkException, SparkRuntimeException, StreamingQueryException
from pyspark.sql.connect.client import core

from _millrace import tracebacks
from _millrace.spark import memory
from _millrace.spark.classic.java import Throwable, error_class
from _millrace.spark.classic.patching import wraps
from _millrace.spark.syntax import python_2_advice

TRACEBACK_CHARACTERS = 8000


def without_internal_frames(error: BaseException) -> BaseException:
    """Remove this package from a traceback, and also the client if it only passes on an error or an interrupt."""
    if not isinstance(error, (PySparkException, KeyboardInterrupt)):
        return tracebacks.without_internal_frames(error)
    client = (threading.__file__, *(os.path.dirname(package.__file__) + os.sep for package in (pyspark, grpc)))
    return tracebacks.without_internal_frames(error, is_expected=True, hidden=client)


def as_uncaught(error: BaseException) -> BaseException:
    """Show the traceback of a function that has failed on the server only once."""
    # The client copies the frames in the message to the end of the error's own traceback.
    for _, entry in reversed(tracebacks.entries(error.__traceback__)):
        if entry.tb_frame.f_code.co_name == "_handle_rpc_error":
            entry.tb_next = None
            break
    # The server prints the complete error of a query.
    if isinstance(error, StreamingQueryException):
        error._message = re.sub(r"\s*Traceback \(most recent call last\):\n(?: .*\n)*", " ", error._message)
    return without_internal_frames(error)


def install_excepthook() -> None:
    previous = sys.excepthook

    def hook(kind: type[BaseException], error: BaseException, _: object) -> None:
        previous(kind, as_uncaught(error), error.__traceback__)
        if cause := memory.explain(error) or python_2_advice(error):
            print(f"millrace: error: {cause}", file=sys.stderr)

    sys.excepthook = hook


def describe(error: BaseException) -> str:
    """The innermost frames of the program, and the start of the message."""
    frames = "".join(traceback.format_tb(without_internal_frames(error).__traceback__))[-TRACEBACK_CHARACTERS:]
    message = memory.explain(error) or "".join(traceback.format_exception_only(type(error), error))[:TRACEBACK_CHARACTERS]
    return f"Traceback (most recent call last):\n{frames}{message}{python_2_advice(error) or ''}".rstrip()


def add_java_class(error: Any) -> None:
    """Let `except Py4JJavaError` catch an error."""
    if not hasattr(error, "java_exception"):
        error.__class__ = error_class(error.__class__)
        error.errmsg, error.java_exception = str(error), Throwable("org.apache.spark.SparkException", str(error))


def install_errors() -> None:
    captured.CapturedException = pyspark.sql.utils.CapturedException = connect.SparkConnectGrpcException

    @wraps(core, "convert_exception")
    def convert(original: Callable[..., Any], *values: Any, **options: Any) -> Any:
        """Classic PySpark has no class for the failure of a file, a database or a broker, and raises Py4JJavaError."""
        error = original(*values, **options)
        is_external = type(error) is SparkRuntimeException and (error.getCondition() or "FAILED_").startswith("FAILED_")
        if is_external or type(error) is SparkException:
            add_java_class(error)
        return error
