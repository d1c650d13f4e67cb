"""The estimators and transformers of the pyspark.ml cases, with their parameters and data."""
from collections.abc import Callable
from dataclasses import dataclass
from math import inf
from typing import Any

from pyspark.ml import Estimator, Pipeline
from pyspark.ml import classification as C
from pyspark.ml import feature as F
from pyspark.ml import regression as R
from pyspark.ml.clustering import KMeans
from pyspark.sql import DataFrame
from spark import ml_data
from spark.ml_data import blobs, documents, gaps, new_reviews, novel, reviews, sentences, table, tokens, train, unseen
from spark.ml_values import CONVERGED, EXACT

Data = Callable[[], DataFrame]


@dataclass
class Stage:
    create: Callable[[], Any]
    training: Data
    input: Data
    # None if the fit uses random numbers. Only the saved model is compared then.
    tolerance: float | None
    is_saved: bool
    has_summary: bool

    def model(self) -> Any:
        stage = self.create()
        return stage.fit(self.training()) if isinstance(stage, Estimator) else stage


STAGES: dict[str, Stage] = {}


def family(kind: Any, training: Data, data: Data | None = None, tolerance: float | None = EXACT, **common: Any) -> Any:
    """Return a function that adds a case of the class. A parameter that is None is not set."""
    def add(name: str, *, on: Data | None = None, fit_on: Data = training, within: float | None = tolerance, saved: bool = False,
            summary: bool = False, **parameters: Any) -> None:
        given = {key: value for key, value in {**common, **parameters}.items() if value is not None}
        thresholds = given.pop("thresholds", None)

        def create() -> Any:
            # The constructors of trees lack this parameter.
            return kind(**given).setThresholds(thresholds) if thresholds else kind(**given)

        key = f"{kind.__name__}-{name}"
        assert key not in STAGES, key
        STAGES[key] = Stage(create, fit_on, on or data or fit_on, within, saved, summary)
    return add


def custom(name: str, create: Callable[[], Any], training: Data, data: Data, tolerance: float | None = EXACT,
           saved: bool = True) -> None:
    STAGES[name] = Stage(create, training, data, tolerance, saved, False)


def chain(name: str, stages: Callable[[], list[Any]], training: Data, data: Data, tolerance: float | None = EXACT,
          saved: bool = False) -> None:
    custom(f"Pipeline-{name}", lambda: Pipeline(stages=stages()), training, data, tolerance, saved)


def where(data: Data, condition: str) -> Data:
    return lambda: data().where(condition)


def several(*columns: str) -> dict[str, Any]:
    return {"inputCol": None, "outputCol": None, "inputCols": list(columns), "outputCols": [f"{name}_out" for name in columns]}


# Tables

add = family(F.VectorAssembler, table, outputCol="out")
add("types", inputCols=["x", "n", "big", "f", "flag"], saved=True)
add("vectors", inputCols=["s", "flag", "v"])
add("sparse", inputCols=["s", "big", "f"])
add("no-columns", inputCols=[])
for mode in "error", "skip", "keep":
    add(f"gaps-{mode}", inputCols=["x", "n", "v"], handleInvalid=mode, on=where(gaps, "id < 6"))
add("nan", inputCols=["y"], on=gaps)
add("keep-without-size", inputCols=["v"], handleInvalid="keep")

add = family(F.StringIndexer, table, inputCol="name", outputCol="out")
add("default", saved=True)
for order in "frequencyAsc", "alphabetDesc", "alphabetAsc":
    add(order, stringOrderType=order)
for mode in "error", "skip", "keep":
    add(f"unseen-{mode}", handleInvalid=mode, on=novel)
    add(f"null-{mode}", handleInvalid=mode, fit_on=gaps)
add("several", **several("city", "n", "f", "name"), handleInvalid="keep", on=novel, saved=True)
add("double", inputCol="code")
add("missing-column", on=sentences)
add("one-missing-column", **several("name", "city"), handleInvalid="keep", on=gaps)
add("default-output", outputCol=None)
custom("StringIndexer-from-labels", lambda: F.StringIndexerModel.from_labels(["b", "é", "a"], "name", "out", "keep"),
       table, table)
