"""The process that runs the pickled functions of a Spark session. functions/channel.py carries the requests.

    Request   L function unused options paths keywords types pickle   load a function, and unload the unused ones
              C function rows column...                               call a scalar function
              C function count series...                              call a scalar pandas_udf
              C function count size... array...                       call a pandas aggregate; the arrays repeat for many rows
              E function                                              end the input of an iterator function
              G function time watermark count group... array...       call a grouped function
              M function time watermark 1 group more array...         start a streamed call for one group
              M function more array...                                continue it; `more` is 1 if further rows follow
              T ...                                                   run a task of an RDD, as rdd/tasks.py describes
    Response  S                                                       for L
              F message                                               the request failed
              M message                                               it failed with a MemoryError
              R rows column                                           for C
              R count array...                                        for C of a pandas_udf, and for E
              X rows length message column                            for C; the message is the next row's exception
              R groups length (timeout state)... batch...             for G, and at the end of a streamed call
              O 0 0 batch...                                          results of a streamed call that continues
              I                                                       a streamed call needs its next rows

A slow function responds to C and G with the results of only the first items. The server sends the others again, and can
divide them among processes. For that, R and X end with the seconds of the request as a double, except those of an iterator.

The lists in L, and the numbers and states in G, are nested values. A group is its size, its timeout and its state. Size 0
means that it has timed out; it then has one row, with its key.
A series is its number of rows, and an array for each argument.
A batch has the results of consecutive groups: a number of runs, the group of each run, the size of each run, and the arrays.
functions/values.py describes a column, and functions/arrays.py an array.
An iterator function can return results in a later response.
"""
from __future__ import annotations

import functools
import importlib
import io
import os
import pickle
import struct
import sys
import time
import traceback
import warnings
from collections.abc import Callable
from itertools import islice, repeat, starmap
from typing import Any, NoReturn

from _millrace import tracebacks
from _millrace.functions.archives import unpack
from _millrace.functions.channel import serve
from _millrace.functions.values import BIGINT, STRING, BadValue, Reader, array_type
from _millrace.jobs.errors import installation_advice
from _millrace.spark import shared
from _millrace.spark.imports import after_import
from _millrace.spark.shared import AddedModules
from _millrace.spark.syntax import python_2_advice
from _millrace.spark.udf import task_context
from _millrace.spark.udf.stopwatch import Stopwatch

ROWS, ARROW_ROWS, SERIES, AGGREGATE, SERIES_ITERATOR = 100, 101, 200, 202, 204
stopwatch = Stopwatch()
# The packages whose names differ from those of their modules.
PACKAGES = {"pyspark": "pyspark-client", "sklearn": "scikit-learn", "skimage": "scikit-image", "cv2": "opencv-python",
            "PIL": "pillow", "yaml": "pyyaml", "bs4": "beautifulsoup4", "dotenv": "python-dotenv", "kafka": "kafka-python"}
added_paths: set[str] = set()
# PySpark's own Accumulator.add, which only the tasks of RDDs have.
accumulator_methods: list[Callable[..., None]] = []


def describe(error: BaseException) -> str:
    """The traceback, and advice for a missing module."""
    # The line that has defined the failed step of an RDD.
    site = vars(error).get("_millrace_site")
    if isinstance(error, BadValue):
        return f"{error} (at {site.file}, line {site.line})" if site else str(error)
    # A built-in function, or a call with the wrong arguments, raises in the frame that calls it.
    is_from_call = bool(site) or isinstance(error, TypeError) or len(tracebacks.entries(error.__traceback__)) == 1
    report = traceback.TracebackException.from_exception(tracebacks.without_internal_frames(error, is_expected=is_from_call))
    if site and not any((frame.filename, frame.lineno) == site[:2] for frame in report.stack[:1]):
        report.stack.insert(0, traceback.FrameSummary(*site))
    text = "\n" + "".join(report.format())
    if isinstance(error, ModuleNotFoundError) and error.name:
        name = error.name.partition(".")[0]
        text += f"To fix it, {installation_advice(PACKAGES.get(name, name))}, or add your own module with --py-files."
    text += python_2_advice(error) or ""
    return text if len(text) < 20_000 else f"{text[:10_000]}\n...\n{text[-10_000:]}"


def keep_return_types(module: Any) -> None:
    """Lets an imported module have `@udf("long")`. PySpark would ask a session to parse that type, and this process has none."""
    module.UserDefinedFunction.returnType = property(lambda function: function._returnType)


