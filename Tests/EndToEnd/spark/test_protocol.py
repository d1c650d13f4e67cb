"""The names and numbers of Spark Connect's fields, against the descriptors of the real client."""
from pathlib import Path

import pytest
from harness import ROOT


@pytest.mark.core
def test_declarations_match_the_client(run):
    checked = run(ROOT / ".venv/spark/bin/python", Path(__file__).with_name("proto_declarations.py")).stdout.split()
    assert {"Proto.Relation", "Proto.Expression.Cast.EvalMode", "Proto.ExecutePlanResponse", "Google.Status",
            "GraphProto.GraphFramesAPI"} <= set(checked)
