"""The suite of table_cases.txt, whose steps run in order, in an empty working directory.

A step is a SQL statement, or Python after `>>> `. Its result is a schema and rows, a value, or an error's class and condition.
"""
import os
import re
import shutil

from harness.recorded import Suite, each
from pyspark.errors import PySparkException
from pyspark.sql import functions


def result(spark, step):
    names = {"spark": spark, "catalog": spark.catalog, "F": functions, "os": os, "HERE": os.getcwd(), "sql": spark.sql,
             "rows": spark.createDataFrame, "shutil": shutil}
    try:
        value = eval(step[4:], names) if step.startswith(">>> ") else spark.sql(step.replace("$HERE", os.getcwd()))
        if hasattr(value, "schema"):
            lines = [repr(tuple(row)) for row in value.collect()]
            lines = [value.schema.simpleString(), *(lines if "DESC" in step else sorted(lines))] if value.columns else []
        else:
            lines = [] if value is None else [repr(item) for item in value] if isinstance(value, list) else [repr(value)]
    except PySparkException as error:
        lines = [" ".join([type(error).__name__, *re.findall(r"^\s*\[([A-Z_]+)", str(error))])]
        print(f"{step}\n    {str(error)[:400]}")
    return [line.replace(os.getcwd(), "$HERE") for line in lines]


CASES = Suite(__file__, each(result), settings={"spark.sql.session.timeZone": "UTC", "spark.sql.shuffle.partitions": 1},
              is_setup=lambda case: True)
