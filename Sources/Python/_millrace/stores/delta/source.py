"""The format `delta`: its options, and the readers and writers that they select."""
from __future__ import annotations

import datetime
import json
import re
import sys
from typing import Any

from pyspark.sql import types

from _millrace.stores.base import Context, Options, Store
from _millrace.stores.delta import reader, schemas
from _millrace.stores.delta.location import S3_PREFIX, Location, library
from _millrace.stores.delta.log import DataFile, Log, parse_time, reported
from _millrace.stores.delta.rules import CONSTRAINT
from _millrace.stores.delta.running_batch import ACCEPTED_LOSS
from _millrace.stores.delta.stream_reader import Rules, StreamReader
from _millrace.stores.delta.writer import Choices, DeltaWriter
from _millrace.stores.errors import StoreError
from _millrace.stores.pins import Pin
from _millrace.stores.skipping.predicates import Predicate

SETTINGS = "spark.databricks.delta."
# This option of DeltaTarget is JSON. It has a snapshot's version and schema, its files, and names for
# the columns with each row's file and position.
SNAPSHOT = "millrace.snapshot"
COMPRESSIONS = {"snappy": "SNAPPY", "zstd": "ZSTD", "gzip": "GZIP", "lz4": "LZ4", "none": "UNCOMPRESSED",
                "uncompressed": "UNCOMPRESSED"}
# Spark's Delta source ignores these options of other formats, which programs often leave in place.
WITHOUT_EFFECT = ("header", "inferSchema", "mergeSchema", "overwriteSchema")


def default_properties(settings: dict[str, str]) -> dict[str, str]:
    prefix = SETTINGS + "properties.defaults."
    return {"delta." + key[len(prefix):]: value for key, value in settings.items() if key.startswith(prefix)}


def is_set(settings: dict[str, str], name: str, default: bool = False) -> bool:
    return settings.get(SETTINGS + name, str(default)).strip().lower() == "true"


