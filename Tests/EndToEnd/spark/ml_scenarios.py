"""The pyspark.ml cases that are more than one stage: evaluators, random fits, tuning, files and bad input."""
import functools
import statistics
from collections.abc import Callable
from pathlib import Path
from typing import Any

from pyspark.ml import Pipeline, PipelineModel, Transformer
from pyspark.ml import classification as C
from pyspark.ml import evaluation as E
from pyspark.ml import feature as F
from pyspark.ml import regression as R
from pyspark.ml import tuning as T
from pyspark.ml.clustering import KMeans
from pyspark.ml.functions import array_to_vector, vector_to_array
from pyspark.ml.linalg import Vectors
from pyspark.ml.util import DefaultParamsReadable, DefaultParamsWritable
from pyspark.sql import DataFrame
from spark.ml_data import NAN, blobs, frame, gaps, population, scored, sentences, session, table, temporary, tokens, train, unseen
from spark.ml_models import attributes, output, rows_of
from spark.ml_stages import SMALL, STAGES, TIGHT
from spark.ml_values import CONVERGED, EXACT, Observations, field_of

Case = Callable[[], Observations]
SCENARIOS: dict[str, tuple[Case, float]] = {}


def case(name: str, tolerance: float = EXACT) -> Callable[[Case], Case]:
    def register(function: Case) -> Case:
        SCENARIOS[name] = (function, tolerance)
        return function
    return register


def metrics(kind: Any, names: str, variants: list[dict[str, Any]], data: DataFrame | None = None, **common: Any) -> Observations:
    for name in names.split():
        for variant in variants:
            evaluator = kind(metricName=name, **{**common, **variant})
            yield f"{name} {variant or ''}".strip(), functools.partial(evaluator.evaluate, data or scored())
        yield f"{name} isLargerBetter", evaluator.isLargerBetter


WEIGHTS = [{}, {"weightCol": "weight"}]


@case("BinaryClassificationEvaluator")
def binary_evaluator() -> Observations:
    yield from metrics(E.BinaryClassificationEvaluator, "areaUnderROC areaUnderPR",
                       [*WEIGHTS, {"rawPredictionCol": "score"}, {"numBins": 0}, {"labelCol": "multi"}])
    for label in 0, 1:
        yield f"only label {label}", lambda label=label: [
            E.BinaryClassificationEvaluator(metricName=name).evaluate(scored().where(f"label = {label}"))
            for name in ("areaUnderROC", "areaUnderPR")]


@case("MulticlassClassificationEvaluator")
def multiclass_evaluator() -> Observations:
    evaluate = functools.partial(metrics, E.MulticlassClassificationEvaluator, labelCol="multi")
    yield from evaluate("f1 accuracy weightedPrecision weightedRecall weightedTruePositiveRate weightedFalsePositiveRate "
                        "hammingLoss", WEIGHTS)
    yield from evaluate("weightedFMeasure", [*WEIGHTS, {"beta": 2.0}])
    yield from evaluate("logLoss", [*WEIGHTS, {"eps": 0.1}])
    yield from evaluate("truePositiveRateByLabel falsePositiveRateByLabel precisionByLabel recallByLabel fMeasureByLabel",
                        [{}, {"metricLabel": 2.0, "weightCol": "weight", "beta": 0.5}, {"metricLabel": 3.0}])


@case("RegressionEvaluator")
def regression_evaluator() -> Observations:
    evaluate = functools.partial(metrics, E.RegressionEvaluator, labelCol="target", predictionCol="estimate")
    yield from evaluate("rmse mse mae var", WEIGHTS)
    yield from evaluate("r2", [*WEIGHTS, {"throughOrigin": True}, {"throughOrigin": True, "weightCol": "weight"}])


