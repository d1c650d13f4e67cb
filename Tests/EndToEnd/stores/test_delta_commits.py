"""The commit files that the Delta writer creates, without a server. deltalake is the reader."""
import errno
import itertools
import json
import os
import struct
import sys
import time
import zlib
from pathlib import Path

import deltalake
import pyarrow
import pytest
from _millrace.stores.base import Context, Options, Step
from _millrace.stores.delta import library_commits, restoration
from _millrace.stores.delta.location import Location
from _millrace.stores.delta.log import Log
from _millrace.stores.delta.source import DeltaStore
from _millrace.stores.delta.staging_directory import PREFIX, locked
from _millrace.stores.errors import StoreError
from _millrace.tables import delta_definitions
from pyspark.sql.pandas.types import from_arrow_schema

from stores.test_delta import edit_commit, same, stored

# The tests share one process, because their imports take longer than they do.
pytestmark = pytest.mark.usefixtures("shared_directory")

BATCH = Step(None, 0, 0)


def write(path, columns, mode="append", partition_by=(), **options):
    rows = pyarrow.record_batch(columns)
    store = DeltaStore(Options("delta", {"path": str(path), **options}), Context("delta", mode=mode, partition_by=partition_by))
    store.writer(from_arrow_schema(rows.schema, prefer_timestamp_ntz=True), mode == "overwrite").write(iter([rows]), BATCH)


def test_an_idempotent_write_has_its_time(tmp_path):
    before = time.time() * 1000 - 1
    write(tmp_path, {"id": [1]}, txnAppId="orders", txnVersion="4")

    lines = (tmp_path / f"_delta_log/{0:020}.json").read_text().splitlines()
    (action,) = [action["txn"] for action in map(json.loads, lines) if "txn" in action]
    assert action["version"] == 4 and before <= action["lastUpdated"] <= time.time() * 1000


def test_a_creation_is_committed_only_as_version_0(tmp_path, monkeypatch):
    link = os.link

    def link_second(source, target):
        deltalake.write_deltalake(tmp_path, pyarrow.table({"a": [1]}))
        link(source, target)

    monkeypatch.setattr(os, "link", link_second)
    with pytest.raises(StoreError, match="DELTA_PROTOCOL_CHANGED"):
        write(tmp_path, {"b": [2]})

    assert stored(tmp_path) == [(1,)]
    assert len(list(tmp_path.glob("*.parquet"))) == 1


OTHER_WRITES = {
    "append": lambda table: deltalake.write_deltalake(table, pyarrow.table({"id": [3]}), mode="append"),
    "overwrite": lambda table: deltalake.write_deltalake(table, pyarrow.table({"id": [3]}), mode="overwrite"),
    "delete": lambda table: table.delete("id = 1"),
    "compact": lambda table: table.optimize.compact(),
}


@pytest.mark.parametrize("operation", OTHER_WRITES)
def test_a_batch_in_complete_mode_replaces_a_concurrent_commit(tmp_path, monkeypatch, operation):
    rows = pyarrow.record_batch({"id": [9]})

    def link_second(source, target):
        monkeypatch.undo()
        OTHER_WRITES[operation](deltalake.DeltaTable(tmp_path))
        os.link(source, target)

    write(tmp_path, {"id": [1]})
    write(tmp_path, {"id": [2]})
    store = DeltaStore(Options("delta", {"path": str(tmp_path)}), Context("delta", mode="complete"))
    monkeypatch.setattr(os, "link", link_second)
    store.streamWriter(from_arrow_schema(rows.schema), True).write(iter([rows]), Step("query", 0, 1))

    assert stored(tmp_path) == [(9,)]
    assert deltalake.DeltaTable(tmp_path).version() == 3


@pytest.mark.parametrize("call", ["fsync", "link", "mkdir"])
def test_a_full_disk_at_any_step_leaves_only_committed_files(tmp_path, monkeypatch, call):
    original = getattr(os, call)

    def fill(*arguments):
        if next(calls) == failing:
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        original(*arguments)

    write(tmp_path, {"id": [0, 0], "p": ["a", "b"]}, partition_by=["p"])
    monkeypatch.setattr(os, call, fill)
    for failing in itertools.count():
        calls = itertools.count()
        try:
            write(tmp_path, {"id": [1, 1], "p": [f"a{failing}", f"b{failing}"]})
        except StoreError as error:
            assert "No space left" in str(error)
            same(list(map(str, tmp_path.rglob("part-*"))), deltalake.DeltaTable(tmp_path).file_uris())

        if next(calls) <= failing:
            break

    assert failing > 0


def test_a_refused_write_leaves_no_files(tmp_path):
    write(tmp_path, {"id": [1], "n": [1]})
    for columns in ({"id": [1]}, {"id": [1, 2], "n": [1, 2]}):
        with pytest.raises(StoreError, match="DELTA_DATA_CHANGE_FALSE"):
            write(tmp_path, columns, "overwrite", dataChange="false")

    assert len(list(tmp_path.glob("*.parquet"))) == 1


