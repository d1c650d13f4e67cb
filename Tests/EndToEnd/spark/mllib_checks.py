"""Bad input, refused algorithms, and the results that cannot be compared with Spark's."""
import math
import random

import numpy
import pytest
from pyspark import SparkContext
from pyspark.errors import IllegalArgumentException, UnsupportedOperationException
from pyspark.mllib.classification import LogisticRegressionWithSGD, NaiveBayes, StreamingLogisticRegressionWithSGD
from pyspark.mllib.clustering import KMeans, StreamingKMeans, StreamingKMeansModel
from pyspark.mllib.feature import HashingTF
from pyspark.mllib.linalg import Vectors
from pyspark.mllib.linalg.distributed import RowMatrix
from pyspark.mllib.recommendation import ALS
from pyspark.mllib.regression import LabeledPoint, LinearRegressionModel, LinearRegressionWithSGD
from pyspark.mllib.util import MLUtils
from pyspark.streaming import StreamingContext

sc = SparkContext("local[1]")
GOOD = LabeledPoint(1, [1, 2])


def cluster(*points, centers=((0, 0), (1, 1)), weights=(1, 1), decay=1):
    return StreamingKMeansModel(centers, weights).update(sc.parallelize(points), decay, "batches")


def fit(*points, algorithm=LinearRegressionWithSGD, **options):
    return algorithm.train(sc.parallelize([GOOD, *points]), **options)


def check_bad_input():
    stream = StreamingContext(sc, 1).queueStream([])
    for kind, message, action in [
        (IllegalArgumentException, "size 3, but the model requires size 2", lambda: cluster([1, 2, 3])),
        (IllegalArgumentException, "size 2, but the model requires size 1", lambda: fit(initialWeights=[0])),
        (IllegalArgumentException, "index 1 is nan", lambda: cluster(Vectors.sparse(2, {1: math.nan}))),
        (IllegalArgumentException, "the label is inf", lambda: fit(LabeledPoint(math.inf, [1, 2]))),
        (IllegalArgumentException, "each weight must be at least 0", lambda: cluster(weights=[1, -1])),
        (IllegalArgumentException, "number of cluster weights must be 2", lambda: cluster(weights=[1])),
        (IllegalArgumentException, r"size of the centers .* \[1, 3\]", lambda: cluster(centers=[[1], [1, 2, 3]])),
        (IllegalArgumentException, "each center must be finite", lambda: cluster(centers=[[0, 0], [math.nan, 1]])),
        (IllegalArgumentException, "at most 16000000 numbers", lambda: fit(initialWeights=Vectors.sparse(1 << 24, {}))),
        (IllegalArgumentException, "decayFactor must be from 0 to 1, but is 1.5", lambda: cluster(decay=1.5)),
        (IllegalArgumentException, "miniBatchFraction must be above 0", lambda: fit(miniBatchFraction=0)),
        (Exception, "must be 0 or 1, but is -1.0", lambda: fit(LabeledPoint(-1, [1, 2]), algorithm=LogisticRegressionWithSGD)),
        (Exception, "requires LabeledPoint elements, but one is a tuple", lambda: fit((1, [1, 2]))),
        (ValueError, "setInitialCenters", lambda: StreamingKMeans().trainOn(stream)),
        (ValueError, "setInitialWeights", lambda: StreamingLogisticRegressionWithSGD().trainOn(stream)),
    ]:
        with pytest.raises(kind, match=message):
            action()


def check_refusals():
    for message, action in [
        (r"\(KMeans\); use StreamingKMeans", lambda: KMeans.train(sc.emptyRDD(), 2)),
        (r"\(NaiveBayes\); use StreamingLogistic", lambda: NaiveBayes.train(sc.emptyRDD())),
        (r"\(ALS\); use pyspark.ml on a DataFrame", lambda: ALS.train(sc.emptyRDD(), 2)),
        (r"\(HashingTF\); .*HashingVectorizer", HashingTF),
        (r"\(RowMatrix\); use local", lambda: RowMatrix(sc.emptyRDD())),
        ("function loadVectors", lambda: MLUtils.loadVectors(sc, "vectors")),
        ("regType='l1'", lambda: fit(regType="l1")),
        ("save and load", lambda: StreamingKMeansModel([[0.0]], [1.0]).save(sc, "model")),
        ("save and load", lambda: LinearRegressionModel.load(sc, "model")),
    ]:
        with pytest.raises(UnsupportedOperationException, match=message):
            action()


def check_samples():
    """After one step of size 1 from zeros, the weight of a point's own feature is 1 / (sample size), or 0 if it was not drawn."""
    count = 2000
    points = sc.range(count).map(lambda index: LabeledPoint(1, Vectors.sparse(count, {index: 1})))
    weights = LinearRegressionWithSGD.train(points, 1, miniBatchFraction=0.25).weights.toArray()
    drawn = weights.nonzero()[0]
    assert 440 < len(drawn) < 560 and 900 < drawn.mean() < 1100, drawn
    assert weights[drawn] == pytest.approx(1 / len(drawn))
    # Each step draws another sample, so four steps reach 68% of the points.
    later = LinearRegressionWithSGD.train(points, 4, miniBatchFraction=0.25, convergenceTol=0).weights
    assert 1300 < later.numNonzeros() < 1440, later.numNonzeros()


def check_several_blocks():
    draw = random.Random(1).random
    points = [[draw() for _ in range(1000)] for _ in range(300)]
    model = cluster(*points, centers=[[0] * 1000], weights=[0])
    assert model.clusterWeights == [300] and model.centers[0] == pytest.approx(numpy.mean(points, axis=0))


check_bad_input()
check_refusals()
check_samples()
check_several_blocks()
assert not numpy.isfinite(fit(step=1e9).weights.toArray()).any()
print("ok")
