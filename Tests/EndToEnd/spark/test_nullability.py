"""Columns have the nullable flags that were recorded on Apache Spark."""
import pytest
from harness.marks import slow
from spark.nullability_cases import CASES, INPUTS, run


@pytest.mark.parametrize("inputs", [1, slow(len(INPUTS))])
def test_nullable_flags_match_spark(spark, inputs):
    CASES.compare(CASES.cases, run(spark, CASES.cases, INPUTS[:inputs]))
