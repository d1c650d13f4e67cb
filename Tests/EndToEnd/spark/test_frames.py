"""DataFrame operations give Spark's results and errors."""
import datetime
import decimal
import functools
import re

import pytest
from pyspark.errors import AnalysisException, PySparkException
from pyspark.sql import Observation, Window
from pyspark.sql import functions as F
from pyspark.sql.types import StringType, StructType
from spark.frame_support import rows

col = F.col

pytestmark = pytest.mark.core


def fails(build, text, kind=AnalysisException):
    with pytest.raises(kind, match=re.escape(text)):
        build().collect()


def table(frame):
    return frame.columns, sorted(rows(frame), key=repr)


def ids(frame):
    return [row.id for row in frame.collect()]


def observed(frame, action, *metrics):
    observation = Observation()
    action(frame.observe(observation, *metrics))
    return observation.get


@pytest.fixture(scope="module")
def people(spark):
    return spark.createDataFrame(
        [(3, "Cy", 20, "x"), (1, "Al", 30, "x"), (2, "Bo", None, "y")], "id INT, name STRING, age INT, g STRING")


@pytest.fixture(scope="module")
def pets(spark):
    return spark.createDataFrame([(1, "cat"), (1, "dog"), (4, "eel")], "id INT, name STRING")


@pytest.fixture(scope="module")
def pairs(spark):
    return spark.createDataFrame([(1, None), (None, "a`b"), (1, "c"), (1, "c")], "a int, b string")


@pytest.fixture(scope="module")
def thirty(spark):
    return spark.range(0, 30, 1, 1)


def test_order_survives_later_steps(people):
    assert rows(people.orderBy(people.age.desc()).withColumn("n", col("id") + 1).filter("id <> 3").select("n")) == [(2,), (3,)]


def test_dropped_columns_filter_and_sort(people):
    assert rows(people.select("name").filter(people.age > 10).orderBy("ID")) == [("Al",), ("Cy",)]
    assert rows(people.withColumn("age", F.lit(0)).filter(people.age > 25).select("age")) == [(0,)]
    assert rows(people.select(F.explode(F.array("id", "age")).alias("v")).filter("name = 'Al'")) == [(1,), (30,)]
    assert rows(people.groupBy("g").agg(F.min("id")).orderBy(F.max("name"))) == [("y", 2), ("x", 1)]


def test_offset_and_tail(spark, people):
    assert rows(spark.range(9).offset(2).limit(2)) == [(2,), (3,)]
    assert [row.id for row in people.tail(2)] == [1, 2]


def test_a_full_join_keeps_the_keys_of_both_sides(people, pets):
    joined = people.join(pets, "id", "full")
    assert joined.columns == ["id", "name", "age", "g", "name"]
    assert table(joined.select("id", pets.name, pets["id"]))[1] == [
        (1, "cat", 1), (1, "dog", 1), (2, None, None), (3, None, None), (4, "eel", 4)]
    fails(lambda: joined.select("name"), "[AMBIGUOUS_REFERENCE]")


def test_drop_after_a_join(people, pets):
    assert table(people.join(pets, people.id == pets.id).drop(pets.id, people.name).select("id", "name"))[1] == [
        (1, "cat"), (1, "dog")]


def test_anti_join(people, pets):
    assert table(people.join(pets, "id", "anti").select("id"))[1] == [(2,), (3,)]


def test_self_joins(people):
    assert rows(people.alias("a").join(people.alias("b"), col("a.age") > col("b.age")).select("a.name", "b.*")) == [
        ("Al", 3, "Cy", 20, "x")]
    older = people.filter("age > 25")
    assert table(people.join(older, people.id > older.id).select(older.name))[1] == [("Al",), ("Al",)]
    assert people.join(people, people.id == people.id).count() == 3
    fails(lambda: people.join(people, people.id < people.age), "[AMBIGUOUS_COLUMN_REFERENCE]")


def test_unresolved_columns(people, pets):
    fails(lambda: people.select(pets.name), "[CANNOT_RESOLVE_DATAFRAME_COLUMN]")
    fails(lambda: people.select("nmae"), "[UNRESOLVED_COLUMN.WITH_SUGGESTION]")
    fails(lambda: people.join(pets, "age"), "[UNRESOLVED_USING_COLUMN_FOR_JOIN]")


