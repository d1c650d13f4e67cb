"""`StreamingContext`, and the changes to PySpark's `DStream`."""
from __future__ import annotations

import inspect
import os
import types
from collections.abc import Callable, Iterable, Sequence
from typing import Any, NoReturn

from _millrace.spark.classic.patching import wraps
from _millrace.spark.classic.refusals import JVM, refuse, refuse_attribute
from _millrace.spark.rdd import sites
from _millrace.spark.rdd.api import RDD
from _millrace.spark.streaming import sources
from _millrace.spark.streaming.nodes import Node, ReducedWindow, State, Time, Transformed, TransformFunction, rddToFileName

# What dstream.py and kinesis.py take from the JVM.
JAVA_CLASSES: dict[str, Any] = {
    "PythonTransformedDStream": lambda parent, function: Transformed([parent], function),
    "PythonTransformed2DStream": lambda first, second, function: Transformed([first, second], function),
    "PythonReducedWindowedDStream": ReducedWindow,
    "PythonDStream": types.SimpleNamespace(callForeachRDD=lambda node, function: node.graph.add_output(node, function)),
    "Time": Time,
    "org.apache.spark.streaming.kinesis.KinesisUtilsPythonHelper": lambda: types.SimpleNamespace(
        createStream=lambda context, *values: sources.kinesis_source(context._graph, *values)),
}


class StreamingContext:
    _activeContext: StreamingContext | None = None

    def __init__(self, sparkContext: Any, batchDuration: float | None = None, jssc: Any = None) -> None:
        from _millrace.spark.classic import jvm
        from _millrace.spark.streaming.graph import Graph

        if not hasattr(sparkContext, "parallelize"):
            raise TypeError(f"StreamingContext requires a SparkContext, not {type(sparkContext).__name__}; pass "
                            "spark.sparkContext")
        if not isinstance(batchDuration, (int, float)) or not batchDuration >= 0.001:
            raise ValueError(f"batchDuration must be a number of seconds, at least 0.001, not {batchDuration!r}")
        jvm.CLASSES.update(JAVA_CLASSES)
        self._sc = self.sparkContext = sparkContext
        self._jvm, self._jssc, self._is_stopped = sparkContext._jvm, self, False
        self._graph = Graph(sparkContext, self._jduration(batchDuration))

    def __getattr__(self, name: str) -> NoReturn:
        if name == "binaryRecordsStream":
            refuse_attribute("binary records (StreamingContext.binaryRecordsStream)", "use textFileStream or a Kafka topic")
        if name == "ssc":
            refuse_attribute("the Java member StreamingContext.ssc", JVM)
        raise AttributeError(f"'StreamingContext' object has no attribute '{name}'")

    def __reduce__(self) -> NoReturn:
        raise TypeError("a StreamingContext or a DStream exists only in the main program")

    @staticmethod
    def _jduration(seconds: float) -> Time:
        return Time(round(seconds * 1000))

    # Creating

    @classmethod
    def getOrCreate(cls, checkpointPath: str, setupFunc: Callable[[], StreamingContext]) -> StreamingContext:
        """The function is always called, because a checkpoint has only offsets and state."""
        context = setupFunc()
        if not isinstance(context, StreamingContext):
            raise TypeError(f"the function of getOrCreate must return its StreamingContext, not {type(context).__name__}")
        context._graph.location = os.fspath(checkpointPath)
        return context

    @classmethod
    def getActive(cls) -> StreamingContext | None:
        context = StreamingContext._activeContext
        return context if context and context._graph.query.isActive else None

    @classmethod
    def getActiveOrCreate(cls, checkpointPath: str | None, setupFunc: Callable[[], StreamingContext]) -> StreamingContext:
        return cls.getActive() or (setupFunc() if checkpointPath is None else cls.getOrCreate(checkpointPath, setupFunc))

    def checkpoint(self, directory: str) -> None:
        """Only getOrCreate and a job resume, so this directory is not needed."""

    def remember(self, duration: float) -> None:
        self._graph.remembered = self._jduration(duration)

    def addStreamingListener(self, streamingListener: Any) -> None:
        self._graph.listeners.append(streamingListener)

    # Sources

    def _stream(self, node: Node) -> Any:
        from pyspark.streaming.dstream import DStream

        return DStream(node, self, None)

    def socketTextStream(self, hostname: str, port: int, storageLevel: Any = None) -> Any:
        return self._stream(sources.socket_source(self._graph, hostname, port))

    def textFileStream(self, directory: str) -> Any:
        return self._stream(sources.file_source(self._graph, os.fspath(directory)))

    def queueStream(self, rdds: Iterable[Any], oneAtATime: bool = True, default: Any = None) -> Any:
        def as_rdd(value: Any) -> Any:
            return value if isinstance(value, RDD) else self._sc.parallelize(value)

        fallback = as_rdd(default) if default else self._sc.parallelize([], 1)
        return self._stream(sources.Queue(self._graph, map(as_rdd, rdds), oneAtATime, fallback))

    def transform(self, dstreams: Sequence[Any], transformFunc: Callable[..., RDD]) -> Any:
        function = TransformFunction(self._sc, lambda time, *rdds: transformFunc(rdds))
        return self._stream(Transformed([stream._jdstream for stream in dstreams], function))

    def union(self, *dstreams: Any) -> Any:
        if not dstreams:
            raise ValueError("union requires at least one DStream")
        return dstreams[0] if len(dstreams) == 1 else self.transform(dstreams, self._sc.union)

    # Running

    def start(self) -> None:
        if self._is_stopped:
            raise RuntimeError("StreamingContext has already been stopped; create a new one")
        if self._graph.query is not None:
            return
        if not self._graph.outputs:
            raise ValueError("No output operations registered, so nothing to execute; call pprint, foreachRDD or saveAsTextFiles")
        if self.getActive():
            refuse("two running StreamingContexts", "stop the other one first, with ssc.stop(stopSparkContext=False)")
        self._graph.start()
        StreamingContext._activeContext = self

    def awaitTermination(self, timeout: float | None = None) -> None:
        self._wait(timeout)

    def awaitTerminationOrTimeout(self, timeout: float) -> bool:
        return self._wait(timeout)

    def _wait(self, timeout: float | None) -> bool:
        from pyspark.errors import StreamingQueryException

        from _millrace.spark.classic.errors import add_java_class

        if self._graph.query is None:
            if not self._is_stopped:
                raise RuntimeError("the StreamingContext has not been started; call ssc.start() first")
            return True
        try:
            return self._graph.wait(timeout)
        except StreamingQueryException as error:
            add_java_class(error)
            raise

    def stop(self, stopSparkContext: bool = True, stopGraceFully: bool = False) -> None:
        self._is_stopped = True
        self._graph.stop(stopGraceFully, then=self._sc.stop if stopSparkContext else None)
        if StreamingContext._activeContext is self:
            StreamingContext._activeContext = None


