"""Evaluates the expressions of test_functions.py, and records their results on Spark 4.3, with ANSI mode on and off.

A line of function_cases.tsv has an expression, its result in ANSI mode and, if that differs, its result in the legacy mode.
A result is a type and a value, or the condition of an error. An aggregate is followed by its FROM clause.
To record the results, run this file with the full pyspark package.
"""
from pathlib import Path

from pyspark.errors import PySparkException
from pyspark.sql import SparkSession

CASES = Path(__file__).with_name("function_cases.tsv")
TIME_ZONE = "America/Los_Angeles"
FROM = " FROM VALUES "


def evaluate(spark, cases):
    """The results of cases that have the same FROM clause."""
    expressions = [case.partition(FROM)[0] for case in cases]
    columns = ", ".join(f"typeof({text}) t{index}, string({text}) v{index}" for index, text in enumerate(expressions))
    try:
        rows = spark.sql(f"SELECT {columns}{FROM}{cases[0].partition(FROM)[2] or '(0)'}").collect()
    except PySparkException as error:
        if len(cases) > 1:
            return [evaluate(spark, [case])[0] for case in cases]
        return ["error " + (error.getCondition() or "").partition(".")[0]]
    return [f"{rows[0][2 * index]} " + " ".join(repr(row[2 * index + 1]) for row in rows) for index in range(len(cases))]


def record():
    spark = SparkSession.builder.master("local[1]").config("spark.sql.shuffle.partitions", 1).getOrCreate()
    spark.conf.set("spark.sql.session.timeZone", TIME_ZONE)
    lines = [[line.split("\t")[0]] for line in CASES.read_text().splitlines()]
    for is_ansi in (True, False):
        spark.conf.set("spark.sql.ansi.enabled", is_ansi)
        for line in lines:
            line += [result for result in evaluate(spark, line[:1]) if result not in line[1:]]
    CASES.write_text("".join("\t".join(line) + "\n" for line in lines))


if __name__ == "__main__":
    record()
