"""Sends bulk requests, and repeats their failed items."""
from __future__ import annotations

import contextlib
import json
import math
import urllib.parse
from collections.abc import Iterable, Iterator
from typing import Any

import pyarrow

from _millrace.stores.base import Context, PartWriter, Step, StoreWriter
from _millrace.stores.batches import BATCH_ROWS, arrow_schema
from _millrace.stores.elasticsearch.actions import Actions
from _millrace.stores.elasticsearch.client import TEMPORARY, Client, escaped, reason
from _millrace.stores.elasticsearch.json_actions import JSONActions
from _millrace.stores.elasticsearch.settings import SIZES, Settings
from _millrace.stores.errors import StoreError
from _millrace.stores.servers.network import attempts
from _millrace.stores.servers.texts import slices

CONFLICT = 409


def header(item: bytes) -> bytes:
    return item[:item.index(b"\n")]


class BulkPart(PartWriter):
    def __init__(self, accepts_repeats: bool, has_written: bool) -> None:
        self.accepts_repeats, self.has_written = accepts_repeats, has_written

    def open(self, store: Any, schema: Any) -> None:
        self.writer = BulkWriter(schema, store.settings, store.context, is_stream=self.accepts_repeats)
        self.writer.has_written = self.has_written

    def write(self, batches: Iterator[Any], context: Context) -> dict[str, Any]:
        with contextlib.closing(self.writer):
            return {name: name for name in self.writer.fill(batches)}


