"""Reads a collection through an aggregation pipeline."""
from __future__ import annotations

import base64
import contextlib
import datetime
import decimal
import itertools
import json
from collections.abc import Iterator
from typing import Any

import pyarrow
from pyspark.sql import types
from pyspark.sql.datasource import Filter, InputPartition

from _millrace.stores.base import Context, Options
from _millrace.stores.batches import BATCH_ROWS, arrow_schema
from _millrace.stores.filters import FilteredReader
from _millrace.stores.mongodb.inference import Inference
from _millrace.stores.mongodb.malformed import LenientDecoder
from _millrace.stores.mongodb.selection import Matches
from _millrace.stores.mongodb.target import NOT_JSON, Target, bson, json_util, parse_json, pymongo
from _millrace.stores.servers import zones

PREFERENCES = ["primary", "primaryPreferred", "secondary", "secondaryPreferred", "nearest"]
PARTITION_DOCUMENTS = 50_000
PARTITIONS_MAX = 256
# The sampled ids for each partition.
SAMPLES = 20
# The stages whose result does not depend on other documents.
DIVISIBLE = {"$match", "$project", "$addFields", "$set", "$unset", "$unwind", "$replaceRoot", "$replaceWith", "$lookup"}


class BSONDecoder(LenientDecoder):
    def __init__(self, context: Context, is_extended: bool) -> None:
        super().__init__(zones.time_zone(context.time_zone))
        self.is_extended, self.rounds = is_extended, context.schema is not None

    def prepare(self, values: list[Any], kind: Any, path: str) -> list[Any]:
        if pyarrow.types.is_struct(kind) and [field.name for field in kind] == ["oid"]:
            return [{"oid": str(value)} if isinstance(value, bson.ObjectId) else value for value in values]
        return values

    def text(self, value: Any) -> str:
        def simple(value: Any) -> Any:
            if isinstance(value, (bson.ObjectId, bson.Decimal128)):
                return str(value)
            if isinstance(value, datetime.datetime):
                return value.isoformat(timespec="milliseconds" if value.microsecond else "seconds") + "Z"
            return base64.b64encode(value).decode() if isinstance(value, bytes) else json_util.default(value)

        if isinstance(value, str):
            return value
        if self.is_extended:
            return str(json_util.dumps(value, json_options=json_util.CANONICAL_JSON_OPTIONS, ensure_ascii=False))
        if isinstance(value, (bson.ObjectId, bson.Decimal128, datetime.datetime, bytes)):
            return str(simple(value))
        return json.dumps(value, default=simple, ensure_ascii=False)

    def binary(self, value: Any) -> bytes:
        if isinstance(value, str):
            return value.encode()
        return bytes(memoryview(bson.encode(value) if type(value) is dict else value))

    def number(self, value: Any) -> decimal.Decimal:
        if isinstance(value, (datetime.datetime, bson.DatetimeMS, bson.Timestamp)):
            value = int(bson.DatetimeMS(value.as_datetime() if isinstance(value, bson.Timestamp) else value))
        return super().number(int(value) if type(value) is bson.Int64 else value)

    def instant(self, value: Any, path: str) -> int:
        return int(self.fitting(self.number(value), 1 << 63) * 1000)


