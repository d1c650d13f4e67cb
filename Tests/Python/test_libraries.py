"""A library whose private members Millrace uses is held to its tested minor version."""
import re
import sys
import types
from pathlib import Path

import pytest

from _millrace import libraries
from _millrace.spark import client
from _millrace.spark.link import SetupError
from _millrace.stores.base import require
from _millrace.stores.errors import StoreError

ROOT = Path(__file__).parents[2]


@pytest.mark.parametrize("file, packages", [
    ("pyproject.toml", libraries.TESTED), ("deploy/install-python", ["pyspark-client"]),
    (".ci/deps", ["deltalake", "pyiceberg", "pymysql"]),
])
def test_every_installation_has_the_tested_versions(file, packages):
    for package in packages:
        major, minor = libraries.TESTED[package]
        ranges = re.findall(rf"{package}(?:\[[\w-]+\])?(>[\d=.,<]+)", (ROOT / file).read_text())
        assert ranges == [f">={major}.{minor},<{major}.{minor + 1}"], package


@pytest.mark.parametrize("package, extra, members, advice", [
    ("pyiceberg", "iceberg", {"__version__": "0.13.0"}, "pyiceberg 0.13.0 is not supported.*install pyiceberg~=0.12.0"),
    ("pymysql", "mysql", {"__version__": "1.2.0", "VERSION_STRING": "1.1.2"}, "pymysql 1.1.2 is not supported"),
])
def test_another_version_of_a_store_library_is_refused(monkeypatch, package, extra, members, advice):
    monkeypatch.setitem(sys.modules, package, types.SimpleNamespace(__spec__=None, **members))
    with pytest.raises(StoreError, match=advice):
        require(package, extra)


def test_a_newer_pyspark_is_refused(monkeypatch):
    monkeypatch.setitem(sys.modules, "pyspark", types.SimpleNamespace(__spec__=None, __version__="4.4.0.dev1"))
    with pytest.raises(SetupError, match="requires version 4.0 to 4.3.*pyspark-client~=4.3.0"):
        client.import_client_modules()
