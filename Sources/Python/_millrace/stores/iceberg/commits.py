"""Commits a snapshot that adds and removes files."""
from __future__ import annotations

import collections
import contextlib
import dataclasses
import random
import time
import uuid
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from pyiceberg import manifest as manifests
from pyiceberg.manifest import ManifestContent, ManifestEntry
from pyiceberg.manifest import ManifestEntryStatus as Status
from pyiceberg.table import snapshots, update

from _millrace.stores.errors import StoreError
from _millrace.stores.iceberg import travel
from _millrace.stores.iceberg.catalogs import Address

CONFLICT = "[ICEBERG_CONCURRENT_CHANGE]"
ATTEMPTS = 20
# Manifests with fewer entries are merged when there are this many of them.
SMALL_ENTRIES, SMALL_COUNT = 200, 16
CODEC = "deflate"
# The streaming sink takes a snapshot of the engine `millrace` for that of another sink.
ENGINE = "millrace-pyspark"


def conflict(cause: str) -> StoreError:
    return StoreError(f"{CONFLICT} Another writer has {cause}, so nothing was written. Run the operation again.")


def attempts() -> Iterator[int]:
    for attempt in range(ATTEMPTS):
        time.sleep(random.uniform(0, 0.02 * attempt))
        yield attempt
    raise StoreError(f"other writers of the Iceberg table came first in {ATTEMPTS} commits; let them commit less often")


@dataclasses.dataclass
class Unchanged:
    """Requires the identity, the schemas and the partition specs of one version of a table."""

    metadata: Any

    def requirements(self) -> list[Any]:
        return [update.AssertTableUUID(uuid=self.metadata.table_uuid),
                update.AssertCurrentSchemaId(current_schema_id=self.metadata.current_schema_id),
                update.AssertLastAssignedFieldId(last_assigned_field_id=self.metadata.last_column_id),
                update.AssertDefaultSpecId(default_spec_id=self.metadata.default_spec_id)]

    def holds(self, other: Any) -> bool:
        return bool(self.metadata.current_schema_id == other.current_schema_id and self.metadata.schemas == other.schemas
                    and self.metadata.partition_specs == other.partition_specs)


@dataclasses.dataclass
class Edit:
    added: list[Any]
    # Gets the current table and the head of the branch. It returns the paths of the files to remove, or raises a conflict.
    removed: Callable[[Any, Any], set[str]] | None = None
    branch: str = "main"
    summary: dict[str, str] = dataclasses.field(default_factory=dict)
    # Those of a Replacement, after an Unchanged.
    updates: Sequence[Any] = ()
    # Whether the snapshot has no parent.
    starts_over: bool = False


class DeleteManifestWriter(manifests.ManifestWriterV2):  # type: ignore[misc]
    """pyiceberg marks every manifest as one of data files."""

    def content(self) -> Any:
        return ManifestContent.DELETES

    @property
    def _meta(self) -> dict[str, str]:
        return {**super()._meta, "content": "deletes"}