@case("ClusteringEvaluator")
def clustering_evaluator() -> Observations:
    variants = [{**weights, "distanceMeasure": measure} for weights in WEIGHTS for measure in ("squaredEuclidean", "cosine")]
    yield from metrics(E.ClusteringEvaluator, "silhouette", variants, predictionCol="multi")
    alone = scored().where("multi < 2 OR id = 1").selectExpr("features", "if(id = 1, 5, multi) AS prediction")
    yield "cluster of one row", lambda: E.ClusteringEvaluator().evaluate(alone)
    yield "arrays", lambda: E.ClusteringEvaluator(featuresCol="array").evaluate(blobs().selectExpr("*", "id % 3 AS prediction"))


@case("evaluators-saved")
def saved_evaluators() -> Observations:
    for evaluator in (E.BinaryClassificationEvaluator(metricName="areaUnderPR"), E.ClusteringEvaluator(weightCol="weight"),
                      E.MulticlassClassificationEvaluator(labelCol="multi"), E.RegressionEvaluator(metricName="mae")):
        name = type(evaluator).__name__
        evaluator.save(temporary(name))
        yield name, functools.partial(type(evaluator).load(temporary(name)).evaluate, scored())


def clusters(parameters: dict[str, Any]) -> Observations:
    """The numbers of the clusters depend on the random start, so this orders them by their centers."""
    model = KMeans(k=3, seed=1, tol=0.0, **parameters).fit(blobs())
    centers = model.clusterCenters()
    ranks = [int(center.argmax()) for center in centers]
    summary, result = model.summary, model.transform(blobs())
    yield "centers", lambda: sorted(centers, key=lambda center: center.argmax())
    yield "rows", lambda: [ranks[number] for number in rows_of(result, blobs())["prediction"]]
    yield "schema", lambda: field_of(result.schema["prediction"])
    yield "predict", lambda: ranks[model.predict(Vectors.dense(1, 40, 0, 0))]
    yield "clusterSizes", lambda: sorted(zip(ranks, summary.clusterSizes, strict=True))
    yield "cluster", lambda: [summary.cluster.columns, sorted(ranks[row[0]] for row in summary.cluster.collect())]
    yield "predictions", lambda: [summary.predictions.columns, summary.predictions.count()]
    yield "numIter", lambda: 0 < summary.numIter <= 20
    for name in "trainingCost", "k", "featuresCol", "predictionCol":
        yield name, functools.partial(getattr, summary, name)
    yield from attributes(model)


for name, parameters in {
    "blobs": {}, "weights": {"weightCol": "weight", "featuresCol": "scattered"}, "arrays": {"featuresCol": "array"},
    "angles": {"distanceMeasure": "cosine"}, "weighted-angles": {"distanceMeasure": "cosine", "weightCol": "weight"},
}.items():
    case(f"KMeans-{name}", CONVERGED)(functools.partial(clusters, parameters))


@case("KMeans-few-points")
def few_points() -> Observations:
    model = KMeans(k=5, seed=1).fit(frame("features vector", [(Vectors.dense(number % 2, 1),) for number in range(6)]))
    yield "centers", lambda: sorted(center.tolist() for center in model.clusterCenters())


def random_fit(kind: Any, parameters: dict[str, Any]) -> Observations:
    """The mean over three seeds of the accuracy, R² or cost on unseen rows."""
    def predictions(seed: int) -> list[float]:
        model = kind(seed=seed, **parameters).fit(population(1))
        if kind is KMeans:
            centers = model.clusterCenters()
            return [min(row.features.squared_distance(center) for center in centers) for row in rows]
        return rows_of(model.transform(population(2)).select("id", "prediction"), population(2))["prediction"]

    def quality(values: list[float]) -> float:
        labels = [row[parameters.get("labelCol", "label")] for row in rows]
        errors = [(label - value) ** 2 for label, value in zip(labels, values, strict=True)]
        if parameters.get("labelCol") == "target":
            return 1 - statistics.fmean(errors) / statistics.pvariance(labels)
        return errors.count(0) / len(errors)

    rows = population(2).orderBy("id").collect()
    runs = [predictions(seed) for seed in (1, 2, 3)]
    measure = statistics.fmean if kind is KMeans else quality
    yield "cost" if kind is KMeans else "quality", lambda: statistics.fmean(map(measure, runs))
    yield "a seed repeats the fit", lambda: predictions(1) == runs[0]
    yield "another seed changes the fit", lambda: runs[0] != runs[1]


