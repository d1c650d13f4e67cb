"""DataFrame operations give Spark's results and errors."""
from pathlib import Path

import pytest
from harness import ROOT


@pytest.mark.core
def test_dataframe_operations_match_spark(millrace, cluster, run):
    result = run(millrace, "spark", "submit", "-b", cluster().bootstrap, "--python", ROOT / ".venv/spark/bin/python",
                 Path(__file__).with_name("frame_checks.py"))
    assert result.stdout == "0 failures\n"


@pytest.mark.core
def test_dataframes_keep_their_meaning(millrace, cluster, run, directory):
    (directory / "work").mkdir()
    program = Path(__file__).with_name("binding_cases.py")
    result = run(millrace, "spark", "submit", "-b", cluster().bootstrap, "--python", ROOT / ".venv/spark/bin/python",
                 "--conf", "spark.sql.shuffle.partitions=1", "--conf", "spark.sql.ansi.enbaled=false", program,
                 cwd=directory / "work", env={"TZ": "UTC"})
    assert result.stdout.splitlines() == program.with_suffix(".txt").read_text().splitlines()
    assert [line.split()[2] for line in result.stderr.splitlines() if "is unknown" in line] == ["spark.sql.ansi.enbaled"]


@pytest.mark.parametrize("extent", ["--quick", pytest.param("--all", marks=pytest.mark.slow)])
def test_nullable_flags_match_spark(millrace, cluster, run, extent):
    result = run(millrace, "spark", "submit", "-b", cluster().bootstrap, "--python", ROOT / ".venv/spark/bin/python",
                 Path(__file__).with_name("nullability_checks.py"), extent, timeout=240)
    assert result.stdout == "0 differences\n"
