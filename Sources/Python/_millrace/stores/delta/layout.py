"""The metadata that a commit gives a table, and the protocol that this requires."""
from __future__ import annotations

import dataclasses
import itertools
import time
import uuid
from collections.abc import Iterator, Mapping

from pyspark.sql import types

from _millrace.stores.delta import features, retention, schemas
from _millrace.stores.delta.add_actions import Action as Action
from _millrace.stores.delta.features import COMMIT_TIMES, LISTING_READER, LISTING_WRITER, MAPPING_MODE, Protocol
from _millrace.stores.delta.location import Location, library
from _millrace.stores.delta.log import Log
from _millrace.stores.delta.reader import CHANGE_FEED, CHANGE_FIELDS
from _millrace.stores.delta.rules import CONSTRAINT
from _millrace.stores.errors import StoreError

COLUMN_ID = "delta.columnMapping.id"
LAST_COLUMN_ID = "delta.columnMapping.maxColumnId"
# The first commit that has its time in the log.
FIRST_TIMED_VERSION = "delta.inCommitTimestampEnablementVersion"
FIRST_COMMIT_TIME = "delta.inCommitTimestampEnablementTimestamp"
VALUES = {**dict.fromkeys(features.SWITCHES, ("true", "false")), MAPPING_MODE: ("none", "name"),
          features.CHECKPOINT_POLICY: ("classic", "v2"), features.MIN_READER: tuple(map(str, range(1, LISTING_READER + 1))),
          features.MIN_WRITER: tuple(map(str, range(1, LISTING_WRITER + 1)))}
SPELLINGS = {key.lower(): key for key in (*VALUES, *retention.DEFAULTS)}


def checked(key: str, text: str) -> str:
    """The value to store for a property that a program sets."""
    if key in retention.DEFAULTS:
        retention.seconds({key: text}, key)

    allowed = ("supported", "enabled") if key.startswith(features.FEATURE) else VALUES.get(key)
    if allowed and text.lower() not in allowed:
        raise StoreError.unsupported(f"the value {text!r} of the table property {key}", "use " + " or ".join(allowed))

    return text.lower() if allowed else text


def mapped(kind: types.DataType, ids: Iterator[int]) -> types.DataType:
    """Give each new field an id and a physical name."""
    if isinstance(kind, types.ArrayType):
        return types.ArrayType(mapped(kind.elementType, ids), kind.containsNull)
    if isinstance(kind, types.MapType):
        return types.MapType(mapped(kind.keyType, ids), mapped(kind.valueType, ids), kind.valueContainsNull)
    if not isinstance(kind, types.StructType):
        return kind

    result = types.StructType()
    for field in kind:
        new = {} if COLUMN_ID in field.metadata else {COLUMN_ID: next(ids), schemas.PHYSICAL_NAME.decode(): f"col-{uuid.uuid4()}"}
        result.add(field.name, mapped(field.dataType, ids), field.nullable, {**field.metadata, **new})

    return result


