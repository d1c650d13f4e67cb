"""Every built-in function ends on edge arguments, and gives Spark's result. The generator is in edge_calls/."""
import os
import random

import pytest
from harness import soak
from harness.spark_session import settings
from pyspark.errors import PySparkException
from spark.edge_calls import differences, engines, generator

SEED = os.environ.get("EDGE_SEED", "1")
# A comparison with Spark takes one of these shares of each form's calls.
PARTS = 16
MODES = pytest.mark.parametrize("is_ansi", [True, False], ids=["ansi", "legacy"])


@pytest.fixture(scope="module")
def spark_flags():
    return ["--conf=spark.sql.shuffle.partitions=1", "--conf=spark.master=local[1]"]


def evaluate(spark, is_ansi, batches):
    with settings(spark, engines.settings(is_ansi)):
        return {call: outcome for batch in batches for call, outcome in engines.on_millrace(spark, batch).items()}


@pytest.mark.core
def test_every_function_has_a_form(spark):
    names = {function.name for function in spark.catalog.listFunctions()}
    assert {"abs", "sum", "lag", "explode", "transform", "window"} <= names
    assert not names - {name for name, _ in generator.forms()}, "add these functions to edge_calls/forms.txt"


@pytest.mark.core
@MODES
def test_calls_end(spark, is_ansi):
    """The modes share the functions. A failing query is repeated in parts, so random calls have small batches."""
    drawn = engines.batches(generator.random_calls(SEED), size=4)
    equal = engines.batches(generator.equal_calls(), size=16)
    outcomes = evaluate(spark, is_ansi, (drawn + equal)[is_ansi::2])
    assert sum(outcome.kind == "value" for outcome in outcomes.values()) > 0.8 * len(outcomes)


@pytest.mark.parametrize("expression, expected", [
    ("instr('aaaa', 'aa', -2, 2)", "2"),
    ("str_to_map('abc,d,', ',', '')", "{a -> bc, d -> null,  -> null}"),
    ("format_number(0.1F, 20)", "0.10000000149011612000"),
    ("format_number(-0.01, 1)", "-0.0"),
    ("cast(id AS decimal(38, 18))", "0E-18"),
    ("try_cast(cast(id AS decimal(9, 8)) AS string)", "0.00000000"),
    ("bigint(make_timestamp_ntz(2024, 10, 6, 2, 30, id) - TIMESTAMP'2024-10-06 01:30:00')", "3600"),
])
def test_cases_that_the_generator_lacks(spark, expression, expected):
    with settings(spark, engines.settings(is_ansi=False)):
        assert spark.sql(f"SELECT string({expression}) FROM range(1)").first() == (expected,)


@pytest.mark.parametrize("expression, expected", [
    ("sequence(DATE'2024-03-01', DATE'2024-03-01', INTERVAL 0 DAY)", "[2024-03-01]"),
    ("make_date(5881581, 2, 2)", None),
    ("try_make_timestamp(294248, 2, 2, 2, 2, 1)", None),
    ("try_to_timestamp('+294248-01-01', 'yyyy-MM-dd')", None),
])
def test_times_that_only_spark_refuses_keep_their_results(spark, expression, expected):
    with settings(spark, engines.settings(is_ansi=False)):
        assert spark.sql(f"SELECT string({expression})").first() == (expected,)


def test_a_removed_setting_gives_its_upgrade_step(spark):
    with pytest.raises(PySparkException, match="has been removed: functions always give Spark's values; remove the setting"):
        spark.conf.set("spark.millrace.exactFunctions", "true")


def test_a_sum_of_intervals_overflows_without_ansi_mode(spark):
    with settings(spark, engines.settings(is_ansi=False)), pytest.raises(PySparkException, match="OVERFLOW"):
        spark.sql("SELECT string(sum(make_ym_interval(0, 2147483647))) FROM range(2)").collect()


def test_insert_writes_a_decimal_without_an_exponent(spark):
    with settings(spark, engines.settings(is_ansi=False)):
        spark.sql("CREATE TABLE amounts (amount string) USING parquet")
        spark.sql("INSERT INTO amounts VALUES (0.00000001)")
        assert spark.table("amounts").collect() == [("0.00000001",)]


def test_registered_functions_are_listed(spark):
    other = spark.newSession()
    other.udf.register("abs_twice", lambda number: 2 * abs(number))
    assert [function.name for function in other.catalog.listFunctions(pattern="abs*")] == ["abs", "abs_twice"]


def compare_with_spark(spark, is_ansi, directory, part):
    expected = engines.on_spark(generator.calls(SEED, part, PARTS), is_ansi, directory)
    valid = [call for call, outcome in expected.items() if outcome.kind == "value"]
    failing = [[call] for call, outcome in expected.items() if outcome.kind != "value"]
    found = evaluate(spark, is_ansi, engines.batches(valid) + failing)

    faults = [f"{call}\n  Millrace: {found[call].text[:200]}\n  Spark: {theirs.text[:200]}" for call, theirs in expected.items()
              if not differences.agree(found[call], theirs) and not differences.known_difference(call, found[call], theirs)]
    assert not faults, "\n".join(faults[:100])


@pytest.mark.slow
@pytest.mark.needs("pyspark")
@pytest.mark.timeout(1800)
@MODES
def test_calls_match_spark(spark, is_ansi, directory):
    compare_with_spark(spark, is_ansi, directory, part=int(is_ansi))


@pytest.mark.soak
@pytest.mark.needs("pyspark")
def test_more_calls_match_spark(spark, directory):
    for seed in soak.seeds(random.randrange(2 * PARTS)):
        compare_with_spark(spark, bool(seed % 2), directory, part=seed // 2 % PARTS)


def test_calls_that_only_spark_refuses_keep_their_results(spark):
    query = "SELECT '1.5' / 2, string(unbase64('YQ=')), unix_micros(timestamp_seconds(1.000000001))"
    assert tuple(spark.sql(query).first()) == (0.75, "a", 1_000_000)
