"""Binds each DataFrame when it is defined, as classic PySpark does. The client would send its whole plan with each action.

The server analyzes a new plan and keeps the result (BoundFrames.swift). Later plans refer to it by an id.
"""
from __future__ import annotations

import collections
import contextlib
import functools
import itertools
import threading
import uuid
from collections.abc import Callable
from typing import Any

import grpc
import pyspark.errors.utils
from pyspark.errors import AnalysisException, PySparkAttributeError
from pyspark.sql.connect import proto
from pyspark.sql.connect.column import Column
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.connect.expressions import Expression
from pyspark.sql.connect.plan import CachedRemoteRelation, LogicalPlan

from _millrace.spark.classic import streams
from _millrace.spark.classic.patching import wraps

BIND = "/spark.connect.SparkConnectService/Bind"
# The client wraps these actions in a DataFrame.
ACTIONS = {"show_string", "html_string", "catalog"}

ids = (f"bound:{token}/{number}" for token in [uuid.uuid4().hex] for number in itertools.count())
ids_lock = threading.Lock()
# The next request tells the server about them. A request from a finalizer could deadlock.
released: collections.deque[str] = collections.deque()
# `reads_outer` is set when a plan that is being encoded has a column of an enclosing query.
encoding = threading.local()


class Handle:
    """Keeps a bound DataFrame on the server."""

    def __init__(self) -> None:
        with ids_lock:
            self.id, self.released = next(ids), released

    def __del__(self) -> None:
        self.released.append(self.id)

    def __reduce__(self) -> tuple[type[None], tuple[()]]:
        return type(None), ()


class BoundPlan(LogicalPlan):  # type: ignore[misc]
    """Replaces a plan that the server has analyzed."""

    observations: dict[str, Any] = {}

    def __init__(self, plan: Any, handle: Handle, names: Any, is_local: bool) -> None:
        super().__init__(None)
        self._root_plan_id, self.observations = plan._plan_id, plan.observations
        self.id, self.handle, self.names, self.is_local = handle.id, handle, names, is_local

    def plan(self, session: Any) -> Any:
        relation = self._create_proto_relation()
        relation.cached_remote_relation.relation_id = self.id
        return relation

    def __getstate__(self) -> dict[str, Any]:
        return {**vars(self), "names": list(self.names)}


class OuterReference(Expression):  # type: ignore[misc]
    """The result of `Column.outer`."""

    def __init__(self, child: Any) -> None:
        super().__init__()
        self.child = child

    def to_plan(self, session: Any) -> Any:
        encoding.reads_outer = True
        return self.child.to_plan(session)

    @property
    def children(self) -> list[Any]:
        return [self.child]

    def __repr__(self) -> str:
        return repr(self.child)


def field(number: int, content: bytes) -> bytes:
    """Encode a protobuf field that has a length."""
    header, length = bytearray([number << 3 | 2]), len(content)
    while length > 0x7F:
        header.append(length & 0x7F | 0x80)
        length >>= 7
    return bytes([*header, length]) + content


def bind(plan: Any, client: Any) -> Any:
    """Return the plan that stands for `plan` from now on. It raises the errors of the analysis."""
    if isinstance(plan, (BoundPlan, CachedRemoteRelation)):
        return plan
    encoding.reads_outer = False
    relation = plan.plan(client)
    if (kind := relation.WhichOneof("rel_type")) in ACTIONS:
        return plan
    # The property raises the client's error for a stopped session.
    stub, handle = client._stub, Handle()
    if not hasattr(stub, "Bind"):
        stub.Bind = client._channel.unary_unary(BIND, response_deserializer=proto.ToDF.FromString)
    fields = [field(1, client._session_id.encode()), field(2, handle.id.encode()), field(3, relation.SerializeToString())]
    if run_id := getattr(streams.current, "run_id", None):
        fields.append(field(5, run_id.encode()))
    with contextlib.suppress(IndexError):
        while True:
            fields.append(field(4, released.popleft().encode()))
    try:
        response = stub.Bind(b"".join(fields), metadata=client._builder.metadata())
    except grpc.RpcError as error:
        try:
            client._handle_error(error)
        except AnalysisException:
            # Only the enclosing query can resolve the plan.
            if encoding.reads_outer:
                return plan
            raise
    return BoundPlan(plan, handle, response.column_names, is_local=kind == "local_relation")


def column_names(frame: Any) -> Any:
    """None for a DataFrame that only an enclosing query can resolve."""
    if isinstance(frame._plan, CachedRemoteRelation):
        return frame._schema.names
    return frame._plan.names if isinstance(frame._plan, BoundPlan) else None


def install_columns() -> None:
    """`df["a"]` and `df.a` check their name at once."""
    Column.outer = lambda column: Column(OuterReference(column._expr))

    @wraps(LogicalPlan, "_with_relations")
    def add_subqueries(original: Callable[..., Any], plan: Any, root: Any, session: Any) -> Any:
        reads_outer = getattr(encoding, "reads_outer", False)
        try:
            return original(plan, root, session)
        finally:
            encoding.reads_outer = reads_outer

    @wraps(DataFrame, "_col")
    def column(original: Callable[..., Any], frame: Any, *values: Any, **options: Any) -> Any:
        result = original(frame, *values, **options)
        # The column can be used with another DataFrame, from which this one has copied it.
        result._expr._handle = getattr(frame._plan, "handle", None)
        return result

    @wraps(DataFrame, "__getitem__")
    def item(original: Callable[..., Any], frame: Any, item: Any) -> Any:
        result = original(frame, item)
        if isinstance(item, str) and item != "*" and (names := column_names(frame)) is not None:
            if "." in item or list(names).count(item) != 1:
                frame.select(result)
        return result

    @wraps(DataFrame, "__getattr__")
    def attribute(original: Callable[..., Any], frame: Any, name: str) -> Any:
        result = original(frame, name)
        if isinstance(result, Column) and (names := column_names(frame)) is not None and name not in names:
            if name.lower() not in map(str.lower, names):
                raise PySparkAttributeError(errorClass="ATTRIBUTE_NOT_SUPPORTED", messageParameters={"attr_name": name})
        return result


def install_binding() -> None:
    @wraps(DataFrame, "__init__")
    def create(original: Callable[..., Any], frame: Any, *values: Any, **options: Any) -> None:
        original(frame, *values, **options)
        frame._plan = bind(frame._plan, frame._session.client)

    # These caches would keep each DataFrame forever, and `isEmpty` would miss the later rows of a memory table.
    for name, method in list(vars(DataFrame).items()):
        if isinstance(method, functools._lru_cache_wrapper):
            setattr(DataFrame, name, method.__wrapped__)

    # The server does not use the call site of each expression, and finding it takes as long as binding.
    pyspark.errors.utils._enable_debugging_cache = False
    wraps(DataFrame, "isLocal")(lambda _, frame: getattr(frame._plan, "is_local", False))
    install_columns()
