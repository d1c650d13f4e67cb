"""The programs of generated_programs.py give the results that it has recorded on Apache Spark."""
from pathlib import Path

import pytest
from harness.marks import core, slow
from spark.generated_programs import outcome

HERE = Path(__file__).parent
RECORDED = (HERE / "generated_programs.txt").read_text().splitlines()
QUICK = 25


@pytest.fixture(scope="module")
def spark_flags():
    return ["--conf=spark.sql.shuffle.partitions=1", "--conf=spark.master=local[1]"]


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("seed", [*map(core, range(QUICK)), *map(slow, range(QUICK, len(RECORDED)))])
def test_generated_program_matches_spark(spark, seed):
    source, results, digest = outcome(spark, seed)
    assert RECORDED[seed] in (f"{seed} {digest}", f"{seed} crash"), f"{source}\n{results}"
