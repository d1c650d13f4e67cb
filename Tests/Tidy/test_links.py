"""Links in Markdown files and mentions of the manual lead to files and headings that exist. The manual keeps its layout."""
import functools
import os
import re
from pathlib import Path
from urllib.parse import unquote

import pytest
from source_tree import ROOT

DOCS = ROOT / "docs"
PARTS = {"start", "pyspark", "sql", "connectors", "jobs", "cluster", "moving", "swift", "reference", "contributing"}
OWN_URL = r"(?i)millrace|://(?:localhost|127\.0\.0\.1|HOST\b|[\\{$])"
# The site has these files, and docs/ does not.
SITE_FILES = {"docs/search.html", "docs/search.js", "docs/search-index.js", "docs/site.css", "docs/favicon.svg"}


class Page:
    """The relative links and the heading anchors of one Markdown file."""

    def __init__(self, text):
        self.anchors = set()
        in_fence, prose = False, ""
        for line in text.split("\n"):
            if line.lstrip().startswith("```"):
                in_fence = not in_fence
            elif not in_fence:
                if heading := re.fullmatch(r"#{1,6} +(.+)", line):
                    self.add_anchor(heading[1])
                prose += re.sub(r"`[^`]*`", "", line) + "\n"
        links = re.findall(r"\]\(([^)\s]+)[^)]*\)", prose) + re.findall(r"\n\[[^\]]+\]: +(\S+)", prose)
        self.links = [link for link in links if not re.match(r"[a-z]+:", link)]

    def add_anchor(self, heading):
        """As on GitHub, punctuation is dropped and a repeated heading gets a number."""
        slug = re.sub(r"\]\([^)]*\)|[^\w -]", "", heading.lower()).replace(" ", "-")
        anchor, repeats = slug, 0
        while anchor in self.anchors:
            repeats += 1
            anchor = f"{slug}-{repeats}"
        self.anchors.add(anchor)


def files_below(top):
    """All files outside hidden directories."""
    for directory, subdirectories, names in os.walk(top):
        subdirectories[:] = [name for name in subdirectories if not name.startswith(".")]
        yield from (Path(directory, name) for name in names)


@functools.cache
def pages():
    """All Markdown files, by path."""
    return {path: Page(path.read_text(encoding="utf-8")) for path in files_below(ROOT) if path.suffix == ".md"}


def resolve(link, page):
    name, _, anchor = link.partition("#")
    return Path(os.path.normpath(page.parent / unquote(name))) if name else page, anchor


def test_relative_links_and_anchors_resolve():
    assert any(page.links for page in pages().values())
    faults = []
    for path, page in pages().items():
        for link in page.links:
            target, anchor = resolve(link, path)
            if not target.exists():
                faults.append(f"{path}: {link} does not exist")
            elif anchor and (target not in pages() or anchor not in pages()[target].anchors):
                faults.append(f"{path}: {link} matches no heading")
    assert not faults


def manual_pages():
    """The pages below docs/, without its index."""
    return [path for path in pages() if path.is_relative_to(DOCS) and path != DOCS / "README.md"]


def test_every_manual_page_is_in_a_part():
    assert {path.relative_to(DOCS).parts[0] for path in manual_pages()} == PARTS


def test_every_manual_page_is_listed_in_an_index():
    indexes = [DOCS / "README.md", DOCS / "contributing/decisions/README.md"]
    listed = {resolve(link, index)[0] for index in indexes for link in pages()[index].links}
    assert not [path for path in manual_pages() if path not in listed]


def join_literals(text: str, *, python: bool) -> str:
    """Join concatenated and continued string literals. Their line breaks move to the end of the line, to keep line numbers."""
    operator = r"(?:\s*\+\s*|\s+)" if python else r"\s*\+\s*"
    pending = 0

    def join(match: re.Match[str]) -> str:
        nonlocal pending
        pending += match[0].count("\n")
        if match[0] != "\n":
            return ""
        breaks, pending = "\n" * pending, 0
        return breaks

    return re.sub(rf"""["'`]{operator}[fr]?["'`]|\\\n[ \t]*|\n""", join, text)


