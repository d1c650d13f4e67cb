"""The names of permanent tables. Tests/EndToEnd/stores/test_statements.py runs the statements."""
import pytest

from _millrace.tables import names


@pytest.mark.parametrize("text, parts", [
    ("a.b", ["a", "b"]), ("`a.b`.`c``d`", ["a.b", "c`d"]), ("delta.`/x/y.z`", ["delta", "/x/y.z"]),
    ("csv.../a", ["csv", "", "", "/a"])])
def test_names_are_split_outside_backticks(text, parts):
    assert names.split(text) == parts
