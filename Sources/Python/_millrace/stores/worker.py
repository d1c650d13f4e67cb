"""The process that runs data sources for DataSourceProcess.swift. functions/channel.py carries the requests.

A request is a letter, a nested list of words, and sometimes bytes.

    Request   O key value...            create the data source of these entries
              D                         return its schema
              F id known limit filter...  offer filters and a limit to its reader, as pushdown.py describes
              J schema key...           give the keys of a join to its reader; the rows follow as for W
              H                         return the latest version of a Delta or Iceberg table; see pins.py
              P column...               plan a batch read
              T number size bytes       start a task; the first `size` bytes are those that all tasks share
              N                         return the task's next columns, or nothing at its end
              S stops [position]        start a stream reader, and return its position
              E start limited           return `+` if a backlog remains or else `-`, and the end of its next batch
              Q start end column...     plan that batch
              C end                     commit it
              B streams                 create a writer
              L stream                  return the position that the store has, if any
              W stream start end        write a batch
              G                         return the positions of the columns that identify a document
              K stream start end        plan it instead; return nothing, or a directory and then a pickled PartWriter
              U bytes                   write rows as for W with that PartWriter, and return its pickled files
              M bytes                   commit the planned batch with a series of those
              X                         close the reader or the writer
    Response  S bytes                   the result
              E kind message            the request has failed
              L                         the request needs a location; see locations.py
              V                         the request needs the values of an expression; see engine.py
              I                         W needs rows: `R` and a batch follow, or `Z` at the end

A plan is a list of byte strings: what its tasks share, and then `T` and a task, or `A` and columns. If other workers can run
the tasks, `L` and the local paths that those need, between NUL bytes, comes before them.
"""
from __future__ import annotations

import contextlib
import importlib
import sys
from collections.abc import Iterator
from typing import Any

from _millrace.functions.channel import serve
from _millrace.functions.values import STRING, Reader, array_type
from _millrace.spark import shared
from _millrace.spark.udf.worker import describe
from _millrace.stores.errors import StoreError, failure, missing_library


def module(name: str) -> Any:
    """These modules require PySpark and pyarrow, which a SQL job can lack."""
    try:
        return importlib.import_module(f"_millrace.stores.{name}")
    except ModuleNotFoundError as error:
        raise missing_library(error, "spark") from None


class Requests:
    """The state between requests."""

    def __init__(self) -> None:
        self.secrets: list[str] = []
        self.call: Any = None
        # A stream reader or a writer.
        self.open: Any = None
        self.task: Iterator[bytes] = iter(())

    def close(self) -> None:
        opened, self.open, self.task = self.open, None, iter(())
        if opened:
            opened.close()

    def run(self, operation: bytes, words: list[str], rest: bytes) -> str | bytes | None:
        if operation == b"O":
            entries = module("call").Entries(words)
            self.secrets, self.call = entries.secrets(), None
            self.call = module("call").Call(entries)
        elif operation == b"D":
            return str(self.call.describe())
        elif operation == b"F":
            return str(module("pushdown").push(self.call, words))
        elif operation == b"J":
            self.call.batch_reader.join_keys = module("skipping.join_keys").receive(self.call.schema, words[0], words[1:])
        elif operation == b"H":
            return str(self.call.source.pin())
        elif operation == b"P":
            return bytes(module("reading").plan_batch(self.call, list(map(int, words))))
        elif operation == b"T":
            self.task = module("reading").run_task(rest[:int(words[1])], rest[int(words[1]):], int(words[0]))
        elif operation == b"N":
            return next(self.task, b"")
        elif operation == b"S":
            self.open = module("reading").Stream(self.call, words[0] == "true")
            return words[1] if words[1:] else str(self.open.initial())
        elif operation == b"B":
            self.open = module("writing").Sink(self.call, words[0] == "true")
        elif operation == b"U":
            return bytes(module("writing").write_part(self.call, rest))
        elif operation == b"M":
            self.open.commit(rest)
        elif operation == b"X":
            self.close()
        else:
            response: str | bytes | None = self.continue_open(operation, words)
            return response
        return None

    def continue_open(self, operation: bytes, words: list[str]) -> Any:
        if operation == b"E":
            end = self.open.end(words[0], words[1] == "true")
            return ("+" if self.open.has_backlog() else "-") + end
        if operation == b"Q":
            return self.open.plan(words[0], words[1], list(map(int, words[2:])))
        if operation == b"C":
            return self.open.commit(words[0])
        if operation == b"G":
            return self.open.keys()
        if operation == b"L":
            return self.open.position(words[0])
        step = module("base").Step(words[0] or None, int(words[1]), int(words[2]))
        return self.open.plan(step) if operation == b"K" else self.open.write(step)

    def respond(self, reader: Reader) -> bytes:
        operation, words = reader.take(1), array_type(STRING, False).read_nested(reader, False)
        try:
            result = self.run(operation, words, reader.data[reader.offset:]) or b""
            return b"S" + (result.encode() if isinstance(result, str) else result)
        except StoreError as error:
            return failure(error.kind, str(error), self.secrets)
        # A library in Rust reports a panic as a BaseException.
        except BaseException as error:
            name = f" '{self.call.name}'" if self.call else ""
            return failure("python", f"[PYTHON_DATA_SOURCE_ERROR] The data source{name} failed: {describe(error)}", self.secrets)


def main(arguments: list[str]) -> None:
    sys.meta_path.insert(0, shared.AddedModules())
    shared.select_connect_client()
    # PySpark takes a __main__ without a file for a run of its own doctests.
    sys.modules["__main__"].__file__ = "source"
    requests = Requests()
    serve(requests.respond, describe)
    with contextlib.suppress(Exception):
        requests.close()