class NewSnapshot:
    """Writes the manifests and the manifest list for one attempt."""

    def __init__(self, table: Any, metadata: Any) -> None:
        self.files, self.metadata, self.id = table.io, metadata, metadata.new_snapshot_id()
        self.directory = metadata.properties.get("write.metadata.path", f"{metadata.location.rstrip('/')}/metadata").rstrip("/")
        self.written: list[str] = []
        self.metrics = snapshots.UpdateMetrics()

    def output(self, name: str) -> Any:
        self.written.append(f"{self.directory}/{name}")
        return self.files.new_output(self.written[-1])

    def manifest(self, spec_id: int, content: Any, entries: Sequence[Any]) -> Any:
        spec = self.metadata.specs()[spec_id]
        # The column of an older spec can have been dropped.
        schema = next(schema for schema in [self.metadata.schema(), *reversed(self.metadata.schemas)]
                      if all(schema.find_column_name(field.source_id) for field in spec.fields))
        arguments = (spec, schema, self.output(f"{uuid.uuid4()}-m0.avro"), self.id, CODEC)
        with (manifests.write_manifest(self.metadata.format_version, *arguments) if content == ManifestContent.DATA
              else DeleteManifestWriter(*arguments)) as writer:
            for entry in entries:
                writer.add_entry(entry)
        return writer.to_manifest_file()

    def carried(self, parent: Any, removed: set[str]) -> list[Any]:
        """The parent's manifests, without the removed files."""
        def is_small(manifest: Any) -> bool:
            return bool((manifest.added_files_count or 0) + (manifest.existing_files_count or 0) < SMALL_ENTRIES)

        previous = [each for each in parent.manifests(self.files) if each.has_added_files() or each.has_existing_files()]
        small = collections.Counter((each.partition_spec_id, each.content) for each in previous if is_small(each))
        kept, pending = [], collections.defaultdict(list)
        for manifest in previous:
            group = (manifest.partition_spec_id, manifest.content)
            merges = is_small(manifest) and small[group] >= SMALL_COUNT
            entries = manifest.fetch_manifest_entry(self.files) if merges or removed else []
            if not merges and not any(entry.data_file.file_path in removed for entry in entries):
                kept.append(manifest)
                continue
            for entry in entries:
                entry.status = Status.EXISTING
                if entry.data_file.file_path in removed:
                    entry.status, entry.snapshot_id = Status.DELETED, self.id
                    self.metrics.remove_file(entry.data_file)
                pending[group].append(entry)
        return kept + [self.manifest(*group, entries[start:start + 10 * SMALL_ENTRIES]) for group, entries in pending.items()
                       for start in range(0, len(entries), 10 * SMALL_ENTRIES)]

    def write(self, edit: Edit, spec_id: int, parent: Any, removed: set[str]) -> Any:
        entries = [ManifestEntry.from_args(status=Status.ADDED, snapshot_id=self.id, data_file=file) for file in edit.added]
        listed = [self.manifest(spec_id, ManifestContent.DATA, entries)] if entries else []
        listed += self.carried(parent, removed) if parent else []
        parent_id, sequence = parent and parent.snapshot_id, self.metadata.next_sequence_number()
        with manifests.write_manifest_list(self.metadata.format_version, self.output(f"snap-{self.id}-0-{uuid.uuid4()}.avro"),
                                           self.id, parent_id, sequence, CODEC) as writer:
            writer.add_manifests(listed)
        self.files.persist(self.written)
        for file in edit.added:
            self.metrics.add_file(file)
        operation = "append" if not removed else "overwrite" if entries else "delete"
        summary = snapshots.Summary(**{**edit.summary, **self.metrics.to_dict(), "engine-name": ENGINE,
                                       "operation": snapshots.Operation(operation)})
        return snapshots.Snapshot(
            snapshot_id=self.id, parent_snapshot_id=parent_id, sequence_number=sequence, manifest_list=self.written[-1],
            timestamp_ms=max(time.time_ns() // 1_000_000, self.metadata.last_updated_ms + 1),
            summary=snapshots.update_snapshot_summaries(summary, parent and parent.summary),
            schema_id=self.metadata.current_schema_id)


def prepare(table: Any, base: Any, edit: Edit) -> tuple[NewSnapshot, list[Any], list[Any]]:
    """The snapshot, the requirements and the updates of one attempt."""
    if table.metadata.table_uuid != base.metadata.table_uuid:
        raise conflict("dropped the table and created it again")
    head = travel.head(table.metadata, edit.branch)
    requirements, updates = [update.AssertTableUUID(uuid=table.metadata.table_uuid)], list(edit.updates[1:])
    if edit.updates:
        if not edit.updates[0].holds(table.metadata):
            raise conflict("changed the table's schema or partitioning")
        requirements = edit.updates[0].requirements()
    removed = edit.removed(table, head) if edit.removed else set()
    new = NewSnapshot(table, update.update_table_metadata(table.metadata, tuple(updates)) if updates else table.metadata)
    try:
        snapshot = new.write(edit, base.metadata.default_spec_id, None if edit.starts_over else head, removed)
    except BaseException:
        table.io.discard(new.written)
        raise
    retention = table.metadata.refs[edit.branch].model_dump(exclude={"snapshot_id", "snapshot_ref_type"}) if head else {}
    return (new, [*requirements, update.AssertRefSnapshotId(ref=edit.branch, snapshot_id=head and head.snapshot_id)],
            [*updates, update.AddSnapshotUpdate(snapshot=snapshot),
             update.SetSnapshotRefUpdate(ref_name=edit.branch, type="branch", snapshot_id=new.id, **retention)])


def commit(address: Address, base: Any, edit: Edit) -> None:
    """`base` is the version for which the added files were written. They are deleted if the commit has certainly failed."""
    def has_snapshot() -> bool:
        return address.load().snapshot_by_id(new.id) is not None

    is_pending = False
    try:
        for _ in attempts():
            table = address.load()
            new, requirements, updates = prepare(table, base, edit)
            is_pending = True
            try:
                # Even a conflict can be the answer to a request that was repeated.
                if address.place.commit(table, requirements, updates) or has_snapshot():
                    return
            except (StoreError, OSError) as error:
                with contextlib.suppress(StoreError, OSError):
                    if has_snapshot():
                        return
                if getattr(error, "kind", "runtime") != "runtime":
                    raise
                raise StoreError(f"the outcome of a commit to {address.name} is unknown: {error}. Look for the snapshot {new.id} "
                                 "in the table before you write the rows again") from None
            is_pending = False
            table.io.discard(new.written)
    except BaseException:
        if not is_pending:
            base.io.discard(file.file_path for file in edit.added)
        raise
