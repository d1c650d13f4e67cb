"""The programs of generated_programs.py give the results that it has recorded on Apache Spark."""
from pathlib import Path

import pytest
from harness import ROOT

HERE = Path(__file__).parent
RECORDED = (HERE / "generated_programs.txt").read_text().splitlines()
QUICK = 25


@pytest.mark.core
@pytest.mark.parametrize("seeds", [pytest.param(range(QUICK), id="first"),
                                   pytest.param(range(QUICK, len(RECORDED)), id="remaining", marks=pytest.mark.slow)])
def test_generated_programs_match_spark(millrace, cluster, run, directory, seeds):
    result = run(millrace, "spark", "submit", "-b", cluster().bootstrap, "--python", ROOT / ".venv/spark/bin/python",
                 HERE / "generated_programs.py", str(seeds.start), str(len(seeds)), cwd=directory, timeout=900)
    found = result.stdout.splitlines()
    differing = [seed for seed, line in zip(seeds, found, strict=True) if RECORDED[seed] not in (line, f"{seed} crash")]
    assert not differing, f"to see a program and its results, run generated_programs.py {differing[0]} 1 --show"
