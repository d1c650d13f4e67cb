"""The transformations of `RDD` that take any elements."""
from __future__ import annotations

import functools
import itertools
import operator
import random
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Any

from pyspark.rddsampler import RDDRangeSampler, RDDSampler

from _millrace.spark.rdd import steps
from _millrace.spark.rdd.base import Base
from _millrace.spark.rdd.blocks import portable_hash
from _millrace.spark.rdd.datasets import Combined

if TYPE_CHECKING:
    from _millrace.spark.rdd.api import RDD

Function = Callable[..., Any]


def as_key(element: Any) -> tuple[Any, None]:
    return element, None


def as_list(elements: Iterable[Any]) -> list[list[Any]]:
    return [list(elements)]


def count_elements(elements: Iterable[Any]) -> list[int]:
    return [sum(1 for _ in elements)]


def number(starts: Sequence[int], step: int, index: int, elements: Iterable[Any]) -> Iterator[tuple[Any, int]]:
    return zip(elements, itertools.count(starts[index], step))  # noqa: B905 (strict= requires Python 3.10)


class Transformations(Base):
    def map(self, f: Function, preservesPartitioning: bool = False) -> RDD:
        return self._then(steps.each, f, preserves=preservesPartitioning)

    def flatMap(self, f: Function, preservesPartitioning: bool = False) -> RDD:
        return self._then(steps.flatten, f, preserves=preservesPartitioning)

    def filter(self, f: Function) -> RDD:
        return self._then(steps.select, f, preserves=True)

    def mapPartitions(self, f: Function, preservesPartitioning: bool = False) -> RDD:
        return self._then(steps.whole, f, False, preserves=preservesPartitioning)

    def mapPartitionsWithIndex(self, f: Function, preservesPartitioning: bool = False) -> RDD:
        return self._then(steps.whole, f, True, preserves=preservesPartitioning)

    mapPartitionsWithSplit = mapPartitionsWithIndex

    def glom(self) -> RDD:
        return self.mapPartitions(as_list)

    def keyBy(self, f: Function) -> RDD:
        return self.map(lambda element: (f(element), element))

    def pipe(self, command: str, env: dict[str, str] | None = None, checkCode: bool = False) -> RDD:
        return self._then(steps.pipe, command, env or {}, checkCode)

    def groupBy(self, f: Function, numPartitions: int | None = None, partitionFunc: Function = portable_hash) -> RDD:
        return self.keyBy(f).groupByKey(numPartitions, partitionFunc)

    def sortBy(self, keyfunc: Function, ascending: bool = True, numPartitions: int | None = None) -> RDD:
        return self.keyBy(keyfunc).sortByKey(ascending, numPartitions).values()

    # Samples

    def sample(self, withReplacement: bool, fraction: float, seed: int | None = None) -> RDD:
        if not fraction >= 0:
            raise ValueError(f"the fraction of a sample must not be negative, but is {fraction}")
        return self.mapPartitionsWithIndex(RDDSampler(withReplacement, fraction, seed).func, True)

    def randomSplit(self, weights: Sequence[float], seed: int | None = None) -> list[RDD]:
        if not (all(weight >= 0 for weight in weights) and sum(weights) > 0):
            raise ValueError(f"the weights must not be negative, and their sum must be positive, but they are {weights}")
        bounds = [0.0, *itertools.accumulate(weight / sum(weights) for weight in weights)]
        seed = random.getrandbits(32) if seed is None else seed
        return [self.mapPartitionsWithIndex(RDDRangeSampler(*bounds[index:index + 2], seed).func, True)
                for index in range(len(weights))]

    # Sets

    def distinct(self, numPartitions: int | None = None) -> RDD:
        return self.map(as_key).reduceByKey(lambda first, second: None, numPartitions).keys()

    def union(self, other: RDD) -> RDD:
        if not isinstance(other, Base):
            raise TypeError(f"union requires an RDD, not {type(other).__name__}; use sc.parallelize for a list")
        return self._union([self, other])

    __add__ = union

    def intersection(self, other: RDD) -> RDD:
        marked = self.map(lambda element: (element, 1)) + other.map(lambda element: (element, 2))
        return marked.reduceByKey(operator.or_).filter(lambda pair: pair[1] == 3).keys()

    def subtract(self, other: RDD, numPartitions: int | None = None) -> RDD:
        pairs: RDD = self.map(as_key).subtractByKey(other.map(as_key), numPartitions)
        return pairs.keys()

    def cartesian(self, other: RDD) -> RDD:
        left, right = self._dataset, other._dataset
        return self._new(Combined(left.engine, "product", left.count * right.count,
                                  lambda index: [(left, index // right.count), (right, index % right.count)]))

    # Partitions

    def coalesce(self, numPartitions: int, shuffle: bool = False) -> RDD:
        if not numPartitions > 0:
            raise ValueError(f"the number of partitions must be positive, not {numPartitions}")
        if shuffle:
            return self._shuffle(steps.write_in_turns, numPartitions, count=numPartitions)
        parent = self._dataset
        count = min(numPartitions, parent.count)
        return self._new(Combined(parent.engine, "chain", count, lambda index: [
            (parent, each) for each in range(index * parent.count // count, (index + 1) * parent.count // count)]))

    def repartition(self, numPartitions: int) -> RDD:
        return self.coalesce(numPartitions, shuffle=True)

    def zip(self, other: RDD) -> RDD:
        left, right = self._dataset, other._dataset
        if left.count != right.count:
            raise ValueError(f"Can only zip RDDs with the same number of partitions, but they have {left.count} and "
                             f"{right.count}; use zipWithIndex and join")
        return self._new(Combined(left.engine, "zip", left.count, lambda index: [(left, index), (right, index)]))

    def zipWithIndex(self) -> RDD:
        sizes = self.mapPartitions(count_elements).collect() if self.getNumPartitions() > 1 else []
        return self.mapPartitionsWithIndex(functools.partial(number, [0, *itertools.accumulate(sizes)], 1))

    def zipWithUniqueId(self) -> RDD:
        count = self.getNumPartitions()
        return self.mapPartitionsWithIndex(functools.partial(number, range(count), count))
