"""The `TaskContext` of a `udf` or a pandas function. Analysis+TaskPartitions.swift decides which ones get their partition."""
from __future__ import annotations

import functools
import sys
from typing import TYPE_CHECKING

from _millrace.spark import shared

if TYPE_CHECKING:
    from pyspark.taskcontext import TaskContext

# The keyword of the argument or the key that has the partition.
KEYWORD = "$partition"
# Starts the text that marks a function whose calls can affect each other.
MEMORY = "millrace-memory:"


@functools.cache
def unknown_partition() -> int:
    sys.stderr.write("millrace: warning: TaskContext.partitionId() returns 0, because this Python function does not get its "
                     "partition; call repartition(n, columns), and pass spark_partition_id() to the function as a column\n")
    return 0


@functools.lru_cache(maxsize=1024)
def context_of(partition: int | None) -> TaskContext:
    task: TaskContext = shared.task_context(0, {}, partition or 0)
    if partition is None:
        vars(task)["partitionId"] = unknown_partition
    return task


def enter(partition: int | None) -> None:
    """Set the partition of the following calls. None means that it is not known."""
    task = context_of(partition)
    task._setTaskContext(task)
