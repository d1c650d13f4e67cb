"""Converts Arrow batches to the lines of bulk requests."""
from __future__ import annotations

import json
import re
from typing import Any

import pyarrow
from pyarrow import compute, types

from _millrace.stores.base import Context
from _millrace.stores.elasticsearch import dates
from _millrace.stores.elasticsearch.settings import FieldFilter, Settings
from _millrace.stores.errors import StoreError
from _millrace.stores.servers import texts, zones

SCRIPT = "es.update.script"


def flink_text(array: Any) -> Any:
    """Java omits the parts of a time that are zero."""
    found = texts.plain(array)
    if types.is_timestamp(array.type) or types.is_time(array.type):
        found = compute.replace_substring_regex(compute.ascii_rtrim(found, "Z"), r"(:00)?\.0+$|(\.\d{3})000$", r"\2")
    return found


class Actions:
    def __init__(self, settings: Settings, context: Context) -> None:
        self.context, self.zone, self.index = context, zones.time_zone(context.time_zone), settings.index("write")
        if re.search(r"[*,]|^_all$|^\.\.?$", re.sub(r"\{.*?\}", "{}", self.index)):
            raise StoreError(f"cannot write to {self.index!r}; name one index", "argument")
        for name in ("parent", "join", "ttl", "timestamp"):
            settings.refuse(f"es.mapping.{name}", "write that value as a field, and set es.mapping.routing for a child document")
        self.operation = settings.choice("es.write.operation", ["index", "create", "update", "upsert", "delete"], "index")
        self.id, self.routing, self.version = (settings.text(f"es.mapping.{name}") for name in ("id", "routing", "version"))
        if not self.id and self.operation not in ("index", "create"):
            raise StoreError(f"the operation {self.operation} requires the option es.mapping.id; set it to a column", "argument")
        self.version_type = settings.choice("es.mapping.version.type", ["external", "external_gt", "external_gte"], "external")
        self.conflict_retries = settings.number("es.update.retry.on.conflict", 0)
        self.delimiter = settings.text("es.document-id.key-delimiter", default="_")
        self.encoder = texts.JSONEncoder(settings.flag("es.spark.dataframe.write.null", context.is_sql), self.prepare,
                                         FieldFilter(settings, "es.mapping"))
        self.read_script(settings)

    def read_script(self, settings: Settings) -> None:
        settings.refuse(f"{SCRIPT}.file", f"use {SCRIPT}.inline")
        parts = {"source": settings.text(f"{SCRIPT}.inline", SCRIPT), "id": settings.text(f"{SCRIPT}.stored"),
                 "lang": settings.text(f"{SCRIPT}.lang")}
        self.script = {name: value for name, value in parts.items() if value} if parts["source"] or parts["id"] else {}
        if self.script and self.operation not in ("update", "upsert"):
            raise StoreError("a script requires es.write.operation to be update or upsert", "argument")
        self.parameters = dict(part.partition(":")[::2] for part in settings.listed(f"{SCRIPT}.params"))
        self.runs_on_insert = settings.flag(f"{SCRIPT}.upsert")
        if constants := settings.text(f"{SCRIPT}.params.json"):
            try:
                self.script["params"], self.parameters = json.loads(constants), {}
            except ValueError:
                raise settings.invalid(f"{SCRIPT}.params.json", "a JSON object") from None

    def prepare(self, array: Any) -> Any:
        """Spark's connector writes Unix milliseconds."""
        if not self.context.is_sql and (types.is_date(array.type) or array.type == zones.INSTANT):
            return zones.floored(zones.to_instant(array, self.zone), 1000)
        return array

    def field(self, batch: Any, path: str) -> Any:
        """A column, a path into structs, or a <constant>."""
        if path.startswith("<") and path.endswith(">"):
            return pyarrow.repeat(int(path[1:-1]) if re.fullmatch("-?[1-9][0-9]{0,17}|0", path[1:-1]) else path[1:-1], len(batch))
        return self.column(batch, path)

    def column(self, batch: pyarrow.RecordBatch, path: str) -> pyarrow.Array:
        first, *rest = [path] if path in batch.schema.names else path.split(".")
        try:
            return compute.struct_field(batch.column(first), rest) if rest else batch.column(first)
        except (KeyError, pyarrow.ArrowException):
            raise StoreError(f"an option names the field {path}, but the columns are {', '.join(batch.schema.names)}",
                             "analysis") from None

    def required(self, batch: Any, path: str) -> Any:
        array = self.field(batch, path)
        if array.null_count:
            raise StoreError(f"the field {path} identifies a document or its index, but is NULL; filter such rows", "argument")
        return array

    def unformatted(self, array: pyarrow.Array) -> pyarrow.Array:
        keeps_millis = self.context.settings.get("spark.millrace.elasticsearch.indexDates", "iso").lower() == "epoch_millis"
        if types.is_date(array.type) and not keeps_millis:
            return texts.plain(array)
        return texts.plain(self.prepare(array))

    def formatted(self, array: Any, pattern: str) -> Any:
        if pattern == "epoch_millis" and (types.is_date(array.type) or types.is_timestamp(array.type)):
            return texts.plain(zones.floored(zones.to_instant(array, self.zone), 1000))

        try:
            formatter = dates.index_formatter(pattern)
            if not types.is_temporal(array.type):
                array = pyarrow.array(map(dates.microseconds, array.to_pylist()), zones.INSTANT if types.is_integer(array.type)
                                      else zones.LOCAL)
        except (KeyError, ValueError) as error:
            raise StoreError(f"cannot apply the pattern {pattern} of the index name: {error}; use a date or a timestamp, and "
                             "the letters yyyy, MM, ww, dd and HH", "argument") from None
        local = array.cast(zones.LOCAL) if types.is_date(array.type) else zones.to_local(array, self.zone)
        return texts.mapped(local, formatter)

    def indexes(self, batch: Any) -> Any:
        parts = [pyarrow.repeat("", len(batch))]
        for number, part in enumerate(re.split(r"\{(.*?)\}", self.index)):
            if number % 2:
                path, *pattern = re.split("[|:]", part, maxsplit=1)
                array = self.required(batch, path.strip())
                part = self.formatted(array, pattern[0]) if pattern else self.unformatted(array)
            parts.append(part)
        return texts.joined(*parts)

    def check_distinct(self, batch: pyarrow.RecordBatch, parts: list[pyarrow.Array]) -> None:
        """With two texts, the keys (a_b, c) and (a, b_c) would be one document."""
        names = [name for name in self.context.key if types.is_string(batch.column(name).type)]
        if len(names) < 2 or self.context.settings.get("millrace.distinctIDs") != "true":
            return

        for name in names:
            if compute.any(compute.match_substring(parts[self.context.key.index(name)], self.delimiter)).as_py():
                raise StoreError(f"a value of the key column {name} contains {self.delimiter!r}, so two keys could get the same "
                                 "document id; set 'document-id.key-delimiter' to a text that no key contains", "argument")

    def headers(self, batch: Any, operation: str, indexes: Any) -> Any:
        fields = {"_index": indexes}
        if self.context.key:
            parts = [flink_text(self.required(batch, name)) for name in self.context.key]
            self.check_distinct(batch, parts)
            fields["_id"] = compute.binary_join_element_wise(*parts, self.delimiter)
        for name, path in (("_id", self.id), ("routing", self.routing)):
            if path:
                fields[name] = texts.plain(self.prepare(self.required(batch, path)))
        if self.version:
            fields["version"] = self.prepare(self.required(batch, self.version))
            fields["version_type"] = pyarrow.repeat(self.version_type, len(batch))
        if self.conflict_retries and operation == "update":
            fields["retry_on_conflict"] = pyarrow.repeat(self.conflict_retries, len(batch))
        objects = texts.JSONEncoder().objects(list(fields), list(fields.values()), len(batch))
        return texts.joined(f'{{"{operation}":', objects, "}")

    def documents(self, batch: pyarrow.RecordBatch) -> pyarrow.Array:
        return self.encoder.objects(batch.schema.names, batch.columns, len(batch))

    def script_values(self, batch: pyarrow.RecordBatch) -> pyarrow.Array:
        fields = [self.field(batch, path.strip()) for path in self.parameters.values()]
        return texts.JSONEncoder(True, self.prepare).objects([name.strip() for name in self.parameters], fields, len(batch))

    def bodies(self, batch: Any) -> Any:
        documents = self.documents(batch)
        if self.operation in ("index", "create"):
            return documents
        upserts = self.operation == "upsert"
        if not self.script:
            return texts.joined('{"doc":', documents, ',"doc_as_upsert":true}' if upserts else "}")
        script = json.dumps(self.script)
        if self.parameters:
            script = texts.joined(script[:-1], ',"params":', self.script_values(batch), "}")
        rest = ([',"scripted_upsert":true,"upsert":{}'] if self.runs_on_insert else [',"upsert":', documents]) if upserts else []
        return texts.joined(pyarrow.repeat('{"script":', len(batch)), script, *rest, "}")

    def lines(self, batch: Any, indexes: Any, deletes: bool = False) -> list[bytes]:
        """One or two lines for each row."""
        operation = "delete" if deletes else "update" if self.operation == "upsert" else self.operation
        body = [] if operation == "delete" else [self.bodies(batch), "\n"]
        return list(texts.joined(self.headers(batch, operation, indexes), "\n", *body).cast(pyarrow.binary()).to_pylist())
