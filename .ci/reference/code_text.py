"""Read the sources that the generators take their names from."""
import functools
import os
import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
COMMENT_LINE = re.compile(r"\n[ ]*//.*")


def file_text(path: str) -> str:
    return (ROOT / path).read_text(encoding="utf-8")


@functools.cache
def texts_below(directory: str, *suffixes: str) -> list[str]:
    """The text of each file with one of the suffixes, in the order of the paths."""
    paths = [os.path.join(parent, name) for parent, _, names in os.walk(ROOT / directory) for name in names]
    if texts := [file_text(path) for path in sorted(paths) if path.endswith(suffixes)]:
        return texts
    raise SystemExit(f"{directory} has no {' or '.join(suffixes)} files; correct the path in .ci/reference/")


def swift_code(text: str) -> str:
    """The text without its comment lines."""
    return COMMENT_LINE.sub("", "\n" + text)


def between(text: str, start: str, end: str) -> str:
    """The text from the first `start` to the next `end`."""
    _, found, rest = text.partition(start)
    if not found or end not in rest:
        raise SystemExit(f"the sources no longer have {start!r} followed by {end!r}; update the generator in .ci/reference/")
    return rest.partition(end)[0]
