"""The methods of `RDD` for pairs of a key and a value."""
from __future__ import annotations

import bisect
import copy
import functools
import operator
import random
from collections.abc import Callable, Iterable, Iterator
from typing import TYPE_CHECKING, Any

from pyspark import join
from pyspark.rddsampler import RDDStratifiedSampler
from pyspark.resultiterable import ResultIterable

from _millrace.spark.rdd import steps
from _millrace.spark.rdd.blocks import Partitioner, portable_hash
from _millrace.spark.rdd.transformations import Transformations

if TYPE_CHECKING:
    from _millrace.spark.rdd.api import RDD

Function = Callable[..., Any]
SAMPLES_PER_PARTITION = 60


def sample_keys(size: int, index: int, pairs: Iterable[Any]) -> Iterator[tuple[Any, float]]:
    """Yield a uniform sample of the keys, each with the number of keys that it stands for."""
    chosen: list[Any] = []
    draw, count = random.Random(index).random, 0
    for count, pair in enumerate(pairs, 1):
        if count <= size:
            chosen.append(pair[0])
        elif (place := int(draw() * count)) < size:
            chosen[place] = pair[0]
    return ((key, count / len(chosen)) for key in chosen)


def range_bounds(samples: list[tuple[Any, float]], count: int) -> list[Any]:
    """The greatest key of each partition except the last."""
    samples.sort(key=operator.itemgetter(0))
    total, passed = sum(weight for _, weight in samples), 0.0
    bounds: list[Any] = []
    for key, weight in samples:
        passed += weight
        while len(bounds) < count - 1 and passed > total * (len(bounds) + 1) / count:
            bounds.append(key)
    return bounds


def find_range(bounds: list[Any], keyfunc: Function | None, last: int | None, key: Any) -> int:
    """`last` is the last partition if the order is descending."""
    place = bisect.bisect_left(bounds, keyfunc(key) if keyfunc else key)
    return place if last is None else last - place


class Pairs(Transformations):
    def keys(self) -> RDD:
        return self.map(operator.itemgetter(0))

    def values(self) -> RDD:
        return self.map(operator.itemgetter(1))

    def mapValues(self, f: Function) -> RDD:
        return self._then(steps.each_value, f, preserves=True)

    def flatMapValues(self, f: Function) -> RDD:
        return self._then(steps.flatten_values, f, preserves=True)

    def sampleByKey(self, withReplacement: bool, fractions: dict[Any, float], seed: int | None = None) -> RDD:
        if negative := [fraction for fraction in fractions.values() if not fraction >= 0]:
            raise ValueError(f"the fraction of a sample must not be negative, but is {negative[0]}")
        return self.mapPartitionsWithIndex(RDDStratifiedSampler(withReplacement, fractions, seed).func, True)

    def partitionBy(self, numPartitions: int | None, partitionFunc: Function = portable_hash) -> RDD:
        partitioner = Partitioner(self._partitions_after_shuffle(numPartitions), partitionFunc)
        if partitioner == self.partitioner:
            return self  # type: ignore[return-value]
        if partitioner.numPartitions == 0 < self.getNumPartitions():
            raise ValueError("the number of partitions must be positive, not 0")
        return self._shuffle(steps.write_by_key, partitioner, count=partitioner.numPartitions, partitioner=partitioner)

    # Aggregations

    def combineByKey(self, createCombiner: Function | None, mergeValue: Function | None, mergeCombiners: Function,
                     numPartitions: int | None = None, partitionFunc: Function = portable_hash) -> RDD:
        combined = self._then(steps.combine, createCombiner, mergeValue, preserves=True)
        return combined.partitionBy(numPartitions, partitionFunc)._then(steps.merge, mergeCombiners, preserves=True)

    def reduceByKey(self, func: Function, numPartitions: int | None = None, partitionFunc: Function = portable_hash) -> RDD:
        return self.combineByKey(None, func, func, numPartitions, partitionFunc)

    def aggregateByKey(self, zeroValue: Any, seqFunc: Function, combFunc: Function, numPartitions: int | None = None,
                       partitionFunc: Function = portable_hash) -> RDD:
        return self.combineByKey(lambda value: seqFunc(copy.deepcopy(zeroValue), value), seqFunc, combFunc, numPartitions,
                                 partitionFunc)

    def foldByKey(self, zeroValue: Any, func: Function, numPartitions: int | None = None,
                  partitionFunc: Function = portable_hash) -> RDD:
        return self.aggregateByKey(zeroValue, func, func, numPartitions, partitionFunc)

    def groupByKey(self, numPartitions: int | None = None, partitionFunc: Function = portable_hash) -> RDD:
        return self.combineByKey(None, None, operator.iadd, numPartitions, partitionFunc).mapValues(ResultIterable)

    # Sorts

    def repartitionAndSortWithinPartitions(self, numPartitions: int | None = None, partitionFunc: Function = portable_hash,
                                           ascending: bool = True, keyfunc: Function | None = None) -> RDD:
        return self.partitionBy(numPartitions, partitionFunc)._then(steps.sort_by_key, keyfunc, ascending, preserves=True)

    def sortByKey(self, ascending: bool = True, numPartitions: int | None = None, keyfunc: Function | None = None) -> RDD:
        if (count := self._partitions_after_shuffle(numPartitions)) <= 1:
            return self.coalesce(1)._then(steps.sort_by_key, keyfunc, ascending)
        keyed = self.map(lambda pair: (keyfunc(pair[0]),)) if keyfunc else self
        size = SAMPLES_PER_PARTITION * max(count // max(self.getNumPartitions(), 1), 1)
        bounds = range_bounds(keyed.mapPartitionsWithIndex(functools.partial(sample_keys, size)).collect(), count)
        function = functools.partial(find_range, bounds, keyfunc, None if ascending else count - 1)
        return self.repartitionAndSortWithinPartitions(count, function, ascending, keyfunc)

    # Joins

    def join(self, other: RDD, numPartitions: int | None = None) -> Any:
        return join.python_join(self, other, numPartitions)

    def leftOuterJoin(self, other: RDD, numPartitions: int | None = None) -> Any:
        return join.python_left_outer_join(self, other, numPartitions)

    def rightOuterJoin(self, other: RDD, numPartitions: int | None = None) -> Any:
        return join.python_right_outer_join(self, other, numPartitions)

    def fullOuterJoin(self, other: RDD, numPartitions: int | None = None) -> Any:
        return join.python_full_outer_join(self, other, numPartitions)

    def cogroup(self, other: RDD, numPartitions: int | None = None) -> Any:
        return join.python_cogroup((self, other), numPartitions)

    def groupWith(self, other: RDD, *others: RDD) -> Any:
        return join.python_cogroup((self, other, *others), None)

    def subtractByKey(self, other: RDD, numPartitions: int | None = None) -> Any:
        return self.cogroup(other, numPartitions).flatMapValues(lambda sides: () if len(sides[1]) else sides[0])

    # Actions

    def collectAsMap(self) -> dict[Any, Any]:
        return dict(self._elements())

    def countByKey(self) -> dict[Any, int]:
        return self.keys().countByValue()

    def reduceByKeyLocally(self, func: Function) -> dict[Any, Any]:
        table: dict[Any, Any] = {}
        for key, value in self._then(steps.combine, None, func)._elements():
            table[key] = func(table[key], value) if key in table else value
        return table

    def lookup(self, key: Any) -> list[Any]:
        """It reads all partitions, because this process can have other hashes than the tasks."""
        return self.filter(lambda pair: pair[0] == key).values().collect()
