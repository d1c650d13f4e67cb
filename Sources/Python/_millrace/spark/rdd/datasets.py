"""The lineage of RDDs. A dataset gives each partition a plan, which tasks.py evaluates, and a stage runs those plans."""
from __future__ import annotations

import bisect
import itertools
import json
import pickle
import re
import threading
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any

from pyspark import accumulators
from pyspark.util import _parse_memory

from _millrace.spark import shared
from _millrace.spark.rdd import blocks
from _millrace.spark.rdd.engine import BlockSet, Command, Engine, SharedValue
from _millrace.spark.rdd.tasks import REPORT

Plan = tuple[Any, ...]
# A stage whose tasks take less time in total is not worth the executors.
SLOW_SECONDS = 0.2
accumulator_lock = threading.Lock()


class Dataset:
    def __init__(self, engine: Engine, count: int | Callable[[], int]) -> None:
        self.engine, self._count = engine, count
        # Set while the dataset is persisted.
        self.cache: Computed | None = None

    @property
    def count(self) -> int:
        """The number of partitions. That of a file or a DataFrame is requested only when it is needed."""
        if not isinstance(self._count, int):
            self._count = self._count()
        return self._count

    def plan(self, index: int, stage: Stage) -> Plan:
        return self.cache.plan(index, stage) if self.cache else self.compute(index, stage)

    def compute(self, index: int, stage: Stage) -> Plan:
        raise NotImplementedError

    def persist(self) -> None:
        if self.cache is None:
            # The copy keeps the cache from referring to this dataset, so both are freed without the garbage collector.
            uncached = object.__new__(type(self))
            vars(uncached).update(vars(self))
            self.cache = Computed(Mapped(uncached, self.engine.constant(blocks.write_elements)))


class Values(Dataset):
    """Partitions that are small enough to be part of their plans."""

    def __init__(self, engine: Engine, partitions: Sequence[Iterable[Any]]) -> None:
        super().__init__(engine, len(partitions))
        self.partitions = partitions

    def compute(self, index: int, stage: Stage) -> Plan:
        return "values", self.partitions[index]


class Blocks(Dataset):
    """Some partitions of a set. The elements are its blocks."""

    def __init__(self, engine: Engine, stored: BlockSet, partitions: Sequence[int]) -> None:
        super().__init__(engine, len(partitions))
        self.stored, self.partitions = stored, partitions

    def compute(self, index: int, stage: Stage) -> Plan:
        return stage.read(self.stored, self.partitions[index])


class Mapped(Dataset):
    def __init__(self, parent: Dataset, command: Command) -> None:
        super().__init__(parent.engine, parent._count)
        self.parent, self.command = parent, command

    def compute(self, index: int, stage: Stage) -> Plan:
        return "apply", stage.add(self.command), index, self.parent.plan(index, stage)


class Computed(Dataset):
    """The blocks that a stage has written, for a shuffle or a cache. That stage runs once, at the first use."""

    # Whether the driver needs the blocks anyway, so that no executor keeps any.
    is_local = False

    def __init__(self, source: Dataset, count: int | None = None) -> None:
        super().__init__(source.engine, source._count if count is None else count)
        self.source: Dataset | None = source
        self.stored: BlockSet | None = None
        self.lock = threading.RLock()

    def reader(self) -> Command:
        return self.engine.constant(blocks.read_elements)

    def did_compute(self, stage: Stage) -> None:
        """Is called before the blocks can be read."""

    def compute(self, index: int, stage: Stage) -> Plan:
        if self.stored is None:
            stage.missing[self] = None
            return ()
        return "apply", stage.add(self.reader()), index, stage.read(self.stored, index)

    def materialize(self) -> BlockSet:
        """Run the missing stages. A loop replaces the recursion, because a program can chain any number of shuffles."""
        waiting = [self]
        while self.stored is None:
            with (last := waiting[-1]).lock:
                if last.source is None:
                    waiting.pop()
                elif (stage := Stage(last.source, range(last.source.count))).missing:
                    waiting += stage.missing
                else:
                    stored = stage.store(last.count, last.is_local)
                    last.did_compute(stage)
                    last.stored, last.source = stored, None
        return self.stored


class Union(Dataset):
    def __init__(self, engine: Engine, parents: Iterable[Dataset]) -> None:
        self.parents: list[Dataset] = []
        for parent in parents:
            self.parents += parent.parents if type(parent) is Union and not parent.cache else [parent]
        self.ends = list(itertools.accumulate(parent.count for parent in self.parents))
        super().__init__(engine, self.ends[-1] if self.ends else 0)

    def compute(self, index: int, stage: Stage) -> Plan:
        parent = self.parents[number := bisect.bisect_right(self.ends, index)]
        return parent.plan(index - self.ends[number] + parent.count, stage)


