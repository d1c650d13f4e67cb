"""The nodes of a context's graph. Each has the methods that dstream.py calls on a DStream of the JVM. Times are milliseconds."""
from __future__ import annotations

import datetime
import functools
import operator
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Any

from _millrace.spark.rdd import sites, spilling, steps
from _millrace.spark.rdd.api import RDD
from _millrace.spark.rdd.blocks import Partitioner, portable_hash

if TYPE_CHECKING:
    from _millrace.spark.streaming.graph import Graph

# As in Spark, the inverse function applies to windows of at least this many slides.
INVERSE_SLIDES = 5


class Time(int):
    """A Duration or a Time of Spark."""

    def milliseconds(self) -> int:
        return int(self)

    def toString(self) -> str:
        return f"{int(self)} ms"


class TransformFunction:
    """A function of the batch's time and some RDDs."""

    def __init__(self, context: Any, function: Callable[..., Any], *serializers: Any) -> None:
        self.func = function

    def __call__(self, time: int, *rdds: RDD | None) -> Any:
        return self.func(datetime.datetime.fromtimestamp(time / 1000), *rdds)


def rddToFileName(prefix: str, suffix: str | None, timestamp: datetime.datetime) -> str:
    """The directory of one batch of saveAsTextFiles."""
    return f"{prefix}-{round(timestamp.timestamp() * 1000)}{'' if suffix is None else '.' + suffix}"


def seal(result: Any) -> RDD | None:
    """As in Spark, the functions of a transform are pickled before the batch's first output."""
    if result is None:
        return None
    if not isinstance(result, RDD):
        raise TypeError(f"the function of transform must return an RDD, not {type(result).__name__}; use sc.parallelize for "
                        "a list, .rdd for a DataFrame, or foreachRDD for a function without a result")
    return RDD(result.ctx, result._dataset, result.partitioner) if result._steps or result.is_cached else result


class Node:
    # Describes the state of a node that has some.
    description = ""
    graph: Graph

    def __init__(self, graph: Graph, parents: Sequence[Node], slide: int) -> None:
        if any(parent.graph is not graph for parent in parents):
            raise ValueError("the DStreams belong to different StreamingContexts; create all of them from one")
        self.graph, self.parents, self.slide = graph, parents, slide
        self.is_persisted = self.is_kept = False
        # The RDDs of the current batch and of those that are remembered.
        self.rdds: dict[int, RDD | None] = {}
        self.site = sites.find()
        graph.add(self)

    def compute(self, time: int) -> RDD | None:
        raise NotImplementedError

    def advance(self, time: int) -> None:
        """Compute the RDD of a batch. The parents have theirs."""
        self.rdds = {past: rdd for past, rdd in self.rdds.items() if past > time - self.graph.remembered} if self.rdds else {}
        if (time - self.graph.zero) % self.slide == 0 and (rdd := sites.call_at(self.site, self.compute, time)) is not None:
            self.rdds[time] = self.graph.store.keep(rdd) if self.is_kept else rdd.persist() if self.is_persisted else rdd

    def state(self) -> dict[str, RDD]:
        """What later batches need, by the suffixes of the stored names."""
        return {}

    def restore(self, rdds: dict[str, RDD]) -> None:
        pass

    def dstream(self) -> Node:
        return self

    asJavaDStream = dstream

    def slideDuration(self) -> Time:
        return Time(self.slide)

    def persist(self, level: Any) -> None:
        self.is_persisted = True

    def checkpoint(self, interval: int) -> None:
        """State is stored with every batch."""

    def window(self, length: int, slide: int | None = None) -> Node:
        return Window(self, length, slide or self.slide)

    def slice(self, begin: int, end: int) -> list[RDD]:
        begin -= (begin - self.graph.zero) % self.slide
        return [rdd for time, rdd in sorted(self.rdds.items()) if begin <= time <= end and rdd is not None]


class Transformed(Node):
    def __init__(self, parents: Sequence[Node], function: TransformFunction) -> None:
        if len({parent.slide for parent in parents}) > 1:
            slides = [parent.slide / 1000 for parent in parents]
            raise ValueError(f"the DStreams must have the same slide duration, but have {slides} seconds; use window")
        super().__init__(parents[0].graph, parents, parents[0].slide)
        self.function = function

    def compute(self, time: int) -> RDD | None:
        rdds = [parent.rdds.get(time) for parent in self.parents]
        if len(rdds) == 1 and rdds[0] is None:
            return None
        return seal(self.function(time, *(self.graph.context.emptyRDD() if rdd is None else rdd for rdd in rdds)))


