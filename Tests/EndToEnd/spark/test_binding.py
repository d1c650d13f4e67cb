"""DataFrames keep their meaning: the cases of binding_cases.py give the results that were recorded on Apache Spark."""
from pathlib import Path

import pytest
from spark.binding_cases import CASES, result_of

RECORDED = dict(line.split(": ", 1) for line in Path(__file__).with_name("binding_cases.txt").read_text().splitlines())

pytestmark = [pytest.mark.core, pytest.mark.filterwarnings("ignore")]


@pytest.fixture(scope="module")
def spark_flags():
    return ["--conf=spark.sql.shuffle.partitions=1", "--conf=spark.sql.ansi.enbaled=false",
            "--conf=spark.sql.session.timeZone=UTC"]


@pytest.mark.parametrize("name", list(CASES | RECORDED))
def test_result_matches_spark(spark, name):
    assert result_of(spark, name) == RECORDED[name]


def test_only_a_misspelled_setting_is_reported(spark, spark_server):
    spark.conf.set("app.setting", "1")
    unknown = [line.split()[2] for line in spark_server.output().splitlines() if "is unknown" in line]
    assert unknown == ["spark.sql.ansi.enbaled"]
