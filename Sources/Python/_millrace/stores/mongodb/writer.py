"""Inserts, replaces and updates documents."""
from __future__ import annotations

import contextlib
import datetime
import hashlib
import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any

from _millrace.stores.base import Context, Options, PartWriter, Step, StoreWriter, warn
from _millrace.stores.errors import StoreError
from _millrace.stores.mongodb.encoding import DocumentEncoder, object_id
from _millrace.stores.mongodb.target import NOT_JSON, UNAUTHORIZED, Target, bson, parse_json, pymongo
from _millrace.stores.servers.network import RESTART_SECONDS, attempts
from _millrace.stores.servers.texts import slices

# The codes of a server that stops or is no longer the primary, and of a majority that is late.
TEMPORARY = {6, 7, 64, 89, 91, 189, 262, 9001, 10107, 11600, 11602, 13435, 13436}
DUPLICATE_KEY = 11000
CAP_SETTINGS = ("capped", "size", "max")


def is_temporary(error: Any) -> bool:
    if isinstance(error, pymongo.errors.BulkWriteError):
        return all(each["code"] in TEMPORARY for each in error.details["writeErrors"] + error.details["writeConcernErrors"])
    return isinstance(error, pymongo.errors.ConnectionFailure) or getattr(error, "code", None) in TEMPORARY


def retrying(action: Callable[[bool], Any]) -> Any:
    """The action receives whether an earlier attempt may have had an effect."""
    for number, is_last in enumerate(attempts(RESTART_SECONDS)):
        try:
            return action(number > 0)
        except pymongo.errors.PyMongoError as error:
            if is_last or not is_temporary(error):
                raise


def write_concern(options: Options, inherited: dict[str, Any]) -> Any:
    """Without the journal, a crash of the server loses writes that it has acknowledged."""
    given = dict(inherited)
    if members := options.text("writeConcern.w"):
        given["w"] = int(members) if members.isdecimal() else "majority" if members.lower() == "majority" else members
    if timeout := options.number("writeConcern.wTimeoutMS", 0):
        given["wtimeout"] = timeout
    given["j"] = options.flag("writeConcern.journal", given.get("j", given.get("w") != 0))
    return pymongo.WriteConcern(**given)


class MongoPart(PartWriter):
    def __init__(self, collection: str) -> None:
        self.collection = collection

    def open(self, store: Any, schema: Any) -> None:
        self.writer = MongoWriter(schema, store.options_for("write"), store.context)

    def write(self, batches: Iterator[Any], context: Context) -> dict[str, Any]:
        with contextlib.closing(self.writer) as writer, writer.target.reporting("write"):
            writer.fill(writer.database[self.collection], batches)
        return {}


