"""Derive the SQL signature of a function from its annotations."""
from __future__ import annotations

import dataclasses
import inspect
import types
import typing
from collections import abc
from datetime import date, datetime
from operator import attrgetter, itemgetter
from typing import Any

from sql_udf_values import BIGINT, BOOLEAN, BYTES, DATE, DOUBLE, STRING, TIMESTAMP, BadValue, Type, array_type, row_type

SIMPLE = {bool: BOOLEAN, int: BIGINT, float: DOUBLE, str: STRING, bytes: BYTES, date: DATE, datetime: TIMESTAMP}
# By the name of the element type: the SQL type and the array's dtype.
ELEMENTS = {
    "bool": (BOOLEAN, "bool"), "bool_": (BOOLEAN, "bool"), "int": (BIGINT, "int64"), "int64": (BIGINT, "int64"),
    "float": (DOUBLE, "float64"), "float64": (DOUBLE, "float64"), "float32": (DOUBLE, "float32"),
    "str": (STRING, "str"), "str_": (STRING, "str"), "datetime64": (TIMESTAMP, "datetime64[us]"),
}
MAX_DEPTH = 32


def is_record(annotation: Any) -> bool:
    return isinstance(annotation, type) and (dataclasses.is_dataclass(annotation) or hasattr(annotation, "_fields"))


def record_fields(record: Any, where: str, depth: int) -> list[tuple[str, Type, bool]]:
    hints = typing.get_type_hints(record)
    names = [field.name for field in dataclasses.fields(record)] if dataclasses.is_dataclass(record) else record._fields
    if not names:
        raise BadValue(f"{where} has the type {record.__name__}, which has no fields")
    return [(name, *sql_type(hints.get(name), f"field '{name}' of {record.__name__}", depth + 1)) for name in names]


def sql_type(annotation: Any, where: str, depth: int = 0) -> tuple[Type, bool]:
    """Return the type, and whether the annotation allows None."""
    origin, arguments = typing.get_origin(annotation), typing.get_args(annotation)
    if annotation is None:
        raise BadValue(f"{where} has no type annotation; add one, such as int or str")
    if depth > MAX_DEPTH:
        raise BadValue(f"{where} is recursive or nested more than {MAX_DEPTH} levels deep")
    if origin in (typing.Union, getattr(types, "UnionType", typing.Union)) and len(arguments) == 2 and type(None) in arguments:
        return sql_type(arguments[arguments[0] is type(None)], where, depth)[0], True
    if origin is list and arguments:
        return array_type(*sql_type(arguments[0], where, depth + 1)), False
    if is_record(annotation):
        return row_type(annotation, record_fields(annotation, where, depth)), False
    if isinstance(annotation, type) and annotation in SIMPLE:
        return SIMPLE[annotation], False
    raise BadValue(f"{where} has the unsupported type {inspect.formatannotation(annotation)}; use bool, int, float, str, "
                   "bytes, date, datetime, list[T], a dataclass or T | None")


def is_ndarray(annotation: Any) -> bool:
    return getattr(typing.get_origin(annotation) or annotation, "__name__", "") in ("ndarray", "NDArray")


def element_type(annotation: Any, where: str) -> tuple[Type, str]:
    if not is_ndarray(annotation):
        raise BadValue(f"{where} is not an NDArray; a vectorized function takes and returns only NDArray[T]")
    element = annotation
    while getattr(element, "__name__", "") not in ELEMENTS and typing.get_args(element):
        element = typing.get_args(element)[-1]
    if getattr(element, "__name__", "") not in ELEMENTS:
        raise BadValue(f"{where} has no supported element type; use NDArray[T] with numpy.float64, float32, int64, bool_, "
                       "str_ or datetime64")
    return ELEMENTS[element.__name__]


class Signature:
    """How a function is called: `kind` is scalar, vectorized or table."""

    def __init__(self, function: Any) -> None:
        if not inspect.isroutine(inspect.unwrap(function)):
            raise BadValue(f"it is a {type(function).__name__}, not a function")
        if inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function):
            raise BadValue("async functions are not supported")
        hints = typing.get_type_hints(inspect.unwrap(function))
        inputs = []
        for name, parameter in inspect.signature(function).parameters.items():
            if parameter.kind in (parameter.POSITIONAL_ONLY, parameter.POSITIONAL_OR_KEYWORD):
                inputs.append((hints.get(name), f"parameter '{name}'"))
            elif parameter.default is parameter.empty:
                raise BadValue(f"parameter '{name}' is variadic or keyword-only; use positional parameters")
        result = hints.get("return")
        self.results: list[tuple[str, Type]] = []
        # For rows with several columns: the functions that extract them, and the length of a tuple.
        self.getters: list[abc.Callable[[Any], Any]] = []
        self.width: int | None = None
        self.dtypes: list[str] = []
        if is_ndarray(result) or any(is_ndarray(annotation) for annotation, _ in inputs):
            if not inputs:
                raise BadValue("a vectorized function requires at least one NDArray parameter")
            elements = [element_type(*item) for item in inputs]
            self.kind, self.dtypes = "vectorized", [dtype for _, dtype in elements]
            self.parameters = [(kind, False) for kind, _ in elements]
            self.results = [("f0", element_type(result, "the result")[0])]
            return
        self.parameters = [sql_type(*item) for item in inputs]
        if typing.get_origin(result) in (abc.Iterator, abc.Iterable, abc.Generator) and typing.get_args(result):
            self.kind = "table"
            self.read_row(typing.get_args(result)[0])
        else:
            self.kind, self.results = "scalar", [("f0", sql_type(result, "the result")[0])]

    def read_row(self, row: Any) -> None:
        if is_record(row):
            self.results = [(name, kind) for name, kind, _ in record_fields(row, "the result", 0)]
            self.getters = [attrgetter(name) for name, _ in self.results]
        elif typing.get_origin(row) is tuple and typing.get_args(row):
            self.results = [(f"f{index}", sql_type(item, f"result column {index + 1}")[0])
                            for index, item in enumerate(typing.get_args(row))]
            self.width = len(self.results)
            self.getters = [itemgetter(index) for index in range(self.width)]
        else:
            self.results = [("f0", sql_type(row, "the result")[0])]

    def __str__(self) -> str:
        """The form that PythonSignature.swift parses. Job bundles store it."""
        tokens = [self.kind, str(len(self.parameters))]
        for kind, accepts_null in self.parameters:
            tokens += ["nullable" if accepts_null else "required", *kind.tokens]
        tokens.append(str(len(self.results)))
        for name, kind in self.results:
            tokens += [name, *kind.tokens]
        return " ".join(tokens)
