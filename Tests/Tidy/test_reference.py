"""The reference pages for metrics and log codes list exactly what the sources define."""
import re

from source_tree import ROOT, swift_files


def sources():
    """The text of each Swift source without its comment lines."""
    return ["\n".join(line for line in lines if not line.lstrip().startswith("//")) for _, lines in swift_files("Sources")]


def listed(page):
    return set(re.findall(r"\n\| `([^`]+)` \|", (ROOT / "docs/reference" / page).read_text(encoding="utf-8")))


def test_every_log_code_is_documented():
    assert {code for source in sources() for code in re.findall(r'code:\s*"([^"]+)"', source)} == listed("log-codes.md")


def test_every_metric_is_documented():
    """A name is a literal or a prefix with an interpolation, whose suffixes are the literals followed by a help sentence."""
    names = set()
    for source in sources():
        names.update(re.findall(r'"(millrace_\w+)"', source))
        for prefix in re.findall(r'"(millrace_\w+)\\\(', source):
            suffixes = re.findall(r'\(\s*"([a-z][a-z_]*)",\s*"[A-Z0-9]', source)
            assert suffixes, f"found no metric names that start with {prefix}"
            names.update(prefix + suffix for suffix in suffixes)
    assert names == listed("metrics.md")