class SparkContext:
    """Modules that define functions may import this class."""

    def __init__(self, *values: Any, **options: Any) -> None:
        raise RuntimeError("a udf or the function of an RDD cannot create a SparkContext; use Spark only in the main program")


def refuse_accumulator(*values: Any) -> NoReturn:
    raise NotImplementedError("Millrace does not support accumulators in a udf; return a column, and aggregate it")


@functools.cache
def import_pyspark() -> Any:
    """Adapt PySpark to this process, and return the conversions. PySpark may be among the paths of the first request."""
    import pyspark.accumulators

    from _millrace.spark import finder
    from _millrace.spark.udf import values

    accumulator_methods.append(pyspark.accumulators.Accumulator.add)
    pyspark.accumulators.Accumulator.add = refuse_accumulator
    shared.provide_classes(pyspark, SparkContext)
    shared.provide_companions(pyspark)
    finder.install(pyspark)
    task_context.enter(None)
    return values


def import_pandas_functions() -> Any:
    """pandas and pyarrow take long to load, and a plain function needs neither."""
    from _millrace.spark.udf import pandas_functions

    return pandas_functions


def import_group_function() -> Any:
    from _millrace.spark.udf.groups import GroupFunction

    return GroupFunction


def add_paths(paths: list[str]) -> None:
    for path in reversed([os.path.abspath(path) for path in paths if path not in added_paths]):
        if path.endswith(".py"):
            AddedModules.paths[os.path.basename(path).removesuffix(".py")] = path
            continue
        sys.path.insert(0, unpack(path) if path.endswith((".whl", ".zip")) and os.path.isfile(path) else path)
        if os.path.isfile(initializer := os.path.join(path, "__init__.py")):
            AddedModules.paths[os.path.basename(path)] = initializer
    added_paths.update(paths)
    importlib.invalidate_caches()


def apply_context(context: dict[str, Any]) -> None:
    def local(text: str) -> str:
        """An executor has its own copy of the driver's files."""
        theirs, ours = context.get("directory"), shared.job_directory()
        return text.replace(theirs, ours) if theirs and ours else text

    sys.path[:0] = [path for path in (local(path) if isinstance(path, str) else path for path in context["path"])
                    if path not in sys.path]
    AddedModules.paths.update({name: local(path) for name, path in context["modules"].items()})
    shared.added_files.update({name: local(path) for name, path in context["files"].items()})
    os.environ.update({name: local(value) for name, value in context["environment"].items()})
    time.tzset()
    if missing := [local(path) for path in context.get("added", ()) if local(path) not in added_paths]:
        add_paths(missing)


def unpickle(data: bytes, keywords: list[str]) -> Callable[..., Any]:
    """The data is the function and its type. Under `spark submit`, a mark and the program's context can precede them."""
    stream = io.BytesIO(data)
    content = pickle.load(stream)
    if isinstance(content, str):
        content = pickle.load(stream)
    if isinstance(content, dict):
        apply_context(content)
        content = pickle.load(stream)
    function: Callable[..., Any] = content[0]
    if not keywords:
        return function
    count = len(keywords)
    return lambda *values: function(*values[:-count], **{name: values[index - count] for index, name in enumerate(keywords)})


class Spec:
    """The content of a load request."""

    def __init__(self, reader: Reader) -> None:
        options, paths, keywords, tokens = (array_type(STRING, False).read_nested(reader, False) for _ in range(4))
        version, evaluation, self.zone, key_count, self.timeout, batch_rows = options
        self.evaluation, self.key_count = int(evaluation), int(key_count)
        self.stopwatch = stopwatch
        self.batch_rows = int(batch_rows) if int(batch_rows) > 0 else 1 << 31
        own = "{}.{}".format(*sys.version_info)
        if version != own:
            raise BadValue(f"the client runs Python {version}, but {sys.executable} is Python {own}; start "
                           "`millrace spark serve` with --python set to the client's interpreter")
        add_paths(paths)
        self.values = import_pyspark()
        tokens = iter(tokens)
        self.inputs, self.results, self.state = (self.values.read_type(tokens) for _ in range(3))
        # The keywords of the last arguments or keys, which the server has added.
        self.hidden = [name for name in keywords if name in (task_context.KEYWORD, "$key")]
        data = reader.data[reader.offset:]
        load = functools.partial(unpickle, data, keywords[:len(keywords) - len(self.hidden)])
        self.function = load()
        self.reload = load if self.hidden and task_context.MEMORY.encode() in bytes(data[:64]) else None
        self.partition: int | None = None

    def enter(self, partition: int) -> None:
        """As in Spark, each partition gets a fresh copy of a function whose calls can affect each other."""
        task_context.enter(partition)
        if self.reload and self.partition not in (None, partition):
            self.function = self.reload()
        self.partition = partition

    def call_in_partition(self, *values: int) -> object:
        """The last argument is the partition."""
        self.enter(values[-1])
        return self.function(*values[:-1])