custom("StringIndexer-from-arrays", lambda: F.StringIndexerModel.from_arrays_of_labels(
    [["a", "b"], ["Oslo", "Lima"]], ["name", "city"], ["first", "second"], "skip"), table, novel, saved=False)

add = family(F.IndexToString, table, inputCol="code", outputCol="out")
add("labels", labels=["zero", "één", "二"], saved=True)
add("integers", inputCol="level", labels=list("abcd"))
add("too-few-labels", labels=["zero", "one"])
add("no-labels")

add = family(F.OneHotEncoder, table, inputCol="code", outputCol="out")
add("default", saved=True)
add("all", dropLast=False)
add("unseen-error", on=novel)
add("unseen-keep", on=novel, handleInvalid="keep")
add("unseen-keep-all", on=novel, handleInvalid="keep", dropLast=False)
add("several", **several("code", "level"), handleInvalid="keep", on=novel, saved=True)
add("fractions", inputCol="f")
add("negative", inputCol="x")

add = family(F.StandardScaler, table, inputCol="v", outputCol="out")
add("default", on=novel)
add("centered", withMean=True, saved=True)
add("only-centered", withMean=True, withStd=False)
add("sparse", inputCol="s")
add("sparse-centered", inputCol="s", withMean=True, on=novel)
add("one-row", fit_on=where(table, "id = 3"), on=novel)

add = family(F.MinMaxScaler, table, inputCol="v", outputCol="out")
add("default", on=novel)
add("range", min=-2.0, max=3.0, saved=True)
add("sparse", inputCol="s")
add("nan", fit_on=where(gaps, "id in (0, 1, 2, 4, 5)"))
add("empty-range", min=1.0, max=1.0)

add = family(F.Imputer, gaps, **several("x", "y", "n", "f"))
for strategy in "mean", "median", "mode":
    add(strategy, strategy=strategy, saved=strategy == "median")
add("missing-value", missingValue=0.0)
add("single", inputCols=None, outputCols=None, inputCol="x", outputCol="out", saved=True)
add("in-place", inputCols=["x"], outputCols=["x"])
add("no-values", fit_on=where(gaps, "id = 1"))

add = family(F.Bucketizer, table, inputCol="x", outputCol="out", splits=[-inf, 0.0, 1.5, 10.0, inf])
add("default", saved=True)
add("closed", inputCol="n", splits=[0.0, 2.0, 4.0])
add("outside", splits=[0.0, 2.0, 4.0], handleInvalid="keep")
for mode in "error", "skip", "keep":
    add(f"gaps-{mode}", handleInvalid=mode, on=gaps)
add("null", inputCol="n", on=gaps)
add("several", **several("x", "y"), splits=None, splitsArray=[[-inf, 2.0, inf], [-1.0, 0.0, 1e-5, 1e7]], handleInvalid="keep",
    on=gaps, saved=True)
add("unordered", splits=[0.0, 2.0, 1.0])

add = family(F.Normalizer, table, inputCol="v", outputCol="out")
add("default")
add("sparse", inputCol="s", p=1.0, saved=True)
add("cubic", p=3.0)
add("maximum", p=inf, saved=True)

add = family(F.VectorIndexer, table, inputCol="v", outputCol="out", maxCategories=3)
add("default", saved=True)
add("all", maxCategories=None)
add("sparse", inputCol="s")
for mode in "error", "skip", "keep":
    add(f"unseen-{mode}", handleInvalid=mode, on=novel, saved=mode == "keep")

add = family(F.VectorSizeHint, lambda: gaps().withMetadata("v", {}), inputCol="v", size=2)
for mode in "skip", "optimistic":
    add(mode, handleInvalid=mode, saved=mode == "skip")
