"""Queries whose state, backlog or working data exceed the memory limit.

RECORDS   Replaces the size of the input. 10000000 records need about 12 GB of disk.
QUERIES   Run only these, separated by commas: copy, aggregation, stream_join, deduplication, latest, sort, batch_join,
          killed_deduplication.
SETTINGS  spark.millrace.* settings, such as "memory=1m threads=1".
"""
import os
import subprocess
import sys
from pathlib import Path

import pytest
from harness import ROOT
from harness.marks import large, slow


@pytest.mark.parametrize("records", [slow(1_000_000), large(10_000_000)])
def test_large_queries_finish_within_one_gibibyte(millrace, cluster, directory, capfd, records):
    node = cluster(settings=["log.segment.delete.delay.ms=0"])
    command = [sys.executable, Path(__file__).with_name("scale_checks.py"), millrace, node.bootstrap,
               directory / "input"]
    with capfd.disabled():
        result = subprocess.run(command, env={"RECORDS": str(records), **os.environ, "PYTHONPATH": str(ROOT / "Tests/EndToEnd")})
    assert result.returncode == 0
