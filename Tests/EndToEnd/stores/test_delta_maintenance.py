"""Compaction, checkpoints and expiry of Delta tables. The deltalake library is the reader and the concurrent writer."""
import datetime
import json
import os
import subprocess
import sys
import time
from pathlib import Path

import deltalake
import pyarrow
import pytest
from _millrace.stores import locations
from _millrace.stores.base import Context, Options, Step
from _millrace.stores.delta import compaction, maintenance, retention, transaction
from _millrace.stores.delta.source import DeltaStore
from _millrace.stores.errors import StoreError
from pyspark.sql.pandas.types import from_arrow_schema

LOG_RETENTION = "delta.logRetentionDuration"
FILE_RETENTION = "delta.deletedFileRetentionDuration"
DAY = 86_400


class Stream:
    """Writes the ids from 0, one in each commit, with a row for each of `values`."""

    def __init__(self, path, properties=(), values=("a",), **context):
        self.path = path
        self.values = values
        self.count = 0
        self.schema = from_arrow_schema(self.rows(0).schema)
        self.store = DeltaStore(Options("delta", {"path": str(path), **dict(properties)}), Context("delta", **context))
        self.restart()

    def restart(self):
        maintenance.tables.clear()
        self.writer = self.store.streamWriter(self.schema, self.store.context.mode == "complete")

    def rows(self, number):
        return pyarrow.record_batch({"id": [number] * len(self.values), "v": list(self.values)})

    def write(self, commits):
        for _ in range(commits):
            self.writer.write(iter([self.rows(self.count)]), Step("query", self.count, self.count + 1))
            self.count += 1

        return self

    def table(self, version=None):
        return deltalake.DeltaTable(self.path, version, self.store.location.options)

    def ids(self, version=None):
        return sorted(pyarrow.table(self.table(version).scan())["id"].to_pylist())

    def file_rows(self):
        return sorted(pyarrow.table(self.table().get_add_actions())["num_records"].to_pylist())

    def versions(self, suffix):
        return sorted(int(path.name[:20]) for path in self.path.glob(f"_delta_log/*.{suffix}"))

    def age(self, seconds):
        """Move the commits and their removals into the past."""
        for path in self.path.glob("_delta_log/*.json"):
            then = path.stat().st_mtime - seconds
            actions = list(map(json.loads, path.read_text().splitlines()))
            for action in actions:
                action.get("remove", {})["deletionTimestamp"] = int(then * 1000)

            path.write_text("\n".join(map(json.dumps, actions)))
            os.utime(path, (then, then))

        for version in self.versions("checkpoint.parquet"):
            (self.path / f"_delta_log/{version:020}.checkpoint.parquet").unlink()
            (self.path / "_delta_log/_last_checkpoint").unlink()
            self.table(version).create_checkpoint()

    def after_staging(self, action, call):
        """Run `action` between writing files and committing them, the `call`th time."""
        stage = self.writer.stage
        results = []

        def interrupted(*arguments):
            results.append(stage(*arguments))
            if len(results) == call:
                action()
            return results[-1]

        self.writer.stage = interrupted


@pytest.fixture(autouse=True)
def no_unexpected_warning(capsys, monkeypatch):
    monkeypatch.setattr(maintenance, "EXPIRY_SECONDS", 60)
    yield
    assert "millrace: warning" not in capsys.readouterr().err


def test_compaction_merges_only_similar_files_and_changes_no_data(tmp_path):
    stream = Stream(tmp_path, {"delta.enableChangeDataFeed": "true", "delta.appendOnly": "true"}).write(15)
    stream.restart()
    stream.write(7)

    assert stream.file_rows() == [1, 1, 10, 10]
    assert stream.ids() == list(range(22))
    assert stream.ids(4) == list(range(5))
    assert sorted(pyarrow.table(stream.table().load_cdf(0))["id"].to_pylist()) == list(range(22))
    assert stream.table().transaction_version("query") == 22


@pytest.mark.parametrize("value", ["東京 a/b%20:'+", datetime.datetime(2026, 3, 1, 1, 2, 3, 4, datetime.UTC)],
                         ids=["text", "time"])
def test_each_partition_is_compacted(tmp_path, value):
    stream = Stream(tmp_path, values=[value, None], partition_by=["v"]).write(10)

    assert stream.file_rows() == [10, 10]
    assert set(pyarrow.table(stream.table().scan())["v"].to_pylist()) == {value, None}


def test_compaction_can_be_off_and_then_catches_up_in_bounded_steps(tmp_path, monkeypatch):
    stream = Stream(tmp_path, {"delta.autoOptimize.autoCompact": "false", "delta.checkpointInterval": "7"}).write(19)
    assert stream.file_rows() == [1] * 19
    assert stream.versions("checkpoint.parquet") == [7, 14]

    monkeypatch.setattr(compaction, "MAX_FILES", 16)
    stream.store.context.settings["spark.databricks.delta.autoCompact.enabled"] = "true"
    stream.restart()
    assert stream.write(1).file_rows() == [1, 1, 1, 1, 16]