class RowFunction:
    """A plain `udf`."""

    def __init__(self, spec: Spec) -> None:
        self.function, self.values, kind = spec.function, spec.values, spec.results[0].dataType
        if spec.hidden:
            self.function = spec.call_in_partition
        self.inputs = [(self.values.raw_type(field.dataType), self.values.to_python(field.dataType)) for field in spec.inputs]
        self.result, self.is_raw = self.values.raw_type(kind), self.values.needs_no_conversion(kind)
        convert = self.values.from_python(kind)
        self.convert: Callable[[list[Any]], list[Any]] = lambda results: list(map(convert, results))
        # A vector has the same rules with Arrow, which takes long to load.
        if spec.evaluation == ARROW_ROWS and not hasattr(kind, "sqlType"):
            self.convert = lambda results: import_pandas_functions().arrow_results(kind, results)

    def run(self, reader: Reader) -> bytes:
        count, columns = reader.number(), []
        for kind, convert in self.inputs:
            values = self.values.read_values(kind, reader, count)
            columns.append(values if convert is self.values.unchanged else map(convert, values))
        results: list[Any] = []
        calls = map(self.function, *columns) if columns else starmap(self.function, repeat((), count))
        failure, wanted = b"the function raised StopIteration", 0
        try:
            while len(results) == wanted < count and not (wanted and stopwatch.must_pause()):
                wanted = min(2 * wanted + 1, wanted + 64, count)
                results.extend(islice(calls, wanted - len(results)))
        except Exception as error:
            failure = describe(error).encode(errors="replace")
        column: bytes = self.result.write_column(results if self.is_raw(results) else self.convert(results))
        if len(results) < wanted:
            return struct.pack("<cII", b"X", len(results), len(failure)) + failure + column
        return struct.pack("<cI", b"R", len(results)) + column


def run_task(reader: Reader) -> bytes:
    options = array_type(STRING, False).read_nested(reader, False)
    stream = io.BytesIO(reader.data)
    stream.seek(reader.offset)
    apply_context(pickle.load(stream))
    import_pyspark()
    from _millrace.spark.rdd import tasks

    return tasks.run(stream, options, accumulator_methods[0])


def load(spec: Spec) -> Any:
    if spec.evaluation in (ROWS, ARROW_ROWS):
        return RowFunction(spec)
    module = import_pandas_functions()
    kinds = {SERIES: module.SeriesFunction, SERIES_ITERATOR: module.SeriesFunction, AGGREGATE: module.AggregateFunction}
    return kinds.get(spec.evaluation, import_group_function())(spec)


def main(arguments: list[str]) -> None:
    functions: dict[int, Any] = {}
    iterators: set[int] = set()

    def respond(reader: Reader) -> Any:
        operation, number = reader.take(1), reader.number()
        if operation == b"E":
            return functions[number].end_input()
        if operation != b"L":
            try:
                if operation == b"T":
                    return run_task(reader)
                task_context.enter(None)
                if operation == b"M":
                    return functions[number].stream(reader)
                stopwatch.restart()
                response = functions[number].run(reader)
                return response if number in iterators else response + struct.pack("<d", stopwatch.seconds())
            except MemoryError as error:
                traceback.clear_frames(error.__traceback__)
                return b"M" + describe(error).encode(errors="replace")
        for unused in array_type(BIGINT, False).read_nested(reader, False):
            if hasattr(functions[unused], "abandon"):
                functions[unused].abandon()
            del functions[unused]
            iterators.discard(unused)
        functions[number] = load(spec := Spec(reader))
        if spec.evaluation == SERIES_ITERATOR:
            iterators.add(number)
        return b"S"

    sys.meta_path.insert(0, AddedModules())
    after_import("pyspark.sql.connect.udf", keep_return_types)
    # The client has already given this warning.
    warnings.filterwarnings("ignore", "PySpark does not yet fully support pandas")
    shared.select_connect_client()
    # PySpark takes a __main__ without a file for a run of its own doctests.
    sys.modules["__main__"].__file__ = "udf"
    serve(respond, describe)
