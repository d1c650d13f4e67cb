"""Runs the functions of foreachBatch and foreach, and the listeners, on threads of this process.

A function's thread sends requests in the extension field of a command. SessionStreams.swift describes them.
"""
from __future__ import annotations

import copy
import pickle
import sys
import threading
import types
from collections.abc import Callable, Iterator
from typing import Any

import grpc
from pyspark.sql.connect import proto
from pyspark.sql.connect.client import SparkConnectClient
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.connect.plan import CachedRemoteRelation
from pyspark.sql.connect.streaming.query import StreamingQuery, StreamingQueryListenerBus, StreamingQueryManager
from pyspark.sql.connect.streaming.readwriter import DataStreamWriter
from pyspark.sql.streaming.readwriter import DataStreamWriter as ClassicWriter
from pyspark.taskcontext import TaskContext

from _millrace.spark.classic.batch_session import BatchSession, program_session
from _millrace.spark.classic.errors import describe
from _millrace.spark.classic.patching import wraps
from _millrace.spark.link import exit_now
from _millrace.spark.shared import task_context

BatchFunction = Callable[[Any, int], object]
LISTENER_SECONDS = 10

# `run_id` on a function's thread, `task` during a foreach call, and `is_listener` during a listener's call.
current = threading.local()
# Held while a query starts and while listeners run, so that onQueryStarted is a query's first event.
event_order = threading.RLock()


def request(session: Any, action: str, run_id: str = "", text: str = "") -> str:
    client = session.client
    while True:
        message = client._execute_plan_request_with_metadata()
        message.plan.command.extension.type_url = f"millrace/{action}"
        message.plan.command.extension.value = f"{run_id} {text}".encode(errors="replace")
        try:
            responses = client._stub.ExecutePlan(message, metadata=client._builder.metadata())
            return "".join(response.extension.value.decode() for response in responses)
        except grpc.RpcError as error:
            # spark.interruptAll() also cancels these requests, and each of them can be repeated.
            if is_stopped(session) or "OPERATION_CANCELED" not in (error.details() or ""):
                raise


def is_stopped(session: Any) -> bool:
    return bool(session.is_stopped or "_is_stopping" in vars(program_session(session)))


def is_out_of_threads(error: grpc.RpcError) -> bool:
    """A request needs one thread for its call and one for its operation. Only the first fails with a status of its own."""
    return error.code() == grpc.StatusCode.RESOURCE_EXHAUSTED or "cannot start a thread" in (error.details() or "")


def run_batches(session: Any, run_id: str, function: BatchFunction) -> None:
    """Call the function for each batch until the query ends."""
    current.run_id, finished = run_id, ""
    session = program_session(session)
    type(session)._set_default_and_active_session(session)
    own = BatchSession(session, run_id)
    try:
        while batch := request(session, "next", run_id, finished):
            finished, relation = batch.split()
            try:
                # Without a session, the relation sends no request when it is collected. The server frees the batch.
                function(DataFrame(CachedRemoteRelation(relation, None), own), int(finished))
                flush_output()
            except BaseException as error:
                request(session, "fail", run_id, describe(error))
                return
    except Exception as error:
        if is_stopped(session):
            return
        if isinstance(error, grpc.RpcError) and is_out_of_threads(error):
            # The server takes no more requests, so the query would wait for this thread forever.
            exit_now(f"\nmillrace: error: {error.details()}\n")
        raise


def flush_output() -> None:
    if sys.stdout and not getattr(sys.stdout, "closed", False):
        sys.stdout.flush()


def for_each_row(new_task: Callable[[], Callable[[int, Iterator[Any]], object]]) -> BatchFunction:
    """A batch is one partition. PySpark's task calls the writer's open, process and close."""
    def write(batch: Any, batch_id: int) -> None:
        current.task = task_context(batch_id, {"streaming.sql.batchId": str(batch_id)})
        try:
            new_task()(0, batch.toLocalIterator())
        finally:
            current.task = None

    return write


def unpickle(kind: str, pickled: bytes) -> BatchFunction:
    function: BatchFunction = pickle.loads(pickled)
    return function if kind == "foreachBatch" else for_each_row(lambda: pickle.loads(pickled)[0])


def stop_queries(session: Any) -> None:
    """Stop the session's queries, and let the listeners handle the last events."""
    if is_stopped(session) or not session.release_session_on_close:
        return
    session._is_stopping = True
    if "_sqm" in vars(session):
        request(session, "close")
        thread = session.streams._sqlb._execution_thread
        if thread and not getattr(current, "is_listener", False):
            thread.join(LISTENER_SECONDS)


