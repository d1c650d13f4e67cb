"""The errors of data sources and tables, and the responses that report them."""
from __future__ import annotations

import re
import urllib.parse
from collections.abc import Iterable

from _millrace import libraries
from _millrace.jobs.errors import installation_advice

# The packages of the extras in pyproject.toml.
EXTRAS = {"delta": "deltalake", "iceberg": "pyiceberg", "mongodb": "pymongo", "mysql": "pymysql", "elasticsearch": "urllib3",
          "hdfs": "hdfs-native", "spark": "pyspark-client"}


class StoreError(Exception):
    """A failure whose message has the cause and the fix, and needs no traceback.

    The kind selects PySpark's exception: analysis, argument, parse, unsupported, python or runtime. A SQL job counts only
    the last two as temporary.
    """

    def __init__(self, message: str, kind: str = "runtime") -> None:
        super().__init__(message)
        self.kind = kind

    @classmethod
    def unsupported(cls, feature: str, advice: str) -> StoreError:
        return cls(f"Millrace does not support {feature}; {advice}", "unsupported")


def missing_library(error: ModuleNotFoundError, extra: str) -> StoreError:
    advice = installation_advice(libraries.requirement(EXTRAS[extra]))
    return StoreError(f"the Python module {error.name} is missing; it is part of the extra '{extra}', so {advice}", "analysis")


def require_tested(package: str, version: str) -> None:
    if libraries.minor_version(version) != libraries.TESTED[package]:
        raise StoreError(f"{package} {version} is not supported, because Millrace uses its private members; "
                         + installation_advice(libraries.requirement(package)), "analysis")


def failure(kind: str, message: str, secrets: Iterable[str] = ()) -> bytes:
    """The response for an error, without the secrets and the logins of URLs."""
    for secret in sorted(secrets, key=len, reverse=True):
        # A shorter secret would match by chance.
        for form in (secret, urllib.parse.quote(secret, safe="")) if len(secret) >= 4 else ():
            message = message.replace(form, "[hidden]")
    message = re.sub(r"://[^/\s]*@", "://[hidden]@", message)
    return f"E{kind} {message}".encode(errors="replace")
