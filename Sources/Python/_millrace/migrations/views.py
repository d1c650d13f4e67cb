"""Views of release 0.4 store a clause AS OF as a last part of the table's name: `@options`, and the JSON of a read option."""
from __future__ import annotations

import json
import re

STORED_OPTION = re.compile(r"\.`@options(\{[^`]*\})`")
CLAUSES = {"versionAsOf": "VERSION AS OF", "timestampAsOf": "TIMESTAMP AS OF"}


def clause(found: re.Match[str]) -> str:
    [(option, value)] = json.loads(found[1]).items()
    # The server would replace variables.
    quoted = str(value).replace("\\", "\\\\").replace("'", "\\'").replace("$", "\\u0024")
    return f" {CLAUSES[option]} '{quoted}'"


def migrated(query: str) -> str:
    return STORED_OPTION.sub(clause, query)
