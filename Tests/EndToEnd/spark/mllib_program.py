"""Trains the streaming models of pyspark.mllib, and prints each batch's model and predictions as a line of JSON.

To record them on Apache Spark, which requires Java and an interval that no batch exceeds:

    BATCH_SECONDS=70 python record_cases.py program spark/mllib_program.py --dense

Spark's k-means fails on sparse points, so `--dense` gives it the same points as dense vectors.
"""
import json
import random
import sys

import batches
from pyspark import SparkConf, SparkContext
from pyspark.mllib.classification import LogisticRegressionWithSGD, StreamingLogisticRegressionWithSGD
from pyspark.mllib.clustering import StreamingKMeans, StreamingKMeansModel
from pyspark.mllib.linalg import Vectors
from pyspark.mllib.regression import LabeledPoint, LinearRegressionWithSGD, StreamingLinearRegressionWithSGD
from pyspark.streaming import StreamingContext

SIZES = [12, 0, 9, 15]
PROBES = [[1.0, -2.0, 0.5], Vectors.dense(-1.5, 0.25, 2.0), Vectors.sparse(3, {1: 1.5}), (0.5, 1.0, -1.0)]
CENTERS = [[1.0, 0.0, 0.0], [-1.0, 0.5, 0.0]]


def points(label=None, sparse_share=0.0):
    """Return the batches. `random()` gives the same numbers in all versions of Python."""
    draw = random.Random(7).random

    def point():
        values = [4 * draw() - 2 for _ in range(3)]
        vector = Vectors.dense(values)
        if draw() < sparse_share:
            vector = Vectors.sparse(3, {index: value for index, value in enumerate(values) if abs(value) > 1})
        if label:
            return LabeledPoint(label(vector.dot([1.5, -2.0, 0.5]) + 3 * draw() - 1.5), vector)
        return vector.toArray() if "--dense" in sys.argv else vector

    return [[point() for _ in range(size)] for size in SIZES]


def is_positive(margin):
    return margin > 0


def cases():
    """Return each algorithm with its batches."""
    return {
        "kmeans": (StreamingKMeans(3, 0.6).setRandomCenters(3, 1.0, 5), points()),
        "half-life in points": (StreamingKMeans().setHalfLife(8, "points").setInitialCenters(CENTERS, [2.0, 3.0]),
                                points(sparse_share=1)),
        "half-life in batches": (StreamingKMeans().setHalfLife(2, "batches").setInitialCenters(CENTERS, [0.0, 0.0]),
                                 points(sparse_share=0.5)),
        "dying cluster": (StreamingKMeans(2, 0.001).setInitialCenters([CENTERS[0], [50.0, 50.0, 50.0]], [1.0, 1.0]), points()),
        "linear": (StreamingLinearRegressionWithSGD().setInitialWeights([0, 0, 0]), points(float)),
        "early convergence": (StreamingLinearRegressionWithSGD(0.5, 20, convergenceTol=0.05)
                              .setInitialWeights(Vectors.sparse(3, {0: 1})), points(float, 1)),
        "logistic": (StreamingLogisticRegressionWithSGD(1.0, 8, regParam=0.1).setInitialWeights([0.1, 0, -0.1]),
                     points(is_positive, 0.5)),
    }


def describe(model):
    if isinstance(model, StreamingKMeansModel):
        return {"centers": [list(center) for center in model.centers], "weights": model.clusterWeights}
    return {"weights": list(model.weights), "intercept": model.intercept}


def report(name, batch, **values):
    print(f"== {name}, batch {batch}\n{json.dumps(values)}", flush=True)


def train(name, algorithm, training, probes, each):
    """The predictions are computed after the training, and still use the previous batch's model."""
    algorithm.trainOn(training)
    keyed = probes.map(lambda probe: ("key", probe))
    predictions = algorithm.predictOn(probes) if " " in name else algorithm.predictOnValues(keyed)
    each(predictions, lambda batch, rdd: report(name, batch, **describe(algorithm.latestModel()), predictions=rdd.collect()))


def train_without_streams(sc):
    numbers, classes = sc.parallelize(points(float, 0.5)[0], 3), sc.parallelize(points(is_positive)[0][:3], 4)
    for name, model in {
        "intercept": LinearRegressionWithSGD.train(numbers, 10, 0.3, regParam=0.2, regType="l2", intercept=True),
        "no iterations": LinearRegressionWithSGD.train(numbers, 0, initialWeights=[1, 2, 3]),
        "no regType": LogisticRegressionWithSGD.train(classes, 3, regParam=5, regType=None, convergenceTol=0),
    }.items():
        report(name, 0, **describe(model))
    vectors = sc.parallelize(points(sparse_share=0.5)[0], 3)
    model = StreamingKMeansModel(CENTERS, [1.0, 1.0]).update(vectors, 0, "points")
    report("update", 0, **describe(model), cost=model.computeCost(vectors))


def main():
    settings = {"spark.ui.enabled": "false", "spark.ui.showConsoleProgress": "false", "spark.driver.host": "127.0.0.1"}
    sc = SparkContext("local[2]", conf=SparkConf().setAll(settings.items()))
    train_without_streams(sc)
    ssc = StreamingContext(sc, batches.INTERVAL)
    probes = ssc.queueStream([sc.parallelize(PROBES, 1)] * len(SIZES))
    batches.start_counting(probes, len(SIZES))
    for name, (algorithm, data) in cases().items():
        train(name, algorithm, ssc.queueStream(data), probes, batches.each)
    batches.TIMEOUT += (len(SIZES) + 1) * batches.INTERVAL
    batches.run(ssc)


if __name__ == "__main__":
    main()