class MongoWriter(StoreWriter):
    def __init__(self, schema: Any, options: Options, context: Context) -> None:
        self.target, self.context = Target(options, context), context
        self.encoder = DocumentEncoder(options, context, self.target.is_legacy)
        inserts, replaces = options.flag("forceInsert"), options.flag("replaceDocument", True)
        self.operation = options.choice("operationType", ["insert", "replace", "update"],
                                        "insert" if inserts else "replace" if replaces else "update")
        self.upserts, self.is_ordered = options.flag("upsertDocument", True), options.flag("ordered", True)
        self.ignores_duplicates = options.flag("ignoreDuplicatesOnInsert") and self.operation == "insert"
        # An ordered request would end at its first duplicate.
        self.is_ordered &= not self.ignores_duplicates
        # Each request waits for the journal, so the default is larger than Spark's.
        self.rows = options.number("maxBatchSize", 5000, 1)
        self.truncates = options.choice("truncateMode", ["drop", "truncate"], "drop") == "truncate"
        self.keeps_definition = options.text("truncateMode") is None
        # The collection that replaces the target when the write ends.
        self.replacement: str | None = None
        self.fields = {"_id", *schema.names}
        self.key = self.key_fields(schema.names, options)
        with self.target.reporting("write"):
            collection = self.target.connect()
            concern = write_concern(options, collection.write_concern.document)
            self.database = collection.database.with_options(write_concern=concern,
                                                             read_preference=pymongo.ReadPreference.PRIMARY)
            self.collection = self.database[self.target.name]
            try:
                self.database.command("ping")
            except pymongo.errors.PyMongoError:
                self.close()
                raise

    def key_fields(self, names: list[str], options: Options) -> list[str]:
        if self.context.key and "_id" in names and self.context.key != ["_id"]:
            raise StoreError("the primary key becomes a document's _id, but the table has another column _id; rename that "
                             "column, or make it the primary key", "analysis")
        try:
            default = ",".join(parse_json(options.text("shardKey") or '{"_id": 1}').keys())
        except (*NOT_JSON, AttributeError):
            raise options.invalid("shardKey", 'a JSON object such as {"_id": 1}') from None
        key = [name.strip() for name in (options.text("idFieldList") or default).split(",")]
        if missing := [name for name in key if name not in names]:
            if key != ["_id"]:
                warn(f"the DataFrame has no column {missing[0]}, so idFieldList has no effect, and each row is inserted")
            elif self.context.mode == "update":
                warn("each update of a row becomes a new document; add a column _id, or set the option idFieldList")
            return []
        if any(name.startswith("$") or "." in name for name in key):
            raise options.invalid("idFieldList", "names without a dot or a leading $")
        return [] if self.operation == "insert" else key

    def exists(self) -> bool:
        with self.target.reporting("write"):
            return self.collection_type() is not None

    def collection_type(self) -> str | None:
        """`collection`, `view` or `timeseries`. This form of the request requires no privilege on the database."""
        found = retrying(lambda _: next(self.database.list_collections(filter={"name": self.target.name}, nameOnly=True,
                                                                       authorizedCollections=True), None))
        return found["type"] if found else None

    @contextlib.contextmanager
    def skipping_duplicates(self) -> Iterator[None]:
        try:
            yield
        except pymongo.errors.BulkWriteError as error:
            if self.ignores_duplicates:
                error.details["writeErrors"] = [each for each in error.details["writeErrors"] if each["code"] != DUPLICATE_KEY]
            if error.details["writeErrors"] or error.details["writeConcernErrors"]:
                raise

    def change(self, document: dict[str, Any]) -> Any:
        """None for a document that lacks its key."""
        if not all(name in document for name in self.key):
            return None
        # Without $eq, a struct or a map could hold the operators of a query.
        match = {name: {"$eq": document[name]} for name in self.key}
        if self.operation == "replace":
            return pymongo.ReplaceOne(match, document, upsert=self.upserts)
        fields = {name: value for name, value in document.items() if name not in self.key}
        update = {"$set": fields} if fields else {"$setOnInsert": document}
        return pymongo.UpdateOne(match, update, upsert=self.upserts)

    def send(self, collection: Any, documents: list[dict[str, Any]]) -> None:
        changes = list(map(self.change, documents)) if self.key else [None] * len(documents)

        @self.skipping_duplicates()
        def attempt(is_repeated: bool) -> None:
            stored = set()
            if is_repeated:
                # PyMongo has given each inserted document its _id.
                ids = [document["_id"] for document, change in zip(documents, changes)  # noqa: B905
                       if not change and "_id" in document]
                stored = {bson.encode(found) for found in collection.find({"_id": {"$in": ids}}, ["_id"])}
            elif not self.key:
                collection.insert_many(documents, ordered=self.is_ordered, comment=self.target.comment)
                return
            requests = [change or pymongo.InsertOne(document) for document, change in zip(documents, changes)  # noqa: B905
                        if change or not (stored and bson.encode({"_id": document.get("_id")}) in stored)]
            if requests:
                collection.bulk_write(requests, ordered=self.is_ordered, comment=self.target.comment)

        retrying(attempt)

    def fill(self, collection: Any, batches: Iterable[Any]) -> None:
        pending: list[dict[str, Any]] = []
        size = 0
        for batch in slices(batches, self.rows):
            if pending and (len(pending) + batch.num_rows > self.rows or size > 8 << 20):
                self.send(collection, pending)
                pending, size = [], 0
            documents = self.encoder.documents(batch.schema.names, batch.columns, batch.num_rows)
            # All rows with a null _id would replace each other.
            for document in documents if "_id" in batch.schema.names else ():
                if document.get("_id", 0) is None:
                    del document["_id"]
            pending += documents
            size += batch.nbytes
        if pending:
            self.send(collection, pending)

    def write(self, batches: Iterator[Any], step: Step) -> None:
        name = self.plan(step).collection
        with self.target.reporting("write"), self.keeping_after_outage():
            self.fill(self.database[name], batches)
        self.commit([])

    def key_columns(self) -> list[str]:
        return self.key

    def plan(self, step: Step) -> MongoPart:
        with self.target.reporting("write"):
            self.drop_replacement()
            found = self.collection_type() if self.context.mode in ("overwrite", "complete") else None
            if found and (self.truncates or (self.keeps_definition and found != "collection")):
                retrying(lambda _: self.collection.delete_many({}))
            elif found == "collection" and (name := retrying(lambda _: self.create_replacement())):
                self.replacement = name
            elif found:
                retrying(lambda _: self.collection.drop())
        return MongoPart(self.replacement or self.target.name)

    def commit(self, files: list[Any]) -> None:
        def publish(is_repeated: bool) -> None:
            if self.replacement and (not is_repeated or self.replacement in self.database.list_collection_names()):
                self.database[self.replacement].rename(self.target.name, dropTarget=True)

        with self.target.reporting("write"), self.keeping_after_outage():
            retrying(publish)
        self.replacement = None

    @contextlib.contextmanager
    def keeping_after_outage(self) -> Iterator[None]:
        """Dropping the replacement would wait for the server again. A later overwrite drops it."""
        try:
            yield
        except Exception as error:
            if is_temporary(error):
                self.replacement = None
            else:
                self.drop_replacement()
            raise

    def drop_replacement(self) -> None:
        name, self.replacement = self.replacement, None
        if name:
            self.database.drop_collection(name)

    def create_replacement(self) -> str | None:
        """The name of a new collection; None if the user may not create and rename one."""
        prefix = f"millrace_new_{hashlib.sha256(self.target.name.encode()).hexdigest()[:8]}_"
        yesterday = bson.ObjectId.from_datetime(datetime.datetime.now(datetime.timezone.utc) - datetime.timedelta(days=1))
        trial = f"{prefix}{bson.ObjectId()}"
        final = f"{prefix}{bson.ObjectId()}"

        try:
            for name in self.database.list_collection_names():
                # A killed writer has left it. A newer one can belong to a running writer.
                if re.fullmatch(prefix + "[0-9a-f]{24}", name) and name < f"{prefix}{yesterday}":
                    self.database.drop_collection(name)
            self.create_similar(trial)
            self.database[trial].rename(final, dropTarget=True)
            return final
        except pymongo.errors.OperationFailure as error:
            if error.code != UNAUTHORIZED:
                raise

        with contextlib.suppress(pymongo.errors.OperationFailure):
            self.database.drop_collection(trial)
        return None

    def create_similar(self, name: str) -> None:
        """Copy the settings and indexes, except for a cap, which would lose rows."""
        if not self.keeps_definition:
            self.database.create_collection(name)
            return

        settings = {key: value for key, value in self.collection.options().items() if key not in CAP_SETTINGS}
        indexes = list(filter(self.keeps_index, self.collection.list_indexes()))
        self.database.create_collection(name, **settings)
        if indexes:
            self.database.command("createIndexes", name, indexes=indexes)
        if settings or indexes:
            warn(f"overwriting {self.target} keeps its indexes and settings; to drop them as Spark does, set truncateMode=drop")

    def keeps_index(self, index: Mapping[str, Iterable[str]]) -> bool:
        """A unique index on fields that no row has would admit only one row."""
        if index["name"] == "_id_" or index.get("clustered"):
            return False

        restricts_all = index.get("unique") and not index.get("sparse") and "partialFilterExpression" not in index
        return not restricts_all or any(path.partition(".")[0] in self.fields for path in index["key"])

    def identified(self, batch: Any) -> Iterator[tuple[Any, dict[str, Any]]]:
        """As in Flink, the _id is the key's one value, or a document of its columns."""
        key = self.context.key
        for document in self.encoder.documents(batch.schema.names, batch.columns, batch.num_rows):
            yield {name: document[name] for name in key} if key[1:] else object_id(document[key[0]]), document

    def apply(self, upserts: Any, deletions: Any, step: Step) -> None:
        with self.target.reporting("write"):
            requests = [pymongo.DeleteOne({"_id": {"$eq": key}})
                        for batch in deletions.to_batches() for key, _ in self.identified(batch)]
            # $set keeps the fields that other jobs write.
            requests += [pymongo.UpdateOne({"_id": {"$eq": key}}, {"$set": {**document, "_id": key}}, upsert=True)
                         for batch in upserts.to_batches() for key, document in self.identified(batch)]
            if requests:
                retrying(lambda _: self.collection.bulk_write(requests))

    def close(self) -> None:
        with contextlib.suppress(pymongo.errors.PyMongoError):
            self.drop_replacement()
        self.database.client.close()
