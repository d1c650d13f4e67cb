"""DataFrames keep their meaning: the cases of binding_cases.py give the results that were recorded on Apache Spark."""
import pytest
from harness.recorded import source_of
from spark.binding_cases import CASES, PROGRAMS

pytestmark = [pytest.mark.core, pytest.mark.filterwarnings("ignore")]


@pytest.fixture(scope="module")
def spark_flags():
    return [*CASES.flags, "--conf=spark.sql.ansi.enbaled=false"]


@pytest.mark.parametrize("case", CASES.cases, ids=source_of)
def test_result_matches_spark(spark, case):
    assert set(map(source_of, CASES.cases)) == set(PROGRAMS)
    CASES.check(spark, [case])


def test_only_a_misspelled_setting_is_reported(spark, spark_server):
    spark.conf.set("app.setting", "1")
    unknown = [line.split()[2] for line in spark_server.output().splitlines() if "is unknown" in line]
    assert unknown == ["spark.sql.ansi.enbaled"]