def test_a_write_removes_abandoned_staging_directories(tmp_path):
    paths = {name: tmp_path / (PREFIX + name) for name in ("abandoned", "recent", "used")}
    for name, path in paths.items():
        (path / "_delta_log").mkdir(parents=True)
        os.utime(path, None if name == "recent" else (0, 0))

    with locked(paths["used"]):
        write(tmp_path, {"id": [1]})

    assert [name for name, path in paths.items() if path.exists()] == ["recent", "used"]


def test_files_are_synced_before_their_commit_appears(tmp_path, monkeypatch):
    synced = {}
    monkeypatch.setattr(os, "fsync", lambda file: synced.update({os.fstat(file).st_ino: len(list(tmp_path.glob("*/*.json")))}))

    for version in range(2):
        write(tmp_path, {"id": [version], "p": ["a"]}, "overwrite", ["p"], **{"delta.checkpointInterval": "1"})
        data = Path(deltalake.DeltaTable(tmp_path).file_uris()[0])

        for path in (data, data.parent, tmp_path / f"_delta_log/{version:020}.json"):
            assert synced[path.stat().st_ino] == version, path
        assert synced[(tmp_path / "_delta_log").stat().st_ino] == version + 1

    assert all(path.stat().st_ino in synced for path in (tmp_path.parent, *tmp_path.rglob("*")))


LIBRARY_OPERATIONS = {
    "optimize": lambda table: table.optimize.compact(),
    "z-order": lambda table: table.optimize.z_order(["id"]),
}
OWN_OPERATIONS = {
    "restore": lambda log: restoration.restore(log, Log.open(log.location, 0), None),
    "properties": lambda log: delta_definitions.set_properties(log, {"delta.appendOnly": "true"}),
}


def maintain(path, name, meanwhile=lambda: None):
    def operation(table):
        meanwhile()
        LIBRARY_OPERATIONS[name](table)

    log = Log.open(Location(str(path)))
    if name in OWN_OPERATIONS:
        meanwhile()
        OWN_OPERATIONS[name](log)
    else:
        library_commits.run(log, operation, [file.path for file in log.files()])


@pytest.mark.parametrize("operation", [*LIBRARY_OPERATIONS, *OWN_OPERATIONS])
def test_maintenance_is_synced_before_it_appears(tmp_path, monkeypatch, operation):
    for number in range(2):
        write(tmp_path, {"id": [number], "p": ["a b"]}, partition_by=["p"], **{"delta.checkpointInterval": "1"})

    # For each inode, the files that the log had when it was first synced.
    visible = {}
    log = tmp_path / "_delta_log"
    before = {path.stat().st_ino for path in tmp_path.rglob("*")}
    monkeypatch.setattr(os, "fsync", lambda file: visible.setdefault(os.fstat(file).st_ino, set(map(os.stat, log.glob("[!.]*")))))
    maintain(tmp_path, operation)

    commit = (log / f"{2:020}.json").stat().st_ino
    new = [path for path in tmp_path.rglob("*") if path.stat().st_ino not in before]
    assert log / f"{2:020}.checkpoint.parquet" in new
    for path in new:
        inode = path.stat().st_ino
        assert (inode if path.parent == log else commit) not in {file.st_ino for file in visible[inode]}, path

    assert sorted(stored(tmp_path)) == [(0, "a b"), (1, "a b")][:1 if operation == "restore" else 2]


@pytest.mark.parametrize("operation, other, expected", [
    ("optimize", "append", [1, 2, 3]), ("optimize", "delete", None), ("properties", "append", [1, 2, 3]),
    ("restore", "append", None)])
def test_maintenance_follows_only_a_compatible_commit(tmp_path, operation, other, expected):
    def race():
        maintain(tmp_path, operation, lambda: OTHER_WRITES[other](deltalake.DeltaTable(tmp_path)))

    write(tmp_path, {"id": [1]})
    write(tmp_path, {"id": [2]})
    if expected:
        race()
        assert sorted(stored(tmp_path)) == [(number,) for number in expected]
    else:
        with pytest.raises(StoreError, match="DELTA_CONCURRENT_(DELETE_DELETE|APPEND)"):
            race()

    assert deltalake.DeltaTable(tmp_path).version() == (3 if expected else 2)


@pytest.mark.parametrize("has_checkpoint", [False, True])
def test_an_overwrite_removes_a_file_with_a_deletion_vector(tmp_path, has_checkpoint):
    # A portable 64-bit roaring bitmap with the row 1.
    bitmap = struct.pack("<IQIIIHHIH", 1681511377, 1, 0, 12346, 1, 0, 0, 16, 1)
    vector = tmp_path / "deleted.bin"
    vector.write_bytes(b"\1" + struct.pack(">I", len(bitmap)) + bitmap + struct.pack(">I", zlib.crc32(bitmap)))
    descriptor = {"storageType": "p", "pathOrInlineDv": vector.as_uri(), "offset": 1, "sizeInBytes": len(bitmap),
                  "cardinality": 1}

    write(tmp_path, {"id": [0, 1, 2]}, **{"delta.enableDeletionVectors": "true"})
    edit_commit(tmp_path, 0, lambda kind, action: action.update({"deletionVector": descriptor} if kind == "add" else {}))
    write(tmp_path, {"id": [3]})
    if has_checkpoint:
        deltalake.DeltaTable(tmp_path).create_checkpoint()
        (tmp_path / f"_delta_log/{0:020}.json").unlink()

    write(tmp_path, {"id": [0, 2, 3]}, "overwrite", dataChange="false")
    same(stored(tmp_path), [(0,), (2,), (3,)])


