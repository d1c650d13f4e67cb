"""CHAR columns, nested window functions, the names and metadata of columns, and columns of views.

A case of column_cases.txt is a SQL statement, or a Python expression over the names in `run`.
"""
from harness.recorded import Suite
from pyspark.errors import PySparkException
from pyspark.sql import DataFrame, Window
from pyspark.sql import functions as F


def result_of(source, names):
    try:
        result = names["spark"].sql(source) if source[:2].isupper() else eval(source, names)
        return [str(sorted(map(tuple, result.collect()), key=repr) if isinstance(result, DataFrame) else result)]
    except PySparkException as error:
        return [f"error {error.getCondition()}"]


def run(spark, cases):
    visits = spark.sql("SELECT *, named_struct('price', t / 4, 'inner', struct(t)) o "
                       "FROM VALUES ('a', 0), ('a', 30), ('a', 100), ('a', 110), ('b', 7) AS v(k, t)")
    visits.createOrReplaceTempView("visits")

    names = {"spark": spark, "F": F, "visits": visits, "w": Window.partitionBy("k").orderBy("t")}
    return [result_of(case.source, names) for case in cases]


CASES = Suite(__file__, run, settings={"spark.sql.shuffle.partitions": 1},
              is_setup=lambda case: case.source.startswith(("CREATE", "INSERT", "ALTER", "DROP")))
