"""Print docs/reference/pyspark-functions.md.

The server builds its function tables at run time. The names therefore come from the table of calls, which
`test_every_function_has_a_form` compares with the server's list.
"""
import re
import textwrap
from collections.abc import Iterator

import layout
from code_text import file_text

FORMS = "Tests/EndToEnd/spark/edge_calls/forms.txt"
# Keywords, and the functions that only PySpark's own code calls.
INTERNAL = re.compile(r"and|or|not|between|in|case|item|row|timestamp_ntz|null_index|ewm|pandas_\w+|(with|drop)_field")
INTRODUCTION = """\
These functions of `pyspark.sql.functions` and Spark SQL are supported, with the meanings that Spark documents. Any other raises
`UNRESOLVED_ROUTINE`, and an unsupported argument is refused by name. `spark.catalog.listFunctions()` also lists the names.
See the [differences from Spark](../pyspark/differences.md), and [Avro and Protobuf](../connectors/schemas.md)."""


def groups() -> dict[str, set[str]]:
    """The names below each comment of the table, by the comment's first sentence."""
    found: dict[str, set[str]] = {}
    for paragraph in file_text(FORMS).replace("\n  ", " ").split("\n\n")[1:]:
        comment, *lines = paragraph.strip().split("\n")
        names = (name for line in lines if not line.startswith("#") for name in line.partition(": ")[0].split())
        found[comment.removeprefix("# ").partition(".")[0]] = {
            name for name in names if name.isidentifier() and not INTERNAL.fullmatch(name)}
    return found


def blocks() -> Iterator[str]:
    yield layout.heading("Functions in PySpark", f"the table of functions in `{FORMS}`")
    yield INTRODUCTION
    for title, names in groups().items():
        yield f"## {title}"
        yield textwrap.fill(layout.code_list(sorted(names)), 130)


if __name__ == "__main__":
    print(layout.page(blocks()))
