"""The examples in PySpark's own documentation pass or are refused, and `doctests/GROUP.txt` lists exactly those that pass."""
import inspect
import os
from pathlib import Path

import numpy
import pyspark.sql
import pytest
from harness.marks import core
from pyspark.sql.functions import builtin
from spark.doctest_runner import CORE_FILES, NOT_APPLICABLE, core_docstrings, core_variables, docstrings, outcome
from spark.full_package import installed

UPDATE = "make e2e F=test_doctests UPDATE_DOCTESTS=1"
OWNERS = {"functions": builtin, "Column": pyspark.sql.Column, "DataFrame": pyspark.sql.DataFrame}
TEXTS = {group: dict(docstrings(owner)) for group, owner in OWNERS.items()}

pytestmark = pytest.mark.filterwarnings("ignore")


@pytest.fixture(scope="module")
def spark_flags():
    return ["--conf=spark.sql.session.timeZone=UTC"]


@pytest.fixture
def new_session(spark_server):
    """Replace the file's session for one test."""
    spark_server.session().stop()
    with numpy.printoptions(legacy="1.25"):
        yield lambda master: pyspark.sql.SparkSession.builder.master(master).getOrCreate()
    spark_server.session().stop()


def case(group, *values):
    return (core if group == "DataFrame" else pytest.param)(group, *values)


def check(group, outcomes, is_checked=lambda name: True):
    """Compare outcomes by name with the group's list. Other tests check the names that `is_checked` rejects."""
    wrong = [f"{group}.{name}: {details}" for name, (kind, details) in outcomes.items() if kind == "wrong"]
    assert not wrong, "\n".join(wrong)

    passing = {name for name, (kind, _) in outcomes.items() if kind in ("passed", "equivalent")}
    path = Path(__file__).with_name("doctests") / f"{group}.txt"
    if os.environ.get("UPDATE_DOCTESTS"):
        others = {name for name in path.read_text().split() if not is_checked(name)}
        path.write_text("".join(f"{name}\n" for name in sorted(others | passing)))

    listed = set(filter(is_checked, path.read_text().split()))
    lost = {name: outcomes.get(name, "it has no example") for name in listed - passing}
    assert passing == listed, f"{lost}\nIf this is intended, update {path.name} with: {UPDATE}"


@pytest.mark.parametrize("group, name", [case(group, name) for group in TEXTS for name in TEXTS[group]])
def test_a_docstring_passes_exactly_if_it_is_listed(spark_server, group, name):
    found = outcome(spark_server.session(), group, name, TEXTS[group][name], vars(inspect.getmodule(OWNERS[group])))
    check(group, {name: found}, is_checked=lambda other: other == name)
    if found[0] == "refused":
        # The exceptions of a server that has crashed are not refusals.
        assert spark_server.session().range(3).count() == 3


@pytest.mark.usefixtures("spark_server")
@pytest.mark.parametrize("group", [*map(case, TEXTS)])
def test_each_listed_name_has_a_docstring(group):
    check(group, {}, is_checked=lambda name: name not in TEXTS[group])


@pytest.mark.slow
@pytest.mark.needs("pyspark")
@pytest.mark.parametrize("group", list(CORE_FILES))
def test_the_listed_doctests_of_classic_classes_pass(new_session, group):
    # Spark runs these examples with the same settings.
    spark = new_session("local[4]")
    spark.sparkContext.setCheckpointDir("checkpoints")

    check(group, {name: outcome(spark, group, name, text, core_variables(spark))
                  for name, text in core_docstrings(group) if f"{group}.{name}" not in NOT_APPLICABLE})
    assert spark.range(3).count() == 3


@pytest.mark.slow
@pytest.mark.needs("pyspark")
def test_the_listed_doctests_of_ml_pass(new_session):
    from spark import ml_doctests  # the other tests save the time to import pyspark.ml

    spark = new_session("local[2]")
    Path("data").symlink_to(installed("data"))

    check("ml", {name: outcome(spark, "ml", name, text, variables, ml_doctests.MLRunner)
                 for name, text, variables in ml_doctests.docstrings(spark)})
    assert spark.range(3).count() == 3