for name, (kind, parameters) in {
    "forest": (C.RandomForestClassifier, {}),
    "forest-multiclass": (C.RandomForestClassifier, {"labelCol": "multi", "numTrees": 30, "featureSubsetStrategy": "0.6"}),
    "forest-regression": (R.RandomForestRegressor, {"labelCol": "target", "numTrees": 100, "subsamplingRate": 0.6}),
    "boosting": (R.GBTRegressor, {"labelCol": "target", "maxIter": 5, "subsamplingRate": 0.8, "maxDepth": 4, "stepSize": 0.3}),
    "kmeans": (KMeans, {"k": 8}),
    "kmeans-random": (KMeans, {"k": 8, "initMode": "random"}),
}.items():
    case(f"quality-{name}")(functools.partial(random_fit, kind, parameters))


def tuned(name: str, validator: Any, *results: str) -> Observations:
    def grid(value: Any) -> list[dict[str, Any]]:
        return [{parameter.name: setting for parameter, setting in entry.items()} for entry in value.getEstimatorParamMaps()]

    validator.save(temporary(f"{name}-estimator"))
    model = type(validator).load(temporary(f"{name}-estimator")).fit(train())
    model.save(temporary(name))
    for prefix, each in ("", model), ("loaded ", type(model).load(temporary(name))):
        for result in results:
            yield prefix + result, functools.partial(getattr, each, result)
        yield f"{prefix}grid", functools.partial(grid, each)
        yield f"{prefix}evaluator", each.getEvaluator().getMetricName
        yield f"{prefix}rows", lambda each=each: rows_of(each.transform(unseen()), unseen())
    yield from attributes(model.bestModel, "bestModel.")


@case("CrossValidator-pipeline")
def cross_validator() -> Observations:
    scaler, regression = F.StandardScaler(inputCol="features", outputCol="scaled"), R.LinearRegression(labelCol="target")
    grid = T.ParamGridBuilder().addGrid(regression.regParam, [5.0, 0.1]).addGrid(scaler.withMean, [True]).build()
    pipeline = Pipeline(stages=[scaler, regression.setFeaturesCol("scaled")])
    yield from tuned("folds", T.CrossValidator(estimator=pipeline, estimatorParamMaps=grid, foldCol="fold",
                                               evaluator=E.RegressionEvaluator(labelCol="target")), "avgMetrics", "stdMetrics")


@case("CrossValidator-parallel")
def parallel_validator() -> Observations:
    tree = C.DecisionTreeClassifier(**SMALL)
    model = T.CrossValidator(estimator=tree, estimatorParamMaps=T.ParamGridBuilder().addGrid(tree.maxDepth, [1, 2]).build(),
                             evaluator=E.MulticlassClassificationEvaluator(), foldCol="fold", parallelism=2,
                             collectSubModels=True).fit(train())
    yield "avgMetrics", lambda: model.avgMetrics
    yield "subModels", lambda: [[each.numNodes for each in fold] for fold in model.subModels]
    yield "best", model.bestModel.getMaxDepth


@case("CrossValidator-random-folds")
def random_folds() -> Observations:
    regression = R.LinearRegression(labelCol="target")
    grid = T.ParamGridBuilder().addGrid(regression.regParam, [100.0, 0.0]).build()
    model = T.CrossValidator(estimator=regression, estimatorParamMaps=grid, numFolds=2, seed=1,
                             evaluator=E.RegressionEvaluator(labelCol="target", metricName="r2")).fit(train())
    yield from attributes(model.bestModel)


