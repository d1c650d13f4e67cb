"""Spark SQL statements give the names, types, rows and errors that were recorded on Apache Spark."""
import pytest
from spark.dialect_cases import CASES

pytestmark = pytest.mark.core


class Replay:
    """Runs a statement with the views and settings that the lines before it define, whichever tests have run."""

    def __init__(self, server):
        self.server, self.last = server, 0

    def check(self, case):
        if case.line <= self.last:
            for view in self.server.session().catalog.listTables("global_temp"):
                self.server.session().catalog.dropGlobalTempView(view.name)
            self.server.session().stop()
            self.last = 0

        spark = self.server.session()
        CASES.run(spark, [other for other in CASES.cases if self.last < other.line < case.line and CASES.is_setup(other)])

        self.last = case.line
        CASES.check(spark, [case])


@pytest.fixture(scope="module")
def spark_flags():
    return CASES.flags


@pytest.fixture(scope="module")
def replay(spark_server):
    return Replay(spark_server)


@pytest.mark.parametrize("case", CASES.cases, ids=lambda case: case.line)
def test_statement_matches_spark(replay, case):
    replay.check(case)
