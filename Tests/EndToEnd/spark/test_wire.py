"""The gRPC guards, Arrow data and the fields of parsed JSON, through the real client."""
from pathlib import Path

from harness import ROOT


def test_guards_arrow_and_json(millrace, cluster, run):
    result = run(millrace, "spark", "submit", "-b", cluster().bootstrap, "--python", ROOT / ".venv/spark/bin/python",
                 Path(__file__).with_name("wire_checks.py"), env={"TZ": "UTC"})
    assert result.stdout.split() == ["guards", "arrow", "parsed_fields"]