def test_compaction_keeps_a_concurrent_append(tmp_path):
    stream = Stream(tmp_path).write(9)
    stream.after_staging(lambda: deltalake.write_deltalake(tmp_path, stream.rows(99), mode="append"), call=2)

    assert stream.write(1).ids() == [*range(10), 99]
    assert stream.file_rows() == [1, 10]


def test_compaction_yields_to_a_concurrent_delete(tmp_path):
    stream = Stream(tmp_path).write(9)
    stream.after_staging(lambda: stream.table().delete("id = 0"), call=2)

    assert stream.write(1).ids() == list(range(1, 10))
    assert len(list(tmp_path.glob("*.parquet"))) == 10
    assert stream.write(1).file_rows() == [10]


@pytest.mark.parametrize("change", [
    lambda table, _: table.update({"id": "99"}, predicate="id = 0"),
    lambda table, rows: deltalake.write_deltalake(table, rows, mode="overwrite"),
    lambda table, _: table.optimize.compact(),
], ids=["update", "overwrite", "optimize"])
def test_a_late_change_of_compacted_files_conflicts(tmp_path, change):
    stream = Stream(tmp_path).write(9)
    stale = stream.table()
    stream.write(1)

    with pytest.raises(deltalake.exceptions.CommitFailedError):
        change(stale, stream.rows(99))
    assert stream.ids() == list(range(10))


def test_an_append_that_loses_its_version_is_stored_once(tmp_path, monkeypatch):
    stream = Stream(tmp_path).write(2)
    link = os.link

    def link_after_another_run(source, target):
        properties = deltalake.CommitProperties(app_transactions=[deltalake.Transaction("query", 3)])
        deltalake.write_deltalake(tmp_path, stream.rows(2), mode="append", commit_properties=properties)
        link(source, target)

    monkeypatch.setattr(os, "link", link_after_another_run)
    assert stream.write(1).ids() == [0, 1, 2]


def test_an_append_obeys_a_concurrent_constraint(tmp_path):
    stream = Stream(tmp_path).write(2)
    stream.after_staging(lambda: stream.table().alter.add_constraint({"low": "id < 2"}), call=1)

    with pytest.raises(StoreError, match="DELTA_METADATA_CHANGED"):
        stream.write(1)
    assert stream.ids() == [0, 1]


def test_a_failed_compaction_is_logged_and_retried(tmp_path, capsys, monkeypatch):
    monkeypatch.setattr(maintenance, "RETRY_WRITES", 2)
    stream = Stream(tmp_path).write(9)
    stream.after_staging((tmp_path / "missing").read_text, call=2)

    assert stream.write(2).file_rows() == [1] * 11
    assert f"the compaction of the Delta table {tmp_path} failed" in capsys.readouterr().err
    assert stream.write(1).file_rows() == [12]


def test_a_table_with_column_mapping_is_compacted(tmp_path):
    stream = Stream(tmp_path, {"delta.columnMapping.mode": "name"}).write(10)

    assert stream.file_rows() == [10]
    assert stream.ids() == list(range(10))


def test_a_manual_compaction_cannot_drop_appended_rows(tmp_path):
    stream = Stream(tmp_path).write(3)
    writer = Stream(tmp_path, {"dataChange": "false"}).store.writer(stream.schema, True)

    with pytest.raises(StoreError, match=r"would replace 3 rows .* with 2"):
        writer.write(map(stream.rows, range(2)), Step(None, 0, 0))
    assert stream.ids() == [0, 1, 2]


def test_a_large_checkpoint_is_written_less_often(tmp_path):
    stream = Stream(tmp_path).write(1)
    now = int(time.time() * 1000)
    removals = [{"remove": {"path": os.urandom(32).hex(), "dataChange": False, "deletionTimestamp": now}} for _ in range(1800)]
    (tmp_path / f"_delta_log/{1:020}.json").write_text("\n".join(map(json.dumps, removals)))

    assert stream.write(38).versions("checkpoint.parquet") == [10, 40]


@pytest.mark.parametrize(("properties", "age", "expires"), [
    ({}, 29 * DAY, False),
    ({}, 31 * DAY, True),
    ({LOG_RETENTION: "interval 60 seconds", FILE_RETENTION: "interval 60 seconds"}, 61, True),
    ({LOG_RETENTION: "interval 60 seconds"}, 6 * DAY, False),
    ({"delta.enableExpiredLogCleanup": "false"}, 31 * DAY, False),
])
def test_expiry_waits_for_both_retention_times(tmp_path, properties, age, expires):
    stream = Stream(tmp_path, {"delta.checkpointInterval": "11", **properties}).write(12)
    (tmp_path / "unknown.parquet").touch()
    stream.age(age)
    stream.write(1)

    assert stream.versions("json") == list(range(11 if expires else 0, 14))
    assert len(list(tmp_path.glob("*.parquet"))) == (5 if expires else 15)
    assert stream.ids(11) == list(range(11))
    assert stream.ids() == list(range(13))


