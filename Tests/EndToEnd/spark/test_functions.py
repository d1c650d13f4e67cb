"""Operators, casts and functions give the results that function_cases.py has recorded on Apache Spark."""
import pytest
from spark.function_cases import CASES, FROM, TIME_ZONE, evaluate

LINES = [line.split("\t") for line in CASES.read_text().splitlines()]
# The expressions of a test share as few queries as possible.
GROUP = 50


@pytest.mark.core
@pytest.mark.parametrize("start", range(0, len(LINES), GROUP), ids=lambda start: f"lines-{start + 1}-{start + GROUP}")
@pytest.mark.parametrize("is_ansi", [True, False], ids=["ansi", "legacy"])
def test_expressions_match_spark(spark, is_ansi, start):
    spark.conf.set("spark.sql.session.timeZone", TIME_ZONE)
    spark.conf.set("spark.sql.ansi.enabled", is_ansi)

    expected, queries = {}, {}
    for expression, *results in LINES[start:start + GROUP]:
        result = results[0 if is_ansi else -1]
        is_error = result.startswith("error")
        if is_error and not is_ansi and len(results) == 1:
            continue
        expected[expression] = result
        queries.setdefault(expression if is_error else expression.partition(FROM)[2], []).append(expression)

    found = {}
    for expressions in queries.values():
        found.update(zip(expressions, evaluate(spark, expressions), strict=True))
    assert found == expected
