"""The features that a table's schema and properties require, and the protocol that has them."""
from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from pyspark.sql import types

from _millrace.stores.delta.log import READER_FEATURES, Log
from _millrace.stores.delta.rules import CONSTRAINT
from _millrace.stores.delta.schemas import GENERATED, INVARIANTS
from _millrace.stores.errors import StoreError

# The writer version that has introduced each feature from before protocols listed them.
LEGACY_FEATURES = {"appendOnly": 2, "invariants": 2, "checkConstraints": 3, "changeDataFeed": 4, "generatedColumns": 4,
                   "columnMapping": 5, "identityColumns": 6}
MAPPING_READER = 2
LISTING_READER = 3
LISTING_WRITER = 7
# The writer refuses identity columns themselves.
WRITER_FEATURES = {*LEGACY_FEATURES, *READER_FEATURES, "domainMetadata", "inCommitTimestamp"}
# Those that a statement can add. Our checkpoints have the classic format.
ADDABLE_FEATURES = WRITER_FEATURES - {"v2Checkpoint"}

MAPPING_MODE = "delta.columnMapping.mode"
COMMIT_TIMES = "delta.enableInCommitTimestamps"
CHECKPOINT_POLICY = "delta.checkpointPolicy"
SWITCHES = {"delta.appendOnly": "appendOnly", "delta.enableChangeDataFeed": "changeDataFeed", COMMIT_TIMES: "inCommitTimestamp",
            "delta.enableDeletionVectors": "deletionVectors", "delta.enableRowTracking": "rowTracking",
            "delta.enableTypeWidening": "typeWidening", "delta.enableIcebergCompatV1": "icebergCompatV1",
            "delta.enableIcebergCompatV2": "icebergCompatV2"}
# These properties change the protocol. As in Spark, the metadata does not store them.
FEATURE = "delta.feature."
MIN_READER = "delta.minReaderVersion"
MIN_WRITER = "delta.minWriterVersion"

FIELD_FEATURES = {INVARIANTS: "invariants", GENERATED: "generatedColumns", "delta.identity.start": "identityColumns"}
TYPE_FEATURES = {"timestamp_ntz": "timestampNtz", "variant": "variantType"}


def of_type(kind: types.DataType) -> Iterator[str]:
    if isinstance(kind, types.StructType):
        for field in kind:
            yield from (feature for key, feature in FIELD_FEATURES.items() if key in field.metadata)
            yield from [] if field.nullable else ["invariants"]
            yield from of_type(field.dataType)
    elif isinstance(kind, types.ArrayType):
        yield from of_type(kind.elementType)
    elif isinstance(kind, types.MapType):
        yield from of_type(kind.keyType)
        yield from of_type(kind.valueType)
    elif kind.typeName() in TYPE_FEATURES:
        yield TYPE_FEATURES[kind.typeName()]


def required(schema: types.StructType, properties: Mapping[str, str]) -> frozenset[str]:
    """Spark refuses to read a table whose protocol lists features, but not all of these."""
    found = set(of_type(schema))
    found.update(feature for key, feature in SWITCHES.items() if properties.get(key, "").lower() == "true")

    spellings = {feature.lower(): feature for feature in WRITER_FEATURES}
    for key in properties:
        if key.lower().startswith(CONSTRAINT):
            found.add("checkConstraints")
        elif key.startswith(FEATURE):
            found.add(spellings.get(key[len(FEATURE):].lower(), key[len(FEATURE):]))

    if properties.get(MAPPING_MODE, "none") != "none":
        found.add("columnMapping")
    if properties.get(CHECKPOINT_POLICY, "").lower() == "v2":
        found.add("v2Checkpoint")

    return frozenset(found)


def is_stored(key: str) -> bool:
    return not key.startswith(FEATURE) and key not in (MIN_READER, MIN_WRITER)


def implied(reader: int, writer: int) -> frozenset[str]:
    names = {name for name, version in LEGACY_FEATURES.items() if version <= writer < LISTING_WRITER}
    return frozenset(names if reader >= MAPPING_READER else names - {"columnMapping"})


class Protocol(NamedTuple):
    """The features include those that a legacy version implies. The default is that of a new table."""

    reader: int = 1
    writer: int = 2
    features: frozenset[str] = implied(1, 2)

    @classmethod
    def of(cls, log: Log) -> Protocol:
        found = log.table.protocol()
        versions = found.min_reader_version, found.min_writer_version
        return cls(*versions, frozenset(found.writer_features or implied(*versions)))

    def including(self, features: frozenset[str], properties: Mapping[str, str]) -> Protocol:
        """Nothing that the protocol has is dropped."""
        readers = [MAPPING_READER if name == "columnMapping" else LISTING_READER for name in features & READER_FEATURES]
        reader = max([self.reader, int(properties.get(MIN_READER, 1)), *readers])

        writers = [LEGACY_FEATURES.get(name, LISTING_WRITER) for name in features]
        writers += [LISTING_WRITER] if reader == LISTING_READER else []
        writer = max([self.writer, int(properties.get(MIN_WRITER, 1)), *writers])

        return Protocol(reader, writer, self.features | features | implied(reader, writer))

    def action(self) -> Mapping[str, object]:
        fields: dict[str, object] = {"minReaderVersion": self.reader, "minWriterVersion": self.writer}
        if self.reader == LISTING_READER:
            fields["readerFeatures"] = sorted(self.features & READER_FEATURES)
        if self.writer == LISTING_WRITER:
            fields["writerFeatures"] = sorted(self.features)

        return {"protocol": fields}


def check_writable(log: Log) -> None:
    protocol = Protocol.of(log)
    unknown = sorted(protocol.features - WRITER_FEATURES)
    if unknown or protocol.writer > LISTING_WRITER:
        feature = unknown[0] if unknown else f"minWriterVersion {protocol.writer}"
        raise StoreError.unsupported(f"writing to the Delta table {log.location}, which has the feature {feature}",
                                     "copy the rows to a table without it")