add("valid", size=4, on=table)
add("conflict", size=3, on=gaps)

add = family(F.SQLTransformer, table)
add("columns", statement="SELECT *, x + n AS total, upper(city) AS loud FROM __THIS__ WHERE n > 0", saved=True)
add("groups", statement="SELECT level AS id, avg(x) AS mean, count(*) AS total FROM __THIS__ GROUP BY level")
add("join", statement="SELECT a.id, b.name AS next FROM __THIS__ a JOIN __THIS__ b ON a.id + 1 = b.id")

add = family(F.Interaction, table, outputCol="out")
add("numbers", inputCols=["x", "n", "f"])
add("categories", inputCols=["mixed", "weight"], on=unseen, saved=True)
add("one", inputCols=["mixed"], on=unseen)
add("sparse", inputCols=["v"], on=lambda: ml_data.frame("v vector", [(ml_data.sparse([0, 2, 0]),)], v=ml_data.MIXED))
add("null", inputCols=["x", "n"], on=gaps)
add("repeated", inputCols=["x", "x"])

add = family(F.RFormula, table, formula="x ~ city + n")
add("plain")
add("all", formula="x ~ . - id - name", saved=True)
add("interactions", formula="name ~ city + x + city:x + n:f:city - 1", saved=True)
add("crossed", formula="x ~ city * n * f")
add("powers", formula="flag~(x + n + f - level)^2 - f:x + 1:n")
add("dots", formula="price ~ .:. - id:.", fit_on=lambda: reviews().drop("text").where("id < 12"))
add("no-intercept", formula="id ~ 0 + name + city:name + city", stringIndexerOrderType="alphabetAsc",
    fit_on=where(table, "id < 10"))
add("no-label", formula="~ n + n + big - (big - f)")
add("no-terms", formula="x ~ 1")
add("indexed-label", formula="level ~ x", forceIndexLabel=True, labelCol="y", featuresCol="z")
add("existing-label", labelCol="n")
add("existing-indexed-label", labelCol="n", forceIndexLabel=True)
add("existing-text-label", labelCol="name")
add("existing-features", featuresCol="v")
add("missing-label", formula="rating ~ city + price", handleInvalid="keep", fit_on=reviews, on=new_reviews, saved=True)
add("missing-column", formula="x ~ absent")
add("vector-label", formula="v ~ x")
add("function", formula="x ~ log(n)")
for mode in "error", "skip", "keep":
    add(f"unseen-{mode}", formula="name ~ city + city:n", handleInvalid=mode, on=novel)
    add(f"gaps-{mode}", formula="y ~ name + x", handleInvalid=mode, fit_on=gaps)

# Text

family(F.Tokenizer, sentences, inputCol="text", outputCol="out")("default", saved=True)

add = family(F.RegexTokenizer, sentences, inputCol="text", outputCol="out")
add("default")
add("non-words", pattern=r"\W", saved=True)
add("empty-tokens", pattern="[,; ]", minTokenLength=0)
add("matches", pattern=r"\p{L}+|\d+", gaps=False, toLowercase=False, saved=True)
add("long", minTokenLength=2)
add("characters", pattern="", on=where(sentences, "id != 4"))
add("lookahead", pattern="(?=[A-Z])", toLowercase=False)
add("bad-pattern", pattern="(")

add = family(F.StopWordsRemover, tokens, inputCol="words", outputCol="out")
add("default", saved=True)
add("case", caseSensitive=True)
add("own", stopWords=["É", "河", "RED", ""])
add("several", **several("words", "others"), stopWords=["a", "und"], saved=True)
add("turkish", stopWords=["ı"], locale="tr")
custom("StopWordsRemover-german", lambda: F.StopWordsRemover(
    inputCol="others", outputCol="out", stopWords=F.StopWordsRemover.loadDefaultStopWords("german")), tokens, tokens, saved=False)

add = family(F.NGram, tokens, inputCol="words", outputCol="out")
add("default")
add("one", n=1, inputCol="others")
add("three", n=3, saved=True)

