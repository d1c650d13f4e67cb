"""Sends the requests of RDDs to the server. RDDCalls.swift describes them."""
from __future__ import annotations

import collections
import contextlib
import io
import itertools
import json
import pickle
import struct
import threading
import uuid
import weakref
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from pyspark import cloudpickle

from _millrace.spark import shared
from _millrace.spark.rdd.sites import Site
from _millrace.spark.rdd.tasks import load_broadcast

UPLOAD_BYTES = 16 << 20
# It must fit into one request.
ELEMENT_BYTES_MAX = 127 << 20
# A larger pickle of functions is sent as a broadcast.
COMMAND_BYTES = 1 << 20
HEADER = struct.Struct("<iiI")
# A block with its task and partition.
Frame = tuple[int, int, bytes]


class BlockSet:
    """Keeps blocks on the server."""

    def __init__(self, engine: Engine, number: int) -> None:
        self.number, self.released = number, engine.released

    def __del__(self) -> None:
        """The next request tells the server. A request from a finalizer could deadlock."""
        self.released.append(self.number)

    def __reduce__(self) -> tuple[type[None], tuple[()]]:
        return type(None), ()


class SharedValue(BlockSet):
    """A pickle that each process of tasks loads once."""

    def __init__(self, engine: Engine, pickled: bytes) -> None:
        view = memoryview(pickled)
        blocks = engine.upload(((0, view[start:start + (1 << 20)]) for start in range(0, len(view), 1 << 20)), 1)
        super().__init__(engine, blocks.number)
        self.engine, self.name, blocks.released = engine, uuid.uuid4().hex, collections.deque()
        with engine.lock:
            engine.broadcasts.add(self)


class DestroyedBroadcast(ValueError):
    pass


class CommandPickler(cloudpickle.Pickler):  # type: ignore[misc]
    """Refers to broadcasts by name."""

    def __init__(self, file: io.BytesIO, engine: Engine) -> None:
        super().__init__(file, pickle.HIGHEST_PROTOCOL)
        self.engine = engine
        self.broadcasts: list[SharedValue] = []

    def reducer_override(self, value: Any) -> Any:
        if type(value) is shared.Broadcast and value._is_destroyed:
            raise DestroyedBroadcast("a function uses a broadcast after its destroy(); call unpersist() to keep it usable")
        if type(value) is shared.Broadcast and value._stored and value._stored.engine is self.engine:
            self.broadcasts.append(value._stored)
            return load_broadcast, (value._stored.name,)
        return super().reducer_override(value)


class Command:
    """Steps, with the values that their functions' variables have now."""

    def __init__(self, engine: Engine, steps: Sequence[tuple[Any, ...]]) -> None:
        file = io.BytesIO()
        pickler = CommandPickler(file, engine)
        try:
            pickler.dump(tuple(steps))
        except DestroyedBroadcast:
            raise
        except Exception as error:
            raise pickle.PicklingError(
                f"Could not serialize object: {type(error).__name__}: {error}; a function of an RDD runs in another process, so "
                "create connections and other such objects inside it, for example in mapPartitions or foreachPartition") from None
        self.content: bytes | str = file.getvalue()
        self.broadcasts = pickler.broadcasts
        if len(self.content) > COMMAND_BYTES:
            self.broadcasts.append(SharedValue(engine, pickle.dumps(self.content)))
            self.content = self.broadcasts[-1].name
        # Equal for the same lines of a program in each batch.
        self.signature = hash(tuple(step[-1] if isinstance(step[-1], Site) else step[0] for step in steps))


class Engine:
    """The connection of one session's RDDs."""

    def __init__(self, session: Any) -> None:
        self.session, self.lock = session, threading.Lock()
        self.released: collections.deque[int] = collections.deque()
        self.broadcasts: weakref.WeakSet[SharedValue] = weakref.WeakSet()
        self.stage_numbers = itertools.count()
        # The seconds that the tasks of recent stages have taken, by the stages' signatures.
        self.durations: dict[int, float] = {}
        self.commands: dict[Any, Command] = {}
        self.settings: dict[str, str | None] = {}

    def setting(self, key: str) -> str | None:
        """As in Spark, a context keeps its settings."""
        if key not in self.settings:
            self.settings[key] = self.session.conf.get(key, None)
        return self.settings[key]

    def constant(self, *step: Any) -> Command:
        """A command of one step whose arguments never change."""
        if step not in self.commands:
            self.commands[step] = Command(self, [step])
        return self.commands[step]

    def stream(self, action: str, header: dict[str, Any], parts: Iterable[Any] = (), client: Any = None) -> Iterator[Frame]:
        import grpc

        client, header["release"] = client or self.session.client, []
        with contextlib.suppress(IndexError):
            while True:
                header["release"].append(self.released.popleft())
        message = client._execute_plan_request_with_metadata()
        message.plan.command.extension.type_url = f"millrace/rdd/{action}"
        message.plan.command.extension.value = b"".join(
            piece for part in [json.dumps(header).encode(), *parts] for piece in (struct.pack("<I", len(part)), part))
        responses, data = client._stub.ExecutePlan(message, metadata=client._builder.metadata()), bytearray()
        try:
            for response in responses:
                if response.observed_metrics:
                    # classic/observations.py takes them from there.
                    client._verify_response_integrity(response)
                data += response.extension.value
                offset = 0
                while len(data) - offset >= HEADER.size:
                    task, partition, size = HEADER.unpack_from(data, offset)
                    if (end := offset + HEADER.size + size) > len(data):
                        break
                    yield task, partition, bytes(data[end - size:end])
                    offset = end
                del data[:offset]
        except grpc.RpcError as error:
            raise_as_classic(client, error)
        except BaseException:
            # The server would continue an action that Ctrl-C or a closed iterator has abandoned.
            with contextlib.suppress(Exception):
                client.interrupt_operation(message.operation_id)
            responses.cancel()
            raise

    def call(self, action: str, header: dict[str, Any], parts: Iterable[Any] = (), client: Any = None) -> Any:
        *_, (_, _, reply) = self.stream(action, header, parts, client)
        return json.loads(reply)

    def upload(self, blocks: Iterable[tuple[int, Any]], count: int) -> BlockSet:
        """Store blocks, each with its partition."""
        sets: list[BlockSet] = []
        pending: list[tuple[int, Any]] = []

        def flush() -> None:
            header = {"count": count, "partitions": [partition for partition, _ in pending]}
            sets.append(BlockSet(self, self.call("put", header, [block for _, block in pending])["set"]))
            pending.clear()

        size = 0
        for partition, block in blocks:
            if len(block) > ELEMENT_BYTES_MAX:
                raise ValueError(f"an element takes {len(block) >> 20} MiB, but parallelize accepts {ELEMENT_BYTES_MAX >> 20} "
                                 "MiB; divide it, or use sc.broadcast")
            if pending and size + len(block) > UPLOAD_BYTES:
                size = 0
                flush()
            pending.append((partition, block))
            size += len(block)
        flush()
        return sets[0] if len(sets) == 1 else BlockSet(self, self.call("join", {"sets": [each.number for each in sets]})["set"])


def raise_as_classic(client: Any, failure: Exception) -> None:
    """Classic PySpark raises a Py4JJavaError for the failure of a task."""
    from pyspark.errors import PythonException

    from _millrace.spark.classic.errors import add_java_class

    try:
        client._handle_error(failure)
    except PythonException as error:
        add_java_class(error)
        raise
