"""The pages that .ci/reference/ generates are current. Tests with a build check the parts that come from Swift."""
import importlib
import re
import runpy

import pytest
from source_tree import ROOT

GENERATORS = ROOT / ".ci/reference"
# These scripts print only a part of their page.
PARTIAL = {"connector_options", "sql_functions"}
SCRIPTS = sorted(path.stem for path in GENERATORS.glob("*.py") if '"__main__"' in path.read_text(encoding="utf-8"))


@pytest.fixture(autouse=True)
def import_path(monkeypatch):
    monkeypatch.syspath_prepend(GENERATORS)


def output(script, capsys):
    runpy.run_path(str(GENERATORS / f"{script}.py"), run_name="__main__")
    return capsys.readouterr().out


def page(script):
    return (ROOT / "docs/reference" / f"{script.replace('_', '-')}.md").read_text(encoding="utf-8")


@pytest.mark.parametrize("script", [script for script in SCRIPTS if script not in PARTIAL])
def test_page_is_current(script, capsys):
    assert page(script) == output(script, capsys), "run `make docs`"


def test_connector_options_end_with_the_described_options(capsys):
    assert page("connector_options").endswith(output("connector_options", capsys)), "run `make docs`"


def test_sql_functions_have_no_other_text_than_their_comments(capsys):
    without_tables = re.sub(r"(<!-- generated: \w+ -->\n)(\|.*\n)+", r"\1", page("sql_functions"))
    assert without_tables == output("sql_functions", capsys), "run `make docs`"


@pytest.mark.parametrize("defined, code, fault", [
    (["a", "b.header.x", "hidden"], "", None),
    (["a", "b.*", "hidden"], "", None),
    (["hidden"], 'text("a") + "header."', None),
    (["a", "b.header.x", "hidden", "new"], "", "new has no description"),
    (["b.header.x", "hidden"], "", "no longer has a;"),
    (["a", "b.header.x"], "", "no longer has hidden;"),
])
def test_missing_and_stale_descriptions_are_detected(defined, code, fault):
    described = importlib.import_module("described")
    sections = [described.Section("", [described.Row(["a", "b.header.NAME"], "", [])], internal=["hidden"], prefixes=["b."])]
    if fault is None:
        described.check("file", sections, defined, code)
    else:
        with pytest.raises(SystemExit, match=fault):
            described.check("file", sections, defined, code)