class DeltaStore(Store):
    def __init__(self, options: Options, context: Context) -> None:
        super().__init__(options, context)
        library()
        options.refuse("paths", "read each Delta table by its own path, and use union")
        self.path = options.required("path", example="/data/events")
        own = {name: options.text(name) or "" for name in list(options) if name.startswith(S3_PREFIX)}
        self.storage = {**context.settings, **own}
        self.location = Location.parse(self.path, self.storage)
        self.pinned = json.loads(options.text(SNAPSHOT) or "null")
        options.accept(*WITHOUT_EFFECT)

    def time(self, name: str) -> datetime.datetime | None:
        text = self.options.text(name)
        return None if text is None else parse_time(text, self.context.time_zone)

    def version(self, name: str) -> int | None:
        self.options.accept(name)
        return self.options.number(name, 0) if name in self.options else None

    def check_exclusive(self, *names: str) -> None:
        if all(name in self.options for name in names):
            raise StoreError(f"the delta options {' and '.join(names)} cannot be combined; remove one of them", "argument")

    def pin(self) -> str:
        if "versionAsOf" in self.options or "timestampAsOf" in self.options or self.reads_changes():
            return ""

        log = Log.find(self.location)
        return (Pin(log.id, (log.version,)) if log else Pin()).text(self.location.real_path)

    def snapshot(self) -> Log:
        """The version that the options or the end of the path select."""
        if pin := Pin.given(self.options):
            return Log.open(self.location, *pin.version)

        self.check_exclusive("versionAsOf", "timestampAsOf")
        version, time = self.version("versionAsOf"), self.time("timestampAsOf")
        suffix = re.fullmatch(r"(.+)@(?:[vV]([0-9]+)|([0-9]{14})([0-9]{3}))", self.path)
        if suffix and not Log.find(self.location):
            if version is not None or time:
                raise StoreError("the path and an option both select a version of the Delta table; remove one", "argument")
            self.location, self.path = Location.parse(suffix[1], self.storage), suffix[1]
            if suffix[2]:
                self.options["versionAsOf"] = suffix[2]
            else:
                self.options["timestampAsOf"] = f"{suffix[3][:8]}T{suffix[3][8:]}.{suffix[4]}"
            return self.snapshot()
        return Log.open(self.location, Log.open(self.location).version_at(time) if time else version)

    def reads_changes(self) -> bool:
        return self.options.flag("readChangeFeed") | self.options.flag("readChangeData")

    def columns(self, log: Log) -> Any:
        return types.StructType(log.schema.fields + (reader.CHANGE_FIELDS if self.reads_changes() else []))

    def schema(self) -> Any:
        if self.pinned:
            return schemas.storable(self.pinned_columns())
        schema, declared = schemas.storable(self.columns(self.snapshot())), self.context.schema
        if declared and schemas.storable(declared).simpleString().lower() != schema.simpleString().lower():
            raise StoreError(f"[DELTA_UNSUPPORTED_SCHEMA_DURING_READ] The Delta table {self.location} has its own schema, "
                             f"{schema.simpleString()}. Remove schema(...), and use select.", "analysis")
        return schema

    def checked_columns(self, log: Log, schema: Any) -> Any:
        """The table's fields for the columns that the query was analyzed with."""
        columns = self.columns(log)
        for field in schema:
            if field.name not in columns.names or columns[field.name].dataType.simpleString() != field.dataType.simpleString():
                raise StoreError(f"[DELTA_SCHEMA_CHANGE_SINCE_ANALYSIS] The column {field.name} of the Delta table "
                                 f"{self.location} has changed after the DataFrame was defined. Read it again.", "analysis")
        return columns

    def first_version(self, log: Log) -> int | None:
        self.check_exclusive("startingVersion", "startingTimestamp")
        if (self.options.text("startingVersion") or "").lower() == "latest":
            return log.version + 1
        time = self.time("startingTimestamp")
        return log.version_from(time) if time else self.version("startingVersion")

    def changes(self, log: Log) -> list[DataFile]:
        self.check_exclusive("endingVersion", "endingTimestamp")
        first, last, time = self.first_version(log), self.version("endingVersion"), self.time("endingTimestamp")
        last = log.version_at(time, allows_later=True) if time else min(log.version, sys.maxsize if last is None else last)
        if first is None or first > last:
            raise StoreError(f"readChangeFeed requires startingVersion or startingTimestamp, at version {last} or earlier",
                             "analysis")
        if not Log.open(self.location, first).is_enabled(reader.CHANGE_FEED):
            raise reader.missing_changes(log, first)
        times = log.times()
        return [file for version in range(first, last + 1)
                for file in reader.changed_files(log, version, log.actions(version), times.get(version))]

    def pinned_columns(self) -> Any:
        schema = types.StructType.fromJson(self.pinned["schema"])
        return schema.add(self.pinned["column"], "string").add(self.pinned["row"], "long")

    def pinned_files(self, predicate: Predicate) -> list[DataFile]:
        wanted = None if self.pinned["files"] is None else set(self.pinned["files"])
        files = [] if wanted == set() else Log.open(self.location, self.pinned["version"]).files(predicate)
        for file in files:
            file.constants[self.pinned["column"]] = file.path
        return [file for file in files if wanted is None or file.path in wanted]

    def reader(self, schema: Any) -> Any:
        if self.pinned:
            return reader.BatchReader(self.location, self.pinned_columns(), self.pinned_files, self.pinned["row"])
        log = self.snapshot()
        columns = self.checked_columns(log, schema)
        if not self.reads_changes():
            return reader.BatchReader(self.location, columns, log.files)

        files = self.changes(log)
        return reader.BatchReader(self.location, columns, lambda predicate: reader.in_partitions(log, files, predicate))

    def byte_limit(self) -> int:
        size = re.fullmatch(r"([1-9][0-9]*)\s*([kmgt]?)b?", (self.options.text("maxBytesPerTrigger") or "1024t").strip().lower())
        if not size:
            raise self.options.invalid("maxBytesPerTrigger", "a size such as 100m")
        return int(size[1]) << 10 * " kmgt".index(size[2] or " ")

    def streamReader(self, schema: Any) -> Any:
        options = self.options
        for name in ("versionAsOf", "timestampAsOf", "endingVersion", "endingTimestamp"):
            if name in options:
                raise StoreError(f"a Delta stream cannot use the option {name}; use startingVersion or startingTimestamp",
                                 "analysis")
        options.refuse("excludeRegex", "filter the rows instead")
        options.refuse("schemaTrackingLocation", "restart the query after a change of the schema")
        if options.flag("withEventTimeOrder"):
            raise StoreError.unsupported("withEventTimeOrder=true for a Delta stream", "remove the option")
        log = self.snapshot()
        self.first_version(log)
        files = options.number("maxFilesPerTrigger", sys.maxsize if "maxBytesPerTrigger" in options else 1000, 1)
        skips = options.flag("skipChangeCommits")
        rules = Rules(files, self.byte_limit(), options.flag("ignoreDeletes"),
                      (options.flag("ignoreChanges") | options.flag("ignoreFileDeletion")) and not skips, skips,
                      self.reads_changes(), self.first_version, options.flag("failOnDataLoss", True))
        return StreamReader(log, self.checked_columns(log, schema), rules)

    def compacts(self) -> bool | None:
        """As in Spark, the session's setting overrides the table's property."""
        text = self.options.text("autoCompact", default=self.context.settings.get(SETTINGS + "autoCompact.enabled"))
        return None if text is None else text.strip().lower() != "false"

    def choices(self, overwrites: bool) -> Choices:
        options, settings = self.options, self.context.settings
        self.location.check_output()
        options.accept("optimizeWrite", "maxRecordsPerFile")
        for name in ("replaceOn", "replaceUsing"):
            options.refuse(name, "use DeltaTable.merge")
        known = {str(name).lower(): str(name) for name in library("table").TableProperty}
        known.update((name, name) for name in options if name.startswith(CONSTRAINT))
        properties = {known[name]: options.text(name) or "" for name in list(options) if name in known}
        return Choices(
            overwrites, options.flag("mergeSchema", is_set(settings, "schema.autoMerge.enabled")),
            options.flag("overwriteSchema") and overwrites,
            compacts=self.compacts(),
            compression=COMPRESSIONS[options.choice("compression", COMPRESSIONS, "snappy")],
            user_metadata=options.text("userMetadata", default=settings.get(SETTINGS + "commitInfo.userMetadata")),
            properties={**default_properties(settings), **properties})

    def transaction(self) -> tuple[str, int] | None:
        for name in ("txnAppId", "txnVersion"):
            if name not in self.options and (value := self.context.settings.get(f"{SETTINGS}write.{name}")):
                self.options[name] = value
        application, version = self.options.text("txnAppId"), self.version("txnVersion")
        if application is None and version is None:
            return None
        if application is None or version is None:
            raise StoreError("an idempotent Delta write requires both txnAppId and txnVersion; set the other one", "argument")
        return application, version

    def writer(self, schema: Any, overwrite: bool) -> Any:
        options, choices = self.options, self.choices(overwrite)
        choices.transaction, choices.changes_data = self.transaction(), options.flag("dataChange", True)
        choices.accepted_loss = options.text("acceptLostBatches", default=self.context.settings.get(ACCEPTED_LOSS))
        where = options.text("replaceWhere")
        choices.replace_where = where if overwrite else None
        choices.checks_replace_where = is_set(self.context.settings, "replaceWhere.constraintCheck.enabled", True)
        choices.replaces_table = options.flag("millrace.replaces")
        choices.pin = Pin.given(options)
        session_mode = self.context.settings.get("spark.sql.sources.partitionOverwriteMode", "static")
        mode = options.choice("partitionOverwriteMode", ["static", "dynamic"], "static" if where else session_mode)
        choices.is_dynamic = overwrite and mode == "dynamic"
        used = {"replaceWhere": choices.replace_where is not None, "overwriteSchema": choices.overwrites_schema,
                "dynamic partition overwrite": choices.is_dynamic and (bool(self.context.partition_by) or where is not None),
                "dataChange=false": choices.overwrites_schema and not choices.changes_data}
        if len(names := [name for name, is_used in used.items() if is_used]) > 1:
            raise StoreError(f"a Delta write cannot combine {names[0]} with {names[1]}; remove one of them", "argument")
        if self.context.mode in ("error", "ignore") and Log.find(self.location):
            if self.context.mode == "ignore":
                return None
            raise StoreError(f"[DELTA_PATH_EXISTS] Cannot write to the Delta table {self.location}, which already exists. Add "
                             'mode("append") or mode("overwrite").', "analysis")
        return DeltaWriter(self.location, schema, self.context, choices)

    def streamWriter(self, schema: Any, overwrite: bool) -> Any:
        if self.context.mode == "update" and not self.context.key:
            raise StoreError("[DELTA_UNSUPPORTED_OUTPUT_MODE] The format 'delta' does not support the output mode update. Use "
                             "append or complete, or call DeltaTable.merge in foreachBatch.", "analysis")
        self.options.refuse("replaceWhere", "write each batch with foreachBatch")

        self.location.check_output(is_stream=True)
        choices = self.choices(overwrite)
        choices.is_stream = True
        choices.casts = is_set(self.context.settings, "streaming.sink.allowImplicitCasts", True)

        writer = DeltaWriter(self.location, schema, self.context, choices)
        with reported(self.location):
            writer.rules(writer.layout(Log.find(self.location)))

        return writer