def test_unions(spark, people, pets):
    left, right = spark.sql("SELECT 1 a, named_struct('x', 1) s"), spark.sql("SELECT named_struct('y', 2, 'x', 3) s, 'b' b")
    assert table(left.unionByName(right, allowMissingColumns=True))[1] == [(1, (1, None), None), (None, (3, 2), "b")]
    fails(lambda: people.union(pets), "[NUM_COLUMNS_MISMATCH]")


def test_rollup(pets):
    assert table(pets.rollup("id").count()) == (["id", "count"], [(1, 2), (4, 1), (None, 3)])


def test_pivot_and_unpivot(people, pets):
    assert table(pets.groupBy("id").pivot("name").count()) == (["id", "cat", "dog", "eel"], [(1, 1, 1, None), (4, None, None, 1)])
    assert rows(people.filter("id = 1").unpivot("name", ["id", "age"], "k", "v")) == [("Al", "id", 1), ("Al", "age", 30)]


def test_describe(people):
    assert rows(people.describe("age"))[:2] == [("count", "2"), ("mean", "25.0")]


def test_missing_and_duplicate_values(people, pets):
    assert rows(people.fillna(7).replace("x", "z").select("age", "g")) == [(20, "z"), (30, "z"), (7, "y")]
    assert (people.dropna().count(), people.dropna(thresh=3).count(), pets.dropDuplicates(["id"]).count()) == (2, 3, 2)


def test_literals(spark):
    values = [decimal.Decimal("-1.50"), datetime.date(2026, 3, 2), datetime.timedelta(hours=1), b"a", 2**40, None]
    assert rows(spark.range(1).select(*map(F.lit, values))) == [tuple(values)]


def test_nested_fields(spark):
    nested = spark.createDataFrame([((1, (2, 3)), 4)], "s STRUCT<a: INT, t: STRUCT<b: INT, c: INT>>, `x.y` INT")
    assert rows(nested.select(nested["s.t.b"], nested["`x.y`"], nested.s.withField("t.d", F.lit(5)).dropFields("a", "t.b"))) == [
        (2, 4, ((3, 5),))]


def test_window_frame(people):
    assert rows(people.select(F.sum("id").over(Window.orderBy("id").rowsBetween(-1, 0))).orderBy("id")) == [(1,), (3,), (5,)]


def test_subqueries(people, pets):
    assert rows(people.alias("p").filter(pets.filter(pets.id == col("p.id").outer()).exists()).select("name")) == [("Al",)]
    assert rows(people.filter(people.id == people.select(F.max("id")).scalar()).select("name")) == [("Cy",)]


def test_aliases_without_as(spark):
    assert spark.sql("SELECT count(*) FROM from range(2)").first().asDict() == {"FROM": 2}
    assert spark.sql("SELECT struct(1 z, id + 1 m) FROM range(1)").first()[0].asDict() == {"z": 1, "m": 1}


def test_nullable_flags(spark):
    assert [field.nullable for field in spark.range(1).join(spark.range(1).toDF("r"), col("id") == col("r"), "left")
            .groupBy("id", "r").agg(F.count("*"), F.sum("id"), F.lit("a")).schema] == [False, True, False, True, False]


def test_views(spark, people):
    spark.range(3).createOrReplaceTempView("Numbers")
    spark.table("numbers").filter("id > 0").createOrReplaceTempView("numbers")
    assert rows(spark.sql("SELECT n.id FROM NUMBERS n JOIN {p} p ON n.id = p.id WHERE age > :age", {"age": 5}, p=people)) == [
        (1,)]
    fails(lambda: spark.table("absent"), "[TABLE_OR_VIEW_NOT_FOUND]")


def test_large_inputs_and_long_chains(spark):
    assert rows(spark.createDataFrame([(n,) for n in range(500)], ["n"]).agg(F.sum("n"))) == [(124750,)]
    assert rows(functools.reduce(lambda frame, _: frame.withColumn("id", col("id") + 1), range(40), spark.range(1))) == [(40,)]


