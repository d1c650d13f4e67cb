"""Recognizes that the Python program or its server has run out of memory."""
from __future__ import annotations

import contextlib
import mmap
import os
import resource

PROBE_BYTES = 16 << 20


def kernel_kills() -> int:
    """The number of processes that the kernel has killed for lack of memory, in this cgroup if that is known."""
    for path in ("/sys/fs/cgroup/memory.events", "/proc/vmstat"):
        with contextlib.suppress(OSError), open(path) as file:
            for line in file:
                if line.startswith("oom_kill "):
                    return int(line.split()[1])
    return 0


def is_exhausted() -> bool:
    try:
        mmap.mmap(-1, PROBE_BYTES, flags=mmap.MAP_PRIVATE).close()
    except (OSError, MemoryError):
        return True
    return False


def lowest_limit() -> tuple[int, str]:
    """The bytes that this process may use, and the origin of that limit."""
    limits = [
        (int(os.environ.get("MILLRACE_MEMORY_MAX_BYTES", "0")), "millrace.worker.memory.max.bytes"),
        (resource.getrlimit(resource.RLIMIT_DATA)[0], "ulimit -d"),
        (resource.getrlimit(resource.RLIMIT_AS)[0], "ulimit -v"),
        (os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE"), "the machine's memory"),
    ]
    return min(limit for limit in limits if limit[0] > 0)


def describe_limit() -> str:
    size, origin = lowest_limit()
    return f"{size >> 20} MiB ({origin})"


def explain(error: BaseException) -> str | None:
    """The limit and the fix, if the cause of an error is a lack of memory in this process."""
    is_thread_failure = isinstance(error, RuntimeError) and "can't start new thread" in str(error)
    if not isinstance(error, MemoryError) and not (is_thread_failure and is_exhausted()):
        return None
    return (f"out of memory in the Python program: the limit of {describe_limit()} is reached. collect() and toPandas() hold "
            "all rows in the program; aggregate first, use toLocalIterator() or DataFrame.write, or raise the limit")
