"""Finds out whether the calls of a pickled function can affect each other. PickledFunction.swift reads the result."""
from __future__ import annotations

import contextlib
import dis
import functools
import itertools
import pickle
import random
import sys
import types
from collections.abc import Iterator, MutableMapping, MutableSequence, MutableSet

from _millrace.spark.udf.task_context import MEMORY

NONE, VARIABLES, SEQUENCE = range(3)
NAMES = {VARIABLES: "variables", SEQUENCE: "sequence"}
CHANGING_METHODS = {"add", "append", "appendleft", "clear", "discard", "extend", "insert", "pop", "popitem", "popleft",
                    "remove", "setdefault", "update"}
CHANGING_OPERATIONS = {"STORE_SUBSCR", "DELETE_SUBSCR", "STORE_SLICE", "STORE_ATTR"}
copies = itertools.count()


def is_copied(definition: type | types.FunctionType) -> bool:
    """A pickle only refers to the definitions of an imported module, whose variables outlive a task also in Spark."""
    module = definition.__module__
    return module == "__main__" or module not in sys.modules or "<" in definition.__qualname__


def instructions(code: types.CodeType) -> Iterator[dis.Instruction]:
    yield from dis.get_instructions(code)
    for constant in code.co_consts:
        if isinstance(constant, types.CodeType):
            yield from instructions(constant)


def is_changeable(value: object) -> bool:
    return isinstance(value, (MutableMapping, MutableSequence, MutableSet)) or is_copied(type(value))


class Search:
    """Follows what a function has captured. It does not enter collections or the objects of libraries."""

    def __init__(self) -> None:
        self.seen: set[int] = set()
        self.has_changeable = False
        self.changes = False
        self.found = NONE

    def visit(self, value: object) -> None:
        if id(value) in self.seen or isinstance(value, (types.ModuleType, type)):
            return
        self.seen.add(id(value))

        kind = type(value)
        if isinstance(value, (random.Random, Iterator)) or kind.__module__.startswith(("numpy.random", "faker")):
            self.found = SEQUENCE
        elif isinstance(value, types.FunctionType):
            self.visit_function(value)
        elif isinstance(value, types.MethodType):
            self.visit_all(value.__self__, value.__func__)
        elif isinstance(value, types.BuiltinMethodType):
            self.visit(value.__self__)
        elif isinstance(value, functools.partial):
            self.visit_all(value.func, *value.args, *value.keywords.values())
        else:
            self.has_changeable |= is_changeable(value)
            if is_copied(kind):
                methods = [member for name, member in vars(kind).items() if name != "__init__"]
                self.visit_all(*getattr(value, "__dict__", {}).values(),
                               *(method for method in methods if isinstance(method, types.FunctionType)))

    def visit_all(self, *values: object) -> None:
        for value in values:
            self.visit(value)

    def visit_function(self, function: types.FunctionType) -> None:
        if not is_copied(function):
            return

        for step in instructions(function.__code__):
            if step.opname == "STORE_GLOBAL" or step.opname == "STORE_DEREF" and step.argval in function.__code__.co_freevars:
                self.found = max(self.found, VARIABLES)
            elif step.opname == "LOAD_GLOBAL":
                self.visit(function.__globals__.get(step.argval))
            elif step.opname in ("LOAD_METHOD", "LOAD_ATTR"):
                self.changes |= step.argval in CHANGING_METHODS
            self.changes |= step.opname in CHANGING_OPERATIONS

        self.visit_all(*function.__defaults__ or (), *(function.__kwdefaults__ or {}).values())
        for cell in function.__closure__ or ():
            # The variable of a cell can be unset.
            with contextlib.suppress(ValueError):
                self.visit(cell.cell_contents)


def memory_of(function: object) -> int:
    search = Search()
    search.visit(function)
    return max(search.found, VARIABLES if search.has_changeable and search.changes else NONE)


def mark(memory: int) -> bytes:
    """Precedes the function's pickle. It is unique, so that each use of the function has its own copy."""
    return pickle.dumps(f"{MEMORY}{NAMES[memory]}:{next(copies)}") if memory else b""