@case("TrainValidationSplit", CONVERGED)
def train_validation_split() -> Observations:
    logistic = C.LogisticRegression(elasticNetParam=1.0, **TIGHT)
    grid = T.ParamGridBuilder().addGrid(logistic.regParam, [10.0, 0.02]).build()
    yield from tuned("split", T.TrainValidationSplit(estimator=logistic, estimatorParamMaps=grid, seed=1, trainRatio=0.6,
                                                     evaluator=E.BinaryClassificationEvaluator()))


class Doubler(Transformer, DefaultParamsReadable, DefaultParamsWritable):
    def _transform(self, dataset: DataFrame) -> DataFrame:
        return dataset.withColumn("twice", dataset.x * 2)


@case("Pipeline-own-stage")
def own_stage() -> Observations:
    pipeline = Pipeline(stages=[Doubler(), F.VectorAssembler(inputCols=["twice", "n"], outputCol="raw"),
                                F.MinMaxScaler(inputCol="raw", outputCol="out")])
    pipeline.save(temporary("own-estimator"))
    Pipeline.load(temporary("own-estimator")).fit(table()).save(temporary("own"))
    yield from output(PipelineModel.load(temporary("own")), table())


@case("parameters")
def changed_parameters() -> Observations:
    estimator = C.NaiveBayes(featuresCol="counts")
    model = estimator.fit(train(), {estimator.smoothing: 4.0})
    yield "of fit", lambda: [model.getSmoothing(), estimator.getSmoothing(), model.theta]
    yield "of transform", lambda: rows_of(model.transform(unseen(), {model.thresholds: [0.9, 0.1]}), unseen())
    yield "of a copy", lambda: model.copy({model.predictionCol: "copied"}).transform(unseen()).columns
    yield "after the copy", lambda: model.transform(unseen()).columns
    model.setPredictionCol("guess").setProbabilityCol("").setThresholds([0.1, 0.9])
    yield "of setters", lambda: rows_of(model.transform(unseen()), unseen())
    model.save(temporary("changed"))
    yield "saved", lambda: rows_of(C.NaiveBayesModel.load(temporary("changed")).transform(unseen()), unseen())
    yield "saved again", lambda: model.save(temporary("changed"))
    model.setPredictionCol("last").write().overwrite().save(temporary("changed"))
    yield "overwritten", lambda: C.NaiveBayesModel.load(temporary("changed")).getPredictionCol()
    logistic = STAGES["LogisticRegression-threshold"].model().setThreshold(0.1)
    yield "threshold", lambda: [rows_of(logistic.transform(unseen()), unseen())["prediction"],
                                [logistic.predict(row.features) for row in unseen().orderBy("id").limit(6).collect()]]


@case("estimators-saved")
def saved_estimators() -> Observations:
    for name, stage in STAGES.items():
        if stage.is_saved and "-from-" not in name and not name.startswith("Pipeline"):
            def settings(name: str = name, estimator: Any = stage.create()) -> Any:  # noqa: B008
                estimator.save(temporary(f"estimators/{name}"))
                again = type(estimator).load(temporary(f"estimators/{name}"))
                values = {parameter.name: value for parameter, value in again.extractParamMap().items()}
                # These defaults depend on the process.
                varying = [key for key in ("seed", "locale") if key in values and not estimator.isSet(key)]
                return [again.uid == estimator.uid, {key: values[key] for key in values if key not in varying}]
            yield name, settings


@case("stop-words")
def stop_words() -> Observations:
    for language in ("danish dutch english finnish french german hungarian italian norwegian portuguese russian spanish swedish "
                     "turkish klingon").split():
        yield language, lambda language=language: sorted(F.StopWordsRemover.loadDefaultStopWords(language))


