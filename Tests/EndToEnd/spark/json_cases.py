"""The suite of json_cases.txt. A case is an expression, and its result the value as a JSON string, or an error's condition."""
import json
import re

from harness.recorded import Suite
from py4j.protocol import Py4JJavaError
from pyspark.errors import PySparkException


def evaluate(spark, cases):
    try:
        row = spark.sql("SELECT " + ", ".join(f"CAST({case.source} AS STRING) AS c" for case in cases)).first()
    except (PySparkException, Py4JJavaError) as error:
        if len(cases) > 1:
            return [evaluate(spark, [case])[0] for case in cases]
        condition = re.search(r"\[([A-Z_.]{5,})]", str(error))
        return [[f"error {condition[1] if condition else error}"]]
    return [[json.dumps(value, ensure_ascii=False)] for value in row]


def run(spark, cases):
    """The expressions that are expected to succeed share a query."""
    valid = [case for case in cases if case.spark and not case.spark[0].startswith("error ")]
    results = dict(zip(valid, evaluate(spark, valid), strict=True)) if valid else {}
    return [results.get(case) or evaluate(spark, [case])[0] for case in cases]


CASES = Suite(__file__, run, settings={"spark.sql.session.timeZone": "Europe/Berlin"})
