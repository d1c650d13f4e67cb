"""Queries whose state, backlog or working data exceed the memory limit.

RECORDS   The size of the input. Default: 10000000, which needs about 12 GB of disk.
QUERIES   Run only these, separated by commas: copy, aggregation, stream_join, deduplication, latest, sort, batch_join,
          killed_deduplication.
SETTINGS  spark.millrace.* settings, such as "memory=1m threads=1".
"""
import os
import subprocess
from pathlib import Path

import pytest
from harness import ROOT


@pytest.mark.slow
def test_large_queries_finish_within_one_gibibyte(millrace, cluster, directory, capfd):
    node = cluster(settings=["log.segment.delete.delay.ms=0"])
    command = [ROOT / ".venv/test/bin/python", Path(__file__).with_name("scale_checks.py"), millrace, node.bootstrap,
               directory / "input"]
    with capfd.disabled():
        result = subprocess.run(command, env={**os.environ, "PYTHONPATH": str(ROOT / "Tests/EndToEnd")})
    assert result.returncode == 0
