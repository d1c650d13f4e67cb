"""The programs of generated_programs.py give the results that were recorded on Apache Spark."""
import pytest
from harness.marks import core, slow
from harness.recorded import source_of
from spark.generated_programs import CASES

QUICK = 25


@pytest.fixture(scope="module")
def spark_flags():
    return [*CASES.flags, "--conf=spark.master=local[1]"]


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("case", [*map(core, CASES.cases[:QUICK]), *map(slow, CASES.cases[QUICK:])], ids=source_of)
def test_generated_program_matches_spark(spark, case):
    CASES.check(spark, [case])
