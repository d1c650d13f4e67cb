"""Continue the checkpoints that are in directories, which Tests/Fixtures/write_local.py writes with these functions."""
import importlib
import os
import sys

from harness import ROOT
from spark import test_takeover_state

from broker import upgrade_programs
from broker.upgrade_cluster import TEST_PYTHON, same_rows

VARIABLES = {"TZ": "UTC", "PYTHONPATH": str(ROOT / "Tests/EndToEnd")}


def takeover_host():
    sys.path.append(str(ROOT / "Tests/EndToEnd/spark"))
    return importlib.import_module("takeover_host")


def submit(cluster, *words):
    """The command names no cluster."""
    return upgrade_programs.execute([cluster.program, "spark", "submit", "--python", TEST_PYTHON, *map(str, words)],
                                    os.environ | VARIABLES)


def run_embedded(cluster, run, expected):
    result = submit(cluster, "spark_embedded.py", run)
    same_rows(f"the output of run {run}", upgrade_programs.rows_of(result.stdout), expected)


def run_taken_over(cluster, names, number):
    """Run one round, compare its output with that of Spark alone, and return its messages."""
    runs = [(name, number) for name in names]
    result = submit(cluster, takeover_host().__file__, *range(number + 1), *names)
    assert not test_takeover_state.check(result.stdout, runs)
    return result.stderr


def check(cluster):
    """Only the programs can read their state, and they change it."""


def resume(cluster):
    expected = cluster.expected["local"]
    for run, rows in enumerate(expected["embedded"], 1):
        run_embedded(cluster, run, rows)

    # The first start has no new input.
    names = expected["taken over"]
    idle = submit(cluster, takeover_host().__file__, 1, *names)
    for messages in (idle.stderr, run_taken_over(cluster, names, 2)):
        assert messages.count("continues with batch") == len(names) and "has taken over" not in messages, messages