add = family(F.HashingTF, tokens, inputCol="words", outputCol="out")
add("default", saved=True)
add("collisions", numFeatures=5)
add("binary", numFeatures=16, binary=True, saved=True)
add("integers", inputCol="numbers")

add = family(F.CountVectorizer, documents, inputCol="words", outputCol="out")
add("default", saved=True)
add("unseen", on=tokens)
add("vocabSize", vocabSize=3, binary=True)
add("counts", minDF=3.0, maxDF=6.0, minTF=2.0, saved=True)
add("fractions", minDF=0.3, maxDF=0.8, minTF=0.2)
add("no-words", minDF=100.0)
custom("CountVectorizer-from-vocabulary", lambda: F.CountVectorizerModel.from_vocabulary(
    ["河", "absent", "spark"], "words", "out", minTF=2.0, binary=True), documents, documents)

add = family(F.IDF, train, unseen, inputCol="counts", outputCol="out")
add("default", saved=True)
add("minDocFreq", inputCol="scattered", minDocFreq=38)

# Models

TIGHT = {"tol": 1e-13, "maxIter": 500}
MULTI, WEIGHTED = {"labelCol": "multi"}, {"weightCol": "weight"}

add = family(C.LogisticRegression, train, unseen, CONVERGED, **TIGHT)
add("binary", saved=True, summary=True)
add("default-tolerance", tol=None, maxIter=None)
add("weights", **WEIGHTED, regParam=0.05, summary=True)
add("ridge-raw", regParam=0.1, standardization=False)
add("no-intercept", regParam=0.01, fitIntercept=False)
add("lasso", regParam=0.08, elasticNetParam=1.0, saved=True)
add("elastic-raw", regParam=0.05, elasticNetParam=0.4, standardization=False, **WEIGHTED)
add("threshold", regParam=0.1, threshold=0.8, saved=True)
add("thresholds", regParam=0.1, thresholds=[0.7, 0.2])
add("sparse", featuresCol="scattered", regParam=0.01)
add("constant", featuresCol="constant")
add("renamed", regParam=0.5, predictionCol="guess", probabilityCol="chance", rawPredictionCol="")
add("one-label", fit_on=where(train, "label = 1"))
add("multinomial", **MULTI, saved=True, summary=True)
add("multinomial-weights", **MULTI, **WEIGHTED, regParam=0.1, thresholds=[0.2, 0.5, 0.9], saved=True, summary=True)
add("multinomial-elastic", **MULTI, featuresCol="scattered", regParam=0.08, elasticNetParam=0.7, saved=True)
add("multinomial-raw", **MULTI, regParam=0.1, standardization=False, fitIntercept=False)
add("multinomial-of-two", family="multinomial", regParam=0.1)
add("binomial-of-three", **MULTI, family="binomial")

add = family(R.LinearRegression, train, unseen, labelCol="target")
add("default", saved=True, summary=True)
add("weights", **WEIGHTED, summary=True)
add("ridge", regParam=0.5, summary=True)
add("ridge-raw", regParam=0.5, standardization=False, **WEIGHTED)
add("no-intercept", fitIntercept=False, summary=True)
add("ridge-no-intercept", fitIntercept=False, regParam=0.3)
add("sparse", featuresCol="scattered", regParam=0.01)
add("constant", featuresCol="constant", within=CONVERGED, **TIGHT)
add("constant-label", labelCol="label", fit_on=where(train, "label = 1"))
add("lasso", regParam=0.6, elasticNetParam=1.0, within=CONVERGED, saved=True, summary=True, **TIGHT)
add("elastic-raw", regParam=0.3, elasticNetParam=0.4, standardization=False, within=CONVERGED, **WEIGHTED, **TIGHT)
add("lbfgs", solver="l-bfgs", regParam=0.5, within=CONVERGED, summary=True, **WEIGHTED, **TIGHT)
add("lbfgs-elastic", solver="l-bfgs", featuresCol="scattered", regParam=0.3, elasticNetParam=0.5, fitIntercept=False,
    standardization=False, within=CONVERGED, **TIGHT)

