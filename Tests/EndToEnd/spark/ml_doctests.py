"""The docstrings of pyspark.ml that test_doctests.py runs, and the examples in them that can differ from Spark."""
import doctest
import re
import tempfile
from collections.abc import Iterator
from typing import Any

import numpy
from pyspark.ml import classification, clustering, evaluation, feature, functions, pipeline, regression, tuning
from spark.doctest_runner import Runner

CLASSES = {
    feature: "VectorAssembler StringIndexer StandardScaler OneHotEncoder MinMaxScaler IndexToString Imputer Bucketizer "
             "Normalizer VectorIndexer VectorSizeHint SQLTransformer Tokenizer StopWordsRemover IDF HashingTF CountVectorizer "
             "NGram RegexTokenizer RFormula Interaction",
    classification: "LogisticRegression NaiveBayes DecisionTreeClassifier RandomForestClassifier GBTClassifier",
    regression: "LinearRegression DecisionTreeRegressor RandomForestRegressor GBTRegressor",
    clustering: "KMeans",
    evaluation: "BinaryClassificationEvaluator MulticlassClassificationEvaluator RegressionEvaluator ClusteringEvaluator",
    pipeline: "Pipeline",
    tuning: "ParamGridBuilder CrossValidator TrainValidationSplit",
    functions: "vector_to_array array_to_vector predict_batch_udf",
}
TRANSPOSED = "the Connect client prints isTransposed as True, and the classic one as 1"
# For each docstring: a pattern for the source of its examples that can differ, and the reason.
DIFFERENCES: dict[str, list[tuple[str, str]]] = {
    "RandomForestClassifier": [(r"predictRaw\(test0|transform\(test1\)", "three trees get seeded samples of two rows")],
    "NaiveBayes": [(r"\.(theta|sigma)$", TRANSPOSED)],
    "LogisticRegression": [(r"== blorModel.summary.accuracy", "evaluate applies setThreshold at once, as in 0.4.0, and warns"),
                           (r"mlorModel.coefficientMatrix$", TRANSPOSED)],
}
# For each docstring: a pattern for a refusal, and for the errors that follow from it.
REFUSALS: dict[str, str] = {
    "LinearRegression": "does not support saving a model as pmml",
    # One DataFrame of the example has the vectors of pyspark.mllib.
    "vector_to_array": r"pyspark.mllib.linalg.VectorUDT is not supported|name 'df[12]?' is not defined",
}


def is_refused(name: str, error: str) -> bool:
    return name in REFUSALS and bool(re.search(REFUSALS[name], error))


def can_differ(name: str, source: str) -> bool:
    return any(re.search(pattern, source) for pattern, _ in DIFFERENCES.get(name, []))


class MLRunner(Runner):
    def report_failure(self, out, test, example, got):
        # Many of these tables end with a line of dots, which matches only the blank line that FLAGS would remove.
        if doctest.OutputChecker().check_output(example.want, got, doctest.ELLIPSIS):
            return
        kind = "equivalent" if can_differ(test.name, example.source) else "wrong"
        self.found[kind] = f"{self.found.get(kind, '')}{example.source}expected:\n{example.want}got:\n{got}"

    def report_unexpected_exception(self, out, test, example, exc_info):
        text = f"{exc_info[0].__name__}: {exc_info[1]}\n"
        if is_refused(test.name, text):
            self.found.setdefault("equivalent", text)
        else:
            self.found["wrong"] = f"{self.found.get('wrong', '')}{example.source}{text}"


def docstrings(spark: Any) -> Iterator[tuple[str, str, dict[str, Any]]]:
    """The name, text and variables of each docstring with examples."""
    labels = spark.createDataFrame(list(enumerate("abcaac")), ["id", "label"])
    for module, names in CLASSES.items():
        numpy.set_printoptions(legacy="1.13" if module is clustering else "1.25")
        for name in names.split():
            for test in doctest.DocTestFinder().find(getattr(module, name), name, globs={}):
                if test.examples:
                    variables = {"sc": spark.sparkContext, "temp_path": tempfile.mkdtemp(dir="."), "stringIndDf": labels}
                    yield test.name, test.docstring, {**vars(module), **variables}
