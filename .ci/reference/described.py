"""Join the names in the code with their descriptions in descriptions/*.toml.

Each table of such a file is a section of a page. A key has one or more names between spaces, and may end with a remark in
parentheses. `*` and `NAME` in a name stand for any text. The value has the row's other cells. These keys are special:

    _about      the text above the rows
    _internal   names in the code that the page omits
    _prefixes   beginnings of names that the code adds separately
"""
import re
import tomllib
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from pathlib import Path

import layout

DIRECTORY = Path(__file__).with_name("descriptions")


@dataclass
class Row:
    names: list[str]
    remark: str
    cells: list[str]


@dataclass
class Section:
    title: str
    rows: list[Row]
    about: str = ""
    internal: list[str] = field(default_factory=list)
    prefixes: list[str] = field(default_factory=list)

    @property
    def names(self) -> list[str]:
        return [name for row in self.rows for name in row.names]

    def blocks(self, columns: Sequence[str], level: int = 2) -> Iterator[str]:
        yield f"{'#' * level} {self.title}"
        yield self.about
        yield layout.table(columns, ([f"{layout.code_list(row.names)} {row.remark}".strip(), *row.cells] for row in self.rows))


def read(file: str) -> list[Section]:
    sections = []
    for title, entries in tomllib.loads((DIRECTORY / file).read_text(encoding="utf-8")).items():
        section = Section(title, [], entries.pop("_about", "").strip(), entries.pop("_internal", "").split(),
                          entries.pop("_prefixes", "").split())
        for key, cells in entries.items():
            names, _, remark = key.partition("(")
            section.rows.append(Row(names.split(), remark.removesuffix(")"), cells))
        sections.append(section)
    return sections


def matches(name: str, others: set[str]) -> bool:
    """Whether a name equals one of the others. Both sides can have wildcards."""
    return name in others or any(fnmatchcase(name, other) or fnmatchcase(other, name) for other in others if "*" in name + other)


def check(file: str, sections: Iterable[Section], defined: Iterable[str], code: str = "") -> None:
    """Fail if a defined name has no entry, or if the code no longer has an entry's name.

    A name that cannot be extracted from the code needs only to occur in `code`.
    """
    found, listed, faults = set(defined), set(), []
    for section in sections:
        for name in section.names + section.internal:
            pattern = re.sub(r"(?<=\.)NAME\b", "*", name)
            listed.add(pattern)
            spellings = (pattern.removeprefix(prefix).partition("*")[0] for prefix in ["", *section.prefixes])
            if not matches(pattern, found) and not any(spelling and spelling in code for spelling in spellings):
                faults.append(f"the code no longer has {name}; remove it from {DIRECTORY / file}")
    faults += [f"{name} has no description; add it to {DIRECTORY / file}" for name in sorted(found) if not matches(name, listed)]
    if faults:
        raise SystemExit("\n".join(faults))
