"""A single node is killed or stopped while an idempotent producer sends, and restarts on the same directory."""
import sys
from pathlib import Path

import pytest
from harness import soak
from harness.marks import slow


@pytest.fixture
def interrupt(cluster, run):
    def interrupt(verb, times, shards, seeds):
        for seed in seeds:
            node = cluster(settings=[f"millrace.shards={shards}"])
            result = run(sys.executable, Path(__file__).with_name("kill_under_load.py"), "--millrace", node.program,
                         "--dir", node.folder, "--bootstrap", node.bootstrap, "--kills", times, "--seed", seed,
                         "--verb", verb, timeout=120 + 20 * times)
            assert ": ok" in result.stdout

    return interrupt


@pytest.mark.core
@pytest.mark.parametrize("verb, times, shards, seed", [
    ("kill", 2, 1, 1), ("kill", 1, 3, 4), ("stop", 1, 1, 3), slow("stop", 5, 1, 3)])
def test_no_acknowledged_record_is_lost(interrupt, verb, times, shards, seed):
    interrupt(verb, times, shards, [seed])


@pytest.mark.soak
@pytest.mark.parametrize("shards", [1, 3])
def test_fifty_kills(interrupt, shards):
    interrupt("kill", 50, shards, soak.seeds(100))
