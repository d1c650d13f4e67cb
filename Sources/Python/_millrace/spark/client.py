"""Prepares this process as a client of the server: a submitted program, or the function of a sink."""
from __future__ import annotations

import gc
import importlib.util
import io
import os
import shlex
import sys
import types

from _millrace import libraries, tracebacks
from _millrace.jobs.errors import WORKER_FIX, is_on_worker
from _millrace.spark import shared
from _millrace.spark.installation import Installation
from _millrace.spark.link import SetupError

INSTALL = f"{shlex.quote(sys.executable)} -m pip install"
CLIENT = libraries.requirement("pyspark-client")


def buffer_lines() -> None:
    """The server writes the console sink to the same file, so finished lines must not wait in a buffer."""
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(line_buffering=True)


def prepare_process() -> types.ModuleType:
    """Return an empty `__main__` for the user's code."""
    # PySpark takes a __main__ without a file for a run of its own doctests.
    main_module = shared.provide("__main__", __file__="program")
    buffer_lines()
    tracebacks.install_thread_hook()
    return main_module


def client_error(problem: str, local_fix: str) -> SetupError:
    fix = f"{WORKER_FIX}, or select another interpreter with --python" if is_on_worker() else local_fix
    return SetupError(f"{sys.executable} {problem}; {fix}")


def find_client() -> Installation:
    if (spec := importlib.util.find_spec("pyspark")) is None or spec.origin is None:
        raise client_error("has no PySpark client",
                           f"install it with `{INSTALL} {CLIENT}`, or select another interpreter with --python")
    return Installation(spec.origin)


def import_client() -> None:
    find_client().warn_if_mixed()
    shared.select_connect_client()
    import_client_modules()


def import_client_modules() -> None:
    os.environ.setdefault("GRPC_VERBOSITY", "ERROR")
    version = "4.*"
    try:
        version = importlib.import_module("pyspark").__version__
        newest = libraries.TESTED["pyspark-client"]
        if not (4, 0) <= libraries.minor_version(version) <= newest:
            raise client_error(f"has PySpark {version}, but Millrace requires version 4.0 to {newest[0]}.{newest[1]}",
                               f"run `{INSTALL} {CLIENT}` in a new virtual environment, and select it with --python")
        importlib.import_module("pyspark.sql.connect.session")
    except ImportError as error:
        raise client_error(f"cannot load PySpark's Spark Connect client: {error}",
                           f"install its dependencies with `{INSTALL} 'pyspark[connect]=={version}'`") from None


def load() -> None:
    """Import PySpark, and then the modules of `classic`, which require it."""
    # The imports create many objects and no garbage, so collections would only slow the start and the exit.
    gc.disable()
    import_client()
    importlib.import_module("_millrace.spark.classic.install")
    gc.freeze()
    gc.enable()
