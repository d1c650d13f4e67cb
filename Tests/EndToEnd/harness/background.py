"""Work that continues beside a test's main thread."""
import contextlib
import threading
from concurrent.futures import ThreadPoolExecutor


@contextlib.contextmanager
def repeating(action, interval):
    """Call `action()` with pauses of `interval` seconds until the block ends. If it raises an error, the block does too."""
    stop = threading.Event()

    def repeat():
        while not stop.wait(interval):
            action()

    with ThreadPoolExecutor(1) as pool:
        task = pool.submit(repeat)
        try:
            yield
        finally:
            stop.set()
    task.result()
