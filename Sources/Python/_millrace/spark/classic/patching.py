"""Replaces methods of the client."""
from __future__ import annotations

import functools
from collections.abc import Callable
from typing import Any


def wraps(owner: Any, name: str) -> Callable[[Callable[..., Any]], None]:
    """Replace a method by the decorated function, whose first argument is the original method."""
    def replace(replacement: Callable[..., Any]) -> None:
        original = getattr(owner, name)
        setattr(owner, name, functools.wraps(original)(lambda *values, **options: replacement(original, *values, **options)))

    return replace
