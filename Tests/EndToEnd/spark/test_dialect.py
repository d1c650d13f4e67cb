"""Spark SQL statements give the names, types, rows and errors that were recorded on Apache Spark."""
from pathlib import Path

import pytest
from harness import ROOT

HERE = Path(__file__).parent


@pytest.mark.core
def test_sql_statements_match_spark(millrace, cluster, run):
    result = run(millrace, "spark", "submit", "-b", cluster().bootstrap, "--python", ROOT / ".venv/spark/bin/python",
                 HERE / "dialect_checks.py", env={"TZ": "UTC", "PYTHONUTF8": "1"})
    assert result.stdout.splitlines() == (HERE / "dialect_cases.txt").read_text("utf-8").splitlines()
