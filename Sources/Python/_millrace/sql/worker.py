"""The process that runs the Python functions of one lane.

The arguments are the script's directory and the entries of `python.files`. functions/channel.py carries the requests.

    Request   L path [NUL type...]         load a function, for calls with arguments of these types
              C function rows column...    call the function that was loaded as that number
              A function keep log          fold the log of one group; keep is 1 if the accumulator is needed
    Response  S signature NUL file...      the function was loaded
              F message                    the request failed
              R|E result accumulator...    for A: the value or an error, the accumulator, and the errors of rows, with lengths
              or, for consecutive rows of a call, any number of:
              R rows [count...] column...  results; a table function has a count for each row
              E length message             one row is a bad record

A response of a table function may cover only the first rows. The parent then sends the others again.
"""
from __future__ import annotations

import importlib
import os
import pickle  # noqa: F401 (aggregates.py is imported later, when a file of the user could hide this module)
import sys
from collections.abc import Sequence
from typing import Any

from _millrace.functions.archives import unpack
from _millrace.functions.channel import serve
from _millrace.functions.values import BadValue, Reader
from _millrace.sql import flink
from _millrace.sql.calls import Call, describe
from _millrace.sql.signatures import PandasFinder, Signature


def extend_path(directory: str, files: Sequence[str]) -> None:
    os.chdir(directory)
    paths = [os.getcwd()]
    for file in files:
        path = os.path.abspath(file)
        if not os.path.exists(path):
            raise BadValue(f"'{file}' in 'python.files' does not exist in {paths[0]}")
        if path.endswith((".whl", ".zip")) and os.path.isfile(path):
            paths.append(unpack(path))
        elif path.endswith(".py") or os.path.exists(os.path.join(path, "__init__.py")):
            paths.append(os.path.dirname(path))
        elif os.path.isdir(path):
            paths.append(path)
    sys.path[:0] = paths
    sys.meta_path.insert(0, PandasFinder)
    flink.install()


def local_files() -> list[str]:
    """The imported modules and packages that are in the script's directory."""
    found = set()
    for name, module in list(sys.modules.items()):
        file, top = getattr(module, "__dict__", {}).get("__file__"), name.partition(".")[0]
        if isinstance(file, str) and file.startswith(os.path.join(os.getcwd(), top)):
            parts = os.path.relpath(file).split(os.sep)
            if parts[0].partition(".")[0] == top:
                is_package = os.path.exists(os.path.join(parts[0], "__init__.py"))
                found.add(parts[0] if is_package else os.path.join(*parts))
    return sorted(found)


def load(path: str) -> Any:
    module_name, _, name = path.rpartition(".")
    if not module_name or not all(path.split(".")):
        raise BadValue("write its path as 'module.function'")
    try:
        module = importlib.import_module(module_name)
    except ModuleNotFoundError as error:
        raise BadValue(f"{describe(error)}; put it beside the script, list it in 'python.files', or install it for "
                       f"{sys.executable} (see 'python.executable', or --requirements for a job)") from None
    if not hasattr(module, name):
        import difflib
        advice = "".join(f"; did you mean '{near}'?" for near in difflib.get_close_matches(name, dir(module), 1))
        raise BadValue(f"{getattr(module, '__file__', None) or module_name} has no function '{name}'{advice}")
    return getattr(module, name)


def main(arguments: list[str]) -> None:
    directory, *files = arguments
    functions: list[Signature] = []

    def respond(reader: Reader) -> bytes | bytearray:
        operation = reader.take(1)
        if operation == b"C":
            return Call(functions[reader.number()], reader).run()
        if operation == b"A":
            from _millrace.sql.aggregates import Fold

            return Fold(functions[reader.number()], reader, describe).run()
        if not functions:
            extend_path(directory, files)
        path, *argument_types = reader.data[1:].decode().split("\0")
        functions.append(Signature(load(path), argument_types))
        if functions[-1].uses_pandas:
            importlib.import_module("pandas")
        return b"S" + os.fsencode("\0".join([str(functions[-1]), *local_files()]))

    serve(respond, describe)
