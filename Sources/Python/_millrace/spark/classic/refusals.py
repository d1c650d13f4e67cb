"""The parts of PySpark that require Java. A program can import them, and gets an error that names the alternative on use."""
from __future__ import annotations

from typing import Any, NoReturn

from pyspark.errors import UnsupportedOperationException

HADOOP = "use text files, or DataFrames with spark.read and df.write"
JVM = "there is no JVM: use the DataFrame API, spark.conf for settings, and Python's own modules for files and logs"


class UnsupportedAttribute(UnsupportedOperationException, AttributeError):  # type: ignore[misc]
    """Also an AttributeError, so that `hasattr` returns False."""


def refuse(feature: str, advice: str) -> NoReturn:
    raise UnsupportedOperationException(f"Millrace does not support {feature}; {advice}")


def refuse_attribute(feature: str, advice: str) -> NoReturn:
    raise UnsupportedAttribute(f"Millrace does not support {feature}; {advice}")


class RefusedClass(type):
    """A class that can appear in imports, annotations and `isinstance`, and nowhere else."""

    _refusal: tuple[str, str]

    def __call__(cls, *arguments: Any, **options: Any) -> NoReturn:
        refuse(*cls._refusal)

    def __getattr__(cls, name: str) -> NoReturn:
        refuse_attribute(*cls._refusal)

    def __getitem__(cls, parameters: Any) -> RefusedClass:
        return cls


def refused_class(name: str, feature: str, advice: str) -> RefusedClass:
    return RefusedClass(name, (), {"_refusal": (f"{feature} ({name})", advice)})
