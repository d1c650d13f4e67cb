"""A pytest plugin that gives tests a PySpark session on Millrace.

    def test_count(spark):
        assert spark.range(3).count() == 3

The test's process is the client, as in a user's `python app.py`. The wheel's import hook adapts PySpark, so a test file can
import `pyspark.streaming` or `graphframes` at its top.
Each file has its own server, working directory and session, in the time zone UTC.

A file changes the server by overriding `spark_flags`, `spark_environment`, `spark_python` or `shared_node`.
For anything else, it overrides `spark_server` and calls `serving`.
"""
import contextlib
import os
import runpy
import sys
import time

import pytest

from harness import ROOT

# A user's minimal environment.
PYTHON = ROOT / ".venv/spark/bin/python"


def pytest_configure():
    sys.path.append(str(ROOT / "Sources/Python"))
    runpy.run_path(str(ROOT / "deploy/wheel/_millrace_finder.py"))


@contextlib.contextmanager
def environment(variables):
    """Set variables, and afterwards also undo the changes that PySpark and the tests have made."""
    before = dict(os.environ)
    os.environ.update({name: str(value) for name, value in variables.items()})
    time.tzset()
    try:
        yield
    finally:
        os.environ.clear()
        os.environ.update(before)
        time.tzset()


@contextlib.contextmanager
def serving(millrace, directory, *flags, python=PYTHON, env=()):
    """Run a server with the flags of `millrace spark submit`, in `directory`/work. A process has one server at a time."""
    work = directory / "work"
    work.mkdir(exist_ok=True)
    names = [] if "--name" in flags else ["--name", "test"]

    with contextlib.chdir(work), environment({"TZ": "UTC", **dict(env)}):
        from harness.spark_attachment import server  # tests without a session save the time to import PySpark

        with server.running([millrace, "spark", "submit", "--python", python, *names, *flags], directory / "spark.log"):
            yield server


@pytest.fixture(scope="module")
def spark_flags():
    """More flags of `millrace spark submit`."""
    return []


@pytest.fixture(scope="module")
def spark_environment():
    """More environment variables of the client and the server."""
    return {}


@pytest.fixture(scope="module")
def spark_python():
    """The interpreter of the server's Python processes. `sys.executable` also has the libraries of the stores."""
    return PYTHON


@pytest.fixture(scope="module")
def spark_server(millrace, shared_node, shared_directory, spark_flags, spark_environment, spark_python):
    """The file's server. `output()` returns what it has printed."""
    with serving(millrace, shared_directory, "-b", shared_node.bootstrap, *spark_flags, python=spark_python,
                 env=spark_environment) as server:
        yield server


@pytest.fixture(scope="module")
def spark(spark_server):
    """The session that the tests of a file share."""
    return spark_server.session()


@contextlib.contextmanager
def settings(session, values):
    """Change settings of a session, and restore them afterwards."""
    before = session.conf.getAll
    try:
        for key, value in values.items():
            session.conf.set(key, value)
        yield
    finally:
        for key in values:
            if key in before:
                session.conf.set(key, before[key])
            else:
                session.conf.unset(key)