def test_a_new_column_upgrades_the_protocol_in_the_same_commit(tmp_path):
    deltalake.write_deltalake(tmp_path, pyarrow.table({"id": [1]}), name="kept", description="too")
    write(tmp_path, {"id": [2], "at": pyarrow.array([None], pyarrow.timestamp("us"))}, "overwrite", mergeSchema="true")

    table = deltalake.DeltaTable(tmp_path)
    assert (table.version(), table.metadata().name, table.metadata().description) == (1, "kept", "too")
    assert sorted(table.protocol().writer_features) == ["appendOnly", "invariants", "timestampNtz"]
    assert stored(tmp_path) == [(2, None)]


def test_commit_times_increase_and_unknown_features_are_refused(tmp_path):
    write(tmp_path, {"id": [1]})
    future = 1 << 42
    edits = {"protocol": {"minWriterVersion": 7, "writerFeatures": ["inCommitTimestamp"]},
             "metaData": {"configuration": {"delta.enableInCommitTimestamps": "true"}},
             "commitInfo": {"inCommitTimestamp": future}}
    edit_commit(tmp_path, 0, lambda kind, action: action.update(edits.get(kind, {})))

    write(tmp_path, {"id": [2]})
    assert next(iter(deltalake.DeltaTable(tmp_path).history(1)))["inCommitTimestamp"] == future + 1

    protocol = {"minReaderVersion": 1, "minWriterVersion": 7, "writerFeatures": ["rowTracking", "domainMetadata"]}
    (tmp_path / f"_delta_log/{2:020}.json").write_text(json.dumps({"protocol": protocol}))
    with pytest.raises(StoreError, match="the feature rowTracking"):
        write(tmp_path, {"id": [3]})


def test_a_keyed_sink_keeps_other_columns_and_records_its_changes(tmp_path):
    write(tmp_path, {"a": [1, 1, 2], "b": [None, "x", "x"], "n": [0, 0, 0], "other": [7, 8, 9]},
          **{"delta.enableChangeDataFeed": "true"})
    upserts = pyarrow.table({"A": [1, 2], "b": [None, "y"], "n": [5, 6]})
    store = DeltaStore(Options("delta", {"path": str(tmp_path)}), Context("delta", key=["A", "b"]))
    store.streamWriter(from_arrow_schema(upserts.schema), False).apply(upserts, pyarrow.table({"A": [2], "b": ["x"]}), BATCH)

    same(stored(tmp_path), [(1, None, 5, 7), (1, "x", 0, 8), (2, "y", 6, None)])
    changes = pyarrow.table(deltalake.DeltaTable(tmp_path).load_cdf(1)).to_pylist()
    same([(row["_change_type"], row["n"], row["other"]) for row in changes],
         [("update_preimage", 0, 7), ("update_postimage", 5, 7), ("delete", 0, 9), ("insert", 6, None)])


def test_a_change_data_feed_reserves_its_columns(tmp_path):
    write(tmp_path, {"id": [1]}, **{"delta.enableChangeDataFeed": "true"})
    with pytest.raises(StoreError, match="reserves the column name _change_type"):
        write(tmp_path, {"id": [2], "_change_type": ["insert"]}, mergeSchema="true")


def test_new_columns_of_a_mapped_table_get_physical_names(tmp_path):
    deltalake.write_deltalake(tmp_path, pyarrow.table({"s": [{"a": 1}]}), configuration={"delta.columnMapping.mode": "name"})
    write(tmp_path, {"s": [{"a": 2, "b": 3}], "l": [[{"c": 4}]]}, mergeSchema="true")
    same(stored(tmp_path), [({"a": 1, "b": None}, None), ({"a": 2, "b": 3}, [{"c": 4}])])

    write(tmp_path, {"s": ["text"], "p": [1]}, "overwrite", ["p"], overwriteSchema="true")
    assert stored(tmp_path) == [("text", 1)]
    assert deltalake.DeltaTable(tmp_path).metadata().configuration["delta.columnMapping.maxColumnId"] == "7"


def test_python_3_10_is_told_the_required_version(tmp_path, monkeypatch):
    with monkeypatch.context() as patch, pytest.raises(StoreError, match=r"requires Python 3\.11"):
        patch.setattr(sys, "version_info", (3, 10, 0))
        write(tmp_path, {"id": [1]})
