"""The part `dstreams`: the checkpoints of spark_dstreams.py, and its expected output."""
import collections
import math
from pathlib import Path
from statistics import fmean

from broker import upgrade_programs

REPEATED_BATCH = 7


def sums(numbers):
    return [[key, sum(n for n in numbers if n % 3 == key)] for key in range(3)]


def weight(numbers, predict):
    """One step of gradient descent for each batch."""
    value = 0
    for start in numbers[::4]:
        value -= 0.1 * fmean((predict(value * n / 16) - (n % 4 > 0)) * n / 16 for n in range(start, start + 4))
    return value


def states(numbers):
    return {
        "sums": sums(numbers),
        "objects": [[key, key in numbers] for key in range(3)],
        "large": [sum(3000 + key for key in range(20 in numbers, 100)) if 0 in numbers else 0],
        "kmeans": [1000 * odd + fmean([0, *numbers[odd::2]]) for odd in (0, 1)],
        "linear": [weight(numbers, lambda margin: margin)],
        "logistic": [weight(numbers, lambda margin: 1 / (1 + math.exp(-margin)))],
    }


def windows(numbers):
    return {
        "window": numbers[-12:],
        "sliding": numbers[-16:] if len(numbers) % 8 == 0 else [],
        "reduced": sums(numbers[-8:]),
        "incremental": sums(numbers[-20:]),
    }


def output(batches, first=0):
    """The output of the batches, if the state starts with the batch `first`."""
    rows = collections.defaultdict(list)
    for batch in batches:
        numbers = range(4 * first, 4 * batch + 4)
        for name, values in (states(numbers) | (windows(numbers) if batch <= REPEATED_BATCH else {})).items():
            rows[name] += [[batch, value] for value in values]
    return rows


def write(writer):
    later = [REPEATED_BATCH, REPEATED_BATCH + 1]
    resumed, restarted = output(later), output(later, first=REPEATED_BATCH)
    for name in resumed:
        assert resumed[name] != restarted[name], f"the result of {name} does not depend on its state"

    writer.create_topic("numbers", 1, {})
    writer.send("numbers", [(None, str(number)) for number in range(4 * later[-1] + 4)])
    upgrade_programs.write(writer, Path(__file__).with_name("spark_dstreams.py"),
                           written=output(range(REPEATED_BATCH)) | {"failed": ["socket", "context"]},
                           resumed=resumed | {"socket": [[0, "first"], [0, "sécond"]]})
