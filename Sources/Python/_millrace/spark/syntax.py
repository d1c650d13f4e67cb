"""Compiles the files of a submitted program without running them. The arguments are their paths."""
from __future__ import annotations

import re
import sys

# PythonTool.swift expects it. Another status means that this interpreter cannot check the files.
INVALID = 3
# A line that has failed to compile is Python 2 if it matches one of these.
PYTHON_2_LINES = {
    r"\b(print|exec)\s+[^\s(=]|\bprint[\"']": "write print(x) for print x",
    r"\blambda\s*\(|\blambda[^:]*,\s*\(|\bdef\s+\w+\(([^)=]*,)?\s*\(": "write lambda kv: kv[0] for lambda (k, v): k",
    r"\bexcept\s+[\w.]+\s*,\s*\w+\s*:": "write except Error as e",
    r"\braise\s+\w+\s*,": "write raise Error(message)",
    r"\b\d+L\b|\bur[\"']|<>|`": "remove the suffix L and the prefix ur, and write != for <> and repr(x) for `x`",
}
PYTHON_2_NAMES = {"xrange": "range", "unicode": "str", "basestring": "str", "long": "int", "raw_input": "input",
                  "reload": "nothing, because text is Unicode", "reduce": "functools.reduce", "iteritems": "items",
                  "iterkeys": "keys", "itervalues": "values", "has_key": "the operator in"}


def python_2_advice(error: BaseException) -> str | None:
    fix = None
    if isinstance(error, SyntaxError):
        fix = next((fix for pattern, fix in PYTHON_2_LINES.items() if re.search(pattern, error.text or "")), None)
    elif isinstance(error, (NameError, AttributeError)):
        found = re.match(r"name '(\w+)' is not defined|'\w*[dD]ict' object has no attribute '(\w+)'", str(error))
        if found and (name := found[1] or found[2]) in PYTHON_2_NAMES:
            fix = f"replace {name} with {PYTHON_2_NAMES[name]}"
    return fix and f"this is Python 2, but Millrace runs Python 3; {fix}, or convert the program with 2to3"


def main(paths: list[str]) -> None:
    for path in paths:
        try:
            with open(path, "rb") as file:
                compile(file.read(), path, "exec", dont_inherit=True)
            continue
        except SyntaxError as error:
            print(f"{path}:{error.lineno}: SyntaxError: {python_2_advice(error) or error.msg}", file=sys.stderr)
        except (OSError, ValueError) as error:
            print(f"{path}: {error}", file=sys.stderr)
        sys.exit(INVALID)
