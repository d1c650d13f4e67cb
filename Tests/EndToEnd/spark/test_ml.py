"""pyspark.ml gives Spark's results, exchanges models with Spark, and rejects bad input."""
import re
from pathlib import Path

import pytest
from harness import ROOT, soak
from spark.full_package import FULL, QUICK_JVM

HERE = Path(__file__).parent
# A wrong size in a damaged model must not take the machine's memory.
LIMITED = ["prlimit", f"--data={4 << 30}"]
# These differ from another saved model of their class only in values, and not in the layout of their files.
SAME_FILES = (r"LogisticRegression-(threshold|multinomial-)|LinearRegression-lasso|NaiveBayes-(bernoulli|complement)"
              r"|DecisionTreeClassifier-entropy|DecisionTreeRegressor-default|RFormula-(interactions|missing)|KMeans-euclidean"
              r"|Normalizer-sparse|VectorIndexer-default|RegexTokenizer-non-words|HashingTF-default|CountVectorizer-default")


@pytest.fixture
def submit(millrace, cluster):
    """The command that runs a program."""
    return [millrace, "spark", "submit", "-b", cluster().bootstrap, "--python", ROOT / ".venv/spark/bin/python"]


def assert_no_difference(result):
    assert re.search(r"(?m)^0 of [1-9]\d* cases differ$", result.stdout), result.stdout


@pytest.mark.slow
@pytest.mark.parametrize("pattern", ["(?!spark)", "spark2", "spark3", "spark4"], ids=["fits", "spark2", "spark3", "spark4"])
def test_results_equal_those_of_spark(submit, run, directory, pattern):
    assert_no_difference(run(*submit, HERE / "ml_cases.py", "compare", pattern, cwd=directory, timeout=900))


@pytest.mark.slow
@pytest.mark.needs("pyspark")
def test_spark_loads_the_models_and_gets_the_same_results(submit, run, directory):
    run(*submit, HERE / "ml_cases.py", "save", "models", cwd=directory, timeout=300)
    assert_no_difference(run(FULL / "bin/python", HERE / "ml_cases.py", "load", "models", f"(?!{SAME_FILES})", cwd=directory,
                             env=QUICK_JVM, timeout=900))


@pytest.mark.soak
def test_damaged_models(submit, run, directory):
    for seed in soak.seeds(2):
        run(*LIMITED, *submit, HERE / "ml_fuzz.py", seed, 500, cwd=directory, timeout=600)
