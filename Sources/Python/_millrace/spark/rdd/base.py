"""What the methods of `RDD` are built on."""
from __future__ import annotations

import itertools
import pickle
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Any, NoReturn

from pyspark.errors import PySparkRuntimeError

from _millrace.spark.rdd import blocks, sites
from _millrace.spark.rdd.blocks import Partitioner
from _millrace.spark.rdd.datasets import Combined, Computed, Dataset, Mapped, Union, fetch
from _millrace.spark.rdd.engine import Command

if TYPE_CHECKING:
    from _millrace.spark.rdd.api import RDD

ids = itertools.count()


class Base:
    """A dataset, and steps that are not pickled yet. As in Spark, a function is pickled at the first action or shuffle."""

    def __init__(self, context: Any, dataset: Dataset, partitioner: Partitioner | None = None,
                 steps: tuple[tuple[Any, ...], ...] = ()) -> None:
        self.ctx = self.context = context
        self.partitioner, self._input, self._steps = partitioner, dataset, steps
        self._sealed = None if steps else dataset
        self._id = next(ids)
        self._name: str | None = None
        self.is_cached = self.is_checkpointed = False

    def __class_getitem__(cls, parameter: Any) -> type:
        return cls

    def __reduce__(self) -> NoReturn:
        raise PySparkRuntimeError(errorClass="RDD_TRANSFORM_ONLY_VALID_ON_DRIVER", messageParameters={})

    @property
    def _dataset(self) -> Dataset:
        if self._sealed is None:
            self._sealed = Mapped(self._input, Command(self._input.engine, self._steps))
        return self._sealed

    def _new(self, dataset: Dataset, partitioner: Partitioner | None = None, steps: tuple[tuple[Any, ...], ...] = ()) -> RDD:
        from _millrace.spark.rdd.api import RDD

        return RDD(self.ctx, dataset, partitioner, steps)

    def _then(self, *step: Any, preserves: bool = False) -> RDD:
        partitioner, step = self.partitioner if preserves else None, (*step, *filter(None, [sites.find()]))
        if self.is_cached or self.is_checkpointed:
            return self._new(self._dataset, partitioner, (step,))
        return self._new(self._input, partitioner, (*self._steps, step))

    def _shuffle(self, *step: Any, count: int, partitioner: Partitioner | None = None) -> RDD:
        """The step yields the partitions and blocks of the result."""
        if not isinstance(count, int) or count < 0:
            raise ValueError(f"the number of partitions must be a positive integer, not {count!r}")
        return self._new(Computed(self._then(*step)._dataset, count), partitioner)

    def _union(self, rdds: Sequence[Base]) -> RDD:
        """RDDs with the same partitioner keep it."""
        datasets, engine = [rdd._dataset for rdd in rdds], self._input.engine
        used = [rdd for rdd in rdds if rdd.getNumPartitions()]
        if not used or (partitioner := used[0].partitioner) is None or any(rdd.partitioner != partitioner for rdd in used):
            return self._new(Union(engine, datasets))
        datasets = [rdd._dataset for rdd in used]
        return self._new(Combined(engine, "chain", datasets[0].count, lambda index: [(each, index) for each in datasets]),
                         partitioner)

    def _elements(self, partitions: Sequence[int] | None = None, sources: dict[Any, Any] | None = None) -> Iterator[Any]:
        written = Mapped(self._dataset, self._input.engine.constant(blocks.write_elements))
        found = fetch(written, range(written.count) if partitions is None else partitions, sources)
        return itertools.chain.from_iterable(pickle.loads(block) for _, block in found)

    def _partitions_after_shuffle(self, numPartitions: int | None) -> int:
        if numPartitions is not None:
            return numPartitions
        is_set = self._input.engine.setting("spark.default.parallelism")
        return int(self.ctx.defaultParallelism) if is_set else self.getNumPartitions()

    def getNumPartitions(self) -> int:
        return self._input.count
