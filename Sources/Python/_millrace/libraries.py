"""The libraries whose private members Millrace uses. Another minor version could change one without an error."""
from __future__ import annotations

import re

# pyproject.toml, deploy/install-python and .ci/deps have the same versions.
TESTED = {"deltalake": (1, 8), "pyiceberg": (0, 12), "pymysql": (1, 2), "pyspark-client": (4, 3)}


def requirement(package: str) -> str:
    """The argument of `pip install` that selects a tested version."""
    return "{}~={}.{}.0".format(package, *TESTED[package]) if package in TESTED else package


def minor_version(text: str) -> tuple[int, ...]:
    return tuple(map(int, re.findall(r"\d+", text)[:2]))
