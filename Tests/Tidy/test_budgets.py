"""The manual keeps to the word limits of docs/budgets.tsv, and describes only the present."""
import re

import pytest
from source_tree import ROOT

DOCS = ROOT / "docs"
# The limits of docs/budgets.tsv add up to less than this.
MANUAL_WORDS = 66_000
CONTRIBUTING_WORDS_MAX = 15_000
# `make docs` generates these pages, which have no limit.
GENERATED = {f"reference/{name}.md" for name in """
    commands connector-options features log-codes metrics permissions pyspark-functions server-properties settings
    sql-functions swift-api topic-settings""".split()}
# From 0.1.0 to 0.9.N, but not within an address or a longer number. With two parts, a number needs a word that marks it.
RELEASE = re.compile(r"(?<![\d.])0\.[1-9]\.\d+(?!\.?\d)|\b(?:[Mm]illrace|[Rr]elease|[Vv]ersion) v?0\.[1-9]\b(?!\.\d)")


def text(page):
    return (DOCS / page).read_text(encoding="utf-8")


def words(page):
    """As `wc -w` counts them."""
    return len(text(page).split())


def budgets():
    """The rows of docs/budgets.tsv. A path starts in docs/."""
    return [(page, int(limit)) for page, limit in (line.split("\t") for line in text("budgets.tsv").splitlines()[1:])]


def pages():
    return {"../README.md", *(str(path.relative_to(DOCS)) for path in DOCS.rglob("*.md"))}


def contributing_pages():
    return {page for page in pages() if page.startswith("contributing/")}


def test_every_handwritten_page_is_listed_once():
    listed = [page for page, _ in budgets()]
    assert set(listed) == pages() - GENERATED - contributing_pages(), "give each page a row in docs/budgets.tsv"
    assert len(listed) == len(set(listed))


def test_no_page_exceeds_its_limit():
    faults = [f"{page} has {words(page)} words; at most {limit}" for page, limit in budgets() if words(page) > limit]
    assert not faults, "\n".join(faults)


def test_limits_stay_below_the_total():
    assert sum(limit for _, limit in budgets()) < MANUAL_WORDS


def test_contributing_stays_within_its_limit():
    assert 0 < sum(map(words, contributing_pages())) <= CONTRIBUTING_WORDS_MAX


def test_generated_pages_start_by_saying_so():
    assert not [page for page in GENERATED if not re.match(r"# .+\n\n`make docs` generates this page", text(page))]


def test_only_the_upgrading_page_names_a_release():
    faults = [f"{page}:{number}: {found[0]}" for page in sorted(pages() - {"reference/upgrading.md"})
              for number, line in enumerate(text(page).split("\n"), 1) if (found := RELEASE.search(line))]
    assert not faults, "\n".join(faults)


@pytest.mark.parametrize("line, is_release", [
    ("since 0.4.0.", True), ("millrace_0.5.0_amd64.deb", True), ("tag v0.6.1", True), ("jobs of Millrace 0.3 stay", True),
    ("10.0.1.1", False), ("0.0.0.0", False), ("after 0.5 s", False), ("kafka-python 2.0.2", False), ("pyiceberg 0.10.0", False),
])
def test_release_numbers_are_detected(line, is_release):
    assert bool(RELEASE.search(line)) == is_release
