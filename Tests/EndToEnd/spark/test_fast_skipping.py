"""The Parquet reader's vector loops and its assembly of nested values, against pyarrow and on mutated files."""
import math
import random
from decimal import Decimal

import duckdb
import pyarrow as pa
import pyarrow.parquet as pq
import pytest
from pyspark.errors import PySparkException
from pyspark.sql import functions as F

POINT = pa.struct([("n", pa.int64()), ("d", pa.float64()), ("m", pa.decimal128(38, 2)), ("tags", pa.list_(pa.string()))])
SCHEMA = pa.schema({"n": pa.int64(), "small": pa.int32(), "s": pa.string(), "price": pa.decimal128(9, 2),
                    "m": pa.decimal128(18, 2), "wide": pa.decimal128(38, 2), "point": POINT,
                    "grid": pa.list_(pa.list_(pa.int32())), "lookup": pa.map_(pa.string(), pa.list_(POINT))})
LAYOUTS = {"dictionary": {"store_decimal_as_integer": True},
           "plain": {"use_dictionary": False, "data_page_version": "2.0"},
           "small pages": {"data_page_size": 200, "write_batch_size": 37, "dictionary_pagesize_limit": 500,
                           "row_group_size": 700}}


def value(generator, kind):
    if generator.random() < 0.15:
        return None
    if pa.types.is_struct(kind):
        return {field.name: value(generator, field.type) for field in kind}
    if pa.types.is_map(kind):
        count = generator.choice([16, 17]) if generator.random() < 0.01 else generator.randrange(3)
        return [(f"ké{index}", value(generator, kind.item_type)) for index in range(count)]
    if pa.types.is_list(kind):
        return [value(generator, kind.value_type) for _ in range(generator.randrange(4))]
    if pa.types.is_string(kind):
        return generator.choice('aaa"é語😀') * generator.choice([0, 1, 2, 7, 8, 9, generator.randrange(124, 130)])
    if pa.types.is_floating(kind):
        return generator.choice([0.0, math.inf, generator.uniform(-9, 9)])
    if pa.types.is_decimal(kind):
        limit = 10 ** generator.randint(0, kind.precision) - 1
        return Decimal(f"{generator.choice([limit, -limit, generator.randint(-limit, limit)])}E-2")
    limit = 2 ** generator.randrange(kind.bit_width)
    return generator.choice([-limit, limit - 1])


def sample(generator, count):
    return pa.table({field.name: [value(generator, field.type) for _ in range(count)] for field in SCHEMA}, SCHEMA)


def written(spark, directory, table, schema=None, **options):
    pq.write_table(pa.table(table), directory / "0.parquet", **options)
    return spark.read.load(str(directory / "0.parquet"), schema=schema)


@pytest.mark.parametrize("layout", [*LAYOUTS, "duckdb"])
def test_random_values_equal_those_of_pyarrow(spark, directory, layout):
    table = sample(random.Random(layout), 1300)
    path = str(directory / "0.parquet")
    if layout == "duckdb":
        duckdb.from_arrow(table).write_parquet(path)
    else:
        pq.write_table(table, path, **LAYOUTS[layout])
    assert spark.read.parquet(path).toArrow().to_pylist() == table.to_pylist()


def test_assembled_values_have_the_bytes_of_computed_ones(spark, directory):
    points = [point for point in sample(random.Random(1), 400)["point"].to_pylist() if point]
    points += [{"d": number} for number in (-0.0, math.nan, -math.nan)]
    read = written(spark, directory, {"point": pa.array(points, POINT)})
    computed = read.selectExpr("struct(point.n, point.d, point.m, transform(point.tags, tag -> tag || '') AS tags)")
    assert read.union(computed).distinct().count() == computed.distinct().count() > 300


@pytest.mark.parametrize("widths", [range(13), pytest.param(range(13, 19), marks=pytest.mark.slow)])
def test_dictionary_indices_of_each_width_and_runs_of_nulls(spark, directory, widths):
    rows = range(2 ** widths[-1] + 2001)
    columns = {f"w{width}": [None if n == width or 3100 < n < 3200 + width else n * 7 % 2**width for n in rows]
               for width in widths}
    found = written(spark, directory, columns, dictionary_pagesize_limit=1 << 24).toArrow()
    assert found.to_pydict() == columns


