"""Stand in for PyFlink's decorators and data types, so that a module that uses them loads without PyFlink."""
from __future__ import annotations

import importlib.util
import re
import sys
import types
from collections.abc import Callable, Iterator
from datetime import date, datetime
from typing import Any, Optional

from _millrace.functions.values import BadValue

ANNOTATIONS = {
    "BOOLEAN": bool, "TINYINT": int, "SMALLINT": int, "INT": int, "INTEGER": int, "BIGINT": int, "FLOAT": float, "DOUBLE": float,
    "STRING": str, "VARCHAR": str, "CHAR": str, "BYTES": bytes, "VARBINARY": bytes, "DATE": date, "TIMESTAMP": datetime,
}


class DataType:
    """A type as SQL text."""

    def __init__(self, text: str) -> None:
        self.text = text

    def __str__(self) -> str:
        return self.text

    def not_null(self) -> DataType:
        return self

    nullable = not_null


class TypeFactory:
    """`DataTypes`. Only the result's type is used, so any name is accepted here."""

    def __getattr__(self, name: str) -> Callable[..., DataType]:
        def create(*parts: Any, **_: Any) -> DataType:
            inner = ", ".join(str(part) for part in parts if isinstance(part, DataType))
            return DataType(f"{name}<{inner}>" if inner else name)

        return create


def annotation(declared: Any) -> Any:
    """The Python annotation for a result type."""
    text = re.sub(r"\(\d+\)| NOT NULL", "", str(declared).upper()).strip()
    if found := re.fullmatch(r"ARRAY<(.*)>", text):
        return types.GenericAlias(list, Optional[annotation(found[1])])
    if found := re.fullmatch(r"MAP<(\w+),(.*)>", text):
        return types.GenericAlias(dict, (annotation(found[1]), Optional[annotation(found[2])]))
    if text not in ANNOTATIONS:
        raise BadValue(f"the result type {declared} is not supported; use a plain function that is annotated with float, str or "
                       "a dataclass")
    return ANNOTATIONS[text]


class Decorated:
    """A function or an aggregate object with the arguments of its decorator."""

    def __init__(self, function: Any, decorator: str, options: dict[str, Any]) -> None:
        self.function, self.decorator = function, decorator
        self.declared = options.get("result_type") or options.get("result_types")
        self.uses_pandas = "pandas" in (options.get("func_type"), options.get("udf_type"))

    def __call__(self, *arguments: Any) -> Any:
        return self.function(*arguments)

    def result(self) -> Any:
        """The annotation of the result, or None if the decorator has no type."""
        if self.declared is None:
            return None
        if self.decorator != "udtf":
            return annotation(self.declared)
        columns = tuple(map(annotation, self.declared if isinstance(self.declared, (list, tuple)) else [self.declared]))
        return types.GenericAlias(Iterator, columns[0] if len(columns) == 1 else types.GenericAlias(tuple, columns))


def decorator(name: str) -> Callable[..., Any]:
    def decorate(f: Any = None, input_types: Any = None, result_type: Any = None, *_: Any, **options: Any) -> Any:
        options["result_type"] = result_type
        return Decorated(f, name, options) if f is not None else lambda function: Decorated(function, name, options)

    return decorate


def install() -> None:
    """Provide `pyflink.table` and `pyflink.table.udf`, unless PyFlink is installed."""
    if "pyflink" in sys.modules or importlib.util.find_spec("pyflink"):
        return
    names: dict[str, Any] = {name: decorator(name) for name in ("udf", "udtf", "udaf")}
    names.update(DataTypes=TypeFactory(), AggregateFunction=type("AggregateFunction", (), {}))

    def missing(name: str) -> Any:
        if name.startswith("__"):
            raise AttributeError(name)
        raise ImportError(f"PyFlink's {name} is not supported; use udf, udtf, udaf, DataTypes and AggregateFunction, or write a "
                          "plain function with type annotations")

    for path in ("pyflink", "pyflink.common", "pyflink.table", "pyflink.table.types", "pyflink.table.udf"):
        module = sys.modules[path] = types.ModuleType(path)
        vars(module).update(names, __path__=[], __getattr__=missing)
