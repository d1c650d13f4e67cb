"""The part `local`: checkpoints in embedded logs, and checkpoints that the release has taken over from Spark."""
import shutil
from pathlib import Path

from broker import upgrade_local
from broker.upgrade_cluster import FILES
from spark.test_takeover_state import recorded

TOKYO_HOURS = 9
# Spark has run their first round.
TAKEN_OVER = ["sums", "sessions", "outer_join", "deduplicate", "pandas_state"]


def output(run):
    """What spark_embedded.py prints in one of an uninterrupted series of runs."""
    numbers, new = range(4 * run + 4), range(4 * run, 4 * run + 4)
    hours = [[n, f"{n + TOKYO_HOURS:02}"] for n in numbers]
    return {
        "sums": [[rest, sum(numbers[rest::3])] for rest in range(3)],
        "distinct": [[n // 6] for n in new if n % 6 == 0],
        "join": [[n % 4, n] for n in new if n % 4 in (1, 2)],
        "types": [['{"r":"{}"}', len(numbers)]],
        "sink": hours,
        "function": hours,
    }


def write(writer):
    shutil.copy(Path(__file__).with_name("spark_embedded.py"), FILES)
    upgrade_local.run_embedded(writer, 0, output(0))

    upgrade_local.takeover_host().restore(FILES)
    assert all(recorded(name, 2) != ([], []) for name in TAKEN_OVER)
    messages = upgrade_local.run_taken_over(writer, TAKEN_OVER, 1)
    assert messages.count("has taken over from Spark") == len(TAKEN_OVER), messages

    for checkpoint in (FILES / "checkpoints").iterdir():
        if checkpoint.name not in TAKEN_OVER:
            shutil.rmtree(checkpoint)
    writer.expected["local"] = {"embedded": [output(1), output(2)], "taken over": TAKEN_OVER}
