"""Print docs/reference/log-codes.md."""
import re
from collections.abc import Iterator

import described
import layout
from code_text import swift_code, texts_below

FILE = "log-codes.toml"
INTRODUCTION = """\
A log line that may need action has a `code` field. Codes are stable across versions; message texts are not. Warnings
that can repeat, such as failed connections, are logged at most once a minute for each peer."""


def codes() -> Iterator[str]:
    for text in texts_below("Sources", ".swift"):
        if "code:" in text:
            yield from re.findall(r'code:\s*"([^"]+)"', swift_code(text))


def blocks() -> Iterator[str]:
    sections = described.read(FILE)
    described.check(FILE, sections, codes())
    yield layout.heading("Log codes", f"the codes in `Sources/` and from `.ci/reference/descriptions/{FILE}`")
    yield INTRODUCTION
    for section in sections:
        yield from section.blocks(["Code", "Meaning", "Action"])


if __name__ == "__main__":
    print(layout.page(blocks()))
