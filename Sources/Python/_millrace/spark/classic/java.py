"""The base of the Python classes that stand in for Java's, and their exceptions."""
from __future__ import annotations

import functools
import importlib
import types
from typing import Any, NoReturn

from _millrace.spark.classic.refusals import JVM, refuse_attribute
from _millrace.spark.shared import provide_py4j


class JavaClass(type):
    def __getattr__(cls, name: str) -> NoReturn:
        refuse_attribute(f"the Java member {cls.__name__}.{name}", JVM)


class JavaObject(metaclass=JavaClass):
    """Refuses each missing member by its name."""

    def __getattr__(self, name: str) -> NoReturn:
        refuse_attribute(f"the Java member {type(self).__name__}.{name}", JVM)

    def toString(self) -> str:
        return str(self)

    def equals(self, other: object) -> bool:
        return self == other


class Throwable(JavaObject):
    """The `java_exception` of a Py4JJavaError."""

    def __init__(self, kind: str, message: str) -> None:
        self.kind, self.message = kind, message

    def __str__(self) -> str:
        return f"{self.kind}: {self.message}"

    def getMessage(self) -> str:
        return self.message

    def getCause(self) -> None:
        return None

    def getClass(self) -> Any:
        return types.SimpleNamespace(getName=lambda: self.kind, getSimpleName=lambda: self.kind.rpartition(".")[2])


@functools.cache
def error_class(base: type[Exception]) -> Any:
    """A subclass of `base` that `except Py4JJavaError` also catches."""
    provide_py4j()
    parent = importlib.import_module("py4j.protocol").Py4JJavaError
    if base is Exception:
        # The methods of an installed Py4J require a JVM.
        members = {"__module__": parent.__module__, "__init__": base.__init__, "__str__": base.__str__}
        return type(parent.__name__, (parent,), members)
    return type(base.__name__, (base, parent), {"__module__": base.__module__})


def throw(kind: str, message: str) -> NoReturn:
    error = error_class(Exception)(f"{kind}: {message}")
    error.errmsg, error.java_exception = message, Throwable(kind, message)
    raise error from None