add = family(C.NaiveBayes, train, unseen, featuresCol="counts", **MULTI)
add("multinomial", saved=True)
add("smoothing", smoothing=0.3, thresholds=[0.5, 0.2, 0.3], **WEIGHTED)
add("bernoulli", modelType="bernoulli", featuresCol="flags", saved=True, **WEIGHTED)
add("complement", modelType="complement", saved=True, **WEIGHTED)
add("gaussian", modelType="gaussian", featuresCol="features", saved=True, **WEIGHTED)
add("gaussian-sparse", modelType="gaussian", featuresCol="scattered")
add("absent-class", fit_on=where(train, "multi != 1"))
add("negative", featuresCol="features")
add("bernoulli-of-counts", modelType="bernoulli")

# In smaller nodes, two splits often have the same gain, and rounding chooses between them.
SMALL = {"maxDepth": 3, "minInstancesPerNode": 8}
CATEGORIES = {"featuresCol": "mixed"}

add = family(C.DecisionTreeClassifier, train, unseen, **SMALL)
add("default", maxDepth=None, minInstancesPerNode=None)
add("entropy", impurity="entropy", leafCol="leaf", saved=True, **MULTI)
add("weights", minWeightFractionPerNode=0.12, **WEIGHTED)
add("bins", maxBins=5, minInfoGain=0.03, thresholds=[0.8, 0.2])
add("all-values", maxBins=200)
add("ordered", **CATEGORIES)
add("unordered", saved=True, **CATEGORIES, **MULTI)
add("all-unordered", maxBins=140, **CATEGORIES, **MULTI)
add("sparse", featuresCol="scattered")
add("stump", maxDepth=0, saved=True)
add("too-few-bins", maxBins=4, **CATEGORIES)

add = family(R.DecisionTreeRegressor, train, unseen, labelCol="target", **SMALL)
add("default", varianceCol="variance", leafCol="leaf", saved=True)
add("weights", varianceCol="variance", maxBins=10, **WEIGHTED)
add("categories", minInfoGain=1.0, saved=True, **CATEGORIES)
add("sparse", featuresCol="scattered", maxBins=8)

UNSAMPLED = {"numTrees": 2, "bootstrap": False, "featureSubsetStrategy": "all"}

add = family(C.RandomForestClassifier, train, unseen, **SMALL)
add("unsampled", leafCol="leaf", summary=True, **UNSAMPLED)
add("unsampled-multiclass", thresholds=[0.3, 0.3, 0.6], summary=True, **UNSAMPLED, **MULTI, **WEIGHTED, **CATEGORIES)
add("random", numTrees=5, seed=1, leafCol="leaf", within=None, saved=True, **MULTI, **CATEGORIES)

add = family(R.RandomForestRegressor, train, unseen, labelCol="target", **SMALL)
add("unsampled", leafCol="leaf", **UNSAMPLED, **WEIGHTED)
add("random", numTrees=4, seed=1, subsamplingRate=0.7, within=None, saved=True)

add = family(C.GBTClassifier, train, unseen, maxIter=4, **SMALL)
add("default", leafCol="leaf", saved=True)
add("weights", stepSize=0.5, thresholds=[0.7, 0.3], **WEIGHTED, **CATEGORIES)
add("validation", validationIndicatorCol="held", maxIter=12, stepSize=0.5, maxDepth=2)
add("three-classes", **MULTI)

add = family(R.GBTRegressor, train, unseen, labelCol="target", maxIter=4, **SMALL)
add("default", leafCol="leaf", saved=True, **CATEGORIES)
add("absolute", lossType="absolute", stepSize=0.8, maxDepth=2, **WEIGHTED)
add("validation", validationIndicatorCol="held", validationTol=0.03, maxIter=12, stepSize=0.3, maxDepth=2, **WEIGHTED)

