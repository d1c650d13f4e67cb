"""Find and measure the Spark Connect server of a `millrace spark submit`."""
import contextlib
from pathlib import Path


def server_of(program):
    """The server's process id; None before it has started."""
    for children in Path(f"/proc/{program}/task").glob("*/children"):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            for child in children.read_text().split():
                if Path(f"/proc/{child}/comm").read_text() == "millrace-sql\n":
                    return int(child)
    return None


def memory_of(pid):
    """A process's peak resident MiB, and the MiB that now count towards RLIMIT_DATA; zeros if it does not exist."""
    try:
        status = dict(line.split(":", 1) for line in Path(f"/proc/{pid}/status").read_text().splitlines())
    except (FileNotFoundError, ProcessLookupError):
        status = {}
    return [int(status.get(name, "0").split()[0]) / 1024 for name in ("VmHWM", "VmData")]
