"""Operations whose cost must grow with their input and not with its shape, against DuckDB, NumPy and plain Python."""
import json
import math
import random
from collections import Counter
from decimal import Decimal

import duckdb
import numpy
import pyarrow as pa
import pyarrow.parquet as pq
import pytest
from harness.spark_session import settings
from pyspark.sql import functions as F


@pytest.mark.core
def test_a_pivot_with_many_values(spark):
    rows = "SELECT id % 3 AS shop, nullif(id * 7 % 40, 5) AS item, id AS amount FROM range(100) AS t(id)"
    items = [None, *(item for item in range(40) if item != 5)]
    pivoted = spark.sql(rows).groupBy("shop").pivot("item")

    for call, gap in [("sum(amount * 2)", "NULL"), ("count(amount)", "NULL"), ("max(amount::STRING)", "NULL"),
                      ("sort_array(collect_list(amount))", "[]")]:
        own = call.replace("sort_array(collect_list(amount))", "list(amount ORDER BY amount)")
        tests = [f"item IS NOT DISTINCT FROM {'NULL' if item is None else item}" for item in items]
        cells = ", ".join(f"if(count(*) FILTER ({test}) > 0, {own} FILTER ({test}), {gap})" for test in tests)
        expected = duckdb.sql(f"SELECT shop, {cells} FROM ({rows}) GROUP BY 1 ORDER BY 1").fetchall()
        assert [tuple(row) for row in pivoted.agg(F.expr(call)).collect()] == expected, call