@pytest.mark.parametrize("is_removed_again", [False, True])
def test_expiry_keeps_restored_files(tmp_path, is_removed_again):
    stream = Stream(tmp_path, {"delta.checkpointInterval": "11"}).write(11)
    stream.age(31 * DAY)

    hooks = deltalake.PostCommitHookProperties(False, False)
    stream.table().restore(2, post_commithook_properties=hooks)
    if is_removed_again:
        stream.table().delete(post_commithook_properties=hooks)

    assert stream.write(1).versions("json")[0] == 11
    assert stream.ids(12) == [0, 1, 2]


def test_expiry_deletes_the_old_results_of_a_keyed_sink(tmp_path):
    stream = Stream(tmp_path, {"delta.checkpointInterval": "3"}, key=["v"], mode="update")
    for number in range(5):
        stream.age(31 * DAY * (number == 4))
        rows = pyarrow.table(stream.rows(number))
        stream.writer.apply(rows, rows.select(["v"]).slice(0, 0), Step("query", number, number + 1))

    assert stream.versions("json") == [3, 4]
    assert len(list(tmp_path.glob("*.parquet"))) == 3
    assert stream.ids() == [4]


def test_retention_times_are_parsed_strictly():
    assert retention.seconds({LOG_RETENTION: "INTERVAL 1 week 2 days"}, LOG_RETENTION) == 9 * DAY
    assert retention.seconds({LOG_RETENTION: "60 days"}, LOG_RETENTION) == 60 * DAY

    with pytest.raises(StoreError, match="is not a valid"):
        retention.seconds({LOG_RETENTION: "interval 1 year 1 day"}, LOG_RETENTION)


def resolve_without_server(endpoint):
    """Answer the requests of locations.py with boto3. test_locations.py has the server's own answers."""
    import boto3  # slow to import

    s3 = boto3.client("s3", "us-east-1", endpoint_url=endpoint, aws_access_key_id="test", aws_secret_access_key="test")

    def ask(entries, content=b""):
        if "create" in entries:
            s3.put_object(Bucket="lake", Key=entries["create"], Body=content, IfNoneMatch="*")
        return {"created": "true", "endpoint": endpoint, "region": "us-east-1", "key": "test", "secret": "test"}

    locations.ask = ask


def check_bucket(s3_endpoint):
    resolve_without_server(s3_endpoint)
    maintenance.EXPIRY_SECONDS = 60
    options = {"fs.s3a.endpoint": s3_endpoint, "fs.s3a.access.key": "test", "fs.s3a.secret.key": "test",
               LOG_RETENTION: "interval 0 seconds", FILE_RETENTION: "interval 0 seconds", "delta.checkpointInterval": "4"}
    stream = Stream("s3://lake/t", options, values=["a b:é"], partition_by=["v"]).write(13)
    files = stream.store.location.files().get_file_info(pyarrow.fs.FileSelector("", recursive=True))

    assert stream.ids() == list(range(13))
    assert stream.file_rows() == [1, 1, 1, 10]
    assert sum(file.base_name.startswith("part-") for file in files) == 4
    assert sorted(int(Path(file.path).stem) for file in files if file.extension == "json") == [12, 13]


@pytest.mark.slow
def test_a_table_in_a_bucket_is_maintained(s3_endpoint):
    """The library holds the GIL during some requests, so it cannot share a process with the S3 server."""
    program = f"import runpy; runpy.run_path({__file__!r})['check_bucket']({s3_endpoint!r})"
    result = subprocess.run([sys.executable, "-c", program], env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)},
                            capture_output=True, text=True, timeout=120, check=False)

    assert result.returncode == 0, result.stderr
    assert "millrace: warning" not in result.stderr


def test_a_wrong_clock_of_the_file_server_expires_nothing(tmp_path, monkeypatch):
    now = time.time
    monkeypatch.setattr(time, "time", lambda: now() + 365 * DAY)
    stream = Stream(tmp_path, {"delta.checkpointInterval": "2", "autoCompact": "false"}).write(8)

    assert stream.versions("json") == list(range(8))


def test_batch_writes_keep_the_log_for_any_spelling_of_its_retention(tmp_path, monkeypatch):
    monkeypatch.setattr(transaction, "CLEANUP_INTERVAL", 3)
    stream = Stream(tmp_path, {LOG_RETENTION: "365 days", "delta.checkpointInterval": "1"})

    for number, days in enumerate([0, 0, 0, 40, 0, 0, 400]):
        if days:
            stream.age(days * DAY)
        stream.store.writer(stream.schema, False).write(iter([stream.rows(number)]), Step(None, 0, 0))
        assert stream.versions("json") == (list(range(number + 1)) if days < 365 else [5, 6])
