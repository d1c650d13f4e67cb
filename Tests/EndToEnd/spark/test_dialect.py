"""Spark SQL statements give the names, types, rows and errors that dialect_cases.py has recorded on Apache Spark."""
import pytest
from spark.dialect_cases import CASES, outcome

pytestmark = pytest.mark.core


def recorded():
    """The statement and the lines of its result, by line number."""
    cases = {}
    for number, line in enumerate(CASES.read_text("utf-8").splitlines(), 1):
        if not line.startswith(" "):
            result = []
            cases[number] = line, result
        else:
            result.append(line.removeprefix("    "))
    return cases


RECORDED = recorded()


class Replay:
    """Runs a statement with the views and settings that the lines before it define, whichever tests have run."""

    def __init__(self, server):
        self.server, self.last = server, 0

    def outcome(self, line):
        if line <= self.last:
            for view in self.server.session().catalog.listTables("global_temp"):
                self.server.session().catalog.dropGlobalTempView(view.name)
            self.server.session().stop()
            self.last = 0

        spark = self.server.session()
        for number, (statement, _) in RECORDED.items():
            if self.last < number < line and statement.startswith(("CREATE ", "DROP ", "SET ", "RESET ")):
                outcome(spark, statement)

        self.last = line
        return outcome(spark, RECORDED[line][0])


@pytest.fixture(scope="module")
def spark_flags():
    return ["--conf=spark.sql.shuffle.partitions=1", "--conf=spark.sql.session.timeZone=UTC"]


@pytest.fixture(scope="module")
def replay(spark_server):
    return Replay(spark_server)


@pytest.mark.parametrize("line", list(RECORDED))
def test_statement_matches_spark(replay, line):
    statement, expected = RECORDED[line]
    assert replay.outcome(line) == expected, statement