class Combined(Dataset):
    """Each partition combines some partitions of other datasets. `kind` is chain, zip or product."""

    def __init__(self, engine: Engine, kind: str, count: int, inputs: Callable[[int], Iterable[tuple[Dataset, int]]]) -> None:
        super().__init__(engine, count)
        self.kind, self.inputs = kind, inputs

    def compute(self, index: int, stage: Stage) -> Plan:
        plans = [parent.plan(number, stage) for parent, number in self.inputs(index)]
        return (self.kind, plans) if self.kind == "chain" else (self.kind, *plans)


class Stage:
    """The tasks for some partitions of a dataset whose elements are partitions and blocks."""

    def __init__(self, dataset: Dataset, partitions: Iterable[int], sources: dict[Dataset, BlockSet] | None = None) -> None:
        self.engine = dataset.engine
        # The datasets that must be computed first, as an ordered set.
        self.missing: dict[Computed, None] = {}
        # The rows of DataFrames, which each action reads again.
        self.sources = {} if sources is None else sources
        self.commands: dict[Command, int] = {}
        self.inputs: list[list[tuple[BlockSet, int]]] = []
        self.plans: list[tuple[int, Plan]] = []
        self.classes: set[str] = set()
        self.is_local = False
        for index in partitions:
            self.inputs.append([])
            self.plans.append((index, dataset.plan(index, self)))

    def add(self, command: Command) -> int:
        return self.commands.setdefault(command, len(self.commands))

    def read(self, source: BlockSet | Callable[[], BlockSet], partition: int) -> Plan:
        """A function is called only if the stage runs."""
        self.inputs[-1].append((source, partition))  # type: ignore[arg-type]
        return "read", len(self.inputs[-1]) - 1

    def request(self, count: int | None) -> tuple[dict[str, Any], list[bytes]]:
        engine, setting = self.engine, self.engine.setting
        broadcasts: list[SharedValue] = list({each: None for command in self.commands for each in command.broadcasts})
        with engine.lock:
            live = list(engine.broadcasts)
        stage = {"commands": [command.content for command in self.commands], "broadcasts": [each.name for each in broadcasts],
                 "live": {each.name for each in live}, "number": next(engine.stage_numbers),
                 "properties": shared.local_properties,
                 "memory": _parse_memory(setting("spark.python.worker.memory") or "512m") << 20}
        header = {"count": count, "sets": [each.number for each in broadcasts], "live": [each.number for each in live],
                  "tasks": [[(self.resolve(source).number, partition) for source, partition in own] for own in self.inputs],
                  "maybeSlow": engine.durations.get(self.signature, SLOW_SECONDS) >= SLOW_SECONDS,
                  "threads": local_threads(engine), "isLocal": self.is_local}
        return header, [pickle.dumps(shared.function_context()) + pickle.dumps(stage), *map(pickle.dumps, self.plans)]

    def resolve(self, source: Any) -> BlockSet:
        if isinstance(source, BlockSet):
            return source
        if source not in self.sources:
            self.sources[source] = source()
        return self.sources[source]

    @property
    def signature(self) -> int:
        return hash(frozenset(command.signature for command in self.commands))

    def run(self, count: int | None) -> Iterator[tuple[int, bytes]]:
        """Yield the returned blocks with their partitions, and last the reply."""
        seconds = 0.0
        for task, partition, block in self.engine.stream("stage", *self.request(count)):
            if partition != REPORT:
                yield (partition if task >= 0 else REPORT), block
                continue
            duration, updates, classes = pickle.loads(block)
            seconds += duration
            self.classes |= classes
            with accumulator_lock:
                for number, value in updates:
                    if accumulator := accumulators._accumulatorRegistry.get(number):
                        accumulator.add(value)
        if len(self.engine.durations) > 1000:
            self.engine.durations.clear()
        self.engine.durations[self.signature] = seconds

    def store(self, count: int, is_local: bool) -> BlockSet:
        self.is_local = is_local
        [(_, reply)] = self.run(count)
        self.byte_count: int = json.loads(reply)["bytes"]
        return BlockSet(self.engine, json.loads(reply)["set"])


def local_threads(engine: Engine) -> int | None:
    """The N of the master `local[N]`."""
    master = re.fullmatch(r"local(?:\[\s*(\d+)\s*(?:,\s*\d+\s*)?\])?", engine.setting("spark.master") or "")
    return max(int(master[1] or 1), 1) if master else None


def fetch(dataset: Dataset, partitions: Sequence[int], sources: dict[Any, BlockSet] | None = None) -> Iterator[tuple[int, bytes]]:
    """Compute a dataset of partitions and blocks, and yield them."""
    if not partitions:
        return
    while (stage := Stage(dataset, partitions, sources)).missing:
        for missing in stage.missing:
            missing.materialize()
    for partition, block in stage.run(None):
        if partition != REPORT:
            yield partition, block
