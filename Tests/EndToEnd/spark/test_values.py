"""Values equal those of Spark, or of exact arithmetic, and a file gives back what was written to it."""
import math
import random
from fractions import Fraction

import pytest
from pyspark.sql import functions as F
from spark.value_cases import CASES


@pytest.fixture(scope="module")
def spark_flags():
    return CASES.flags


@pytest.mark.parametrize("section", dict.fromkeys(case.section for case in CASES.cases))
def test_cases_give_the_results_of_spark(spark, section):
    CASES.check(spark, CASES.section(section))


def moment(xs, ys):
    means = [sum(values) / len(values) for values in (xs, ys)]
    return sum((x - means[0]) * (y - means[1]) for x, y in zip(xs, ys, strict=True))


@pytest.mark.parametrize("seed", range(3))
def test_moments_of_sliding_frames_are_exact(spark, seed):
    chance = random.Random(seed)
    size = chance.randint(2, 9)

    def draw():
        return chance.choice([1e17, -9.96921e36, 1.7e18 + 1024 * chance.randrange(4), 1e-30]) if chance.random() < 0.1 else (
            20 + chance.random())

    data = [(index, draw(), draw()) for index in range(200)]
    calls = ["sum(x)", "var_pop(x)", "stddev_pop(y)", "covar_pop(x, y)"]
    frames = [f"{call} OVER (ORDER BY i ROWS {size - 1} PRECEDING)" for call in calls]
    found = spark.createDataFrame(data, "i int, x double, y double").selectExpr("i", *frames).orderBy("i").collect()

    assert len(found) == len(data)
    for index, *values in found:
        xs, ys = ([Fraction(row[column]) for row in data[max(0, index + 1 - size):index + 1]] for column in (1, 2))
        xx, yy, xy = (float(moment(*pair) / len(xs)) for pair in ((xs, xs), (ys, ys), (xs, ys)))
        assert values[:3] == pytest.approx([float(sum(xs)), xx, math.sqrt(yy)], rel=1e-12, abs=0), index
        # A covariance can be near zero, so its error is measured against the deviations.
        assert abs(values[3] - xy) <= 1e-12 * math.sqrt(xx * yy), index


def random_value(chance, depth, has_any_keys):
    """An expression of a random type."""
    kind = chance.choice(["array", "map", "struct"] if depth else ["long", "double", "decimal", "string", "date", "boolean"])
    if kind in ("array", "map", "struct"):
        part = random_value(chance, depth - 1, has_any_keys)
        key = "id" if has_any_keys and chance.random() < 0.5 else "string(id)"
        value = {"array": f"array_repeat({part}, int(id % 3))", "map": f"map({key}, {part})",
                 "struct": f"named_struct('a', {part}, 'b', {random_value(chance, 0, has_any_keys)})"}[kind]
    else:
        value = {"long": "xxhash64(id)", "double": "(id - 4) * -1e300 / 7", "string": "concat('a\"\\n,é', id)",
                 "boolean": "id > 4", "decimal": "cast(xxhash64(id) / 1000 AS decimal(38, 9))",
                 "date": "date_add(date'0001-01-01', int(id) * 99999)"}[kind]

    return f"if(id % 7 = {chance.randrange(7)}, NULL, {value})"


@pytest.mark.parametrize("form", ["parquet", "avro", "json"])
def test_random_nested_values_are_read_back(spark, tmp_path, form):
    chance = random.Random(form)
    columns = [f"{random_value(chance, number % 5, form == 'parquet')} c{number}" for number in range(20)]
    frame = spark.range(12).selectExpr("id", *columns)
    frame.write.save(str(tmp_path / "rows"), form)

    back = spark.read.load(str(tmp_path / "rows"), form, schema=frame.schema)
    assert repr(back.orderBy("id").collect()) == repr(frame.collect())


@pytest.mark.parametrize("form", ["parquet", "avro", "json", "csv", "text"])
def test_a_large_value_is_read_back(spark, tmp_path, form):
    frame = spark.range(1).selectExpr("repeat(sha2(string(id), 256), 320 * 1024) value")
    frame.write.save(str(tmp_path / "rows"), form)

    summary = [F.length("value"), F.crc32("value")]
    back = spark.read.load(str(tmp_path / "rows"), form, schema="value string")
    assert back.select(summary).collect() == frame.select(summary).collect() and back.select(summary).first()[0] == 20 << 20


def test_deeply_nested_arrays_are_read_back(spark, tmp_path):
    frame = spark.range(1).selectExpr("array(" * 40 + "id" + ")" * 40 + " deep")
    frame.write.parquet(str(tmp_path / "rows"))

    assert spark.read.parquet(str(tmp_path / "rows")).selectExpr("string(deep)").first()[0] == "[" * 40 + "0" + "]" * 40
