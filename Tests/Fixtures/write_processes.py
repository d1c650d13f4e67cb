"""The part `processes`: a halted PySpark job, whose checkpoints two processes have written."""
from pathlib import Path

from broker import upgrade_processes
from broker.upgrade_cluster import SPARK_PYTHON

# Each run has one number for each key, so the output does not depend on the triggers.
KEYS = 24


def numbers(run):
    return list(range(run * KEYS, (run + 1) * KEYS))


def output(*runs):
    read = [number for run in runs for number in numbers(run)]
    sums = [f"sums {n % KEYS} {sum(other for other in read if other <= n and other % KEYS == n % KEYS)}" for n in read]
    distinct = {f"distinct {n % (KEYS * 5 // 2)}" for n in read}
    joined = [f"join {n} {n + KEYS}" for n in read if n + KEYS in read]
    return sorted([*sums, *distinct, *joined])


def write(writer):
    stopped, resumed = output(0, 1), output(0, 1, 2)
    for name in ("sums", "distinct", "join"):
        right, wrong = (sorted(line for line in lines if line.startswith(name)) for lines in (resumed, stopped + output(2)))
        assert right != wrong, f"the result of {name} does not depend on its state"

    for topic in ("spread-numbers", "spread-results"):
        writer.create_topic(topic, 2, {})
    keys = writer.root.parent / "keys.txt"
    keys.write_text(str(KEYS))

    writer.command("job", "submit", Path(__file__).with_name("spark_processes.py"), "--name", "spread", "--processes", "2",
                   "--python", SPARK_PYTHON, "--files", keys, "--conf", "spark.millrace.lanes=4")
    upgrade_processes.process(writer, numbers(0), output(0))

    writer.command("job", "scale", "spread", "2")
    upgrade_processes.process(writer, numbers(1), stopped)
    writer.expected["processes"] = {"stopped": stopped, "input": numbers(2), "resumed": resumed}
