"""The examples of the full package that use only supported classes of pyspark.ml.

A case of ml_examples.txt is the name of an example. Some examples split their rows at random or stop a fit early, so their
numbers have only bounds. They run again as `NAME, repeatable`, with seeds and enough iterations, and must give Spark's numbers.
"""
import contextlib
import io
import math
import re

from harness.recorded import Suite, each, lines_of
from spark.full_package import installed

REPEATABLE = ", repeatable"
EDITS = {"randomSplit([0.7, 0.3])": "randomSplit([0.7, 0.3], seed=1)", "numFolds=2": "numFolds=2, seed=1",
         "trainRatio=0.8": "trainRatio=0.8, seed=1", "Regression(maxIter=10": "Regression(maxIter=300, tol=1e-10",
         "rf = RandomForestClassifier(": "rf = RandomForestClassifier(bootstrap=False, featureSubsetStrategy='all', ",
         "rf = RandomForestRegressor(": "rf = RandomForestRegressor(bootstrap=False, featureSubsetStrategy='all', "}
NUMBER = r"-?\d+(?:\.\d+)?(?:[eE]-?\d+)?"


def words(output: str) -> list[str | float]:
    """The words and numbers, without the borders of tables, whose width depends on the last digits."""
    tokens = re.findall(rf"{NUMBER}|\w+|\n", output)
    return [float(token) if re.fullmatch(NUMBER, token) else token for token in tokens]


def unordered(output: str) -> list[str | float]:
    return sorted(words(output), key=lambda word: f"{word:.6f}" if isinstance(word, float) else word)


def with_last_loss(output: str) -> list[str | float]:
    """The optimizer takes other steps to the same loss."""
    return words(re.sub(r"(?m)^(numIterations|objectiveHistory):.*|^[01]\.\d+\n(?=[01]\.\d+$)", "", output))


def is_close(expected: str | float, found: str | float) -> bool:
    if isinstance(expected, float) and isinstance(found, float):
        return math.isclose(expected, found, rel_tol=0, abs_tol=1e-4)
    return expected == found


def is_within_bounds(expected: str, found: str) -> bool:
    """The same words, a small error on the test rows, and a final loss within 2 % of Spark's."""
    texts = [[word for word in words(text) if isinstance(word, str) and word != "\n"] for text in (expected, found)]

    # Guessing has an error of 0.43. A tree has about 0.04 on these 30 random rows.
    errors = [float(root) ** 2 for root in re.findall(r"on test data = (.*)", found)]
    errors += map(float, re.findall(r"Test Error = (.*)", found))

    losses = [re.findall(r"(?m)^[01]\.\d+$", text) for text in (expected, found)]
    has_low_loss = not losses[0] or float(losses[1][-1]) <= 1.02 * float(losses[0][-1])
    return texts[0] == texts[1] and all(error < 0.3 for error in errors) and has_low_loss


def agrees(case, recorded, found) -> bool:
    outputs = ["\n".join(recorded), "\n".join(found)]
    if any(other.source == case.source + REPEATABLE for other in CASES.cases):
        return is_within_bounds(*outputs)

    # The numbers of clusters depend on the seed, and the order of a map is not defined.
    expected, got = map(unordered if case.source in ("kmeans_example", "vector_indexer_example") else with_last_loss, outputs)
    return len(expected) == len(got) and all(map(is_close, expected, got))


def program(name: str) -> str:
    text = installed(f"examples/src/main/python/ml/{name.removesuffix(REPEATABLE)}.py").read_text()
    if name.endswith(REPEATABLE):
        for old, new in EDITS.items():
            text = text.replace(old, new)
    return text


def results(output: str) -> list[str]:
    """The output without the random names of objects, and without the client's help on parameters."""
    output = re.sub(r"(?m)^\w+: .*\((undefined|default: .*)\)\n|, doc=('[^']*'|\"[^\"]*\")", "", output)
    return lines_of(re.sub(r"_[0-9a-f]{12}", "_UID", output))


def run_in_session(_, name: str) -> list[str]:
    """Only the recorder shares a session. The test submits each program."""
    text = program(name).replace('"data/', f'"{installed("data")}/').replace("spark.stop()", "")
    with contextlib.redirect_stdout(io.StringIO()) as output:
        exec(text, {"__name__": "__main__"})
    return results(output.getvalue())


CASES = Suite(__file__, each(run_in_session), agrees=agrees)
