"""Derive the SQL signature of a function from its annotations."""
from __future__ import annotations

import dataclasses
import importlib.machinery
import inspect
import sys
import types
import typing
from collections import abc
from datetime import date, datetime, time
from operator import attrgetter, itemgetter
from typing import Any

from _millrace.functions.values import ANY, BIGINT, BOOLEAN, BYTES, DATE, DOUBLE, STRING, TIME, TIMESTAMP, BadValue, Type
from _millrace.functions.values import array_type, map_type, read_type, row_type, series_dtype
from _millrace.sql import flink

SIMPLE = {bool: BOOLEAN, int: BIGINT, float: DOUBLE, str: STRING, bytes: BYTES, date: DATE, time: TIME, datetime: TIMESTAMP}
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
    if origin is dict and len(arguments) == 2:
        key = sql_type(arguments[0], where, depth + 1)
        if key[0].name in ("ARRAY", "MAP", "ROW"):
            raise BadValue(f"{where} has a dict with nested keys; use keys such as str or int")
        return map_type(*key, *sql_type(arguments[1], where, depth + 1)), False
    if is_record(annotation):
        return row_type(annotation, record_fields(annotation, where, depth)), False
    if isinstance(annotation, type) and annotation in SIMPLE:
        return SIMPLE[annotation], False
    raise BadValue(f"{where} has the unsupported type {inspect.formatannotation(annotation)}; use bool, int, float, str, "
                   "bytes, date, time, datetime, list[T], dict[K, V], a dataclass or T | None")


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


def is_series(annotation: Any) -> bool:
    return (typing.get_origin(annotation) or annotation) is getattr(sys.modules.get("pandas"), "Series", ANY)


def series_element(annotation: Any, where: str) -> tuple[Type, bool]:
    if not is_series(annotation):
        raise BadValue(f"{where} is not a Series; a function with a pandas.Series takes only Series parameters")
    return sql_type(typing.get_args(annotation)[0], where) if typing.get_args(annotation) else (ANY, True)


class PandasFinder:
    """Makes `pandas.Series[T]` valid when pandas is imported. pandas itself allows it only in type checkers."""

    @staticmethod
    def find_spec(name: str, path: Any = None, target: Any = None) -> Any:
        spec: Any = importlib.machinery.PathFinder.find_spec(name, path) if name == "pandas" else None
        if spec and spec.origin:
            execute = spec.loader.exec_module

            def execute_and_extend(module: Any) -> None:
                execute(module)
                if hasattr(module, "Series"):
                    module.Series.__class_getitem__ = classmethod(types.GenericAlias)

            spec.loader.exec_module = execute_and_extend
        return spec


def annotations_of(function: Any) -> tuple[list[tuple[Any, str]], Any]:
    """Return each parameter's annotation and description, and the result's annotation."""
    if type(function).__module__.startswith("pyflink."):
        raise BadValue("it is wrapped by an installed PyFlink; remove the decorator and annotate the parameters and the result, "
                       "or set 'python.executable' to an interpreter without PyFlink")
    if not inspect.isroutine(inspect.unwrap(function)):
        raise BadValue(f"it must be a function or a class with an accumulate method, not {type(function).__name__}")
    if inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function):
        raise BadValue("async functions are not supported")
    hints = typing.get_type_hints(inspect.unwrap(function))
    inputs = []
    for name, parameter in inspect.signature(function).parameters.items():
        if parameter.kind in (parameter.POSITIONAL_ONLY, parameter.POSITIONAL_OR_KEYWORD):
            inputs.append((hints.get(name), f"parameter '{name}'"))
        elif parameter.default is parameter.empty:
            raise BadValue(f"parameter '{name}' is variadic or keyword-only; use positional parameters")
    return inputs, hints.get("return")


