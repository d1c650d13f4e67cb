"""Upgrades, outside changes and `job resync` of a job that captures a PostgreSQL table."""
import pytest
from harness import soak
from harness.marks import slow


@pytest.mark.parametrize("scenario", ["repairs", slow("edits"), slow("seeded")])
def test_sinks_of_captured_tables_stay_exact(script, scenario):
    script("capture_resync.py", scenario, timeout=600 if scenario == "repairs" else 3000)


@pytest.mark.slow
def test_copy_of_a_table_larger_than_the_memory_limit_stays_exact(script):
    script("capture_resync.py", "large", timeout=900)


@pytest.mark.soak
def test_sinks_of_captured_tables_through_random_steps(script):
    for seed in soak.seeds(2):
        script("capture_resync.py", "seeded", "--seed", seed, "--steps", "10", timeout=900)
