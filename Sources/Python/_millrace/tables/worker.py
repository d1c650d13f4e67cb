"""The process that runs the requests of TableCatalog.swift. They have the form of those in stores/worker.py.

The words are the entries of a `Request`. The bytes are a message of Spark Connect:

    Request   T Read                        look up a named table
              Q WithRelations               run a parsed statement, whose JSON is in the root's extension
              K Catalog                     run a method of spark.catalog
              R Relation                    run or expand a relation of a plugin
              C Command                     run a write to a table, a merge, or a command of a plugin
              S WriteStreamOperationStart   replace its table by a format and its options
    Response  S length state message        the session's new state, and a Relation or the changed stream
              S length state                there is no result, or the request does not concern a permanent table
              E kind message                the request has failed
"""
from __future__ import annotations

import importlib
import json
import struct
import sys
from typing import Any

from _millrace.functions.channel import serve
from _millrace.functions.values import STRING, Reader, array_type
from _millrace.spark import client, shared
from _millrace.spark.link import SetupError
from _millrace.spark.udf.worker import describe
from _millrace.stores.errors import StoreError, failure

# Each request's message, and the module and the function that get a Request and that message.
HANDLERS = {b"T": ("Read", "lookup", "read_table"), b"Q": ("WithRelations", "statements", "run_statement"),
            b"K": ("Catalog", "catalog_calls", "run_call"), b"R": ("Relation", "delta_api", "run_relation"),
            b"C": ("Command", "commands", "run_command"), b"S": ("WriteStreamOperationStart", "commands", "resolve_stream")}
# The server's own errors keep their kinds.
KINDS = {"ParseException": "parse", "AnalysisException": "analysis", "IllegalArgumentException": "argument",
         "UnsupportedOperationException": "unsupported", "PythonException": "python", "PySparkException": "runtime"}


def run(operation: bytes, entries: Any, data: bytes) -> bytes:
    name, module, function = HANDLERS[operation]
    message = getattr(importlib.import_module("pyspark.sql.connect.proto"), name).FromString(data)
    request = importlib.import_module("_millrace.tables.request").Request(entries)
    result = getattr(importlib.import_module(f"_millrace.tables.{module}"), function)(request, message)
    state = json.dumps(request.state).encode()
    return b"S" + struct.pack("<I", len(state)) + state + (b"" if result is None else bytes(result.SerializeToString()))


def respond(reader: Reader) -> bytes:
    operation, words, secrets = reader.take(1), array_type(STRING, False).read_nested(reader, False), []
    try:
        client.find_client()
        client.import_client_modules()
        entries = importlib.import_module("_millrace.stores.call").Entries(words)
        secrets = entries.secrets()
        return run(operation, entries, reader.data[reader.offset:])
    except (StoreError, SetupError) as error:
        return failure(getattr(error, "kind", "analysis"), str(error), secrets)
    # A library in Rust reports a panic as a BaseException.
    except BaseException as error:
        if kinds := [KINDS[kind.__name__] for kind in type(error).__mro__ if kind.__name__ in KINDS]:
            return failure(kinds[0], getattr(error, "_message", None) or str(error), secrets)
        return failure("runtime", f"the operation on a table failed: {describe(error)}", secrets)


def main(arguments: list[str]) -> None:
    shared.select_connect_client()
    # PySpark takes a __main__ without a file for a run of its own doctests.
    sys.modules["__main__"].__file__ = "tables"
    serve(respond, describe)