class Signature:
    """How a function is called. `kind` is the name of a `PythonFunction.Kind`."""

    def __init__(self, function: Any, argument_types: abc.Sequence[str] = ()) -> None:
        decorated = function if isinstance(function, flink.Decorated) else None
        self.function = decorated.function if decorated else function
        self.parameters: list[tuple[Type, bool]] = []
        self.results: list[tuple[str, Type]] = []
        # For rows with several columns: the functions that extract them, and the length of a tuple.
        self.getters: list[abc.Callable[[Any], Any]] = []
        self.width: int | None = None
        self.dtypes: list[str] = []
        self.uses_pandas = False
        if hasattr(self.function, "accumulate") or hasattr(self.function, "create_accumulator"):
            self.read_aggregate(decorated and decorated.result())
        else:
            self.read_function(decorated)
        self.declared = list(self.parameters)
        if argument_types:
            tokens = iter(argument_types)
            actual = [read_type(tokens) for _ in self.declared]
            self.parameters = [(actual[index] if kind is ANY else kind, null) for index, (kind, null) in enumerate(self.declared)]
        if self.uses_pandas:
            self.dtypes = [series_dtype(*parameter) for parameter in self.parameters]

    def read_aggregate(self, declared: Any) -> None:
        if isinstance(self.function, type):
            self.function = self.function()
        for method in ("create_accumulator", "accumulate", "get_value"):
            if not callable(getattr(self.function, method, None)):
                raise BadValue(f"it has no method '{method}'; an aggregate needs create_accumulator, accumulate and get_value")
        inputs, _ = annotations_of(self.function.accumulate)
        if not inputs:
            raise BadValue("accumulate must take the accumulator as its first parameter")
        self.parameters = [(ANY, True) if item[0] is None else sql_type(*item) for item in inputs[1:]]
        result = declared or annotations_of(self.function.get_value)[1]
        if result is None and hasattr(self.function, "get_result_type"):
            result = flink.annotation(self.function.get_result_type())
        self.results = [("f0", sql_type(result, "the result of get_value")[0])]
        self.kind = "aggregate" + "".join(f"+{method}" for method in ("retract", "merge") if hasattr(self.function, method))

    def read_function(self, decorated: flink.Decorated | None) -> None:
        inputs, result = annotations_of(self.function)
        is_annotated = result is not None and all(annotation is not None for annotation, _ in inputs)
        if decorated and (decorated.uses_pandas or not is_annotated):
            # As in PyFlink, the function gets the arguments as they are, including NULL.
            self.parameters, self.uses_pandas = [(ANY, True)] * len(inputs), decorated.uses_pandas
            result = decorated.result() or result
        elif is_series(result) or any(is_series(annotation) for annotation, _ in inputs):
            self.parameters, self.uses_pandas = [series_element(*item) for item in inputs], True
        elif is_ndarray(result) or any(is_ndarray(annotation) for annotation, _ in inputs):
            if not inputs:
                raise BadValue("a vectorized function requires at least one NDArray parameter")
            elements = [element_type(*item) for item in inputs]
            self.kind, self.dtypes = "vectorized", [dtype for _, dtype in elements]
            self.parameters = [(kind, False) for kind, _ in elements]
            self.results = [("f0", element_type(result, "the result")[0])]
            return
        else:
            self.parameters = [sql_type(*item) for item in inputs]
        if self.uses_pandas:
            is_aggregate = decorated.decorator == "udaf" if decorated else not is_series(result)
            self.read_series(result, is_aggregate)
        elif typing.get_origin(result) in (abc.Iterator, abc.Iterable, abc.Generator) and typing.get_args(result):
            self.kind = "table"
            self.read_row(typing.get_args(result)[0])
        else:
            self.kind, self.results = "scalar", [("f0", sql_type(result, "the result")[0])]

    def read_series(self, result: Any, is_aggregate: bool) -> None:
        if not self.parameters:
            raise BadValue("a pandas function requires at least one Series parameter")
        kind = (series_element if is_series(result) else sql_type)(result, "the result")[0]
        if kind is ANY:
            raise BadValue("the result has no element type; annotate it as in pandas.Series[float]")
        self.kind, self.results = "series" if is_aggregate else "vectorized", [("f0", kind)]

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
        for kind, accepts_null in self.declared:
            tokens += ["nullable" if accepts_null else "required", *kind.tokens]
        tokens.append(str(len(self.results)))
        for name, kind in self.results:
            tokens += [name, *kind.tokens]
        return " ".join(tokens)
