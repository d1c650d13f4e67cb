"""Finds the line of the program that has defined a transformation, for the tracebacks of its tasks."""
from __future__ import annotations

import os
import sys
import threading
from collections.abc import Callable
from types import FrameType
from typing import Any, NamedTuple

import pyspark

from _millrace import tracebacks

LIBRARIES = (tracebacks.ROOT, os.path.dirname(pyspark.__file__) + os.sep, threading.__file__)
# `site` is that of the DStream whose RDD this thread computes.
current = threading.local()


class Site(NamedTuple):
    file: str
    line: int
    function: str


def find() -> Site | None:
    frame: FrameType | None = sys._getframe(1)
    while frame and frame.f_code.co_filename.startswith(LIBRARIES):
        frame = frame.f_back
    return Site(frame.f_code.co_filename, frame.f_lineno, frame.f_code.co_name) if frame else getattr(current, "site", None)


def call_at(site: Site | None, function: Callable[..., Any], *values: Any) -> Any:
    """The transformations of a DStream's RDDs are defined in each batch, with no frame of the program on the stack."""
    current.site = site
    return function(*values)
