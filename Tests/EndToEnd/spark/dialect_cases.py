"""Run the statements of dialect_cases.txt, and print each with its columns and rows or its error condition.

The file is this program's output on Apache Spark. To add a statement, append it and run this with Java and the full
`pyspark` package:

    TZ=UTC python dialect_cases.py > new.txt && mv new.txt dialect_cases.txt
"""
import logging
import re
from pathlib import Path

from pyspark.errors import PySparkException
from pyspark.sql import SparkSession

CASES = Path(__file__).with_suffix(".txt")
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


def main():
    logging.disable()
    spark = (SparkSession.builder.master("local[1]").config("spark.ui.enabled", "false")
             .config("spark.driver.bindAddress", "127.0.0.1").config("spark.sql.shuffle.partitions", "1")
             .config("spark.sql.session.timeZone", "UTC").getOrCreate())
    for line in CASES.read_text("utf-8").splitlines():
        if not line.startswith(" "):
            print(line, *outcome(spark, line), sep="\n    ")


if __name__ == "__main__":
    main()
