"""Groups and sorts more elements than fit into the memory of a task."""
from __future__ import annotations

import heapq
import mmap
import os
import pickle
import tempfile
from collections.abc import Callable, Iterable, Iterator
from itertools import chain, islice
from typing import Any

from _millrace.spark.memory import lowest_limit
from _millrace.spark.rdd.blocks import encode

PIECE_MAX = 8192
BUCKETS = 64
# Further divisions cannot help if one key has the data.
DEPTH_MAX = 3


class Memory:
    """The settings of the current task."""

    budget = 512 << 20
    limit = 1 << 62
    directory: str | None = None

    @classmethod
    def begin_task(cls, budget: int, directory: str) -> None:
        cls.budget, cls.directory = budget, directory
        cls.set_limit()

    @classmethod
    def set_limit(cls) -> None:
        """The memory of loaded modules and broadcasts is outside the budget."""
        cls.limit = min(resident_bytes() + cls.budget, lowest_limit()[0] // 2)


def resident_bytes() -> int:
    with open("/proc/self/statm", "rb", buffering=0) as file:
        return int(file.read(128).split()[1]) * mmap.PAGESIZE


def pieces(elements: Iterable[Any]) -> Iterator[Iterable[Any] | None]:
    """Yield consecutive pieces, and None whenever the caller must release the elements that it holds."""
    iterator, size, held, quota = iter(elements), 32, 0, 1 << 62
    limit, used, step = Memory.limit, resident_bytes(), Memory.budget // 4
    for first in iterator:
        before, used = used, resident_bytes() if held else used
        size = max(size // 2, 1) if used - before > step // 4 else min(size * 2, PIECE_MAX)
        if held and (used > limit or held >= quota):
            yield None
            # The allocator can keep freed memory. The number of elements must then stand in for their size.
            if (used := resident_bytes()) > limit - step and held < quota:
                quota = held if limit > Memory.limit else quota
                limit = used + step
            held = 0
        yield chain((first,), islice(iterator, size - 1))
        held += size


class SpillFile:
    """Lists of elements in a file without a name, so a killed process leaves nothing behind."""

    def __init__(self) -> None:
        self.file = tempfile.TemporaryFile(dir=Memory.directory)

    def __del__(self) -> None:
        if hasattr(self, "file"):
            self.file.close()

    def write(self, elements: Iterable[Any]) -> list[tuple[int, int]]:
        """Return the size and the offset of each block."""
        places = []
        for block in encode(elements):
            places.append((len(block), self.file.tell()))
            self.file.write(block)
        self.file.flush()
        return places

    def read(self, places: list[tuple[int, int]]) -> Iterator[Any]:
        return chain.from_iterable(pickle.loads(os.pread(self.file.fileno(), *place)) for place in places)


def merge_by_key(pairs: Iterable[Any], merge: Callable[[Any, Any], Any], depth: int = 0) -> Iterator[tuple[Any, Any]]:
    """Merge the values of equal keys in their order. The keys need not be comparable."""
    table: dict[Any, Any] = {}
    file: SpillFile | None = None
    buckets: list[list[tuple[int, int]]] = []
    for piece in pieces(pairs):
        if piece is not None:
            for key, value in piece:
                table[key] = merge(table[key], value) if key in table else value
        elif depth < DEPTH_MAX and (depth == 0 or len(table) > 1):
            file, buckets = file or SpillFile(), buckets or [[] for _ in range(BUCKETS)]
            spill_table(table, depth, file, buckets)
    if file is None:
        yield from table.items()
        return
    spill_table(table, depth, file, buckets)
    for places in buckets:
        yield from merge_by_key(file.read(places), merge, depth + 1)


def spill_table(table: dict[Any, Any], depth: int, file: SpillFile, buckets: list[list[tuple[int, int]]]) -> None:
    keys: list[list[Any]] = [[] for _ in buckets]
    for key in table:
        keys[(hash((depth, key)) >> 8) % BUCKETS].append(key)
    for index, own in enumerate(keys):
        buckets[index] += file.write((key, table[key]) for key in own)
    table.clear()


def sort(elements: Iterable[Any], key: Callable[[Any], Any], reverse: bool) -> Iterable[Any]:
    """A stable sort."""
    held: list[Any] = []
    file: SpillFile | None = None
    runs = []
    for piece in pieces(elements):
        if piece is not None:
            held.extend(piece)
            continue
        held.sort(key=key, reverse=reverse)
        file = file or SpillFile()
        runs.append(file.write(held))
        held.clear()
    held.sort(key=key, reverse=reverse)
    if file is None:
        return held
    runs.append(file.write(held))
    held.clear()
    # A merge holds a block of each run, so it takes a limited number of them.
    while len(runs) > 16:
        groups = [map(file.read, runs[start:start + 16]) for start in range(0, len(runs), 16)]
        runs = [file.write(heapq.merge(*group, key=key, reverse=reverse)) for group in groups]
    return heapq.merge(*map(file.read, runs), key=key, reverse=reverse)
