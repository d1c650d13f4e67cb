"""Pickles the state of a context as data. It comes back from a topic, so loading it must not be able to call arbitrary code.

A class of the program is stored by its name. The driver resolves the names, and gives the classes to the tasks that read.
"""
from __future__ import annotations

import enum
import functools
import io
import os
import pickle
import sys
import sysconfig
import types
import zoneinfo
from collections.abc import Iterable, Iterator
from itertools import chain
from typing import Any

from _millrace.functions.values import BadValue
from _millrace.spark.rdd import spilling
from _millrace.spark.rdd.blocks import Output, encode
from _millrace.spark.rdd.tasks import Task
from _millrace.sql.state import DATA_TYPES

PACKAGES_SETTING = "spark.millrace.statePackages"
VECTORS = "DenseVector SparseVector DenseMatrix SparseMatrix"
SPARK_TYPES = {
    "pyspark.sql.types": "Row _create_row", "pyspark.resultiterable": "ResultIterable", "pyspark.statcounter": "StatCounter",
    "pyspark.mllib.linalg": VECTORS, "pyspark.ml.linalg": VECTORS, "pyspark.mllib.regression": "LabeledPoint",
    "_millrace.spark.streaming.kafka": "KafkaMessageAndMetadata OffsetRange TopicAndPartition utf8_decoder",
    "zoneinfo": "ZoneInfo", "uuid": "SafeUUID UUID",
}
DATA = {(module, name) for table in (DATA_TYPES, SPARK_TYPES) for module, names in table.items() for name in names.split()}


def refusal(module: str, name: str) -> BadValue:
    other = f"if you trust that package, add {module.partition('.')[0]} to {PACKAGES_SETTING}"
    if module in ("__main__", "builtins"):
        other = "instances of a class at the top level of the program"
    return BadValue(f"the state of a stream holds {module}.{name}, which cannot be stored safely; store plain data, or {other}")


def program_class(name: str) -> type:
    """Stands for a class of the program in a pickle. Only StateUnpickler can load it."""
    raise BadValue(f"the class {name} is part of stored state")


class StatePickler(pickle.Pickler):
    def __init__(self, file: io.BytesIO, packages: tuple[str, ...], classes: set[str]) -> None:
        super().__init__(file, 4)
        self.packages, self.classes = packages, classes

    def reducer_override(self, value: Any) -> Any:
        """Is not called for the built-in data types."""
        if isinstance(value, enum.Enum):
            return type(value), (value.value,)
        if isinstance(value, zoneinfo.ZoneInfo):
            return zoneinfo.ZoneInfo, (value.key,)
        # Other callables, such as compiled functions, are pickled by name if they have one.
        if not callable(value) or not hasattr(value, "__qualname__") or value is program_class:
            return NotImplemented
        module, name = str(getattr(value, "__module__", None) or "builtins"), value.__qualname__
        if (module, name) in DATA or module.partition(".")[0] in self.packages:
            return NotImplemented
        if not isinstance(value, type):
            raise refusal(module, name)
        self.classes.add(f"{module}:{value.__name__}")
        return program_class, (f"{module}:{value.__name__}",)


class StateUnpickler(pickle.Unpickler):
    def __init__(self, block: bytes, packages: tuple[str, ...], classes: dict[str, type]) -> None:
        super().__init__(io.BytesIO(block))
        self.packages, self.classes = packages, classes

    def find_class(self, module: str, name: str) -> Any:
        if (module, name) in DATA:
            return super().find_class(module, name)
        if (module, name) == (__name__, program_class.__name__):
            return lambda key: self.classes[key]
        # A module also has the names that it imports, and a dotted name could reach their members.
        if module.partition(".")[0] in self.packages and "." not in name:
            found = super().find_class(module, name)
            if str(getattr(found, "__module__", "")).partition(".")[0] in self.packages:
                return found
        raise refusal(module, name)


def dump(packages: tuple[str, ...], classes: set[str], value: Any) -> bytes:
    file = io.BytesIO()
    try:
        StatePickler(file, packages, classes).dump(value)
    except TypeError as error:
        raise BadValue(f"the state of a stream cannot be stored: {error}; store plain data instead") from None
    return file.getvalue()


def is_program_module(module: types.ModuleType) -> bool:
    if module.__name__ == "__main__":
        return True
    path = getattr(module, "__file__", None)
    libraries = (sysconfig.get_path("stdlib") + os.sep, os.path.dirname(os.path.dirname(os.path.dirname(__file__))) + os.sep)
    return bool(path and not path.startswith(libraries) and not {"site-packages", "dist-packages"} & set(path.split(os.sep)))


def resolve(key: str) -> type:
    """Find a class of the program. Nothing is imported, because the name can come from a topic."""
    module_name, _, name = key.partition(":")
    if (module := sys.modules.get(module_name)) is None:
        raise BadValue(f"the state of a stream holds {module_name}.{name}, but the program has not imported that module; import "
                       f"it before the context starts, or add {module_name.partition('.')[0]} to {PACKAGES_SETTING}")
    if is_program_module(module):
        members = [vars(module).get(name), *vars(module).values()]
        members += [inner for outer in members if isinstance(outer, type) for inner in vars(outer).values()]
        for member in members:
            if isinstance(member, type) and (member.__module__, member.__name__) == (module_name, name):
                return member
    raise refusal(module_name, name)


def read(index: int, blocks: Iterable[bytes], packages: tuple[str, ...], classes: dict[str, type]) -> Iterator[Any]:
    return chain.from_iterable(StateUnpickler(block, packages, classes).load() for block in blocks)


def write(index: int, elements: Iterable[Any], packages: tuple[str, ...], bucket_count: int) -> Output:
    """Pairs are divided into buckets by key, so that the blocks of unchanged buckets need not be stored again."""
    assert Task.current
    dump_block = functools.partial(dump, packages, Task.current.classes)
    if bucket_count == 1:
        yield from ((index, block) for block in encode(elements, dump_block))
        return
    buckets: list[list[Any]] = [[] for _ in range(bucket_count)]
    for piece in chain(spilling.pieces(elements), [None]):
        for pair in piece or ():
            buckets[(hash((pair[0],)) >> 8) % bucket_count].append(pair)
        for bucket in buckets if piece is None else ():
            yield from ((index, block) for block in encode(bucket, dump_block, first_count=1024))
            bucket.clear()
