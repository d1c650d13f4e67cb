"""Seeded loops for `make soak`."""
import os
import random
import time


def seconds():
    """How long one soak test may run. Without `make soak`, it runs one round."""
    return int(os.environ.get("SOAK_SECONDS", "1"))


def seeds(first):
    """Yield one seed, then further ones while another round fits into the test's time."""
    start, seed = time.monotonic(), first
    while True:
        print(f"soak: seed {seed}", flush=True)
        yield seed
        seed += 1
        elapsed = time.monotonic() - start
        if elapsed + elapsed / (seed - first) > seconds():
            return


def shuffled(steps, seed):
    return random.Random(seed).sample(steps, len(steps))
