"""The program of test_shared_stages.py. It runs the part that each line of its input names, and prints the result."""
import json
import operator
import os
import sys

from pyspark.errors import PySparkException
from pyspark.ml.classification import DecisionTreeClassifier, GBTClassifier, LogisticRegression, RandomForestClassifier
from pyspark.ml.clustering import KMeans
from pyspark.ml.feature import VectorAssembler
from pyspark.ml.regression import LinearRegression, RandomForestRegressor
from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()
context = spark.sparkContext
seen = context.accumulator(0)


def pair(number):
    seen.add(1)
    return number % 1009, f"{number:0100}"


groups = context.range(60_000, numSlices=12).map(pair).groupByKey(12).mapValues(list)
cached = groups.map(lambda group: (group[0] % 7, group[1])).reduceByKey(operator.add, 5).cache()


def shuffle():
    return [groups.mapValues(lambda values: sum(map(int, values))).collect(), seen.value]


def derive():
    chained = cached.flatMapValues(list)
    for step in range(10):
        chained = chained.map(lambda each, step=step: ((each[0] + step) % 11, each[1])).partitionBy(4)
    ends = cached.mapValues(lambda values: [len(values), values[0], values[-1]])
    return [ends.collect(), ends.take(1), chained.values().map(int).zipWithIndex().map(lambda each: each[0] * each[1]).sum(),
            cached.flatMapValues(list).toDF(["key", "value"]).count(), seen.value]


def workers():
    return sorted(set(groups.map(lambda _: os.environ["MILLRACE_WORKER"]).collect()))


def examples(label):
    rows = spark.range(10_000).selectExpr(
        "id", "pmod(hash(id), 1000) / 100 a", "id / 1000 b", "if(id % 3 = 0, 0, pmod(hash(id, 2), 7)) c", "1 + id % 3 weight",
        "id % 5 = 0 unseen").selectExpr("*", f"{label} label")
    return VectorAssembler(inputCols=["a", "b", "c"], outputCol="features").transform(rows)


def models():
    noisy = "a + 2 * b - c + pmod(hash(id, 3), 100) / 20"
    numbers, two, three = (examples(text) for text in (noisy, f"int({noisy} > 14)", f"int({noisy} > 10) + int({noisy} > 18)"))
    found = {}
    for name, estimator, rows in [
            ("normal", LinearRegression(weightCol="weight"), numbers),
            ("lasso", LinearRegression(elasticNetParam=1, regParam=0.1), numbers),
            ("binomial", LogisticRegression(weightCol="weight"), two)]:
        model = estimator.fit(rows)
        found[name] = [*model.coefficients, model.intercept]
    found["multinomial"] = list(LogisticRegression(regParam=0.01).fit(three).coefficientMatrix.toArray().flat)
    for measure in ("euclidean", "cosine"):
        centers = KMeans(k=5, seed=1, distanceMeasure=measure).fit(numbers).clusterCenters()
        found[measure] = [number for center in centers for number in center]
    for name, estimator, rows in [
            ("tree", DecisionTreeClassifier(impurity="entropy", weightCol="weight"), three),
            ("forest", RandomForestClassifier(seed=1, numTrees=17, maxDepth=3), two),
            ("regression forest", RandomForestRegressor(seed=1, numTrees=3, subsamplingRate=0.5, bootstrap=False), numbers),
            ("boosting", GBTClassifier(seed=1, maxIter=4, validationIndicatorCol="unseen"), two)]:
        model = estimator.fit(rows)
        found[name] = [model.toDebugString.count("Predict"), *model.featureImportances.toArray()]
    return found


def errors():
    found = []
    for label in ("if(id = 9900, 0.5, 1)", "if(id = 9900, null, 1)"):
        try:
            LogisticRegression().fit(examples(label))
        except PySparkException as error:
            found.append([type(error).__name__, str(error).splitlines()[0].partition(" (on worker")[0]])
    return found


for line in sys.stdin:
    print(json.dumps(globals()[line.strip()]()), flush=True)
