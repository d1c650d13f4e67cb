"""Print docs/reference/sql-functions.md without its tables, which `millrace-sql function-reference` inserts at the markers.

A section is the documentation comment of a list of entries. The comment's first line is the heading.
"""
import re
from collections.abc import Iterator

import layout
from code_text import between, texts_below

DIRECTORY = "Sources/SQL/SQLLanguage/Reference"
INTRODUCTION = """\
Function names ignore letter case. A NULL argument gives NULL unless a table says otherwise. A function that Flink has follows
Flink; the others follow Spark or PostgreSQL. A [Python function](../sql/python.md) hides a built-in function with the same name.
[Windows](../sql/windows.md) have their own functions. Run an example with `millrace sql --bounded "SELECT …"`."""


def blocks() -> Iterator[str]:
    code = "".join(texts_below(DIRECTORY, ".swift"))
    comments = {name: comment for comment, name in re.findall(r"((?:    ///.*\n)+)    static let (\w+): \[Entry\]", code)}
    yield layout.heading("SQL functions and operators", f"the entries and comments in `{DIRECTORY}`")
    yield INTRODUCTION
    for name in re.findall(r'\("(\w+)", ', between(code, "static let sections", "\n    ]")):
        if name not in comments:
            raise SystemExit(f"FunctionReference.{name} has no documentation comment; add one whose first line is its heading")
        title, _, rules = re.sub(r"(?m)^    /// ?", "", comments[name]).partition("\n")
        yield f"## {title.removesuffix('.')}"
        yield f"<!-- generated: {name} -->"
        yield rules.strip()


if __name__ == "__main__":
    print(layout.page(blocks()))