class Window(Node):
    kind = "window"

    def __init__(self, parent: Node, length: int, slide: int) -> None:
        if length <= 0 or slide <= 0:
            raise ValueError(f"the durations of a window must be positive, but are {length / 1000} and {slide / 1000} seconds")
        super().__init__(parent.graph, [parent], slide)
        self.length, self.description = length, f"{self.kind} of {length / 1000:g} s every {slide / 1000:g} s"
        # How long it needs the parent's RDDs.
        self.retention = length
        self.history: dict[int, RDD] = {}

    def advance(self, time: int) -> None:
        if (rdd := self.parents[0].rdds.get(time)) is not None:
            self.history[time] = rdd
        super().advance(time)
        oldest = time + self.graph.interval - self.retention
        self.history = {past: rdd for past, rdd in self.history.items() if past > oldest}

    def between(self, start: int, end: int) -> RDD | None:
        """The union of the parent's RDDs after `start`, up to `end`."""
        rdds = [rdd for time, rdd in self.history.items() if start < time <= end]
        return self.graph.context.union(rdds) if rdds else None

    def compute(self, time: int) -> RDD | None:
        return self.between(time - self.length, time) or self.graph.context.emptyRDD()

    def state(self) -> dict[str, RDD]:
        return {f"@{time}": rdd for time, rdd in self.history.items()}

    def restore(self, rdds: dict[str, RDD]) -> None:
        self.history = {time: rdds[str(time)] for time in sorted(int(name) for name in rdds if name.isdigit())}


class ReducedWindow(Window):
    kind = "reduceByKeyAndWindow"

    def __init__(self, parent: Node, add: TransformFunction, subtract: TransformFunction, length: int, slide: int) -> None:
        super().__init__(parent, length, slide)
        self.add, self.subtract, self.is_incremental = add, subtract, length >= INVERSE_SLIDES * slide
        self.retention += slide if self.is_incremental else 0
        self.is_persisted = not self.is_incremental
        self.previous: dict[int, RDD] = {}

    def compute(self, time: int) -> RDD | None:
        if (previous := self.previous.get(time - self.slide)) is None:
            added = self.between(time - self.length, time)
            result = None if added is None else seal(self.add(time, None, added))
        else:
            removed = self.between(time - self.slide - self.length, time - self.length)
            result = previous if removed is None else seal(self.subtract(time, previous, removed))
            if (added := self.between(time - self.slide, time)) is not None:
                result = seal(self.add(time, result, added))
        self.previous = {}
        if result is not None and self.is_incremental:
            result = self.previous[time] = self.graph.store.keep(result, like=previous)
        return result

    def state(self) -> dict[str, RDD]:
        return {**super().state(), **{f"@sum{time}": rdd for time, rdd in self.previous.items()}}

    def restore(self, rdds: dict[str, RDD]) -> None:
        super().restore(rdds)
        self.previous = {int(name[3:]): rdd for name, rdd in rdds.items() if name.startswith("sum")}


def add_values(entry: list[Any], other: list[Any]) -> list[Any]:
    entry += other[1:]
    return entry


def update_keys(index: int, entries: Iterable[Any], update: Callable[[list[Any], Any], Any]) -> Iterator[tuple[Any, Any]]:
    """An entry is a key and a list: its state or None, and then new values."""
    for key, entry in spilling.merge_by_key(entries, add_values):
        if (state := update(entry[1:], entry[0])) is not None:
            yield key, state


def as_state(state: Any) -> list[Any]:
    return [state]


class State(Node):
    description = "updateStateByKey"

    def __init__(self, parent: Node, update: Callable[..., Any], count: int, initial: RDD | None) -> None:
        super().__init__(parent.graph, [parent], parent.slide)
        self.update, self.partitioner, self.initial = update, Partitioner(count, portable_hash), initial
        self.latest: RDD | None = None

    def compute(self, time: int) -> RDD | None:
        if (values := self.parents[0].rdds.get(time)) is None:
            return self.latest
        grouped = values._then(steps.combine, None, None, preserves=True).partitionBy(*self.partitioner)
        entries = grouped.mapValues(functools.partial(operator.add, [None]))
        if (earlier := self.latest or self.initial) is not None:
            entries = earlier.partitionBy(*self.partitioner).mapValues(as_state).union(entries)
        self.latest = self.graph.store.keep(entries._then(update_keys, self.update, preserves=True), like=self.latest)
        return self.latest

    def state(self) -> dict[str, RDD]:
        return {} if self.latest is None else {"": self.latest}

    def restore(self, rdds: dict[str, RDD]) -> None:
        self.latest = rdds.get("")
