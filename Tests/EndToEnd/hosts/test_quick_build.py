"""The quick build identifies itself, and is neither measured nor packaged by accident."""
import os
import sys

import pytest
from harness import ROOT

pytestmark = pytest.mark.core


@pytest.fixture(scope="module")
def quick(shared_directory):
    """Executables with the version line of a quick build, so that these tests also run with RELEASE=1."""
    for name in ("millrace", "millrace-sql", "millrace-registry", "millrace-simulate"):
        (shared_directory / name).write_text("#!/bin/sh\necho 'millrace 1.2.3.4 (commit abc, quick build: not optimized)'\n")
        (shared_directory / name).chmod(0o755)
    return shared_directory


def test_only_the_quick_build_identifies_itself(millrace, shared_node, run):
    is_quick = "/quick" in os.environ.get("MILLRACE_BUILD", str(millrace))
    assert ("quick build" in run(millrace, "--version").stdout) == is_quick

    result = run(millrace, "bench", "produce", "-b", shared_node.bootstrap, "--records", 10)
    assert ("quick build" in result.stderr) == is_quick


def test_benchmarks_refuse_it(quick, run):
    result = run(ROOT / "Benchmarks/run", "broker", env={"MILLRACE_BIN": str(quick)}, status=1)
    assert "is the quick build" in result.stderr


def test_benchmarks_refuse_it_as_a_baseline(quick, directory, run):
    result = run(ROOT / "Benchmarks/run", "broker", f"--baseline={quick}/millrace", env={"MILLRACE_BIN": str(directory)},
                 status=1)
    assert "is the quick build" in result.stderr


@pytest.mark.parametrize("form", ["deb", "tar", "wheel"])
def test_packaging_refuses_it(quick, directory, run, form):
    result = run(ROOT / "deploy/package", quick / "millrace", directory, form, env={"MILLRACE_TEST_PACKAGE": ""}, status=1)
    assert "is the quick build" in result.stderr
    assert not list(directory.iterdir())


def test_the_backend_of_pip_refuses_it(quick, directory, run):
    result = run(sys.executable, "-B", ROOT / "deploy/wheel/backend.py", quick, directory, env={"MILLRACE_TEST_PACKAGE": ""},
                 status=1)
    assert "has the quick build" in result.stderr
