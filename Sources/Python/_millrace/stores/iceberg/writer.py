"""A batch write: one commit that appends rows, or replaces all rows, partitions or given files."""
from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any

import numpy
import pyarrow
from pyspark.sql.types import StructField, StructType

from _millrace.stores import batches
from _millrace.stores.base import Context, Options, PartWriter, Step, StoreWriter
from _millrace.stores.errors import StoreError
from _millrace.stores.iceberg import arrays, commits, data_files, definitions, overwrites, scanning, schemas, travel
from _millrace.stores.iceberg.catalogs import Address, prefixed
from _millrace.stores.iceberg.files import normalized
from _millrace.stores.iceberg.overwrites import OPERATION, is_blind_append
from _millrace.stores.pins import Pin

TUNING = ("fanout-enabled", "distribution-mode", "use-table-distribution-and-ordering", "check-nullability", "check-ordering",
          "advisory-partition-size", "compression-strategy", "delete-granularity", "format")
PROPERTIES = {"compression-codec": data_files.CODEC, "compression-level": data_files.LEVEL,
              "target-file-size-bytes": data_files.TARGET_SIZE}


def replaced_files(pinned: dict[str, Any], table: Any, head: Any) -> set[str]:
    """The files of MERGE, UPDATE or DELETE, and the delete files that concern no others."""
    base = table.snapshot_by_id(pinned["snapshot"])
    later = overwrites.later_snapshots(table, head, pinned["uuid"], pinned["snapshot"])
    level = table.properties.get(f"write.{pinned['operation']}.isolation-level", "").lower()
    for snapshot in later if level != "snapshot" else []:
        if travel.operation(snapshot) != "replace" and (level == "serializable" or not is_blind_append(table, snapshot)):
            raise commits.conflict(f"changed the table's rows in the snapshot {snapshot.snapshot_id}")
    if not (paths := set(pinned["files"])):
        return paths
    scans = scanning.plan(table, scanning.live_entries(table, head))
    replaced = [scan for scan in scans if scan.path in paths]
    if len(replaced) < len(paths):
        raise commits.conflict("rewritten or removed files that this operation changes")
    if later and any(scan.deletes for scan in replaced):
        before = {scan.path: scan for scan in scanning.plan(table, scanning.live_entries(table, base))}
        for scan in replaced:
            if scan.deletes != before[scan.path].deletes and not numpy.array_equal(
                    *[scanning.deleted_rows(table.io, [each]).get(scan.path) for each in (scan, before[scan.path])]):
                raise commits.conflict("deleted rows in files that this operation changes")
    needed = {path for scan in scans if scan.path not in paths for path in scan.deletes}
    return paths | {path for scan in replaced for path in scan.deletes} - needed


def without_requirements(schema: Any) -> Any:
    """As in Spark, a table that is created from a query has no required columns."""
    return StructType([StructField(field.name, field.dataType, True, field.metadata) for field in schema])


class IcebergPart(PartWriter):
    def __init__(self, writer: data_files.DataWriter) -> None:
        self.writer = writer
        self.directory = normalized(writer.directory)

    def write(self, rows: Iterator[Any], context: Context) -> dict[str, Any]:
        return {normalized(file.file_path): file for file in self.writer.write(rows)}


