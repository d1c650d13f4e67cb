"""Python functions give Spark's results and errors. programs/pandas_state.py covers event-time timeouts and kills."""
from pathlib import Path

import pytest
from harness import ROOT

# The function's process imports this module too, and has no session.
HELPER = """
from pyspark import SparkContext
from pyspark.sql.functions import udf

negate = udf(lambda value: -value, "long")

def double(value):
    return 2 * value
"""


@pytest.mark.core
def test_python_functions_match_spark(millrace, cluster, directory, run):
    (directory / "udf_helper.py").write_text(HELPER)
    result = run(millrace, "spark", "submit", "-b", cluster().bootstrap, "--python", ROOT / ".venv/spark/bin/python",
                 "--py-files", "udf_helper.py", Path(__file__).with_name("udf_checks.py"), "usual", cwd=directory)
    assert result.stdout == "done\n"
    assert "printed by a udf" in result.stderr and "written by a udf" in result.stderr


@pytest.mark.slow
def test_divided_and_streamed_calls_report_failures(millrace, cluster, directory, run):
    result = run(millrace, "spark", "submit", "-b", cluster().bootstrap, "--python", ROOT / ".venv/spark/bin/python",
                 Path(__file__).with_name("udf_checks.py"), "restarts", cwd=directory)
    assert result.stdout == "done\n"
