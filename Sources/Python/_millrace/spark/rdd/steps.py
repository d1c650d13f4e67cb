"""The steps of a task. Each gets the number of the partition, its elements, and the arguments of its transformation.

The program's functions are called in generators, so a StopIteration from them fails the task instead of ending its input.
"""
from __future__ import annotations

import contextlib
import shlex
import subprocess
import threading
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from _millrace.spark.rdd import spilling
from _millrace.spark.rdd.blocks import Output, Partitioner, encode, portable_hash

Function = Callable[..., Any]


def each(index: int, elements: Iterable[Any], function: Function) -> Iterator[Any]:
    return (function(element) for element in elements)


def flatten(index: int, elements: Iterable[Any], function: Function) -> Iterator[Any]:
    return (result for element in elements for result in function(element))


def select(index: int, elements: Iterable[Any], function: Function) -> Iterator[Any]:
    return (element for element in elements if function(element))


def each_value(index: int, pairs: Iterable[Any], function: Function) -> Iterator[Any]:
    return ((pair[0], function(pair[1])) for pair in pairs)


def flatten_values(index: int, pairs: Iterable[Any], function: Function) -> Iterator[Any]:
    return ((pair[0], value) for pair in pairs for value in function(pair[1]))


def whole(index: int, elements: Iterable[Any], function: Function, has_index: bool) -> Iterator[Any]:
    result = function(index, iter(elements)) if has_index else function(iter(elements))
    if result is None:
        raise TypeError(f"the function {getattr(function, '__name__', function)} of mapPartitions returned None; return or "
                        "yield its elements, or use foreachPartition")
    yield from result


def combine(index: int, pairs: Iterable[Any], create: Function | None, add: Function | None) -> Iterator[Any]:
    """Combine values before a shuffle. Without `add`, they are collected in lists. A key can be yielded several times."""
    table: dict[Any, Any] = {}
    for piece in spilling.pieces(pairs):
        if piece is None:
            yield from table.items()
            table.clear()
        elif add is None:
            for key, value in piece:
                if key in table:
                    table[key].append(value)
                else:
                    table[key] = [value]
        elif create is None:
            for key, value in piece:
                table[key] = add(table[key], value) if key in table else value
        else:
            for key, value in piece:
                table[key] = add(table[key], value) if key in table else create(value)
    yield from table.items()


def merge(index: int, pairs: Iterable[Any], function: Function) -> Iterator[Any]:
    return spilling.merge_by_key(pairs, function)


def sort_by_key(index: int, pairs: Iterable[Any], function: Function | None, is_ascending: bool) -> Iterator[Any]:
    key = (lambda pair: function(pair[0])) if function else (lambda pair: pair[0])
    yield from spilling.sort(pairs, key, not is_ascending)


def drain(buckets: list[list[Any]]) -> Output:
    for target, bucket in enumerate(buckets):
        if bucket:
            for block in encode(bucket):
                yield target, block
            bucket.clear()


def write_by_key(index: int, pairs: Iterable[Any], partitioner: Partitioner) -> Output:
    count, function = partitioner
    buckets: list[list[Any]] = [[] for _ in range(count)]
    is_hash, held = function is portable_hash, 0
    for piece in spilling.pieces(pairs):
        for key, value in piece or ():
            buckets[(hash(key) if is_hash and type(key) is str else function(key)) % count].append((key, value))
        # Elements that stay in the processor's cache are encoded faster.
        held += 1
        if piece is None or held % (8 + count) == 0:
            yield from drain(buckets)
    yield from drain(buckets)


def write_in_turns(index: int, elements: Iterable[Any], count: int) -> Output:
    buckets: list[list[Any]] = [[] for _ in range(count)]
    turn = index
    for piece in spilling.pieces(elements):
        if piece is None:
            yield from drain(buckets)
            continue
        batch = list(piece)
        for offset in range(min(count, len(batch))):
            buckets[(turn + offset) % count] += batch[offset::count]
        turn += len(batch)
    yield from drain(buckets)


def pipe(index: int, elements: Iterable[Any], command: str, environment: dict[str, str], checks_code: bool) -> Iterator[str]:
    process = subprocess.Popen(shlex.split(command), env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    lines, results, failures = process.stdin, process.stdout, []
    assert lines and results

    def feed() -> None:
        with contextlib.suppress(BrokenPipeError), lines:
            try:
                lines.writelines(str(element).rstrip("\n").encode() + b"\n" for element in elements)
            except BrokenPipeError:
                pass
            except Exception as error:
                failures.append(error)

    feeder = threading.Thread(target=feed, daemon=True)
    feeder.start()
    try:
        for line in results:
            yield line.removesuffix(b"\n").decode()
        process.wait()
        feeder.join()
    finally:
        process.kill()
        process.wait()
        results.close()
    if failures:
        raise failures[0]
    if checks_code and process.returncode:
        raise RuntimeError(f"[PIPE_FUNCTION_EXITED] the command `{command}` exited with code {process.returncode}")