def manual_paths(text: str) -> list[str]:
    """The paths into the manual that a text mentions, with their anchors.

    A path with a placeholder yields only its fixed directories. A URL of the site yields the path of its Markdown page.
    """
    # A URL is ours if it names Millrace, a local console or a placeholder for a host.
    text = re.sub(r"https?://\S+", lambda url: url[0] if re.search(OWN_URL, url[0]) else "", text)
    text = text.replace("share/millrace/site/", " docs/")
    # The heading can also precede the path, as in "see Failures in PATH".
    text = re.sub(r"\b[Ss]ee ([A-Z][\w -]*) in (docs/[\w/-]+\.md)",
                  lambda see: f"{see[2]}#{see[1].lower().replace(' ', '-')}", text)
    end = r"(?![\w{*\\$-])"
    found = re.findall(rf"(?<![\w.-])docs/(?:[\w-]+/)*(?:[\w-]+(?:\.\w+(?:#[\w-]+{end})?|{end}))?", text)
    return [re.sub(r"\.html\b", ".md", path.replace("/index.html", "/README.md")) for path in found if path not in SITE_FILES]


def broken_mentions(text: str, *, python: bool = False, generates_pages: bool = False) -> list[str]:
    """LINE: PATH for each mention of a missing page or heading. Relative links in generated pages start in docs/reference/."""
    faults = []
    for number, line in enumerate(join_literals(text, python=python).split("\n"), 1):
        paths = manual_paths(line) if "docs/" in line or "/site/" in line else []
        if generates_pages and ".md" in line:
            paths += [f"docs/reference/{link}" for link in re.findall(r"\]\(([\w./-]+\.md(?:#[\w-]+)?)\)", line)]
        for path in paths:
            target, anchor = resolve(path, ROOT / "README.md")
            if not target.exists() or anchor and (target not in pages() or anchor not in pages()[target].anchors):
                faults.append(f"{number}: {path}")
    return faults


def test_mentioned_manual_pages_and_headings_exist() -> None:
    """Covers messages and `--help`, whose texts are literals in Sources/."""
    faults = []
    for directory in ("Sources", "Examples", "Tests", "deploy", "docs"):
        files = [path for path in files_below(ROOT / directory) if path != ROOT / "Tests/Tidy/test_links.py"]
        assert files
        for path in files:
            if b"\0" not in (data := path.read_bytes()):
                python = path.suffix == ".py" or bool(re.match(rb"#!.*python", data))
                generates_pages = directory == "Sources" and path.suffix == ".swift"
                found = broken_mentions(data.decode(errors="replace"), python=python, generates_pages=generates_pages)
                faults += [f"{path.relative_to(ROOT)}:{fault}" for fault in found]
    assert not faults, "\n".join(faults)


def test_manual_paths_are_found_in_code_and_messages():
    text = """see docs/a/b-c.md. ROOT / f"docs/d/page-{n}.md" ../../docs/e https://example.org/docs/f.md javadocs/g"""
    assert manual_paths(text) == ["docs/a/b-c.md", "docs/d/", "docs/e"]


@pytest.mark.parametrize("text, path", [
    ("see docs/a.md#b-c.", "docs/a.md#b-c"),
    (r"docs/a.md#code-\(name)", "docs/a.md"),
    ("see Disk failures in docs/a.md", "docs/a.md#disk-failures"),
    ('href="/docs/a/b.html#c"', "docs/a/b.md#c"),
    ("https://localhost:9646/docs/a/index.html", "docs/a/README.md"),
    (r"https://\(host)/docs/a.html", "docs/a.md"),
    ("https://example.org/millrace/blob/main/docs/a.md#b", "docs/a.md#b"),
    ("file:///usr/share/millrace/site/a.html#b", "docs/a.md#b"),
])
def test_anchors_and_urls_of_the_manual_are_found(text: str, path: str) -> None:
    assert manual_paths(text) == [path]


@pytest.mark.parametrize("joint, python", [('"\n  + "', False), ("' +\n  `", False), ("\\\n  ", False), ('"\n  f"', True)])
def test_broken_mention_is_detected_across_literals(joint: str, python: bool) -> None:
    ends = ("install.md#versions", "install.md#absent", "absent.md")
    text = "\n".join(f'"see do{joint}cs/start/{joint}{end}",' for end in ends)
    assert broken_mentions(text, python=python) == ["4: docs/start/install.md#absent", "7: docs/start/absent.md"]


def test_broken_link_of_a_generated_page_is_detected() -> None:
    text = '"[a](../start/install.md#versions) [b](../start/install.md#absent)"'
    assert broken_mentions(text, generates_pages=True) == ["1: docs/reference/../start/install.md#absent"]


def test_code_and_external_links_are_ignored():
    page = Page("""# Who can run `cluster init`?
See [one](a.md#b "title"), [the web](https://example.org) and `[code](c.md)`.
```sh
# not a heading [nor a link](d.md)
```
## Limits
## Limits
[two]: ../e.md
""")
    assert page.links == ["a.md#b", "../e.md"]
    assert page.anchors == {"who-can-run-cluster-init", "limits", "limits-1"}
