"""Runs the tasks of RDDs in a process of udf/worker.py. TaskRunner.swift sends the requests.

    Request   T unused options context stage task    start a task; the last three are pickles
              N                                      continue it after O
              N more block...                        continue it after I; `more` is 1 if the input has further blocks
    Response  I input output...                      read on in an input: twice its number, plus 1 to start at its beginning
              O 0 output...                          the task continues
              R 0 output...                          it has ended

An output is a partition and a block, and a block follows its length. The task's report goes to partition REPORT.
"""
from __future__ import annotations

import gc
import io
import itertools
import pickle
import struct
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import pyspark
from pyspark import accumulators

from _millrace import tracebacks
from _millrace.functions.channel import exchange
from _millrace.functions.values import BadValue
from _millrace.spark import shared
from _millrace.spark.rdd.blocks import BLOCK_BYTES, dump
from _millrace.spark.rdd.sites import Site
from _millrace.spark.rdd.spilling import Memory

REPORT = -1
BUDGET_MIN = 32 << 20


class BlockStream(io.RawIOBase):
    """Joins blocks."""

    def __init__(self, blocks: Iterator[bytes]) -> None:
        self.blocks, self.rest = blocks, memoryview(b"")

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        self.rest = self.rest or memoryview(next(self.blocks, b""))
        count = min(len(buffer), len(self.rest))
        buffer[:count], self.rest = self.rest[:count], self.rest[count:]
        return count


class Task:
    """The task that this process runs."""

    current: Task | None = None
    # The values of the broadcasts that this process has loaded, by name.
    broadcasts: dict[str, Any] = {}

    def __init__(self, stage: dict[str, Any]) -> None:
        self.stage, self.output = stage, bytearray()
        # The thread of `pipe` reads the input while this one writes.
        self.lock = threading.RLock()
        self.steps: dict[int, Any] = {}
        # The lines that have defined the running steps, by the frames of their generators.
        self.sites: dict[Any, Site] = {}
        # The classes of the program that it has written as state.
        self.classes: set[str] = set()

    def respond(self, operation: bytes, number: int = 0) -> bytes:
        response = struct.pack("<cI", operation, number) + self.output
        self.output.clear()
        return response

    def emit(self, partition: int, block: bytes) -> None:
        if len(block) >= 1 << 30:
            raise BadValue(f"elements of an RDD take {len(block)} bytes, but the limit is 1 GiB; use smaller elements")
        with self.lock:
            self.output += struct.pack("<iI", partition, len(block))
            self.output += block
            if len(self.output) >= BLOCK_BYTES and partition != REPORT:
                exchange(self.respond(b"O"))

    def read(self, number: int) -> Iterator[bytes]:
        is_first, has_more = True, True
        while has_more:
            with self.lock:
                if Task.current is not self:
                    raise RuntimeError("the iterator of a partition was used after the end of its task")
                reader = exchange(self.respond(b"I", 2 * number + is_first))
            is_first, has_more = False, reader.take(2)[1] != 0
            while reader.offset < len(reader.data):
                yield reader.take(reader.number())

    def load(self, number: int) -> Any:
        """Each task has its own copy of the functions and their variables."""
        if number not in self.steps:
            command = self.stage["commands"][number]
            self.steps[number] = pickle.loads(load_broadcast(command).value if isinstance(command, str) else command)
            Memory.set_limit()
        return self.steps[number]

    def evaluate(self, plan: Any) -> Iterable[Any]:
        """datasets.py creates the plans."""
        kind, first, *rest = plan
        if kind == "read":
            return self.read(len(self.stage["broadcasts"]) + first)
        if kind == "values":
            return itertools.chain(first)
        if kind == "chain":
            return itertools.chain.from_iterable(map(self.evaluate, first))
        if kind == "zip":
            return zip_equal(self.evaluate(first), self.evaluate(rest[0]))
        if kind == "product":
            return self.product(first, rest[0])
        steps = self.load(first)
        elements: Iterable[Any] = self.evaluate(rest[1])
        for step, *arguments in steps:
            site = arguments.pop() if arguments and isinstance(arguments[-1], Site) else None
            elements = step(rest[0], elements, *arguments)
            if site and hasattr(elements, "gi_frame"):
                self.sites[elements.gi_frame] = site
        return elements

    def find_site(self, error: Exception) -> Site | None:
        frames = [entry.tb_frame for _, entry in tracebacks.entries(error.__traceback__)]
        return next((self.sites[frame] for frame in reversed(frames) if frame in self.sites), None)

    def product(self, left: Any, right: Any) -> Iterator[tuple[Any, Any]]:
        """The right side is computed again for each piece of the left, so neither must fit into memory."""
        lefts = iter(self.evaluate(left))
        while piece := list(itertools.islice(lefts, 1024)):
            rights = iter(self.evaluate(right))
            while others := list(itertools.islice(rights, 1024)):
                yield from itertools.product(piece, others)


def zip_equal(left: Iterable[Any], right: Iterable[Any]) -> Iterator[tuple[Any, Any]]:
    missing = object()
    for pair in itertools.zip_longest(left, right, fillvalue=missing):
        if pair[0] is missing or pair[1] is missing:
            raise ValueError("Can only zip RDDs with the same number of elements in each partition; use zipWithIndex and join")
        yield pair


def load_broadcast(name: str) -> shared.Broadcast:
    """A pickled function calls this for each of its broadcasts."""
    if name not in Task.broadcasts:
        assert Task.current
        blocks = Task.current.read(Task.current.stage["broadcasts"].index(name))
        Task.broadcasts[name] = pickle.load(io.BufferedReader(BlockStream(blocks)))
    return shared.Broadcast(Task.broadcasts[name])


def run(stream: io.BytesIO, options: list[str], add_to_accumulator: Callable[..., None]) -> bytes:
    stage, (index, plan) = pickle.load(stream), pickle.load(stream)
    for name in Task.broadcasts.keys() - stage["live"]:
        del Task.broadcasts[name]
    # Tasks create many objects and few cycles.
    gc.set_threshold(100_000, 20, 100)
    Memory.begin_task(max(min(int(options[0]), stage["memory"]), BUDGET_MIN), options[1])
    accumulators._accumulatorRegistry.clear()
    context, add = pyspark.TaskContext.get(), accumulators.Accumulator.add
    pyspark.TaskContext._setTaskContext(shared.task_context(stage["number"], stage["properties"], index))
    accumulators.Accumulator.add = add_to_accumulator
    task = Task.current = Task(stage)
    start = time.monotonic()
    try:
        for partition, block in task.evaluate(plan):
            task.emit(partition, block)
        updates = [(number, each._value) for number, each in accumulators._accumulatorRegistry.items()]
        task.emit(REPORT, dump([time.monotonic() - start, updates, task.classes]))
    except Exception as error:
        vars(error)["_millrace_site"] = task.find_site(error)
        raise
    finally:
        with task.lock:
            Task.current = None
        task.steps.clear()
        task.sites.clear()
        accumulators.Accumulator.add = add
        pyspark.TaskContext._setTaskContext(context)
    return task.respond(b"R")