@pytest.mark.parametrize("count", [2, 15, 16, 40])
def test_a_repeated_key_has_its_last_value(spark, directory, count):
    entries = [*((f"key {n}", n) for n in range(count)), ("key 1", -1)]
    maps = pa.array([[entries, entries[:1]]], pa.list_(pa.map_(pa.string(), pa.int32())))
    frame = written(spark, directory, {"x": maps}).select("x", F.size(F.col("x")[0]))
    assert frame.first() == ([dict(entries), dict(entries[:1])], count)


def test_missing_fields_and_values_larger_than_a_batch(spark, directory):
    rows = {"x": [[{"a": [1, 2]}, None, {"a": []}], None], "y": [{"a": 1}, None], "z": pa.nulls(2, pa.list_(pa.int32()))}
    frame = written(spark, directory, rows, "x array<struct<b: int>>, y struct<b: int, a: int>, z long")
    assert frame.collect() == [([(None,), None, (None,)], (None, 1), None), (None, None, None)]

    frame = written(spark, directory, {"id": range(5), "x": [[b"x" * 3_000_000, bytes([n])] for n in range(5)]})
    assert frame.selectExpr("id", "x[1]").collect() == [(n, bytes([n])) for n in range(5)]


@pytest.mark.parametrize(("values", "declared", "cause"), [
    ([0, -2**63], "int", "does not fit"),
    ([0, 2**31], "int", "does not fit"),
    ([[None, 1, 128]], "array<byte>", "does not fit"),
    ([-1000, 999], "decimal(3, 0)", "does not fit"),
    ([Decimal("9.99"), Decimal("10.00")], "decimal(3, 2)", "does not fit"),
])
@pytest.mark.parametrize("use_dictionary", [False, True])
def test_one_unfit_value_in_a_vector_is_reported(spark, directory, values, declared, cause, use_dictionary):
    with pytest.raises(PySparkException, match=cause):
        written(spark, directory, {"x": values}, f"x {declared}", use_dictionary=use_dictionary).collect()


@pytest.mark.parametrize("use_dictionary", [False, True])
def test_strings_keep_bytes_that_are_not_text(spark, directory, use_dictionary):
    frame = written(spark, directory, {"x": [b"a"] * 1500 + [b"\xc3", b"\xa9"]}, "x string", use_dictionary=use_dictionary)
    assert frame.selectExpr("x", "hex(x)").collect() == [("a", "61")] * 1500 + [("\ufffd", "C3"), ("\ufffd", "A9")]


@pytest.mark.parametrize("count", [20, pytest.param(300, marks=pytest.mark.slow)])
@pytest.mark.parametrize("layout", ["dictionary", "plain"])
def test_a_mutated_file_is_read_or_refused(spark, directory, layout, count):
    generator = random.Random(f"{layout} {count}")
    schema = written(spark, directory, sample(generator, 12), compression="none", store_schema=False, **LAYOUTS[layout]).schema
    path = directory / "0.parquet"
    original = path.read_bytes()
    # Most bytes belong to long strings of one repeated character.
    positions = [index for index in range(12, len(original)) if original[index:index + 4] != original[index - 12:index - 8]]

    errors = []
    for _ in range(count):
        content = bytearray(original)
        for index in generator.choices(positions, k=generator.randint(1, 3)):
            content[index] = generator.choice([0, 255, content[index] ^ 1 << generator.randrange(8)])
        path.write_bytes(content)
        try:
            assert spark.read.schema(schema).parquet(str(path)).where("n > 0 OR s > 'a' OR wide < 0").toArrow().num_rows <= 12
        except PySparkException as error:
            errors.append(str(error))
    assert 0 < len(errors) < count
    assert [error for error in errors if "FAILED_READ_FILE" not in error] == []
