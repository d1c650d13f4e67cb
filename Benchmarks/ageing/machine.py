"""Time fixed work, to show whether the machine's own speed changes during a run."""
import os
import tempfile
import time

MACHINE = "Fixed work beside the jobs (ms)"


def fixed_work_milliseconds() -> dict[str, float]:
    started = time.thread_time()
    sorted(map(str, range(20_000)))
    computed = time.thread_time() - started

    with tempfile.TemporaryFile(buffering=0) as file:
        started = time.monotonic()
        file.write(bytes(4096))
        os.fdatasync(file.fileno())
        synced = time.monotonic() - started

    return {"machine: a sort": computed * 1000, "machine: a synced write": synced * 1000}
