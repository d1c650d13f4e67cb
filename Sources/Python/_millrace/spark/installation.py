"""Tells the packages `pyspark` and `pyspark-client` apart. Both install the directory `pyspark`."""
from __future__ import annotations

import contextlib
import os
import sys


class Installation:
    """The packages that own a PySpark directory. `origin` is the path of its `__init__.py`."""

    def __init__(self, origin: str) -> None:
        self.directory = os.path.dirname(origin)
        versions = {}
        with contextlib.suppress(OSError):
            for entry in os.listdir(os.path.dirname(self.directory)):
                stem, suffix = os.path.splitext(entry)
                if suffix in (".dist-info", ".egg-info"):
                    name, version, *_ = *stem.split("-"), ""
                    versions[name] = version
        self.full, self.client = versions.get("pyspark"), versions.get("pyspark_client")

    @property
    def is_mixed(self) -> bool:
        return self.full is not None and self.client is not None

    @property
    def uses_millrace(self) -> bool:
        """Whether programs run on Millrace. A PySpark that is not known to be the client can start Spark itself."""
        choice = engine_choice()
        return self.client is not None and self.full is None if choice is None else choice

    def describe_mixture(self) -> str:
        return (f"pyspark {self.full} and pyspark-client {self.client} have overwritten each other's files in {self.directory}; "
                f"run `{sys.executable} -m pip uninstall pyspark pyspark-client`, and install only pyspark-client for Millrace "
                "or only pyspark for Spark")

    def warn_if_mixed(self) -> None:
        if self.is_mixed:
            print(f"millrace: warning: {self.describe_mixture()}", file=sys.stderr)


def engine_choice() -> bool | None:
    value = os.environ.get("MILLRACE_SPARK", "").lower()
    if value not in ("", "0", "false", "1", "true"):
        raise ValueError(f"MILLRACE_SPARK must be 1 or 0, not {value!r}")
    return value in ("1", "true") if value else None
