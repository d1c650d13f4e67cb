"""Reads the documents that match a query, with a scroll."""
from __future__ import annotations

import base64
import contextlib
import decimal
import json
import urllib.parse
from collections.abc import Iterator
from typing import Any

import pyarrow
from pyspark.sql import types
from pyspark.sql.datasource import Filter, InputPartition

from _millrace.stores.base import Context, warn
from _millrace.stores.batches import arrow_schema
from _millrace.stores.elasticsearch import dates, mapping
from _millrace.stores.elasticsearch.client import Client, escaped, reason
from _millrace.stores.elasticsearch.selection import Clauses
from _millrace.stores.elasticsearch.settings import Settings
from _millrace.stores.errors import StoreError
from _millrace.stores.filters import FilteredReader
from _millrace.stores.servers.documents import DocumentDecoder
from _millrace.stores.servers.zones import time_zone

SLICE_DOCUMENTS = 50_000
# Beyond the number of shards, each slice makes the server hash all ids of a shard.
SLICES_MAX = 32
ALL_ROWS = 1 << 62


def expanded(document: dict[str, Any], kept: set[str]) -> dict[str, Any]:
    """The server maps the field "a.b" as b in the object a."""
    result = dict(document)
    for name, value in document.items():
        first, dot, rest = name.partition(".")
        if dot and name not in kept and isinstance(parent := result.get(first) or {}, dict):
            result[first] = {**parent, rest: value}
    return result


class JSONDecoder(DocumentDecoder):
    ADVICE = "name a field that has arrays in es.read.field.as.array.include, or declare its type with schema(...)"

    def __init__(self, settings: Settings, context: Context) -> None:
        super().__init__(time_zone(context.time_zone))
        self.nulls_empty = settings.flag("es.read.field.empty.as.null", settings.flag("es.field.read.empty.as.null", True))
        self.formats: dict[str, set[str]] = {}

    def prepare(self, values: list[Any], kind: Any, path: str) -> list[Any]:
        """Any field can hold one value or an array of them."""
        if self.nulls_empty and "" in values:
            values = [None if value == "" else value for value in values]
        if pyarrow.types.is_list(kind):
            return [value if value is None or type(value) is list else [value] for value in values]
        if list in set(map(type, values)):
            if several := next((value for value in values if type(value) is list and len(value) > 1), None):
                raise self.unfit(several, kind, path)
            values = [next(iter(value), None) if type(value) is list else value for value in values]
        if pyarrow.types.is_struct(kind):
            names = {field.name for field in kind}
            return [expanded(value, names) if type(value) is dict and "." in "".join(value) else value for value in values]
        return values

    def text(self, value: Any) -> str:
        return str(value) if isinstance(value, (str, decimal.Decimal)) else json.dumps(value, ensure_ascii=False, default=float)

    def binary(self, value: Any) -> bytes:
        return base64.b64decode(value, validate=True)

    def instant(self, value: Any, path: str) -> int:
        found = set()
        for formats in self.formats.get(path, ["date_optional_time||epoch_millis"]):
            with contextlib.suppress(ValueError):
                found.add(dates.microseconds(value, formats))
        # The indexes of a pattern can disagree.
        [result] = found
        return result


