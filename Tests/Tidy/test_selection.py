"""Which tests each run of the runner selects."""
import json
import sys

import pytest
from source_tree import ROOT, targets

sys.path.insert(0, str(ROOT / ".ci"))
from runner import areas, catalog, selection, tasks  # noqa: E402
from runner.catalog import PytestGroup  # noqa: E402


def test_every_test_belongs_to_one_area():
    listed = [target for own in areas.AREAS.values() for target in own]
    assert sorted(listed) == sorted(target["name"] for target in targets() if target["type"] == "test")
    assert {path.parent.name for path in ROOT.glob("Tests/EndToEnd/**/test_*.py")} <= set(areas.AREAS)


def test_the_core_covers_every_area():
    assert {areas.area_of(name) for name, cost in tasks.read_costs().items() if cost.tier == "core"} == set(areas.AREAS)


def test_tests_share_a_process_only_with_their_file_and_tier(tmp_path):
    def facts(*markers, shares=True, tools=()):
        return {"markers": markers, "shares": shares, "tools": tools, "programs": []}

    tests = {"a": facts("core"), "b": facts("core"), "c": facts(tools=["java"]), "d": facts("core", "slow", shares=False)}
    listing = tmp_path / "tests.json"
    listing.write_text(json.dumps({f"Tests/EndToEnd/sql/test_x.py::{name}": each for name, each in tests.items()}))

    found = {group.name: (group.tier, [word[-1] for word in group.command if "::" in word], set(group.tools))
             for group in catalog.pytest_groups(listing)[1:]}
    assert found == {"sql/test_x.py[core]": ("core", ["a", "b"], set()), "sql/test_x.py[area]": ("area", ["c"], {"java"}),
                     "sql/test_x.py::d": ("slow", ["d"], set())}


@pytest.mark.parametrize("test, expected", [
    ("ServerTests.Pages/works()", {"core": "ServerTests"}),
    ("ServerTests.Pages/promtoolWorks()", {"area": "ServerTests[area]"}),
    ("ServerTests.Pages/childWithLimit()", {}),
    ("StorageTests.Walks/walk(seed:)", {"core": "StorageTests"}),
    ("StorageTests.Walks/aLogIsWhatItsModelSays(part:)", {"core": "StorageTests", "slow": "StorageTests/remaining"}),
    ("MillraceStreamsTests.Any/any()", {"core": "MillraceStreamsTests", "slow": "MillraceStreamsTests/remaining"}),
    ("SimulatorTests.All/soakSeeds()", {"soak": "SimulatorTests.All/soakSeeds"}),
    ("SimulatorTests.All/slowCaseBrokenRules()", {"slow": "SimulatorTests.All/slowCaseBrokenRules"}),
])
def test_a_swift_test_runs_in_its_tiers(test, expected):
    assert {task.tier: task.name for group in catalog.swift_groups() for task in group.tasks([], [test])} == expected


@pytest.mark.parametrize("chosen, expected", [
    (selection.Selection({"slow"}, {"sql"}), ["sql/slow"]),
    (selection.Selection({"core", "area"}, {"sql"}), ["sql/core", "sql/area"]),
    (selection.Selection({"core", "area"}, {"sql"}, has_whole_core=True), ["sql/core", "sql/area", "spark/core"]),
])
def test_the_tests_of_one_area(chosen, expected):
    groups = [PytestGroup(f"{area}/{tier}", tier, []) for area in ("sql", "spark") for tier in ("core", "area", "slow")]

    assert [group.name for group in chosen.apply(groups)] == expected
    assert not chosen.has_whole_tiers
