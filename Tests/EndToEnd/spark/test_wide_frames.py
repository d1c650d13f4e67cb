"""DataFrames, structs and files with thousands of columns. The slow tests have the limit of 10,000."""
import json

import pytest
from harness.marks import slow
from pyspark.errors import PySparkException
from pyspark.sql import functions as F
from spark.frame_support import fails, rows


@pytest.fixture(scope="module", params=[1100, slow(10_000)])
def names(request):
    return [f"c{number}" for number in range(request.param)]


@pytest.fixture(scope="module")
def values(names):
    return [tuple(range(len(names))), tuple(None if number % 3 == 1 else -number for number in range(len(names)))]


def declaration(names):
    return ", ".join(f"{name} int" for name in names)


@pytest.fixture(scope="module")
def parsed(spark, names, values):
    # The members are not in the declared order.
    texts = [(json.dumps(dict(zip(names[::-1], row[::-1], strict=True))),) for row in values]
    return spark.createDataFrame(texts, "text string").select(F.from_json("text", declaration(names)).alias("d"))


@pytest.fixture(scope="module")
def wide(parsed):
    return parsed.select("d.*").localCheckpoint()


def test_fields_of_a_wide_struct(parsed, names, values):
    assert rows(parsed.select(f"d.{names[-1]}")) == [row[-1:] for row in values]
    for frame in parsed, parsed.localCheckpoint():
        assert rows(frame.select("d.*")) == values
        assert rows(frame.select([f"d.{name}" for name in names[::-7]])) == [row[::-7] for row in values]


def test_steps_that_name_every_column(wide, names, values):
    assert rows(wide.unionByName(wide.select(names[::-1]))) == values * 2
    assert rows(wide.dropna(thresh=len(names))) == values[:1]
    assert rows(wide.drop(*names[1:])) == [(0,), (0,)]
    assert wide.withColumnsRenamed({name: name + "x" for name in names}).columns == [name + "x" for name in names]


@pytest.mark.parametrize("kind", ["csv", "json", "parquet", "avro"])
def test_wide_files(spark, wide, names, values, directory, kind):
    options = {"header": True, "inferSchema": True} if kind == "csv" else {}
    wide.coalesce(1).write.save(str(directory), kind, "append", **options)
    assert rows(spark.read.load(str(directory), kind, **options).select(names)) == values


def test_more_columns_are_refused_with_the_limit(spark):
    names = [f"c{number}" for number in range(10_001)]
    fails(PySparkException, lambda: spark.range(1).select(F.from_json(F.lit("{}"), declaration(names))).collect(),
          "limit of 10000", "use an array or a map")
    fails(PySparkException, lambda: spark.sql(f"SELECT {', '.join(['id'] * 10_001)} FROM range(1)").collect(),
          "limit of 10000")
