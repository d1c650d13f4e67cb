"""The methods that only fits of many rows use, against scikit-learn."""
import numpy
import pandas
import pytest
from pyspark.ml.classification import DecisionTreeClassifier
from pyspark.ml.clustering import KMeans
from pyspark.ml.feature import VectorAssembler
from pyspark.ml.regression import DecisionTreeRegressor

pytestmark = pytest.mark.needs("analytics")


def frame(spark, directory, features, labels=0.0):
    names = [f"f{number}" for number in range(features.shape[1])]
    pandas.DataFrame(features, columns=names).assign(label=labels).to_parquet(directory / "rows.parquet")
    return VectorAssembler(inputCols=names, outputCol="features").transform(spark.read.parquet(str(directory / "rows.parquet")))


@pytest.mark.parametrize("share_of_values", [1, 0.1], ids=["columns", "sparse"])
def test_trees_from_subtracted_histograms_have_exact_splits(spark, directory, share_of_values):
    from sklearn import tree

    draw = numpy.random.default_rng(1)
    features = (draw.integers(-5, 12, (15_000, 12)) * (draw.random((15_000, 12)) < share_of_values)).astype(float)
    amounts = features @ draw.normal(size=12) + features[:, 0] * features[:, 1] / 5 + draw.normal(size=15_000)

    for own, peer, labels in [(DecisionTreeRegressor, tree.DecisionTreeRegressor, amounts),
                              (DecisionTreeClassifier, tree.DecisionTreeClassifier, (amounts > 0).astype(float))]:
        rows = frame(spark, directory, features, labels)
        found = own(maxDepth=4).fit(rows).transform(rows).select("prediction").toPandas()["prediction"]
        assert found.to_numpy() == pytest.approx(peer(max_depth=4).fit(features, labels).predict(features))


def test_k_means_of_many_rows_finds_small_distant_clusters(spark, directory):
    from sklearn import cluster

    draw = numpy.random.default_rng(1)
    centers = draw.normal(size=(40, 10)) * ([[50]] * 37 + [[5000]] * 3)
    points = numpy.repeat(centers, [1500] * 37 + [2] * 3, axis=0)
    points += draw.normal(size=points.shape)

    model = KMeans(k=40, seed=1).fit(frame(spark, directory, points))
    assert model.summary.trainingCost < 1.01 * cluster.KMeans(40, init=centers, n_init=1).fit(points).inertia_
