"""Each commit follows the rules of Delta's PROTOCOL.md for table features, and the retention times keep a table's history."""
import json
import os
import random
import sys
import time

import deltalake
import pyarrow.parquet
import pytest
from pyspark.errors import PySparkException

from stores.test_delta import edit_commit

DAY = 86_400
LEGACY = {"appendOnly": 2, "invariants": 2, "checkConstraints": 3, "changeDataFeed": 4, "generatedColumns": 4, "columnMapping": 5}
FOR_READERS = {"columnMapping", "deletionVectors", "timestampNtz", "typeWidening"}
SWITCHES = {"delta.appendOnly": "appendOnly", "delta.enableChangeDataFeed": "changeDataFeed",
            "delta.enableDeletionVectors": "deletionVectors", "delta.enableInCommitTimestamps": "inCommitTimestamp",
            "delta.enableTypeWidening": "typeWidening", "delta.enableRowTracking": "rowTracking"}
PROPERTIES = [*(f"'{key}' = '{value}'" for key in SWITCHES for value in ("true", "false")), "'delta.checkpointPolicy' = 'v2'",
              "'delta.feature.timestampNtz' = 'supported'", "'delta.minWriterVersion' = '4'", "'owner.team' = 'a'"]


@pytest.fixture(scope="module")
def spark_python():
    return sys.executable


def commits(path):
    for file in sorted(path.glob("_delta_log/*.json")):
        yield [next(iter(json.loads(line).items())) for line in file.read_text().splitlines()]


def needed(metadata):
    properties, schema = metadata["configuration"], metadata["schemaString"].replace(" ", "")
    found = {"invariants": '"nullable":false' in schema, "timestampNtz": '"timestamp_ntz"' in schema,
             "generatedColumns": "delta.generationExpression" in schema,
             "checkConstraints": any(key.startswith("delta.constraints.") for key in properties),
             "columnMapping": properties.get("delta.columnMapping.mode", "none") != "none",
             "v2Checkpoint": properties.get("delta.checkpointPolicy") == "v2",
             **{feature: properties.get(key) == "true" for key, feature in SWITCHES.items()}}
    return {feature for feature, is_needed in found.items() if is_needed}


def supported(protocol):
    reader, writer = protocol["minReaderVersion"], protocol["minWriterVersion"]
    assert ("readerFeatures" in protocol) == (reader == 3) and ("writerFeatures" in protocol) == (writer == 7)
    features = set(protocol.get("writerFeatures", [name for name, version in LEGACY.items() if version <= writer]))

    readable = protocol.get("readerFeatures", ["columnMapping"] if reader == 2 else [])
    assert reader < 3 or writer == 7
    assert writer < 7 or features & FOR_READERS <= set(readable)
    return {name for name in features if name in readable or name not in FOR_READERS}


def check_log(path):
    features, metadata, last_time = set(), {"configuration": {}}, 0
    for version, actions in enumerate(commits(path)):
        kinds, before = dict(actions), metadata["configuration"]
        if "protocol" in kinds:
            assert features <= supported(kinds["protocol"]), version
            features = supported(kinds["protocol"])

        metadata = kinds.get("metaData", metadata)
        properties = metadata["configuration"]
        assert needed(metadata) <= features, version
        if before.get("delta.appendOnly") == "true":
            assert not any(kind == "remove" and action["dataChange"] for kind, action in actions), version

        if properties.get("delta.enableInCommitTimestamps") == "true":
            assert actions[0][0] == "commitInfo" and actions[0][1].get("inCommitTimestamp", 0) > last_time, (version, actions[0])
            last_time = actions[0][1]["inCommitTimestamp"]
            if version and before.get("delta.enableInCommitTimestamps") != "true":
                assert properties["delta.inCommitTimestampEnablementVersion"] == str(version)
                assert properties["delta.inCommitTimestampEnablementTimestamp"] == str(last_time)


def definition(chance):
    columns = ["id BIGINT" + chance.choice(["", " NOT NULL"]), *chance.sample(["at TIMESTAMP_NTZ", "s STRING", "n INT"], 1)]
    properties = [chance.choice(PROPERTIES), *["'delta.columnMapping.mode' = 'name'"] * (chance.random() < 0.2)]
    return f"({', '.join(columns)}) USING delta TBLPROPERTIES ({', '.join(properties)})"