add = family(KMeans, blobs, tolerance=None, k=3, seed=1)
add("euclidean", saved=True)
add("cosine", distanceMeasure="cosine", featuresCol="scattered", saved=True)

# Pipelines


def label_indexer() -> Any:
    return F.StringIndexer(inputCol="rating", outputCol="label")


chain("text", lambda: [
    label_indexer(), F.Tokenizer(inputCol="text", outputCol="words"), F.StopWordsRemover(inputCol="words", outputCol="kept"),
    F.HashingTF(inputCol="kept", outputCol="counts", numFeatures=64), F.IDF(inputCol="counts", outputCol="features"),
    C.LogisticRegression(regParam=0.1, **TIGHT), F.IndexToString(inputCol="prediction", outputCol="verdict", labels=list("xyz"))],
    reviews, new_reviews, CONVERGED, saved=True)
chain("forest", lambda: [
    label_indexer(), F.StringIndexer(inputCol="city", outputCol="place", handleInvalid="keep"),
    F.VectorAssembler(inputCols=["place", "price"], outputCol="features"),
    C.RandomForestClassifier(numTrees=3, maxDepth=3, seed=2)], reviews, new_reviews, None, saved=True)
chain("categories", lambda: [
    label_indexer(), F.StringIndexer(inputCol="city", outputCol="place", handleInvalid="keep"),
    F.Bucketizer(inputCol="price", outputCol="band", splits=[0.0, 10.0, 30.0, 50.0]),
    F.OneHotEncoder(inputCol="place", outputCol="places"),
    F.VectorAssembler(inputCols=["band", "places", "price"], outputCol="features"),
    C.DecisionTreeClassifier(**SMALL), F.IndexToString(inputCol="place", outputCol="again")],
    reviews, where(reviews, "id < 12"), saved=True)
chain("one-hot", lambda: [
    F.StringIndexer(inputCols=["city", "rating"], outputCols=["place", "grade"], stringOrderType="alphabetAsc"),
    F.OneHotEncoder(inputCols=["place", "grade"], outputCols=["places", "grades"], handleInvalid="keep", dropLast=False),
    F.VectorAssembler(inputCols=["grade", "places", "grades"], outputCol="raw"),
    F.StandardScaler(inputCol="raw", outputCol="features"), R.LinearRegression(labelCol="price", regParam=0.2)],
    reviews, where(reviews, "id < 12"))
chain("indexed-vector", lambda: [
    F.VectorAssembler(inputCols=["fold", "multi", "weight"], outputCol="raw"),
    F.VectorIndexer(inputCol="raw", outputCol="indexed", maxCategories=4, handleInvalid="keep"),
    R.DecisionTreeRegressor(featuresCol="indexed", labelCol="target", **SMALL)], train, unseen)
chain("nested", lambda: [
    Pipeline(stages=[F.RegexTokenizer(inputCol="text", outputCol="words"), F.NGram(inputCol="words", outputCol="pairs")]),
    F.HashingTF(inputCol="pairs", outputCol="counts", numFeatures=8), F.Normalizer(inputCol="counts", outputCol="unit"),
    F.SQLTransformer(statement="SELECT *, price / 2 AS half FROM __THIS__"), F.MinMaxScaler(inputCol="unit", outputCol="scaled"),
    F.VectorAssembler(inputCols=["half", "scaled"], outputCol="features", handleInvalid="keep"), label_indexer(), C.NaiveBayes()],
    reviews, new_reviews, saved=True)
chain("size-hint", lambda: [
    F.VectorSizeHint(inputCol="s", size=5), F.VectorAssembler(inputCols=["s", "x"], outputCol="out", handleInvalid="skip")],
    table, novel)
chain("wrong-size-hint", lambda: [
    F.VectorSizeHint(inputCol="s", size=4), F.VectorAssembler(inputCols=["s"], outputCol="out")], table, novel)
chain("empty", list, table, novel)
