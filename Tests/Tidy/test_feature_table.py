"""The evidence for the table of features by API exists. test_reference.py checks that the page is current."""
import importlib
import re

import pytest
from source_tree import ROOT


@pytest.fixture
def table(monkeypatch):
    monkeypatch.syspath_prepend(ROOT / ".ci/reference")
    return importlib.import_module("features")


def exists(test):
    name, _, function = test.partition("::")
    path = ROOT / "Tests" / name
    return path.is_file() and (not function or bool(re.search(rf"\b(def|func) {function}\(", path.read_text(encoding="utf-8"))))


def test_every_supported_cell_names_a_page_and_a_test(table):
    cells = [cell for cells in table.FEATURES.values() for cell in cells if isinstance(cell, table.Yes)]
    assert cells
    assert not [cell.page for cell in cells if not (ROOT / "docs" / cell.page).is_file()]
    assert not [cell.test for cell in cells if not exists(cell.test)]


def test_missing_files_and_functions_are_detected():
    assert exists("Tidy/test_feature_table.py::exists")
    assert not exists("Tidy/test_feature_table.py::exist")
    assert not exists("Tidy/missing.py")
