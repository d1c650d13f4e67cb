"""Encodes the elements of RDDs as blocks, and assigns keys to partitions."""
from __future__ import annotations

import enum
import pickle
import sys
import types
from collections.abc import Callable, Iterable, Iterator
from itertools import chain, islice
from typing import Any, NamedTuple

from pyspark import cloudpickle

BLOCK_BYTES = 1 << 20
# A stage's last step yields these: a partition of its result, and a block.
Output = Iterator[tuple[int, bytes]]
Dump = Callable[[list[Any]], bytes]


def dump(elements: list[Any]) -> bytes:
    """A block is a pickled list."""
    return bytes(cloudpickle.dumps(elements, pickle.HIGHEST_PROTOCOL))


def encode(elements: Iterable[Any], dump: Dump = dump, first_count: int = 8) -> Iterator[bytes]:
    """Each block's size predicts how many elements fit into the next one."""
    iterator, count = iter(elements), first_count
    while batch := list(islice(iterator, count)):
        block = dump(batch)
        yield from [block] if len(block) <= 8 * BLOCK_BYTES or len(batch) == 1 else divide(batch, dump, len(block))
        # A power of two changes less often, so a changed element of stored state does not move the later blocks.
        fitting = 1 << max(count * BLOCK_BYTES // len(block), 1).bit_length() - 1
        count = min(fitting, count * 32, 1 << 16)


def divide(batch: list[Any], dump: Dump, size: int) -> Iterator[bytes]:
    """Encode elements that were much larger than predicted."""
    step = max(len(batch) * BLOCK_BYTES // size, 1)
    for start in range(0, len(batch), step):
        block = dump(part := batch[start:start + step])
        yield from [block] if len(block) <= 8 * BLOCK_BYTES or len(part) == 1 else divide(part, dump, len(block))


def read_elements(index: int, blocks: Iterable[bytes]) -> Iterator[Any]:
    return chain.from_iterable(map(pickle.loads, blocks))


def write_elements(index: int, elements: Iterable[Any]) -> Output:
    return ((index, block) for block in encode(elements))


def write_blocks(index: int, blocks: Iterable[bytes]) -> Output:
    return ((index, block) for block in blocks)


def portable_hash(key: Any) -> int:
    """Equal in all processes of tasks, which share PYTHONHASHSEED. It has Spark's values, so partitions do too."""
    if not isinstance(key, tuple):
        return hash(key) if type(key) in (int, str) else hash_other(key)
    total = 0x345678
    for item in key:
        total = (total ^ portable_hash(item)) * 1_000_003 & sys.maxsize
    return total ^ len(key)


def hash_other(key: Any) -> int:
    """Before Python 3.12, the hash of None is its address, which can differ between processes."""
    if key is None:
        return 0
    if isinstance(key, frozenset):
        return sum(map(portable_hash, key)) & sys.maxsize if has_none(key) else hash(key)
    is_record = has_none(fields := fields_of(key)) and hash_or_none(fields) == hash(key)
    return portable_hash(fields) if is_record else hash(key)


def fields_of(value: Any) -> tuple[Any, ...]:
    if isinstance(value, (tuple, frozenset)):
        return tuple(value)
    if not isinstance(type(value).__hash__, types.FunctionType) or isinstance(value, enum.Enum):
        return ()
    names = getattr(value, "__dataclass_fields__", None) or getattr(value, "__dict__", ())
    return tuple(getattr(value, name, None) for name in names)


def has_none(values: Iterable[Any], depth: int = 8) -> bool:
    return depth > 0 and any(value is None or has_none(fields_of(value), depth - 1) for value in values)


def hash_or_none(fields: tuple[Any, ...]) -> int | None:
    try:
        return hash(fields)
    except TypeError:
        return None


class Partitioner(NamedTuple):
    numPartitions: int
    partitionFunc: Callable[[Any], int]

    def __call__(self, key: Any) -> int:
        return self.partitionFunc(key) % self.numPartitions
