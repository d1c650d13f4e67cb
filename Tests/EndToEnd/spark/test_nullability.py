"""Columns have the nullable flags that were recorded on Apache Spark."""
from pathlib import Path

import pytest
from harness import ROOT


@pytest.mark.parametrize("extent", ["--quick", pytest.param("--all", marks=pytest.mark.slow)])
def test_nullable_flags_match_spark(millrace, cluster, run, extent):
    result = run(millrace, "spark", "submit", "-b", cluster().bootstrap, "--python", ROOT / ".venv/spark/bin/python",
                 Path(__file__).with_name("nullability_checks.py"), extent, timeout=240)
    assert result.stdout == "0 differences\n"
