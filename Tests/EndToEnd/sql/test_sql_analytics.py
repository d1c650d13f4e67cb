"""The manual's examples of the learning and graph functions of SQL."""
import itertools

import pytest
from harness import ROOT
from harness.markdown import code_blocks


@pytest.mark.parametrize("page", ["docs/sql/learning.md", "Examples/SQL/learning.md"], ids=["manual", "examples"])
def test_sql_examples_of_the_analytics_pages(millrace, run, directory, page):
    blocks = code_blocks((ROOT / page).read_text())
    assert blocks[0][0] in ("sql", "sh")
    for (label, code), (_, shown) in itertools.pairwise([*blocks, (None, None)]):
        if label == "sh":
            run("bash", "-ec", code, cwd=directory)
        elif label == "sql":
            assert run(millrace, "sql", "--bounded", code, cwd=directory).stdout == shown