def test_a_pivot_computes_nothing_for_values_that_it_does_not_list(spark):
    rows = spark.range(40).selectExpr("id div 20 AS shop", "id AS item")
    pivoted = rows.groupBy("shop").pivot("item", list(range(1, 11))).agg(F.expr("sum(120 div item)"))
    assert [tuple(row) for row in pivoted.collect()] == [(0, *(120 // item for item in range(1, 11))), (1, *[None] * 10)]
    assert tuple(rows.where("false").groupBy().pivot("item", list(range(10))).count().first()) == (None,) * 10


@pytest.mark.core
def test_distant_elements_of_arrays(spark):
    draw = random.Random(1)
    arrays = [[None if draw.random() < 0.1 else draw.randrange(10 ** draw.randrange(9)) for _ in range(size)]
              for size in (1500, 0, 40, 1500, 1)]
    rows = spark.createDataFrame([(array, array[::-1]) for array in arrays], "a array<long>, b array<long>")
    indexes = [30, 1499, 17, 1500, 39, 40, 0]

    found = rows.select(
        F.expr("transform(a, (x, i) -> get(b, i + 20))"),
        F.expr("transform(a, (x, i) -> try_element_at(a, -1 - i))"),
        F.expr("aggregate(sequence(0, 1499), 0L, (total, i) -> total + coalesce(get(a, i), 0) + coalesce(get(b, i), 0))"),
        F.expr("transform(slice(a, 1, 30), x -> get(array_repeat(x, 40), 30) + get(sequence(0, 40), 35))"),
        F.array(*(F.get("a", index) for index in indexes))).collect()
    for array, row in zip(arrays, found, strict=True):
        assert list(row) == [(array[::-1] + [None] * 20)[20:], array[::-1], 2 * sum(filter(None, array)),
                             [None if value is None else value + 35 for value in array[:30]],
                             [array[index] if index < len(array) else None for index in indexes]]

    pairs = rows.select("b", F.posexplode("a")).selectExpr("col", "b[pos]").collect()
    assert [tuple(pair) for pair in pairs] == [pair for array in arrays for pair in zip(array, array[::-1], strict=True)]


def test_json_whose_rows_each_have_a_new_key(spark, directory):
    lines = [{"id": row if row != 1998 else 0.5, f"key{row}": row, "scores": {f"user{row % 700}": "x"}} for row in range(2000)]
    (directory / "rows.json").write_text("\n".join(map(json.dumps, lines)))
    schema = spark.read.json(str(directory / "rows.json")).schema

    assert schema.names == sorted(["id", "scores", *(f"key{row}" for row in range(2000))])
    assert schema["id"].dataType.simpleString() == "double"
    assert schema["scores"].dataType.names == sorted(f"user{row}" for row in range(700))


FRACTIONS = [0, 0.0001, 0.25, 0.5, 0.99, 1]


def assert_within_error(found, values, accuracy=10_000):
    ordered = numpy.sort(values)
    for fraction, value in zip(FRACTIONS, found, strict=True):
        rank, error = max(math.ceil(fraction * len(values)), 1), len(values) // accuracy
        assert value in ordered[max(rank - 1 - error, 0):rank + error], (fraction, value)


@pytest.mark.parametrize("order", ["random", "ascending", "repeated"])
def test_approximate_percentiles_have_sparks_error_in_any_number_of_lanes(spark, directory, order):
    values = numpy.random.default_rng(1).standard_cauchy(300_000)
    repeated = numpy.where(values > 0, values.round(), values)
    values = {"random": values, "ascending": numpy.sort(values), "repeated": repeated}[order]
    pq.write_table(pa.table({"x": values}), directory / "x.parquet", row_group_size=7000)
    rows = spark.read.parquet(str(directory / "x.parquet"))

    results = []
    for lanes, split in [(1, "2m"), (3, "64k")]:
        with settings(spark, {"spark.millrace.lanes": lanes, "spark.millrace.splitBytes": split}):
            results.append(rows.agg(F.percentile_approx("x", FRACTIONS)).first()[0])
    assert results[0] == results[1]
    assert_within_error(results[0], values)
    assert_within_error(rows.approxQuantile("x", FRACTIONS, 0), values, accuracy=10**9)


@pytest.mark.core
def test_approximate_percentiles_of_small_groups_are_exact_for_each_type(spark):
    rows = spark.range(-300, 300).selectExpr(
        "id * 30000000000000000 AS whole", "if(id = 299, double('NaN'), id / 4) AS real", "id::DECIMAL(5, 1) AS narrow",
        "(id * 1e30BD)::DECIMAL(38, 0) AS wide", "date_add(DATE '1970-01-01', int(id)) AS day")
    calls = [F.percentile_approx(name, [0, 0.25, 0.75]) for name in rows.columns]
    found = rows.agg(*calls, F.percentile_approx("real", 1)).first()
    ids = [-300, -151, 149]
    assert found[:4] == ([n * 3 * 10**16 for n in ids], [n / 4 for n in ids], list(map(Decimal, ids)), [n * 10**30 for n in ids])
    assert [day.toordinal() - 719163 for day in found[4]] == ids and math.isnan(found[5])


def test_the_state_of_a_running_percentile_is_bounded(spark, directory):
    values = numpy.random.default_rng(2).random((12, 30_000))
    (directory / "in").mkdir()
    for number, part in enumerate(values):
        pq.write_table(pa.table({"x": part}), directory / f"in/{number:02}.parquet")

    results = []
    stream = spark.readStream.schema("x double").option("maxFilesPerTrigger", 1).parquet(str(directory / "in"))
    writer = stream.agg(F.percentile_approx("x", FRACTIONS)).writeStream.outputMode("complete").trigger(availableNow=True)
    query = writer.foreachBatch(lambda batch, _: results.append(batch.first()[0])).start()
    query.awaitTermination()

    assert_within_error(results[-1], values.ravel())
    sizes = [progress["stateOperators"][0]["memoryUsedBytes"] for progress in query.recentProgress]
    assert sizes[-1] < 2 * sizes[1] and sizes[-1] < 1 << 20, sizes


def test_a_stream_gives_each_kafka_partition_its_own_series(spark, shared_node, millrace, run):
    from confluent_kafka import Producer

    run(millrace, "topic", "create", "scored", "--partitions", "4", "-b", shared_node.bootstrap)
    producer = Producer({"bootstrap.servers": shared_node.bootstrap})
    for number in range(2000):
        producer.produce("scored", b"", partition=number % 4)
    producer.flush()

    sizes = Counter()
    size = F.pandas_udf(lambda partitions: partitions * 0 + len(partitions), "int")
    records = spark.readStream.format("kafka").options(subscribe="scored", startingOffsets="earliest").load()
    writer = records.select(size("partition")).writeStream.trigger(availableNow=True)
    writer.foreachBatch(lambda batch, _: sizes.update(row[0] for row in batch.collect())).start().awaitTermination()
    assert sizes == {500: 2000}