@case("functions")
def functions() -> Observations:
    yield "to arrays", lambda: table().orderBy("id").select(
        vector_to_array("v").alias("v"), vector_to_array("s", "float32").alias("s"))
    yield "to vectors", lambda: tokens().orderBy("id").select(array_to_vector("numbers").alias("v"))


@case("libsvm")
def libsvm() -> Observations:
    def read(name: str, text: str, **options: Any) -> Any:
        Path(temporary(name)).write_text(text)
        result = session().read.format("libsvm").options(**options).load(temporary(name))
        return {"schema": {field.name: field_of(field) for field in result.schema}, "rows": result.collect()}

    text = "1 1:0.5 3:-2e1\n# note\n\n0\n  -1.5 2:0  5:7 \r\n+2 4:1"
    for name, (content, options) in {
        "default": (text, {}), "numFeatures": (text, {"numFeatures": 8}), "dense": (text, {"vectorType": "dense"}),
        "too few features": (text, {"numFeatures": 2}), "index 0": ("1 0:1\n", {}), "descending": ("1 3:1 2:1\n", {}),
        "repeated": ("1 2:1 2:1\n", {}), "bad label": ("x 1:1\n", {}), "bad value": ("1 1:x\n", {}), "no colon": ("1 1\n", {}),
        "bad type": (text, {"vectorType": "other"}),
    }.items():
        yield name, functools.partial(read, f"{name.replace(' ', '-')}.svm", content, **options)