def install_sinks() -> None:
    def select(writer: Any, field: str | None, function: BatchFunction | None) -> Any:
        """As in classic PySpark, the last call of format, foreach or foreachBatch selects the sink."""
        writer._function = function
        writer._write_proto.ClearField("foreach_batch")
        writer._write_proto.ClearField("foreach_writer")
        if field:
            # A function without a pickle tells the server that this process runs it.
            getattr(writer._write_proto, field).python_function.SetInParent()
        return writer

    def foreach(writer: Any, f: Any) -> Any:
        construct = ClassicWriter._construct_foreach_function
        construct(f)
        # Spark gives each task its own copy of the writer, so `open` can keep a connection in an attribute.
        return select(writer, "foreach_writer", for_each_row(lambda: construct(f if callable(f) else copy.copy(f))))

    DataStreamWriter.foreach = foreach
    DataStreamWriter.foreachBatch = lambda writer, func: select(writer, "foreach_batch", func)
    wraps(DataStreamWriter, "format")(lambda original, writer, source: select(original(writer, source), None, None))
    TaskContext.get = classmethod(lambda _: getattr(current, "task", None))

    @wraps(DataStreamWriter, "_start_internal")
    def start(original: Callable[..., Any], writer: Any, *values: Any, **options: Any) -> Any:
        flush_output()
        with event_order:
            query = original(writer, *values, **options)
        if (function := getattr(writer, "_function", None)) is not None:
            threading.Thread(target=run_batches, args=(writer._session, query.runId, function), daemon=True,
                             name=f"query-{query.name or query.id}").start()
        return query

    @wraps(SparkConnectClient, "_execute_plan_request_with_metadata")
    def add_run_id(original: Callable[..., Any], *values: Any, **options: Any) -> Any:
        """The program's session prefers the views of the function on whose thread it is used to those of other functions."""
        message = original(*values, **options)
        if run_id := getattr(current, "run_id", None):
            message.tags.append(f"millrace-function:{run_id}")
        return message


def install_queries() -> None:
    def until_stopped(ended: Any) -> Callable[..., Any]:
        """After spark.stop(), classic PySpark reports its queries as terminated, while the client raises errors."""
        def execute(original: Callable[..., Any], owner: Any, command: Any) -> Any:
            try:
                return ended if owner._session.is_stopped else original(owner, command)
            except Exception:
                if is_stopped(owner._session):
                    return ended
                raise

        return execute

    wraps(StreamingQuery, "_execute_streaming_query_cmd")(until_stopped(
        proto.StreamingQueryCommandResult(await_termination={"terminated": True})))
    wraps(StreamingQueryManager, "_execute_streaming_query_manager_cmd")(until_stopped(
        proto.StreamingQueryManagerCommandResult(await_any_termination={"terminated": True})))

    @wraps(StreamingQuery, "stop")
    def stop(original: Callable[..., Any], query: Any) -> None:
        if query.runId == getattr(current, "run_id", None):
            request(query._session, "stop", query.runId)
        else:
            original(query)


def install_listeners() -> None:
    """The client's bus keeps the program alive, and deadlocks if a listener is removed during an event."""
    def append(bus: Any, listener: Any) -> None:
        with bus._lock:
            if bus._execution_thread is None:
                bus._execution_thread = threading.Thread(
                    target=bus._query_event_handler, args=(bus._register_server_side_listener(),), daemon=True, name="listeners")
                bus._execution_thread.start()
            bus._listener_bus.append(listener)

    StreamingQueryListenerBus.append = append

    @wraps(StreamingQueryListenerBus, "remove")
    def remove(original: Callable[..., Any], bus: Any, listener: Any) -> None:
        if not getattr(current, "is_listener", False) and not is_stopped(bus._sqm._session):
            original(bus, listener)
        elif listener in bus._listener_bus:
            bus._listener_bus.remove(listener)

    @wraps(StreamingQueryListenerBus, "post_to_all")
    def post(original: Callable[..., Any], bus: Any, event: Any) -> None:
        with event_order:
            was_listener, current.is_listener = getattr(current, "is_listener", False), True
            try:
                original(types.SimpleNamespace(_lock=event_order, _listener_bus=list(bus._listener_bus)), event)
            finally:
                current.is_listener = was_listener
