"""Queries whose state, backlog or working data exceed the memory limit.

RECORDS   Replaces the size of the input. Up to 500000 records have 1.3 kB each and a limit of 512 MiB.
          More have 140 bytes and a limit of 1 GiB. 10000000 records need about 12 GB of disk.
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


@pytest.mark.slow
def test_large_queries_finish_within_the_memory_limit(millrace, cluster, directory, capfd):
    node = cluster(settings=["log.segment.delete.delay.ms=0"])
    command = [sys.executable, Path(__file__).with_name("scale_checks.py"), millrace, node.bootstrap,
               directory / "input"]
    # Each thread of NumPy's OpenBLAS reserves memory.
    variables = {"PYTHONPATH": str(ROOT / "Tests/EndToEnd"), "OPENBLAS_NUM_THREADS": "1"}
    with capfd.disabled():
        result = subprocess.run(command, env={**os.environ, **variables})
    assert result.returncode == 0
