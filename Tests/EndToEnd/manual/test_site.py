"""deploy/site builds the whole manual as a site that needs no network, no fixed URL and no inline code."""
import json
import os
import re
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote

import pytest
from harness import ROOT
from test_links import Page

DOCS = ROOT / "docs"
# GitHub draws the code blocks of these languages. The site would show their source.
DIAGRAM_CLASSES = {f"language-{name}" for name in ("mermaid", "geojson", "topojson", "stl", "math")}


class Document(HTMLParser):
    """The ids, links, loaded files, inline code, classes and prose of one HTML file."""

    def __init__(self, path):
        super().__init__()
        self.ids, self.links, self.loads, self.inline_code = set(), [], [], []
        self.classes, self.prose, self.in_code = set(), "", False
        self.feed(path.read_text())

    def handle_starttag(self, tag, attributes):
        self.in_code |= tag == "code"
        if tag == "style" or tag == "script" and "src" not in dict(attributes):
            self.inline_code.append(tag)
        for name, value in attributes:
            if name == "id":
                self.ids.add(value)
            elif name == "class":
                self.classes.update(value.lower().split())
            elif name in ("href", "src", "srcset", "action", "data", "poster"):
                (self.links if tag == "a" else self.loads).append(value)
            elif name == "style" or name.startswith("on"):
                self.inline_code.append(name)

    def handle_endtag(self, tag):
        self.in_code &= tag != "code"

    def handle_data(self, data):
        if not self.in_code:
            self.prose += data


def faults_of(path, documents, site):
    document = documents[path]
    yield from (f"inline code: {name}" for name in document.inline_code)
    yield from (f"diagram source: {name}; use a text block or an SVG file" for name in document.classes & DIAGRAM_CLASSES)
    yield from (f"unrendered Markdown: {text}" for text in re.findall(r"```.*|\| *:?---.*|(?m:^\|.*\|$)", document.prose))
    for url in document.loads + [link for link in document.links if not re.match(r"https?://", link)]:
        name, _, anchor = unquote(url).partition("#")
        target = Path(os.path.normpath(path.parent / name)) if name else path
        if re.match(r"/|\w+:", url) or not (target.is_relative_to(site) and target.is_file()):
            yield f"{url} is not a relative URL of a file in the site"
        elif anchor and anchor not in documents[target].ids:
            yield f"{url} matches no heading"


@pytest.mark.needs("site")
def test_site(run, directory):
    run(ROOT / "deploy/site", directory, timeout=300)
    documents = {path: Document(path) for path in directory.rglob("*.html")}
    for source in DOCS.rglob("*.md"):
        page = directory / source.relative_to(DOCS).with_name("index.html" if source.stem == "README" else f"{source.stem}.html")
        assert documents[page].ids == Page(source.read_text()).anchors, source
    assert "language-text" in documents[directory / "contributing/architecture.html"].classes, "code blocks have no language"
    assert not [(path, fault) for path in documents for fault in faults_of(path, documents, directory)]
    assert not re.findall(r"url\(|@import", "".join(path.read_text() for path in directory.rglob("*.css")))
    # The sidebar has the other pages of the index's list, and the headings of the other lists.
    assert {"kinesis-sockets.html", "../index.html#cluster"} <= set(documents[directory / "connectors/iceberg.html"].links)

    sections = json.loads((directory / "search-index.js").read_text().partition("=")[2].rstrip(";\n"))
    assert "cluster/recovery.html#replace-a-dead-host" in [each["url"] for each in sections if "dead host" in each["title"]]
    assert any("mergeSchema" in each["text"] for each in sections)
    indexed = {directory / unquote(each["url"].partition("#")[0]) for each in sections}
    assert indexed == documents.keys() - {directory / "search.html"}
