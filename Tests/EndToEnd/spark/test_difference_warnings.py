"""A result that differs from Spark's causes a warning, and a similar call with Spark's result causes none."""
import pytest
from harness.spark_session import serving

PREFIX = "a result can differ from Spark's: "
LONG = "9" * 38

SAME = [
    f"-{LONG}",
    "abs(cast(id + 1e19 AS decimal(38, 18)))",
    "regexp_replace('aé', 'x*', '-')",
    "regexp_replace('😀a', 'a', '-')",
    "split('😀a', '')",
    "map(1, 'a')[id]",
    "try_divide(3D, '1.5')",
    "next_day(DATE'0001-01-01', 'MO')",
    "regr_avgx(1.5, id) OVER ()",
]

# A server prints each warning once, so the forms of one difference are in separate lists.
OF_COLUMNS = [
    (f"abs(id - {LONG})", LONG, "abs, negation"),
    ("regexp_replace('😀', 'x*', string(id))", "0😀0", "a pattern matched"),
    ("map(1, 'a')[id + 4294967297]", None, "an index beyond"),
    ("try_divide(id + 3, '1.5')", "2.0", "try_divide"),
    ("regr_avgx(id, id + 1.5)", "1.5", "regr_avgx"),
    ("dayofweek(next_day(date_from_unix_date(int(id - 2147483648)), 'MO'))", "2", "next_day"),
]
OF_CONSTANTS = [
    (f"abs({LONG})", LONG, "abs, negation"),
    ("map(1, 'a')[4294967297]", None, "an index beyond"),
    ("regr_avgy(id + 1.5, 1) OVER ()", "1.5", "regr_avgx"),
]


@pytest.mark.parametrize("cases", [OF_COLUMNS, OF_CONSTANTS], ids=["columns", "constants"])
def test_only_a_different_result_warns(millrace, shared_node, directory, cases):
    with serving(millrace, directory, "-b", shared_node.bootstrap) as server:
        spark = server.session()
        spark.sql(f"SELECT {', '.join(SAME)} FROM range(1)").collect()
        assert PREFIX not in server.output()

        for expression, expected, warning in cases:
            assert spark.sql(f"SELECT string({expression}) FROM range(1)").collect() == [(expected,)]
            assert PREFIX + warning in server.output()
