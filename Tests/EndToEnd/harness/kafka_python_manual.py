"""The manual's recipe for kafka-python, which the tests themselves use."""
import types

from harness import ROOT
from harness.markdown import code_blocks

RECIPE = dict(code_blocks((ROOT / "docs/reference/compatibility.md").read_text()))["python"]


def recipe():
    module = types.ModuleType("kafka_recipe")
    exec(RECIPE, vars(module))
    return module