@case("bad-input")
def bad_input() -> Observations:
    """Millrace must fail where Spark fails, and must accept what Spark accepts."""
    def fit(estimator: Any, data: DataFrame) -> Callable[[], str]:
        return lambda: type(estimator.fit(data)).__name__

    def apply(stage: Any, data: DataFrame) -> Callable[[], Any]:
        return lambda: len(stage.transform(data).collect())

    def spoiled(**row: Any) -> DataFrame:
        good = [{"features": Vectors.dense(number, number % 3), "label": number % 2 * 1.0, "weight": 1.0} for number in range(6)]
        return frame("features vector, label double, weight double", [each.values() for each in [*good, {**good[0], **row}]])

    training = {
        "NULL label": spoiled(label=None), "NaN label": spoiled(label=NAN), "negative label": spoiled(label=-1.0),
        "fractional label": spoiled(label=0.5), "negative weight": spoiled(weight=-1.0), "NULL weight": spoiled(weight=None),
        "zero weight": spoiled(weight=0.0), "NULL vector": spoiled(features=None),
        "NaN feature": spoiled(features=Vectors.dense(NAN, 1)), "two sizes": spoiled(features=Vectors.dense(1, 1, 1)),
        "no rows": spoiled().where("id < 0"), "no label": spoiled().drop("label"),
        "text label": spoiled().selectExpr("features", "weight", "string(label) AS label"),
        "number for a vector": spoiled().selectExpr("weight AS features", "weight", "label"),
        "output exists": spoiled().selectExpr("*", "label AS prediction")}
    for estimator in (C.LogisticRegression(maxIter=1), R.LinearRegression(), C.NaiveBayes(), C.DecisionTreeClassifier(maxDepth=1),
                      KMeans(maxIter=1, initMode="random")):
        for name, data in training.items():
            # Spark's trees ignore the extra value of a longer vector.
            if name != "two sizes" or not isinstance(estimator, C.DecisionTreeClassifier):
                yield f"{type(estimator).__name__}: {name}", fit(estimator.setWeightCol("weight"), data)
    for name in "no rows", "NULL vector", "two sizes", "number for a vector":
        for kind in F.StandardScaler, F.MinMaxScaler, F.VectorIndexer:
            yield f"{kind.__name__}: {name}", fit(kind(inputCol="features", outputCol="out"), training[name])
    for estimator in C.LogisticRegression(maxIter=1), R.LinearRegression(), C.NaiveBayes(), KMeans(maxIter=1):
        model = estimator.fit(spoiled())
        for name in "NULL vector", "two sizes", "number for a vector", "output exists", "no label", "no rows":
            yield f"{type(model).__name__}: {name}", apply(model, training[name])
    for name, estimator in {
        "regParam": C.LogisticRegression(regParam=-1.0), "elasticNetParam": R.LinearRegression(elasticNetParam=2.0),
        "family": C.LogisticRegression(family="other"), "thresholds": C.NaiveBayes(thresholds=[0.1, 0.2, 0.3]),
        "maxDepth": R.DecisionTreeRegressor(maxDepth=31), "maxBins": R.DecisionTreeRegressor(maxBins=1),
        "impurity": C.DecisionTreeClassifier(impurity="variance"), "numTrees": C.RandomForestClassifier(numTrees=0),
        "featureSubsetStrategy": C.RandomForestClassifier(featureSubsetStrategy="most"), "k": KMeans(k=1),
        "stepSize": R.GBTRegressor(stepSize=0.0), "modelType": C.NaiveBayes(modelType="other"),
        "cosine of a zero vector": KMeans(distanceMeasure="cosine"),
    }.items():
        yield f"parameter {name}", lambda estimator=estimator: estimator.fit(spoiled()).transform(spoiled()).count()
    nothing = frame("text string, words words, holes words", [(None, None, ["a", None])])
    for name, (stage, data) in {
        "text in an assembler": (F.VectorAssembler(inputCols=["name"], outputCol="out"), table()),
        "absent column": (F.VectorAssembler(inputCols=["absent"], outputCol="out"), table()),
        "assembler's output exists": (F.VectorAssembler(inputCols=["x"], outputCol="n"), table()),
        "handleInvalid": (F.VectorAssembler(inputCols=["x"], outputCol="out", handleInvalid="other"), table()),
        "no inputCol": (F.Tokenizer(outputCol="out"), sentences()),
        "tokens of a number": (F.Tokenizer(inputCol="id", outputCol="out"), sentences()),
        "tokens of NULL": (F.Tokenizer(inputCol="text", outputCol="out"), nothing),
        "hashes of text": (F.HashingTF(inputCol="text", outputCol="out"), sentences()),
        "hashes of NULL": (F.HashingTF(inputCol="words", outputCol="out"), nothing),
        "hashes of a NULL word": (F.HashingTF(inputCol="holes", outputCol="out"), nothing),
        "NULL stop word": (F.StopWordsRemover(inputCol="holes", outputCol="out"), nothing),
        "numFeatures": (F.HashingTF(inputCol="words", outputCol="out", numFeatures=0), tokens()),
        "n": (F.NGram(inputCol="words", outputCol="out", n=0), tokens()),
        "norm of NULL": (F.Normalizer(inputCol="v", outputCol="out"), gaps()),
        "statement": (F.SQLTransformer(statement="SELECT absent FROM __THIS__"), table()),
    }.items():
        yield name, apply(stage, data)
    yield "unequal column lists", fit(F.StringIndexer(inputCols=["name", "city"], outputCols=["out"]), table())
    yield "both column forms", fit(F.StringIndexer(inputCol="name", inputCols=["city"], outputCols=["out"]), table())
    yield "metricName", lambda: E.RegressionEvaluator(metricName="other").evaluate(scored())
    yield "evaluating no rows", lambda: E.RegressionEvaluator().evaluate(scored().where("id < 0"))
    yield "evaluating NULL", lambda: E.RegressionEvaluator(labelCol="n", predictionCol="y").evaluate(gaps())
    yield "one cluster", lambda: E.ClusteringEvaluator(predictionCol="multi").evaluate(scored().where("multi = 1"))
    yield "absent model", lambda: repr(C.NaiveBayesModel.load(temporary("absent")))
    F.NGram().save(temporary("other-class"))
    yield "model of another class", lambda: repr(C.NaiveBayesModel.load(temporary("other-class")))
