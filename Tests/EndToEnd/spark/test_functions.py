"""Operators, casts and functions give Spark's results."""
from pathlib import Path

import pytest
from harness import ROOT


@pytest.mark.core
def test_expressions_match_spark(millrace, cluster, run):
    result = run(millrace, "spark", "submit", "-b", cluster().bootstrap, "--python", ROOT / ".venv/spark/bin/python",
                 Path(__file__).with_name("function_checks.py"))
    assert result.stdout == "0 differences\n"