@dataclasses.dataclass(frozen=True)
class Layout:
    """The definition of a table. Two are equal if rows that were written for one are valid for the other."""

    location: Location = dataclasses.field(compare=False)
    schema: types.StructType
    partition_by: list[str]
    properties: Mapping[str, str]
    # None keeps that of the table.
    description: str | None = None

    @classmethod
    def of(cls, log: Log) -> Layout:
        return cls(log.location, log.schema, log.partition_by, log.properties)

    def create_table(self) -> Log:
        """Only for temporary tables: the library would repeat a creation that has lost a race as version 1."""
        table = library().DeltaTable.create(self.location.uri, schemas.to_delta(self.schema), partition_by=self.partition_by,
                                            configuration=self.properties, raise_if_key_not_exists=False)
        return Log(self.location, table)

    def completed(self) -> Layout:
        """With checked properties, and the physical column names of a new table."""
        layout = dataclasses.replace(self, schema=types.StructType(), properties={}).with_properties(self.properties)
        return layout.with_columns(self.schema, self.partition_by)

    def with_properties(self, changes: Mapping[str, str | None]) -> Layout:
        """None removes a property. As in Spark, the names of Delta's own properties ignore letter case."""
        properties = dict(self.properties)
        for name, text in changes.items():
            key = SPELLINGS.get(name.lower(), name)
            if text is None:
                properties.pop(key, None)
            else:
                properties[key] = checked(key, text)

        return dataclasses.replace(self, properties=properties)

    def continuing(self, log: Log) -> Layout:
        """For a layout that replaces the table's. The properties that describe the log stay."""
        kept = {key: log.properties[key] for key in (COMMIT_TIMES, FIRST_TIMED_VERSION, FIRST_COMMIT_TIME)
                if key in log.properties and log.is_enabled(COMMIT_TIMES)}
        if ids := [each[LAST_COLUMN_ID] for each in (self.properties, log.properties) if LAST_COLUMN_ID in each]:
            kept[LAST_COLUMN_ID] = max(ids, key=int)

        return dataclasses.replace(self, properties={**self.properties, **kept}, description=self.description or "")

    def with_columns(self, schema: types.StructType, partition_by: list[str]) -> Layout:
        properties = dict(self.properties)
        if schema != self.schema and properties.get(MAPPING_MODE, "none") != "none":
            ids = itertools.count(int(properties.get(LAST_COLUMN_ID, 0)) + 1)
            schema = mapped(schema, ids)
            properties[LAST_COLUMN_ID] = str(next(ids) - 1)

        return dataclasses.replace(self, schema=schema, partition_by=partition_by, properties=properties)

    def without_constraints(self) -> Layout:
        kept = {key: text for key, text in self.properties.items() if not key.startswith(CONSTRAINT)}
        return dataclasses.replace(self, properties=kept)

    def protocol(self, old: Log | None) -> Protocol:
        """That of the table after a commit of this layout."""
        before = Protocol.of(old) if old else Protocol()
        missing = features.required(self.schema, self.properties) - before.features
        if old and self == Layout.of(old):
            # Any commit repairs a table that Spark would refuse. With legacy versions, Spark ignores the properties.
            is_refused = before.writer == LISTING_WRITER or "timestampNtz" in missing
            return before.including(missing & features.ADDABLE_FEATURES, {}) if is_refused else before

        after = before.including(missing & features.ADDABLE_FEATURES, self.properties)
        ignored = features.required(old.schema, old.properties) if old and after.writer < LISTING_WRITER else frozenset()
        if refused := sorted(missing - features.ADDABLE_FEATURES - ignored):
            raise StoreError.unsupported(f"the feature {refused[0]} for the Delta table {self.location}",
                                         "remove the table property that enables it")

        return after

    def has_commit_times(self, protocol: Protocol) -> bool:
        return "inCommitTimestamp" in protocol.features and self.properties.get(COMMIT_TIMES, "").lower() == "true"

    def actions(self, old: Log | None, commit_time: int | None) -> list[Action]:
        """Those that give a table this layout. `commit_time` is the commit's inCommitTimestamp."""
        after = self.protocol(old)
        actions = [] if old and after == Protocol.of(old) else [after.action()]
        properties = {key: text for key, text in self.properties.items() if features.is_stored(key)}

        if old and commit_time and not Layout.of(old).has_commit_times(Protocol.of(old)):
            properties.update({FIRST_TIMED_VERSION: str(old.version + 1), FIRST_COMMIT_TIME: str(commit_time)})
        elif old and self == Layout.of(old):
            return actions
        elif not commit_time:
            properties = {key: text for key, text in properties.items() if key not in (FIRST_TIMED_VERSION, FIRST_COMMIT_TIME)}

        reserved = [field.name for field in CHANGE_FIELDS if schemas.find(self.schema, field.name)]
        if reserved and self.properties.get(CHANGE_FEED, "").lower() == "true":
            raise StoreError(f"[RESERVED_CDC_COLUMNS_ON_WRITE] The change data feed of {self.location} reserves the column name "
                             f"{reserved[0]}. Rename or drop the column.", "analysis")

        metadata = {"id": str(uuid.uuid4()), "description": self.description or None, "createdTime": int(time.time() * 1000),
                    "format": {"provider": "parquet", "options": {}}, "schemaString": self.schema.json(),
                    "partitionColumns": self.partition_by, "configuration": properties}
        if old:
            kept = old.table.metadata()
            metadata.update(id=old.id, name=kept.name, createdTime=kept.created_time)
            if self.description is None:
                metadata["description"] = kept.description

        return [*actions, {"metaData": metadata}]