class BatchWriter(StoreWriter):
    """It creates a missing table, as the streaming sink does."""

    def __init__(self, address: Address, options: Options, context: Context, schema: Any) -> None:
        address.check_writable()
        self.address, self.mode, self.schema = address, context.mode, schema
        self.branch = options.text("branch", default=address.branch) or "main"
        options.accept(*TUNING)
        options.choice("write-format", ["parquet"], "parquet")
        for name in ("isolation-level", "validate-from-snapshot-id", "output-spec-id", "identifier-fields", "replaceWhere"):
            options.refuse(name, "use MERGE INTO, or remove the option")
        self.is_dynamic = "dynamic" in [options.choice(name, ["static", "dynamic"], "static")
                                        for name in ("overwrite-mode", "partitionOverwriteMode")]
        self.merges_schema = any([options.flag("mergeSchema"), options.flag("merge-schema"),
                                  context.settings.get("spark.sql.iceberg.merge-schema", "").lower() == "true"])
        self.stages = any(context.settings.get(f"spark.wap.{name}") for name in ("id", "branch"))
        self.overrides = {key: value for name, key in PROPERTIES.items()
                          if (value := options.text(name, default=context.settings.get(f"spark.sql.iceberg.{name}")))}
        self.summary = prefixed(options, "snapshot-property.")
        options.accept(*(f"snapshot-property.{key}" for key in self.summary))
        self.pin = Pin.given(options)
        # Whether this write has created the table.
        self.is_new = False
        # IcebergTarget sets these two.
        self.pinned = json.loads(options.text("millrace.pinned") or "null")
        given = json.loads(options.text("millrace.definition") or "null")
        self.replaces = bool(given) and self.mode == "overwrite"
        self.columns = without_requirements(StructType.fromJson(given["schema"]) if given else schema)
        self.definition = definitions.Definition(*(given["definition"] if given else (context.partition_by, {})))

    def write(self, rows: Iterator[Any], step: Step) -> None:
        if part := self.plan(step):
            self.commit(part.writer.write(rows))

    def plan(self, step: Step) -> IcebergPart | None:
        if not self.pinned and not self.address.place.exists():
            self.is_new |= definitions.create(self.address, self.columns, self.definition)
        if self.is_new or self.mode not in ("error", "ignore"):
            return self.plan_existing(self.is_new)

        if self.mode == "error":
            raise definitions.existing(self.address)
        return None

    def plan_existing(self, is_new: bool) -> IcebergPart:
        table = self.address.load()
        edit = commits.Edit([], branch=self.branch, summary=dict(self.summary))
        latest = overwrites.pin_of(table, travel.head(table.metadata, self.branch))
        pin = overwrites.pin_of(table, None) if is_new else self.pin or latest
        overwrites.check_definition(table, pin)

        if self.stages and table.properties.get("write.wap.enabled", "").lower() == "true":
            raise StoreError.unsupported("the settings spark.wap.id and spark.wap.branch", "write to TABLE.branch_NAME")
        if self.replaces and not is_new:
            self.address.check_writable(allows_branch=False)
            staged = definitions.Replacement(table, self.columns, self.definition)
            table, edit.updates, edit.starts_over = staged.table, staged.updates, True
        else:
            table = self.prepared(table)
        arrays.check(pyarrow.struct(batches.arrow_schema(self.schema)), table.schema().as_struct())
        self.planned = table, edit, pin
        return IcebergPart(data_files.DataWriter(table, self.overrides))

    def commit(self, files: list[Any]) -> None:
        table, edit, pin = self.planned
        edit.added = files
        if self.pinned:
            edit.summary[OPERATION] = self.pinned["operation"]
            edit.removed = lambda current, head: replaced_files(self.pinned, current, head)
        elif self.mode == "overwrite":
            is_dynamic = self.is_dynamic and not edit.starts_over
            if is_dynamic and not edit.added:
                return
            edit.summary[OPERATION] = "overwrite"
            edit.removed = overwrites.Overwrite(pin, edit.starts_over, edit.added if is_dynamic else []).removed
        commits.commit(self.address, table, edit)

    def prepared(self, table: Any) -> Any:
        """The table, with the columns that the rows may add."""
        if self.definition.partition_by:
            wanted, actual = (schemas.partition_texts(spec, table.schema())
                              for spec in (schemas.partition_spec(self.definition.partition_by, table.schema()), table.spec()))
            if wanted != actual:
                raise StoreError(f"the Iceberg table is partitioned by ({', '.join(actual)}), not by ({', '.join(wanted)}); "
                                 "remove partitionBy", "analysis")
        if self.pinned and self.pinned["schema"] != table.metadata.current_schema_id:
            raise commits.conflict("changed the table's schema")
        if self.pinned or self.merges_schema and table.properties.get("write.spark.accept-any-schema", "").lower() == "true":
            stored = schemas.spark_schema(table.schema())
            if stored.simpleString() != self.schema.simpleString():
                definitions.alter(self.address,
                                  lambda pending: definitions.extend(pending, pending._schema.as_struct(), self.schema))
                return self.address.load()
        return table
