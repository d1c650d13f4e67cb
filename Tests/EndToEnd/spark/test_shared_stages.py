"""The shuffles of RDDs and the fits of models in several processes, against one process."""
import collections
import contextlib
import json
import os
import signal
import subprocess
from pathlib import Path

import pytest
from harness.bare_job import BareJob

PROGRAM = Path(__file__).with_name("shared_program.py")


@pytest.fixture
def start(millrace, cluster, directory):
    """Returns a function that starts a job. Its `ask` runs a part, and `received` has the bytes that each worker has got."""
    node = cluster()

    def start(processes):
        def tap(worker, data):
            job.received[worker] += len(data)
            if job.victim and job.received[worker] > 200_000:
                os.killpg(job.victim.pid, signal.SIGKILL)
                job.victim = None
            return data

        def ask(part):
            job.received.clear()
            print(part, file=driver.stdin, flush=True)
            return json.loads(driver.stdout.readline() or pytest.fail(job.log()))

        job = stack.enter_context(BareJob(millrace, node.bootstrap, directory, PROGRAM, processes,
                                          ["--conf", "spark.millrace.splitBytes=16k"], name=f"app{processes}", tap=tap))
        job.received, job.victim, job.ask = collections.Counter(), None, ask
        driver = stack.enter_context(job.start_driver(stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        return job

    with contextlib.ExitStack() as stack:
        yield start


def test_shuffled_blocks_bypass_the_driver_and_are_restored_after_a_kill(start):
    alone, job = start(1), start(3)
    sums = alone.ask("shuffle")
    assert (dict(sums[0]), sums[1]) == ({key: sum(range(key, 60_000, 1009)) for key in range(1009)}, 60_000)

    assert job.ask("shuffle") == sums
    # Each process reads a third of the 6 MB, and has written a third of that itself.
    assert max(job.received.values()) < 1.3 * min(job.received.values()) < 2_200_000, job.received
    assert job.ask("workers") == ["w0", "w1", "w2"]
    assert job.ask("derive") == alone.ask("derive")
    assert "runs again" not in job.log()

    os.killpg(job.executors[0].pid, signal.SIGKILL)
    assert job.ask("shuffle") == sums
    assert job.ask("derive") == alone.ask("derive")
    assert "its stage runs again" in job.log() and job.ask("workers") == ["w0", "w2"]


def test_models_do_not_depend_on_the_processes(start):
    alone, job = start(1), start(4)
    expected = {name: pytest.approx(numbers, rel=1e-6) for name, numbers in alone.ask("models").items()}

    assert job.ask("models") == expected
    assert min(job.received[f"w{number}"] for number in (1, 2, 3)) > 10 * 50_000, job.received
    assert job.ask("errors") == alone.ask("errors") != []

    job.victim = job.executors[1]
    assert job.ask("models") == expected
    assert job.victim is None and "was lost" in job.log()
