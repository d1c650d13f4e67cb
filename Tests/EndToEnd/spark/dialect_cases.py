"""The suite of dialect_cases.txt. A case is a statement, and its result the columns and rows, or an error's condition."""
import re

from harness.recorded import Suite, each
from pyspark.errors import PySparkException

PARAMETERS = {"named": {"low": 1, "name": "Bob", "n": 2}, "positional": [2, "it's"]}


def is_ordered(statement):
    while re.search(r"\([^()]*\)", statement):
        statement = re.sub(r"\([^()]*\)", "", statement)
    return re.search(r"(ORDER|SORT|CLUSTER) BY|-- ordered", statement)


def outcome(spark, statement):
    try:
        frame = spark.sql(statement, PARAMETERS.get(statement.rpartition("-- ")[2]))
        rows = [repr(tuple(row)) for row in frame.collect()]
    except PySparkException as error:
        return ["error " + (error.getCondition() or str(error)).partition(".")[0]]
    header = " | ".join(f"{name!r} {kind}" for name, kind in frame.dtypes)
    return [header, " ".join(rows if is_ordered(statement) else sorted(rows)) or "no rows"] if header else []


CASES = Suite(__file__, each(outcome), settings={"spark.sql.shuffle.partitions": 1, "spark.sql.session.timeZone": "UTC"},
              is_setup=lambda case: case.source.startswith(("CREATE ", "DROP ", "SET ", "RESET ")))