class BulkWriter(StoreWriter):
    def __init__(self, schema: Any, settings: Settings, context: Context, is_stream: bool) -> None:
        self.client = Client(settings)
        self.actions = (JSONActions if settings.flag("es.input.json") else Actions)(settings, context)
        self.mode, self.is_stream, self.index = context.mode, is_stream, self.actions.index
        self.items = settings.number("es.batch.size.entries", 1000) or math.inf
        self.bytes = settings.amount("es.batch.size.bytes", "1mb", SIZES)
        # A refresh for each batch of a stream would create a segment each time.
        self.refreshes = settings.flag("es.batch.write.refresh", not is_stream)
        self.creates = settings.flag("es.index.auto.create", True)
        retries = settings.number("es.batch.write.retry.count", 12, -1)
        self.pause = settings.seconds("es.batch.write.retry.wait", "10s")
        is_retried = settings.choice("es.batch.write.retry.policy", ["simple", "none"], "simple") == "simple"
        self.retry_seconds = is_retried and (math.inf if retries < 0 else retries * self.pause)
        for kind in ("rest", "data"):
            settings.refuse(f"es.write.{kind}.error.handlers", "filter the rows that the server would reject")
        pipeline = settings.text("es.ingest.pipeline")
        self.path = "/_bulk?filter_path=errors,items.*.status,items.*.error" + (
            f"&pipeline={urllib.parse.quote(pipeline, safe='')}" if pipeline else "")
        # Report an option that names no column before anything is changed.
        empty = pyarrow.RecordBatch.from_pylist([], arrow_schema(schema))
        self.actions.lines(empty, self.actions.indexes(empty))
        if "_id" in schema.names and self.actions.encoder.keeps("_id") and self.actions.operation != "delete":
            if context.key != ["_id"] and self.actions.id != "_id":
                raise StoreError("a document cannot have the field _id; set es.mapping.id to it, or rename it", "analysis")
            keeps = self.actions.encoder.keeps
            self.actions.encoder.keeps = lambda path: path != "_id" and keeps(path)
        if "{" in self.index and self.mode == "overwrite":
            raise StoreError.unsupported("overwriting the indexes of a pattern", 'delete them, and use mode("append")')
        if context.key and "{" in self.index:
            try:
                self.actions.indexes(empty.select(context.key))
            except StoreError:
                raise StoreError("the index of a table with a primary key can depend only on the key's columns",
                                 "analysis") from None
        self.known: set[str] = set()
        self.has_written = self.is_planned = False
        self.columns = schema.names
        self.client.request("HEAD", "/", allowed=(403, 404))

    def has_documents(self) -> bool:
        if "{" in self.index:
            return False
        found = self.client.request("GET", f"{escaped(self.index)}/_count", allowed=(404,))
        return bool(found and found["count"])

    def clear(self) -> None:
        """Deleting the index would lose its mapping."""
        index = escaped(self.index)
        if self.client.request("POST", f"{index}/_refresh", allowed=(404,)) is None:
            return
        # Each request is short enough for the timeout.
        while True:
            result = self.client.request("POST", f"{index}/_delete_by_query?conflicts=proceed&refresh=true&max_docs=100000",
                                         {"query": {"match_all": {}}})
            if result["failures"]:
                raise StoreError(f"cannot delete the documents of {self.index}: {reason(result['failures'][0].get('cause'))}")
            if result["total"] < 100_000 and not result["timed_out"]:
                return

    def send(self, items: list[bytes]) -> None:
        actions, was_repeated = self.actions, False
        is_replacing = actions.operation != "create" and not actions.script
        for is_last in attempts(self.retry_seconds, self.pause):
            response = self.client.request("POST", self.path, b"".join(items))
            results = [result for item in response.get("items", []) for result in item.values()]
            if len(results) != len(items):
                raise StoreError(f"the server has reported on {len(results)} of {len(items)} documents; check es.nodes")
            if not response.get("errors", True):
                return
            was_repeated |= self.client.was_repeated
            repeated: list[bytes] = []
            conflicts: list[bytes] = []
            waiting: set[bytes] = set()
            for item, result in zip(items, results):  # noqa: B905
                if "error" not in result:
                    # A document's later change must follow the earlier one again.
                    repeated += [item] if is_replacing and waiting and header(item) in waiting else []
                elif result["status"] == CONFLICT and (actions.operation == "create" or actions.version) and (
                        self.is_stream or was_repeated):
                    conflicts.append(item)
                elif not is_last and self.is_temporary(result):
                    repeated.append(item)
                    waiting.update([header(item)] if actions.id or actions.context.key else [])
                else:
                    raise self.rejection(item, result, sum("error" in each for each in results), len(items))
            self.require_repeats(conflicts)
            if not (items := repeated):
                return

    def require_repeats(self, items: list[bytes]) -> None:
        """Skip a conflicting document only if the index has the same one, or a later version of it."""
        targets = [next(iter(json.loads(header(item)).values())) for item in items]
        wanted = [{name: target[name] for name in ("_index", "_id", "routing") if name in target} for target in targets]
        documents = self.client.request("POST", "/_mget", {"docs": wanted})["docs"] if items else []

        for item, target, stored in zip(items, targets, documents):  # noqa: B905
            body = item[len(header(item)):].strip()
            # A deletion keeps its version for a while, but cannot be read.
            is_later = "version" in target and stored.get("_version", math.inf) > int(target["version"])
            # A pipeline changes documents, so they cannot be compared. Only the first batch can be a repeat.
            is_unknown = "pipeline=" in self.path and not self.has_written
            if body and not is_later and not is_unknown and stored.get("_source") != json.loads(body):
                raise StoreError(f"version_conflict: {target['_index']} has another document with the id {target['_id']}; "
                                 "give each row its own id or a later version, or to replace documents, set "
                                 "es.write.operation to index", "argument")

    @staticmethod
    def is_temporary(result: dict[str, Any]) -> bool:
        return result["status"] in TEMPORARY or (result["status"] == 500 and "node_" in reason(result["error"]))

    def rejection(self, item: bytes, result: dict[str, Any], failed: int, total: int) -> StoreError:
        is_temporary = self.is_temporary(result)
        advice = ("check the cluster's health, or raise es.batch.write.retry.count" if is_temporary
                  else "correct or filter the row, or change the index's mapping")
        return StoreError(f"the server has rejected {failed} of {total} documents, such as {header(item).decode()[:300]}: "
                          f"{reason(result['error'])}; {advice}", "runtime" if is_temporary else "argument")

    def fill(self, batches: Iterable[Any], deletes: bool = False) -> set[str]:
        """Return the indexes."""
        indexes: set[str] = set()
        pending: list[bytes] = []
        size = 0
        for batch in slices(batches, BATCH_ROWS):
            names = self.actions.indexes(batch)
            indexes.update(names.unique().to_pylist())
            for name in () if self.creates else indexes - self.known:
                if self.client.request("HEAD", escaped(name), allowed=(404,)) is None:
                    raise StoreError(f"the index {name} does not exist; create it, or remove es.index.auto.create", "analysis")
                self.known.add(name)
            for item in self.actions.lines(batch, names, deletes):
                if pending and (len(pending) >= self.items or size + len(item) > self.bytes):
                    self.send(pending)
                    pending, size = [], 0
                pending.append(item)
                size += len(item)
        if pending:
            self.send(pending)
        return indexes

    def write(self, batches: Iterator[Any], step: Step) -> None:
        self.is_stream = self.begin().accepts_repeats
        self.commit(list(self.fill(batches)))

    def key_columns(self) -> list[str]:
        return [name for name in self.columns if name == self.actions.id]

    def plan(self, step: Step) -> BulkPart | None:
        """The rows of one document reach one process only if a column is its id."""
        is_routed = not self.actions.id or self.key_columns() and not isinstance(self.actions, JSONActions)
        return self.begin() if is_routed else None

    def begin(self) -> BulkPart:
        """An earlier plan may have written documents."""
        if self.mode == "overwrite":
            self.clear()
        part = BulkPart(self.is_stream or self.is_planned, self.has_written and not self.is_planned)
        self.is_planned = True
        return part

    def commit(self, files: list[Any]) -> None:
        """The files are the names of the indexes."""
        self.has_written, self.is_planned = True, False
        for name in files if self.refreshes else ():
            self.client.request("POST", f"{escaped(name)}/_refresh", allowed=(404,))

    def apply(self, upserts: Any, deletions: Any, step: Step) -> None:
        self.fill(deletions.to_batches(), deletes=True)
        self.fill(upserts.to_batches())

    def close(self) -> None:
        self.client.close()