def test_seeded_samples(thirty):
    assert ids(thirty.sample(0.3, 7)) == [0, 6, 8, 11, 13, 20, 25, 26, 27]
    assert ids(thirty.sample(0.3, 7).filter("id > 10")) == [11, 13, 20, 25, 26, 27]
    assert ids(thirty.sampleBy(thirty.id % 2, {0: 0.5}, 3)) == [0, 4, 8, 10, 16, 20, 28]
    assert [ids(part) for part in thirty.orderBy(F.desc("id")).randomSplit([1.0, 2.0], 5)] == [
        [0, 1, 5, 6, 8, 9, 11, 15, 16, 20, 23, 25, 28, 29], [2, 3, 4, 7, 10, 12, 13, 14, 17, 18, 19, 21, 22, 24, 26, 27]]
    fails(lambda: thirty.sample(1.5), "fraction", PySparkException)


def test_crosstab(pairs):
    assert table(pairs.crosstab("a", "b")) == (["a_b", "ab", "c", "null"], [("1", 0, 2, 1), ("null", 1, 0, 0)])


def test_quantiles_skip_nan_and_null(spark):
    gaps = spark.createDataFrame([(1.0, None), (float("nan"), None), (3.0, None)], "a double, b int")
    assert gaps.approxQuantile(["a", "b"], [0.0, 0.5, 1.0], 0.0) == [[1.0, 1.0, 3.0], []]


def test_observations(pairs, thirty):
    assert observed(thirty, lambda frame: frame.filter("id < 2").count(), (F.sum("id") + 1).alias("sum"), F.median("id"),
                    F.max(F.timestamp_seconds("id")).cast("long").alias("end"),
                    F.avg(col("id").cast("decimal")).alias("avg")) == {
        "sum": 436, "median(id)": 14.5, "end": 29, "avg": decimal.Decimal("14.5")}
    assert observed(pairs.groupBy("a").count(), lambda frame: frame.write.format("noop").mode("append").save(),
                    F.sort_array(F.collect_list("count")).alias("counts")) == {"counts": [1, 3]}
    assert observed(thirty.filter("id < 0"), lambda frame: frame.union(frame).collect(), F.count("id"), F.max("id")) == {
        "count(id)": 0, "max(id)": None}
    assert observed(thirty, lambda frame: frame.union(frame).collect(), F.count("id")) == {"count(id)": 30}


def test_invalid_observations(thirty):
    fails(lambda: thirty.observe("m", col("id")), "GROUP")
    fails(lambda: thirty.observe("m", F.countDistinct("id")), "[INVALID_OBSERVED_METRICS")
    fails(lambda: thirty.observe("m", F.max("id")).observe("m", F.min("id")), "[DUPLICATED_METRICS_NAME]")


def test_features_that_only_spark_has_are_refused(spark, people):
    fails(lambda: spark.createDataFrame([("a",)], StructType().add("s", StringType("UTF8_LCASE"))), "collation", PySparkException)
    fails(lambda: spark.sql("SELECT count(*) FROM range(2) GROUP BY ROLLUP (id + 1) ORDER BY `(id + 1)`"), "not supported")
    fails(lambda: spark.sql("SELECT id FROM (SELECT id, id FROM range(2) UNION SELECT 5, 5) t"), "not supported")
    fails(lambda: people.sample(True, 0.5), "does not support sample with replacement", PySparkException)


def test_a_missing_library_or_format_is_named(spark):
    fails(lambda: spark.read.format("delta").load(), "-m pip install deltalake")
    fails(lambda: spark.read.format("hudi").load(), "Hudi", PySparkException)


@pytest.mark.parametrize("kind", ["DATE", "TIMESTAMP", "TIMESTAMP_NTZ"])
@pytest.mark.parametrize("step", ["", ", INTERVAL 1 DAY", ", INTERVAL -1 DAY", ", INTERVAL 1 MONTH"])
def test_sequence_between_equal_times_has_one_element(spark, kind, step):
    row = spark.sql(f"SELECT t, sequence(t, t{step}) AS s FROM (SELECT CAST('2024-03-01' AS {kind}) AS t)").first()
    assert row.s == [row.t]


def test_take_of_a_huge_number_returns_all_elements(spark):
    assert spark.range(3).rdd.take(10**21) == [(0,), (1,), (2,)]
