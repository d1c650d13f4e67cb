"""The program of write_models.py. The release fits and saves models. Both builds load them and score rows."""
import json
import sys
from pathlib import Path

from pyspark.ml import Pipeline, PipelineModel, classification, clustering, feature, regression, tuning
from pyspark.ml.evaluation import RegressionEvaluator
from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()
rows = spark.createDataFrame(json.loads(Path("rows.json").read_text()),
                             "id int, a int, b int, y double, label int, gap double, color string, text string")


def table_stages():
    return [
        feature.VectorAssembler(inputCols=["a", "b"], outputCol="features"),
        feature.VectorAssembler(inputCols=["y", "a"], outputCol="pair"),
        feature.VectorSizeHint(inputCol="pair", size=2),
        feature.StringIndexer(inputCol="color", outputCol="indexed"),
        feature.IndexToString(inputCol="indexed", outputCol="named"),
        feature.OneHotEncoder(inputCol="indexed", outputCol="encoded", dropLast=False),
        feature.StandardScaler(inputCol="pair", outputCol="standard", withMean=True),
        feature.MinMaxScaler(inputCol="pair", outputCol="ranged", max=2.0),
        feature.Imputer(inputCol="gap", outputCol="imputed"),
        feature.Bucketizer(inputCol="y", outputCol="bucket", splits=[-float("inf"), 2, 10, float("inf")]),
        feature.Normalizer(inputCol="pair", outputCol="normal", p=1.0),
        feature.VectorIndexer(inputCol="pair", outputCol="categories", maxCategories=4),
        feature.SQLTransformer(statement="SELECT *, id * 2 AS doubled FROM __THIS__"),
    ]


def text_stages():
    return [
        feature.Tokenizer(inputCol="text", outputCol="words"),
        feature.RegexTokenizer(inputCol="text", outputCol="vowels", pattern="[aeiou]", gaps=False),
        feature.StopWordsRemover(inputCol="words", outputCol="kept", stopWords=["mill"]),
        feature.NGram(inputCol="words", outputCol="grams", n=3),
        feature.HashingTF(inputCol="words", outputCol="hashed", numFeatures=8),
        feature.CountVectorizer(inputCol="words", outputCol="counted"),
        feature.IDF(inputCol="counted", outputCol="weighted"),
    ]


def predictors():
    def probability(name):
        return {"probabilityCol": name, "predictionCol": f"_{name}", "rawPredictionCol": f"_raw_{name}"}

    forest = {"numTrees": 2, "bootstrap": False, "featureSubsetStrategy": "all"}
    return [
        classification.LogisticRegression(tol=1e-10, **probability("logistic")),
        classification.NaiveBayes(**probability("bayes")),
        classification.DecisionTreeClassifier(**probability("tree_class")),
        classification.RandomForestClassifier(**forest, **probability("forest_class")),
        classification.GBTClassifier(maxIter=1, predictionCol="_boosted").setProbabilityCol("boosted_class")
        .setRawPredictionCol("_raw_boosted"),
        regression.LinearRegression(labelCol="y", predictionCol="linear"),
        regression.DecisionTreeRegressor(featuresCol="categories", labelCol="y", predictionCol="tree"),
        regression.RandomForestRegressor(labelCol="y", predictionCol="forest", **forest),
        regression.GBTRegressor(labelCol="y", predictionCol="boosted", maxIter=2, maxDepth=1),
        clustering.KMeans(featuresCol="pair", predictionCol="_cluster", seed=1),
    ]


def fit_and_save():
    fitted = Pipeline(stages=table_stages() + text_stages() + predictors()).fit(rows)
    fitted.save("models/pipeline")

    linear = regression.LinearRegression(labelCol="y")
    search = {"estimator": linear, "evaluator": RegressionEvaluator(labelCol="y"), "seed": 1,
              "estimatorParamMaps": tuning.ParamGridBuilder().addGrid(linear.regParam, [50.0, 0.0]).build()}
    points = fitted.stages[0].transform(rows)
    tuning.CrossValidator(**search).fit(points).save("models/folds")
    tuning.TrainValidationSplit(**search).fit(points).save("models/split")


def report(name, values):
    print(json.dumps([name, values], default=lambda vector: vector.toArray().tolist()))


if sys.argv[1] == "write":
    fit_and_save()

model = PipelineModel.load("models/pipeline")
scored = model.transform(rows).collect()
for column in scored[0].asDict().keys() - set(rows.columns):
    if not column.startswith("_") and column != "logistic":
        report(column, [[row.id, row[column]] for row in scored])

# An iterative fit is not exact, and the order of clusters is not defined.
report("logistic", [[row.id, row.logistic.toArray().round(3).tolist()] for row in scored])
centers = model.stages[-1].clusterCenters()
report("center", [[row.id, centers[row["_cluster"]].tolist()] for row in scored])

for name, kind in {"folds": tuning.CrossValidatorModel, "split": tuning.TrainValidationSplitModel}.items():
    tuned = kind.load(f"models/{name}")
    report(name, tuned.transform(model.stages[0].transform(rows)).select("id", "prediction").collect())
    report("grids", [[name, *each.values()] for each in tuned.getEstimatorParamMaps()])