class ScrollReader(FilteredReader):
    def __init__(self, settings: Settings, context: Context) -> None:
        self.client, self.index = Client(settings), escaped(settings.index("read"))
        self.rules, self.decoder = mapping.SchemaRules(settings), JSONDecoder(settings, context)
        self.allows_missing = settings.flag("es.index.read.missing.as.empty")
        self.rows = settings.number("es.scroll.size", 1000, 1)
        self.rows_max = max(settings.number("es.scroll.limit", -1, -1), 0) or ALL_ROWS
        self.takes_filters = settings.flag("es.pushdown", True)
        self.keep_alive = f"{int(settings.seconds('es.scroll.keepalive', '10m'))}s"
        metadata = settings.text("es.read.metadata.field") or "_metadata"
        self.metadata = metadata if settings.flag("es.read.metadata") else None
        self.body: dict[str, Any] = {"version": settings.flag("es.read.metadata.version")}
        self.parameters = {"preference": preference} if (preference := settings.text("es.read.shard.preference")) else {}
        settings.refuse("es.read.source.filter", "use es.read.field.include, or select the columns")
        for name in ("es.output.json", "es.index.read.allow.red.status"):
            if settings.flag(name):
                raise StoreError.unsupported(f"the option {name}", "remove it")
        self.read_query(settings)
        self.schema: Any = None

    def read_query(self, settings: Settings) -> None:
        query = (settings.text("es.query") or "{}").strip()
        if query.startswith("?"):
            # The connector keeps a + as it is.
            self.parameters.update(urllib.parse.parse_qsl(query[1:].replace("+", "%2B")))
            return
        try:
            parsed = json.loads(query)
            if clause := parsed.get("query", parsed):
                self.body["query"] = clause
        except (ValueError, AttributeError):
            raise settings.invalid("es.query", 'a query such as ?q=city:Paris or {"query": {"term": {"n": 1}}}') from None
        if "query" in parsed and (others := sorted(set(parsed) - {"query"})):
            warn(f"only the query in es.query applies; {', '.join(others)} has no effect")

    def sample(self, path: str) -> Any:
        found = self.client.request("POST", f"{self.index}/_search", {"size": 1, "_source": [path],
                                                                       "query": {"exists": {"field": path}}})
        value = next((hit.get("_source") for hit in found["hits"]["hits"]), None)
        for name in path.split("."):
            value = expanded(value, set()).get(name) if isinstance(value, dict) else None
        return value

    def describe(self, declared: Any) -> Any:
        """The declared schema, or that of the mappings."""
        with contextlib.closing(self.client):
            found = self.client.request("GET", f"{self.index}/_mapping", allowed=(404,) if self.allows_missing else ())
            mappings = [index["mappings"] for index in (found or {}).values()]
            if not mappings and not self.allows_missing:
                raise StoreError(f"no index matches {self.index[1:]}; check es.resource", "analysis")
            if any(each.get("_source", {}).get("enabled") is False for each in mappings):
                raise StoreError(f"cannot read {self.index[1:]}, because its mapping disables _source", "analysis")
            self.mappings = mappings
            self.decoder.formats = mapping.date_formats(mappings)
            if declared is not None:
                return declared
            schema = self.rules.struct(mappings, self.sample)
        return schema.add(self.metadata, types.MapType(types.StringType(), types.StringType())) if self.metadata else schema

    def pushFilters(self, filters: list[Filter]) -> list[Filter]:
        selected = Clauses(self.schema, self.mappings, self.decoder.nulls_empty).select(filters if self.takes_filters else [])
        self.filters = list(selected)
        if selected:
            # The parameter q replaces the query of the body.
            place = "post_filter" if "q" in self.parameters else "query"
            self.body[place] = {"bool": {"must": self.body.get(place, {"match_all": {}}), "filter": list(selected.values())}}
        return filters

    def push_limit(self, limit: int) -> None:
        self.limit = limit
        self.rows = min(self.rows, limit)
        self.rows_max = min(self.rows_max, limit)

    def prune(self, names: list[str]) -> None:
        self.schema = types.StructType([self.schema[name] for name in names])

    def partitions(self) -> list[InputPartition]:
        """The slices of a scroll."""
        count = 0
        if self.rows_max == ALL_ROWS:
            with contextlib.closing(self.client):
                found = self.client.request("POST", f"{self.index}/_search?{urllib.parse.urlencode(self.parameters)}",
                                            {**self.body, "size": 0, "track_total_hits": SLICE_DOCUMENTS * SLICES_MAX},
                                            allowed=(404,) if self.allows_missing else ())
            count = found["hits"]["total"]["value"] // SLICE_DOCUMENTS if found else 0
        return [InputPartition({"slice": {"id": number, "max": count}} if count > 1 else {}) for number in range(max(count, 1))]

    def local_paths(self, partitions: list[InputPartition]) -> set[str]:
        return set()

    def pages(self, fields: list[str], part: dict[str, Any]) -> Iterator[list[Any]]:
        parse_float = decimal.Decimal if "decimal(" in self.schema.simpleString() else None
        parameters = urllib.parse.urlencode({**self.parameters, "scroll": self.keep_alive,
                                             "allow_partial_search_results": "false"})
        body = {**self.body, **part, "size": self.rows, "sort": ["_doc"], "_source": fields or False}
        page = self.client.request("POST", f"{self.index}/_search?{parameters}", body, parse_float=parse_float,
                                   allowed=(404,) if self.allows_missing else ())
        if not page:
            return
        total, count = page["hits"]["total"]["value"], 0
        try:
            while hits := page["hits"]["hits"]:
                count += len(hits)
                yield hits
                if count == total:
                    return
                # A repeated request could skip a page.
                body = {"scroll": self.keep_alive, "scroll_id": page["_scroll_id"]}
                page = self.client.request("POST", "/_search/scroll", body, repeats=False, parse_float=parse_float)
            if count < total or page["_shards"]["failed"]:
                cause = next((reason(each.get("reason")) for each in page["_shards"].get("failures", [])), "no cause is known")
                raise StoreError(f"the server has returned {count} of {total} documents: {cause}; check the cluster's health")
        finally:
            with contextlib.suppress(StoreError, KeyError):
                self.client.request("DELETE", "/_search/scroll", {"scroll_id": page["_scroll_id"]}, repeats=False)

    def read(self, partition: InputPartition) -> Iterator[Any]:
        schema, left = arrow_schema(self.schema), self.rows_max
        with contextlib.closing(self.client):
            for hits in self.pages([name for name in schema.names if name != self.metadata], partition.value):
                documents = [hit.pop("_source", {}) for hit in hits[:left]]
                for document, hit in zip(documents, hits) if self.metadata else ():  # noqa: B905
                    document[self.metadata] = {name: value for name, value in hit.items() if name.startswith("_")
                                               and not isinstance(value, list)}
                yield self.decoder.batch(documents, schema)
                if not (left := left - len(documents)):
                    return
