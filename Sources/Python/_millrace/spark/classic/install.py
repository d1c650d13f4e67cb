"""Applies all changes to the client."""
from __future__ import annotations

import copy
import os
import pickle
from collections.abc import Callable
from typing import Any

from pyspark.sql.connect.client import SparkConnectClient
from pyspark.sql.connect.expressions import PythonUDF
from pyspark.sql.connect.plan import PythonDataSource
from pyspark.sql.connect.udf import UserDefinedFunction

from _millrace.spark import shared
from _millrace.spark.classic import closures, streams
from _millrace.spark.classic.binding import install_binding
from _millrace.spark.classic.context import add_python_path, install_context
from _millrace.spark.classic.delta import install_delta
from _millrace.spark.classic.errors import install_errors
from _millrace.spark.classic.frames import install_frames
from _millrace.spark.classic.graphs import install_edge_weights
from _millrace.spark.classic.learning import install_releases
from _millrace.spark.classic.modules import install_modules
from _millrace.spark.classic.observations import install_observations
from _millrace.spark.classic.patching import wraps
from _millrace.spark.classic.registry import install_registry
from _millrace.spark.classic.results import install_results
from _millrace.spark.classic.sessions import install_sessions
from _millrace.spark.classic.stages import install_stages
from _millrace.spark.shared import added_files


class EncodedFunction(PythonUDF):  # type: ignore[misc]
    """A function with the values that its variables had when it was pickled."""

    def __init__(self, message: Any, description: str) -> None:
        self.message, self.description = message, description

    def to_plan(self, session: Any) -> Any:
        return self.message

    def marked(self, mark: bytes) -> EncodedFunction:
        if not mark:
            return self
        message = copy.copy(self.message)
        message.command = mark + message.command
        return EncodedFunction(message, self.description)

    def __repr__(self) -> str:
        return self.description

    def __reduce__(self) -> tuple[type[None], tuple[()]]:
        """Another function can refer to the udf, which is then pickled without this copy."""
        return type(None), ()


def install_functions() -> None:
    shared.inherited_environment = dict(os.environ)

    def add_context(original: Callable[..., Any], function: Any, session: Any) -> Any:
        """A udf or a data source runs in another process, in which udf/worker.py applies these changes of the program."""
        plan = original(function, session)
        plan.command = pickle.dumps(shared.function_context()) + plan.command
        return plan

    for kind in (PythonUDF, PythonDataSource):
        wraps(kind, "to_plan")(add_context)

    @wraps(UserDefinedFunction, "_build_common_inline_user_defined_function")
    def pickle_once(original: Callable[..., Any], udf: Any, *values: Any, **options: Any) -> Any:
        """Classic PySpark pickles a udf when it is first applied, so later changes of its variables have no effect."""
        call = original(udf, *values, **options)
        if vars(udf).get("_encoded") is None:
            # Its return type is already parsed, which is all that needs a session.
            udf._encoded = EncodedFunction(call._function.to_plan(None), repr(call._function))
            udf._memory = closures.memory_of(udf.func)
        call._function = udf._encoded.marked(closures.mark(udf._memory))
        return call


def install(url: str, settings: dict[str, str], paths: list[str]) -> None:
    install_modules()
    install_sessions(url, settings)
    install_context()
    install_errors()
    install_registry()
    install_frames()
    install_results()
    install_observations()
    install_binding()
    install_releases(SparkConnectClient)
    install_stages()
    install_functions()
    install_edge_weights()
    install_delta()
    streams.install_sinks()
    streams.install_queries()
    streams.install_listeners()
    for path in reversed(paths):
        add_python_path(path)
    for file in filter(None, settings.get("spark.files", "").split(",")):
        path, _, alias = file.removeprefix("file://").partition("#")
        if "://" not in path:
            added_files[alias or os.path.basename(path.rstrip("/"))] = os.path.abspath(path)
