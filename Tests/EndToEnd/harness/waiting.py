"""Polling with a deadline."""
import time


def wait_until(what, condition, timeout=60, *, interval=0.05, step=None, details=None):
    """Return the first true result of `condition()`.

    Between attempts, call `step()` or sleep for `interval` seconds. After `timeout` seconds, raise an AssertionError that
    names `what` and includes `details()`.
    """
    deadline = time.monotonic() + timeout
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise AssertionError(f"timed out after {timeout} s waiting for: {what}" + (f"\n{details()}" if details else ""))
        if step:
            step()
        else:
            time.sleep(interval)
    return result


def wait_for_value(what, read, accept, timeout=60, *, interval=0.05, details=None):
    """Return the first result of `read()` that `accept` holds for. A timeout reports the last result."""
    last = []

    def attempt():
        last[:] = [read()]
        return accept(last[0])

    wait_until(what, attempt, timeout, interval=interval, details=lambda: f"found {last[0]}\n{details() if details else ''}")
    return last[0]
