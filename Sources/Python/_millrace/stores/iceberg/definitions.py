"""Creates and replaces tables, and changes their schemas and properties."""
from __future__ import annotations

import itertools
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

from pyiceberg import exceptions
from pyiceberg import types as iceberg
from pyiceberg.partitioning import PartitionSpec
from pyiceberg.schema import Schema, assign_fresh_schema_ids, promote
from pyiceberg.table import Table, update
from pyiceberg.table.sorting import UNSORTED_SORT_ORDER
from pyspark.sql import types as spark

from _millrace.stores.errors import StoreError
from _millrace.stores.iceberg import commits, schemas
from _millrace.stores.iceberg.catalogs import Address
from _millrace.tables import names

# Spark reports these with a table's properties, and does not store them.
DERIVED = ("provider", "format", "current-snapshot-id")


class Definition(NamedTuple):
    """What a new table has besides its columns."""

    partition_by: list[str]
    properties: dict[str, str]


def existing(address: Address) -> StoreError:
    return names.error("TABLE_OR_VIEW_ALREADY_EXISTS", f"Cannot create the Iceberg table {address.name}, because it already "
                       'exists. Choose another name, or write with mode("append") or mode("overwrite").')


def checked(properties: Mapping[str, str]) -> dict[str, str]:
    if properties.get("format-version", "2") not in ("1", "2"):
        raise StoreError.unsupported(f"Iceberg's format version {properties['format-version']}", "set format-version to 2")
    if properties.get("write.format.default", "parquet").lower() != "parquet":
        raise StoreError.unsupported(f"Iceberg files in the format {properties['write.format.default']}", "use parquet")
    for key in ("write.data.path", "write.metadata.path"):
        if key in properties and not properties[key].startswith(("/", "file:/")) and "://" not in properties[key]:
            raise StoreError(f"'{key}' must be an absolute path or a URL, not '{properties[key]}'", "argument")
    return {key: value for key, value in properties.items() if key not in DERIVED}


def create(address: Address, columns: Any, definition: Definition) -> bool:
    """False if the table exists."""
    address.check_writable(allows_branch=False)
    schema = schemas.iceberg_schema(columns)
    properties = checked({**address.defaults, **definition.properties, **address.overrides})
    return bool(address.place.create(schema, schemas.partition_spec(definition.partition_by, schema), properties))


def property_updates(table: Any, properties: Mapping[str, str]) -> list[Any]:
    given = checked(properties)
    version = int(given.pop("format-version", table.format_version))
    if version < table.format_version or given.pop("location", table.location()).rstrip("/") != table.location().rstrip("/"):
        raise StoreError("an Iceberg table cannot get a lower format version or another location; create a new table", "analysis")
    upgrades = [update.UpgradeFormatVersionUpdate(format_version=version)] if version > table.format_version else []
    return upgrades + ([update.SetPropertiesUpdate(updates=given)] if given else [])


