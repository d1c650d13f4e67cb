"""Parquet files keep `tinyint` and `smallint`, and can be mixed with those of releases that wrote them as `int`."""
import pyarrow as pa
import pyarrow.parquet as pq
import pytest
from spark.frame_support import rows

SCHEMA = "a tinyint, b smallint, s struct<x: tinyint>, l array<smallint>, m map<tinyint, smallint>"
ROWS = [(-128, 32767, (127,), [-32768, None], {1: 2}), (None,) * 5]


def arrow_types(byte, short):
    return [byte, short, pa.struct([("x", byte)]), pa.list_(short), pa.map_(byte, short)]


def write_as_int(path):
    schema = pa.schema(zip("abslm", arrow_types(pa.int32(), pa.int32()), strict=True))
    pq.write_table(pa.Table.from_pylist([dict(zip("abslm", row, strict=True)) for row in ROWS], schema), path)


@pytest.fixture
def frame(spark):
    return spark.createDataFrame(ROWS, SCHEMA).coalesce(1)


def test_small_integers_keep_their_types(spark, frame, directory):
    frame.write.parquet(str(directory), "append")
    copy = spark.read.parquet(str(directory))
    assert (copy.schema, rows(copy)) == (frame.schema, ROWS)
    assert pq.read_table(directory).schema.types == arrow_types(pa.int8(), pa.int16())


@pytest.mark.parametrize("name", ["first.parquet", "the-last.parquet"])
def test_old_and_new_files_are_read_together(spark, frame, directory, name):
    write_as_int(directory / name)
    frame.write.parquet(str(directory), "append")
    for reader in spark.read, spark.read.schema(SCHEMA), spark.read.option("mergeSchema", True):
        assert rows(reader.parquet(str(directory))) == ROWS * 2


def test_table_with_old_files_takes_new_rows(spark, frame, directory):
    write_as_int(directory / "old.parquet")
    spark.sql(f"CREATE TABLE small ({SCHEMA}) USING parquet LOCATION '{directory}'")
    frame.write.insertInto("small")
    assert rows(spark.table("small")) == ROWS * 2
