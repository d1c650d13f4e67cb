"""Adds the arguments subject and schemaRegistryAddress to the functions for Avro and Protobuf, as on Databricks."""
from __future__ import annotations

from collections.abc import Callable
from types import ModuleType

from pyspark.sql import Column, SparkSession, functions

from _millrace.spark.classic.patching import wraps
from _millrace.spark.imports import after_import

ADDRESS = "schema.registry.address"
SUBJECT = "schema.registry.subject"
MESSAGE = "schema.registry.protobuf.name"
Options = dict[str, str]


def registry_options(options: Options | None, subject: str | Column | None, address: str | None,
                     registered: str = "") -> Options | None:
    """None without a registry. The plan gets the id of the subject's latest version, so that all processes use that one."""
    result = dict(options or {})
    subject = result.pop(SUBJECT, subject)
    address = result.pop(ADDRESS, address)
    if subject is None and address is None:
        return None

    result[ADDRESS] = address or ""
    if subject is not None:
        name = functions.lit(subject) if isinstance(subject, str) else subject
        lookup = functions.call_function("registered_schema_id", name, functions.lit(address or ""), functions.lit(registered))
        result["schema.id"] = str(SparkSession.active().range(1).select(lookup).collect()[0][0])

    return result


def call(name: str, data: Column | str, schema: str | None, options: Options) -> Column:
    pairs = [functions.lit(str(text)) for pair in options.items() for text in pair]
    return functions.call_function(name, data, functions.lit(schema or ""), functions.create_map(*pairs))


def adapt_avro(module: ModuleType) -> None:
    @wraps(module, "from_avro")
    def read(original: Callable[..., Column], data: Column | str, jsonFormatSchema: str | None = None,
             options: Options | None = None, subject: str | Column | None = None,
             schemaRegistryAddress: str | None = None) -> Column:
        # A given schema is the reader's, so the subject has no effect.
        given = registry_options(options, None if jsonFormatSchema else subject,
                                 schemaRegistryAddress or (None if subject is None else ""))
        return original(data, jsonFormatSchema, options) if given is None else call("from_avro", data, jsonFormatSchema, given)

    @wraps(module, "to_avro")
    def write(original: Callable[..., Column], data: Column | str, jsonFormatSchema: str | None = "",
              subject: str | Column | None = None, schemaRegistryAddress: str | None = None,
              options: Options | None = None) -> Column:
        given = registry_options(options, subject, schemaRegistryAddress, jsonFormatSchema or "")
        return original(data, jsonFormatSchema) if given is None else call("to_avro", data, "", given)


def adapt_protobuf(module: ModuleType) -> None:
    def convert(original: Callable[..., Column], data: Column | str, messageName: str | None = None,
                descFilePath: str | None = None, options: Options | None = None,
                binaryDescriptorSet: bytes | None = None, subject: str | Column | None = None,
                schemaRegistryAddress: str | None = None) -> Column:
        given = registry_options(options, subject, schemaRegistryAddress)
        if given is None:
            return original(data, messageName, descFilePath, options, binaryDescriptorSet)

        return call(original.__name__, data, given.pop(MESSAGE, messageName), given)

    for name in ("from_protobuf", "to_protobuf"):
        wraps(module, name)(convert)


def install_registry() -> None:
    after_import("pyspark.sql.connect.avro.functions", adapt_avro)
    after_import("pyspark.sql.connect.protobuf.functions", adapt_protobuf)
