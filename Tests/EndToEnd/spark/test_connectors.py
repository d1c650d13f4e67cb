"""The PySpark sources kinesis and postgres-cdc through kills, and the reference of all options."""
import subprocess

import pytest
from harness import ROOT


@pytest.mark.slow
@pytest.mark.parametrize("flags", [pytest.param([], id="submit"), pytest.param(["--job"], id="job")])
def test_kinesis_and_captured_changes_arrive_once_through_kills(script, flags):
    script("source_kills.py", *flags, timeout=900)


@pytest.mark.core
def test_option_reference_is_current(millrace):
    """`make docs` generates the page. Tests/Tidy/test_reference.py checks the part that follows."""
    page = subprocess.run([f"{millrace}-sql", "option-reference"], capture_output=True, text=True, check=True).stdout
    assert (ROOT / "docs/reference/connector-options.md").read_text().startswith(f"{page}\n## Formats in SQL\n")
