"""The suite of function_cases.txt. A case is an expression; an aggregate is followed by its FROM clause.

A result is a type and a value, or the condition of an error. If it differs without ANSI mode, a line `legacy RESULT` follows.
"""
from harness.recorded import Suite
from pyspark.errors import PySparkException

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


def evaluate_in_mode(spark, cases, is_ansi):
    """The result by case. The expressions that are expected to succeed share as few queries as possible."""
    spark.conf.set("spark.sql.ansi.enabled", is_ansi)
    queries = {}
    for case in cases:
        is_alone = not case.spark or case.spark[0 if is_ansi else -1].removeprefix("legacy ").startswith("error")
        queries.setdefault(case if is_alone else case.source.partition(FROM)[2], []).append(case)

    return {case: result for group in queries.values()
            for case, result in zip(group, evaluate(spark, [case.source for case in group]), strict=True)}


def always_fails(case):
    return case.millrace is None and len(case.spark) == 1 and case.spark[0].startswith("error")


def run(spark, cases):
    legacy = evaluate_in_mode(spark, [case for case in cases if not always_fails(case)], False)
    ansi = evaluate_in_mode(spark, cases, True)
    return [in_both_modes(ansi[case], legacy.get(case, ansi[case])) for case in cases]


def in_both_modes(ansi, legacy):
    return [ansi] if legacy == ansi else [ansi, f"legacy {legacy}"]


CASES = Suite(__file__, run, settings={"spark.sql.session.timeZone": "America/Los_Angeles"})
