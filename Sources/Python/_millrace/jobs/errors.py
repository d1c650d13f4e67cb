"""The error of a job's dependencies, and the advice that several errors share."""
import os
import shlex
import sys

# PythonTool.swift expects it after an error has been printed.
FAILED = 3
WORKER_FIX = "run `millrace cluster deploy` again, or /usr/share/millrace/install-python as root on the worker"


class DependencyError(Exception):
    """One line with the cause and the fix."""


def is_on_worker() -> bool:
    return "MILLRACE_WORKER" in os.environ


def installation_advice(package: str) -> str:
    if is_on_worker():
        return f"list {package} in a file for --requirements"
    return f"install it with `{shlex.quote(sys.executable)} -m pip install {package}`"