class Replacement:
    """The updates that give a table a new definition, and the table after them. As in Iceberg, it keeps its history."""

    def __init__(self, old: Any, columns: Any, definition: Definition) -> None:
        self.metadata, self.updates = old.metadata, property_updates(old, definition.properties)
        self.set_spec(definition.partition_by, self.set_schema(schemas.iceberg_schema(columns)))
        if not old.sort_order().is_unsorted:
            self.updates += [] if 0 in old.sort_orders() else [update.AddSortOrderUpdate(sort_order=UNSORTED_SORT_ORDER)]
            self.updates.append(update.SetDefaultSortOrderUpdate(sort_order_id=0))
        metadata = update.update_table_metadata(old.metadata, tuple(self.updates))
        self.table = Table(old.name(), metadata, old.metadata_location, old.io, old.catalog, old.config)
        # Another commit could take the new ids, and so change the meaning of the written files.
        self.updates = [commits.Unchanged(old.metadata), *self.updates]

    def set_schema(self, wanted: Any) -> Any:
        """A column keeps its id if it keeps its name and its type."""
        ids = itertools.count(self.metadata.last_column_id + 1)
        old = {field.name: field for field in self.metadata.schema().fields}
        fields = []
        for field in wanted.fields:
            kept = old.get(field.name)
            if kept and schemas.spark_type(kept.field_type) == schemas.spark_type(field.field_type):
                changes = {"field_id": kept.field_id, "field_type": kept.field_type}
            else:
                changes = {"field_id": next(ids), "field_type": assign_fresh_schema_ids(field.field_type, ids.__next__)}
            fields.append(field.model_copy(update=changes))
        schema = Schema(*fields, schema_id=max(schema.schema_id for schema in self.metadata.schemas) + 1)
        if known := [other for other in self.metadata.schemas if other == schema]:
            self.updates.append(update.SetCurrentSchemaUpdate(schema_id=known[0].schema_id))
        else:
            self.updates += [update.AddSchemaUpdate(schema=schema), update.SetCurrentSchemaUpdate(schema_id=-1)]
        return schema

    def set_spec(self, texts: Sequence[str], schema: Any) -> None:
        specs, ids = self.metadata.partition_specs, itertools.count((self.metadata.last_partition_id or 999) + 1)
        old = {(field.source_id, str(field.transform)): field.field_id for spec in specs for field in spec.fields}
        fields = tuple(field.model_copy(update={"field_id": old.get((field.source_id, str(field.transform))) or next(ids)})
                       for field in schemas.partition_spec(texts, schema).fields)
        if known := [spec for spec in specs if spec.fields == fields]:
            self.updates.append(update.SetDefaultSpecUpdate(spec_id=known[0].spec_id))
        else:
            spec = PartitionSpec(*fields, spec_id=max(spec.spec_id for spec in specs) + 1)
            self.updates += [update.AddPartitionSpecUpdate(spec=spec), update.SetDefaultSpecUpdate(spec_id=-1)]


def change(address: Address, plan: Callable[[Any], Sequence[Any]]) -> None:
    """Commit the updates for the table's current version."""
    for _ in commits.attempts():
        table = address.load()
        updates = plan(table)
        if not updates or address.place.commit(table, commits.Unchanged(table.metadata).requirements(), updates):
            return


def set_properties(address: Address, properties: Mapping[str, str], removed: Sequence[str]) -> None:
    def plan(table: Any) -> list[Any]:
        present = [key for key in dict.fromkeys(removed) if key in table.properties]
        return ([update.RemovePropertiesUpdate(removals=present)] if present else []) + property_updates(table, properties)

    address.check_writable(allows_branch=False)
    change(address, plan)


def alter(address: Address, edit: Callable[[Any], object]) -> None:
    """`edit` gets pyiceberg's UpdateSchema."""
    def plan(table: Any) -> list[Any]:
        try:
            edit(pending := table.transaction().update_schema(case_sensitive=False))
            updates = pending._commit()[0]
            update.update_table_metadata(table.metadata, updates)
            return list(updates)
        except (ValueError, exceptions.ValidationError) as error:
            raise StoreError(f"cannot change the schema of the Iceberg table {address.name}: {error}", "analysis") from None

    address.check_writable()
    change(address, plan)


def extend(pending: Any, stored: Any, given: Any, path: tuple[str, ...] = ()) -> None:
    """Add the fields of a Spark type that an Iceberg type lacks, and widen numbers."""
    if isinstance(stored, iceberg.StructType) and isinstance(given, spark.StructType):
        known = {field.name.lower(): field for field in stored.fields}
        for field in given:
            if old := known.get(field.name.lower()):
                extend(pending, old.field_type, field.dataType, (*path, old.name))
            else:
                pending.add_column((*path, field.name), schemas.iceberg_type(field.dataType, field.name))
    elif isinstance(stored, iceberg.ListType) and isinstance(given, spark.ArrayType):
        extend(pending, stored.element_type, given.elementType, (*path, "element"))
    elif isinstance(stored, iceberg.MapType) and isinstance(given, spark.MapType):
        extend(pending, stored.value_type, given.valueType, (*path, "value"))
    elif isinstance(given, spark.NumericType) and (wider := schemas.iceberg_type(given, path[-1])) != stored:
        if getattr(wider, "scale", None) == getattr(stored, "scale", None):
            try:
                pending.update_column(path, promote(stored, wider))
            except exceptions.ResolveError:
                # The write converts the values, or refuses them.
                pass
