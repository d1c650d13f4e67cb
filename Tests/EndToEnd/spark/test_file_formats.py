"""The reads and writes of file_cases.py give the results that were recorded on Apache Spark."""
import pytest
from harness.recorded import source_of
from spark.file_cases import CASES, PROGRAMS

ADVICE = {"line_breaks_without_multiLine": "set the option multiLine", "doubled_quotes": "set the option escape"}


@pytest.fixture(scope="module")
def spark_flags():
    return CASES.flags


@pytest.mark.core
@pytest.mark.parametrize("case", CASES.cases, ids=source_of)
def test_reads_and_writes_match_spark(spark, spark_server, case):
    assert set(map(source_of, CASES.cases)) == set(PROGRAMS)
    CASES.check(spark, [case])

    if case.source in ADVICE:
        assert ADVICE[case.source] in spark_server.output()
