"""Operators, casts and functions give the results that were recorded on Apache Spark."""
import pytest
from harness.spark_session import settings
from pyspark.errors import PySparkException
from spark import function_cases, json_cases

GROUP = 50


def in_groups(suite):
    groups = [suite.cases[start:start + GROUP] for start in range(0, len(suite.cases), GROUP)]
    return pytest.mark.parametrize("cases", groups, ids=lambda cases: f"lines-{cases[0].line}-{cases[-1].line}")


@pytest.fixture(scope="module")
def spark_flags():
    return function_cases.CASES.flags


@pytest.mark.core
@in_groups(function_cases.CASES)
def test_expressions_match_spark(spark, cases):
    function_cases.CASES.check(spark, cases)


@in_groups(json_cases.CASES)
def test_json_and_csv_functions_match_spark(spark, cases):
    with settings(spark, json_cases.CASES.settings):
        json_cases.CASES.check(spark, cases)


def test_an_unknown_json_option_is_named(spark):
    with pytest.raises(PySparkException, match="'nosuch'"):
        spark.sql("SELECT from_json('{}', 'a INT', map('noSuch', 'x'))").collect()
