"""Checks that several files of PySpark tests use."""
import pytest


def rows(frame):
    return [tuple(row) for row in frame.collect()]


def fails(kind, action, *parts):
    """The action raises an error with all these parts. Return the error."""
    with pytest.raises(kind) as raised:
        action()
    for part in parts:
        assert part in str(raised.value)
    return raised.value