@pytest.mark.parametrize("seed", range(4))
def test_random_statements_follow_the_protocol(spark, tmp_path, seed):
    chance = random.Random(seed)
    table = f"delta.`{tmp_path}`"
    done = 0

    for step in range(24):
        versions = len(list(commits(tmp_path)))
        statement = chance.choice([
            f"INSERT INTO {table} (id) VALUES ({step})", f"INSERT INTO {table} (id) VALUES ({step})", f"OPTIMIZE {table}",
            *[f"ALTER TABLE {table} SET TBLPROPERTIES ({chance.choice(PROPERTIES)})"] * 3,
            f"ALTER TABLE {table} ADD COLUMNS (c{step} {chance.choice(['TIMESTAMP_NTZ', 'ARRAY<TIMESTAMP_NTZ>', 'INT'])})",
            f"ALTER TABLE {table} ADD CONSTRAINT k{step} CHECK (id >= 0)", f"DELETE FROM {table} WHERE id < {step // 2}",
            f"RESTORE {table} TO VERSION AS OF {chance.randrange(versions or 1)}",
            f"CREATE OR REPLACE TABLE {table} {definition(chance)}"])
        if not versions:
            statement = f"CREATE TABLE {table} {definition(chance)}"

        try:
            spark.sql(statement).collect()
            done += 1
        except PySparkException as error:
            assert any(cause in str(error) for cause in ("rowTracking", "v2Checkpoint", "APPEND_ONLY")), (statement, error)
            assert len(list(commits(tmp_path))) == versions

    check_log(tmp_path)
    assert done > 12 and spark.table(table).count() == sum(pyarrow.table(deltalake.DeltaTable(tmp_path).get_add_actions())
                                                           .to_pydict().get("num_records", []))


def test_the_next_commit_lists_a_missing_feature(spark, tmp_path):
    spark.sql(f"CREATE TABLE delta.`{tmp_path}` (id BIGINT NOT NULL, at TIMESTAMP_NTZ) USING delta")
    first = tmp_path / f"_delta_log/{0:020}.json"
    first.write_text(first.read_text().replace('"invariants",', ""))

    spark.sql(f"INSERT INTO delta.`{tmp_path}` VALUES (1, NULL)")
    assert "invariants" in deltalake.DeltaTable(tmp_path).protocol().writer_features


def age(path, days):
    """Move all files and removals into the past."""
    stamp = int(then(days) * 1000)
    for version, _ in enumerate(commits(path)):
        edit_commit(path, version, lambda kind, action: kind == "remove" and action.update(deletionTimestamp=stamp))
    for file in path.rglob("*"):
        os.utime(file, (then(days),) * 2)


def then(days):
    return time.time() - days * DAY


@pytest.mark.parametrize("retention", ["30 days", "INTERVAL 4 weeks 2 days"])
def test_vacuum_and_checkpoints_keep_the_declared_history(spark, tmp_path, retention):
    table = f"delta.`{tmp_path}`"
    spark.sql(f"CREATE TABLE {table} (id INT) USING delta TBLPROPERTIES ('delta.deletedFileRetentionDuration' = '{retention}', "
              "'delta.checkpointInterval' = '3')")
    spark.sql(f"INSERT INTO {table} VALUES (1)")
    spark.sql(f"DELETE FROM {table}")
    age(tmp_path, 10)
    (file,) = tmp_path.glob("*.parquet")
    os.utime(file, (then(40),) * 2)

    spark.sql(f"INSERT INTO {table} VALUES (2)")
    checkpoint = pyarrow.parquet.read_table(tmp_path / f"_delta_log/{3:020}.checkpoint.parquet")
    assert [action["path"] for action in checkpoint["remove"].drop_null().to_pylist()] == [file.name]
    assert deltalake.DeltaTable(tmp_path).metadata().configuration["delta.deletedFileRetentionDuration"] == retention

    spark.sql(f"VACUUM {table}")
    assert spark.sql(f"SELECT * FROM {table} VERSION AS OF 1").collect() == [(1,)]
    with pytest.raises(PySparkException, match="RETENTION_PERIOD_TOO_SHORT"):
        spark.sql(f"VACUUM {table} RETAIN 200 HOURS")