def update_state(stream: Any, updateFunc: Callable[..., Any], numPartitions: int | None = None, initialRDD: Any = None) -> Any:
    context = stream._sc
    initial = None if not initialRDD else initialRDD if isinstance(initialRDD, RDD) else context.parallelize(initialRDD)
    return stream._ssc._stream(State(stream._jdstream, updateFunc, numPartitions or context.defaultParallelism, initial))


def save_batches(stream: Any, prefix: str, suffix: str | None = None) -> None:
    from _millrace.spark.rdd.files import save_text

    stream.foreachRDD(lambda time, rdd: save_text(rdd, rddToFileName(os.fspath(prefix), suffix, time), None, is_own=True))


def count_parameters(function: Callable[..., Any]) -> int:
    """Spark accepts only plain functions, and counts those with defaults too. For other callables, only required ones count."""
    if inspect.isfunction(function):
        return function.__code__.co_argcount
    try:
        found = inspect.signature(function).parameters.values()
    except ValueError:
        return 1
    return sum(each.default is each.empty and each.kind <= each.POSITIONAL_OR_KEYWORD for each in found) or 1


def adapt_dstream(module: Any) -> None:
    """These replacements are faster, and a StopIteration in their functions fails the task instead of dropping elements."""
    def forward(name: str) -> Callable[..., Any]:
        return lambda stream, *values, **options: stream.transform(lambda rdd: getattr(rdd, name)(*values, **options))

    def note_site(original: Callable[..., Any], stream: Any, func: Callable[..., Any], *values: Any, **options: Any) -> Any:
        """The function can take the batch's time before its RDDs."""
        site, skipped = sites.find(), int(count_parameters(func) == 1 + bool(values or options))
        if values or options:
            return original(stream, lambda time, a, b: sites.call_at(site, func, *(time, a, b)[skipped:]), *values, **options)
        return original(stream, lambda time, rdd: sites.call_at(site, func, *(time, rdd)[skipped:]))

    for name in ("transform", "transformWith", "foreachRDD"):
        wraps(module.DStream, name)(note_site)
    for name in ("map", "flatMap", "filter", "mapValues", "flatMapValues", "mapPartitions"):
        setattr(module.DStream, name, forward(name))
    module.DStream.reduceByKey = lambda stream, func, numPartitions=None: stream.combineByKey(None, func, func, numPartitions)
    module.DStream.updateStateByKey = update_state
    module.DStream.saveAsTextFiles = save_batches
    module.DStream.slice = lambda stream, begin, end: stream._jdstream.slice(stream._jtime(begin), stream._jtime(end))
    module.DStream._validate_window_param = check_window


def check_window(stream: Any, length: float, slide: float | None) -> None:
    unit = stream._jdstream.slide
    for name, seconds in [("windowDuration", length), ("slideDuration", slide)]:
        if seconds and round(seconds * 1000) % unit:
            raise ValueError(f"{name} must be a multiple of the DStream's interval of {unit / 1000:g} seconds, not {seconds}")
