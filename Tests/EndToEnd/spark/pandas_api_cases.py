"""pyspark.pandas. A case of pandas_api_cases.txt is an expression over the names in `run`.

This API requires pandas 2, so put that version on PYTHONPATH for recording.
"""
import tempfile

import numpy
import pandas
from harness.recorded import Suite
from pyspark.sql import functions as F
from pyspark.sql.internal import InternalFunction


def plain(value):
    """A form that does not depend on the version of pandas, or on the last digits."""
    if hasattr(value, "to_pandas"):
        value = value.to_pandas()
    if isinstance(value, (pandas.DataFrame, pandas.Series)):
        return plain([*value.axes, value.to_numpy()])
    if isinstance(value, (list, tuple, numpy.ndarray, pandas.Index)):
        return f"[{', '.join(map(plain, value))}]"
    if pandas.isna(value):
        return "null"
    return str(round(float(value), 9) + 0.0 if isinstance(value, float) else value)


def run(spark, cases):
    import pyspark.pandas as ps

    def with_index(kind, action):
        with ps.option_context("compute.default_index_type", kind):
            return action()

    local = pandas.DataFrame({"x": [1.5, -2.0, 4.0, 4.0, 0.25], "y": [None, 3.0, None, None, 9.0], "n": [3, 1, 4, 1, 5]},
                             index=pandas.date_range("2026-03-01", periods=5))
    sales = ps.DataFrame({"shop": [*"abab"], "item": [*"ppqp"], "count": [1, 2, 3, 4]}, index=[10, 20, 30, 40])

    with tempfile.TemporaryDirectory() as directory:
        names = {"spark": spark, "ps": ps, "F": F, "internal": InternalFunction, "with_index": with_index,
                 "local": local, "days": ps.from_pandas(local), "sales": sales, "directory": directory}
        return [[plain(eval(case.source, names))] for case in cases]


CASES = Suite(__file__, run, settings={"spark.sql.shuffle.partitions": 1, "spark.sql.session.timeZone": "UTC"})