class MongoReader(FilteredReader):
    def __init__(self, options: Options, context: Context) -> None:
        self.target = Target(options, context)
        self.inference = Inference(options, self.target.is_legacy)
        self.decoder = BSONDecoder(context, options.flag("outputExtendedJson"))
        self.allows_disk = options.flag("aggregation.allowDiskUse", options.flag("allowDiskUse", True))
        self.rows = options.number("batchSize", BATCH_ROWS, 2)
        self.preference = "readPreference.name" in options and options.choice("readPreference.name", PREFERENCES, "primary")
        self.concern = options.text("readConcern.level")
        options.refuse("schemaHints", "declare the whole schema with schema(...)")
        options.refuse("collation", "read a view that has the collation")
        options.refuse("readPreference.tagSets", "set readPreferenceTags in connection.uri")
        self.decoder.mode = options.choice("mode", ["FAILFAST", "PERMISSIVE", "DROPMALFORMED"], "FAILFAST")
        if self.decoder.mode == "PERMISSIVE":
            self.decoder.corrupt_column = options.text("columnNameOfCorruptRecord")
        options.accept("samplePoolSize", "registerSQLHelperFunctions", "hint", "sql.pipeline.includeNullFilters",
                       *(name for name in options if name.startswith("partitioner")))
        self.is_single = "single" in (options.text("partitioner") or "").lower()
        self.takes_filters = options.flag("sql.pipeline.includeFiltersAndProjections", True)
        text = options.text("aggregation.pipeline", "pipeline") or "[]"
        try:
            found = parse_json(text, has_patterns=True)
        except NOT_JSON:
            found = None
        self.pipeline = found if isinstance(found, list) else [found]
        if not all(isinstance(stage, dict) and not {"$out", "$merge"} & set(stage) for stage in self.pipeline):
            raise options.invalid("pipeline" if "pipeline" in options else "aggregation.pipeline",
                                  'a stage or a list of stages in JSON, such as [{"$match": {"n": 1}}], without $out and $merge')
        self.schema: Any = None

    def documents(self, stages: list[Any], ids: Any = None) -> Iterator[list[dict[str, Any]]]:
        """The server returns at most 16 MiB at a time."""
        # A text search must stay first.
        first = list(itertools.takewhile(lambda stage: "$match" in stage, self.pipeline))
        pipeline = [*first, *([{"$match": {"_id": ids}}] if ids else []), *self.pipeline[len(first):], *stages]
        with self.target.reporting("read"):
            collection = self.target.connect()
            if self.preference:
                preference = pymongo.read_preferences.make_read_preference(PREFERENCES.index(self.preference), None)
                collection = collection.with_options(read_preference=preference)
            if self.concern:
                collection = collection.with_options(read_concern=pymongo.read_concern.ReadConcern(self.concern.lower()))
            with contextlib.closing(collection.database.client), collection.aggregate_raw_batches(
                    pipeline, allowDiskUse=self.allows_disk, batchSize=self.rows,
                    comment=self.target.comment) as cursor:
                for data in cursor:
                    yield bson.decode_all(data, collection.codec_options)

    def infer(self) -> Any:
        sample = self.documents([{"$sample": {"size": self.inference.sample_size}}])
        schema = self.inference.schema([document for documents in sample for document in documents])
        corrupt = self.decoder.corrupt_column
        return schema.add(corrupt, types.StringType()) if corrupt and corrupt not in schema.names else schema

    def has_collation(self) -> bool:
        with self.target.reporting("read"):
            collection = self.target.connect()
            # The user may lack the right to list collections.
            with contextlib.closing(collection.database.client), contextlib.suppress(pymongo.errors.OperationFailure):
                return "collation" in collection.options()
        return False

    def pushFilters(self, filters: list[Filter]) -> list[Filter]:
        """As in Spark, a collection's collation decides the comparisons of strings."""
        if not self.takes_filters:
            return filters

        matches = Matches(self.schema, self.decoder.mode == "PERMISSIVE", self.decoder.corrupt_column)
        matches.has_collation = any(any(matches.compares_strings(each)) for each in filters) and self.has_collation()
        if selected := matches.select(filters):
            self.pipeline.append({"$match": {"$and": list(selected.values())}})
        self.filters = list(selected)
        return [each for each in filters
                if not (matches.has_collation and each in selected and all(matches.compares_strings(each)))]

    def push_limit(self, limit: int) -> None:
        if self.decoder.mode != "DROPMALFORMED":
            self.limit = limit
            self.pipeline.append({"$limit": limit})

    def prune(self, names: list[str]) -> None:
        self.schema = types.StructType([self.schema[name] for name in names])

    def partitions(self) -> list[InputPartition]:
        """Ranges of _id, in ascending order."""
        bounds = []
        if not self.is_single and all(DIVISIBLE.issuperset(stage) for stage in self.pipeline):
            with self.target.reporting("read"):
                collection = self.target.connect()
                with contextlib.closing(collection.database.client), contextlib.suppress(pymongo.errors.OperationFailure):
                    bounds = self.bounds(collection)
        return [InputPartition({name: value for name, value in [("$gte", low), ("$lt", high)] if value is not None})
                for low, high in zip([None, *bounds], [*bounds, None])]  # noqa: B905

    def bounds(self, collection: Any) -> list[Any]:
        # A view or a time series has no index on _id, and counting it would read all of it.
        listed = collection.database.list_collections(filter={"name": collection.name}, nameOnly=True, authorizedCollections=True)
        if [each["type"] for each in listed] != ["collection"]:
            return []
        if (count := min(collection.estimated_document_count() // PARTITION_DOCUMENTS, PARTITIONS_MAX)) < 2:
            return []

        # A range matches only values of its own type.
        ends = [(collection.find_one({}, ["_id"], sort=[("_id", direction)]) or {}).get("_id") for direction in (1, -1)]
        if not any(all(type(end) in kinds for end in ends) for kinds in [{bson.ObjectId}, {int, bson.Int64}, {str}]):
            return []
        sample = list(collection.aggregate([{"$sample": {"size": count * SAMPLES}}, {"$project": {"_id": 1}},
                                            {"$sort": {"_id": 1}}]))
        return [document["_id"] for document in sample[SAMPLES::SAMPLES]]

    def local_paths(self, partitions: list[InputPartition]) -> set[str]:
        return set()

    def read(self, partition: InputPartition) -> Iterator[Any]:
        schema = arrow_schema(self.schema)
        # A projection would read a dot as a path.
        is_plain = all(name and "." not in name and "$" not in name for name in schema.names)
        is_plain &= self.decoder.corrupt_column not in schema.names
        projection = {"_id": int(not schema.names), **dict.fromkeys(schema.names, 1)}
        for documents in self.documents([{"$project": projection}] if is_plain else [], partition.value):
            yield self.decoder.batch(documents, schema)
