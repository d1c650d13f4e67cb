"""Times the current request without its waits for a processor, so that a busy host does not make requests smaller."""
import math
import time

# A request returns its first results after this time.
PAUSE_SECONDS = 0.05


def waited_seconds() -> float:
    """How long this process has been ready to run without running. Some sandboxes do not tell."""
    try:
        with open("/proc/self/schedstat", "rb", buffering=0) as statistics:
            return int(statistics.read(128).split()[1]) / 1e9
    except OSError:
        return 0.0


class Stopwatch:
    """Its time is the CPU time of a function that computes, and includes the waits of one that sleeps or calls a server."""

    start = earlier_waits = 0.0
    deadline = math.inf

    def restart(self) -> None:
        self.earlier_waits, self.start = waited_seconds(), time.monotonic()
        self.deadline = self.start + PAUSE_SECONDS

    def seconds(self) -> float:
        return max(time.monotonic() - self.start - (waited_seconds() - self.earlier_waits), 0.0)

    def must_pause(self) -> bool:
        if time.monotonic() < self.deadline:
            return False
        rest = PAUSE_SECONDS - self.seconds()
        self.deadline = time.monotonic() + rest
        return rest <= 0
