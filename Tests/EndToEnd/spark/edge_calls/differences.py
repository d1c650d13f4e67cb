"""Decides whether Millrace's outcome of a call is acceptable, given Spark's."""
import math
import re
import tomllib
from pathlib import Path

KNOWN = tomllib.loads(Path(__file__).with_name("differences.toml").read_text())
REAL = re.compile(r"(\d+\.\d+(?:E-?\d+)?)")


def is_close(ours, theirs):
    """Whether two floating-point results differ only in their last digits."""
    left = REAL.split(ours)
    right = REAL.split(theirs)
    if not ours.startswith(("double", "float", "array<double>", "array<float>")) or left[::2] != right[::2]:
        return False

    tolerance = 1e-7 if "float" in ours else 1e-13
    return all(math.isclose(float(a), float(b), rel_tol=tolerance) for a, b in zip(left[1::2], right[1::2], strict=True))


def agree(ours, theirs):
    """A call that Spark's analyzer refuses is in no working program, so Millrace may accept it."""
    if theirs.kind == "value":
        return ours == theirs or is_close(ours.text, theirs.text)
    return theirs.kind == "invalid" or ours.kind == "error"


def known_difference(call, ours, theirs):
    """The name of the first entry of differences.toml that matches, or None."""
    texts = {"call": str(call), "millrace": " ".join(ours), "spark": " ".join(theirs)}
    return next((name for name, entry in KNOWN.items() if all(re.search(entry[key], texts[key]) for key in entry)), None)
