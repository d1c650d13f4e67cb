"""Models beside scikit-learn, and graphs. Seeded models differ between systems, so a result says whether a model is good."""
from __future__ import annotations

import importlib
from typing import TYPE_CHECKING

import numpy
import pandas
from pyspark.ml import Estimator, Pipeline, classification, clustering, feature, regression
from pyspark.sql import DataFrame
from pyspark.sql import functions as F

from Benchmarks.wide.workload import FEATURES, Group, Input, Plain, Rows, Run

if TYPE_CHECKING:
    from graphframes import GraphFrame

workload = Group("learning and graphs")
LEAST_ACCURACY = 0.8
CLUSTERS = 100
ITERATIONS = 15


def vectors(table: DataFrame) -> DataFrame:
    return feature.VectorAssembler(inputCols=FEATURES, outputCol="features").transform(table)


def fit(run: Run, estimator: Estimator, is_good: str = f"avg(double(prediction = label)) > {LEAST_ACCURACY}") -> None:
    """Without the cache, Spark would read the file in each of its passes."""
    rows = vectors(run.parquet("numbers")).cache()
    run.save(estimator.fit(rows).transform(rows.where("id < 1000")).selectExpr(is_good).collect())
    rows.unpersist()


def scikit(module: str, name: str, target: str = "label", **settings: object) -> Plain:
    def run(source: Input) -> Rows:
        table = pandas.read_parquet(source.directory / "numbers")
        rows = table[FEATURES].to_numpy()
        model = getattr(importlib.import_module(f"sklearn.{module}"), name)(**settings).fit(rows, table[target])
        if module == "cluster":
            return [(len(set(model.predict(rows[:1000]))) > CLUSTERS // 2,)]
        return [(bool(model.score(rows[:1000], table[target][:1000]) > LEAST_ACCURACY),)]

    return run


@workload(plain=scikit("ensemble", "HistGradientBoostingClassifier", max_iter=30, max_depth=5, max_leaf_nodes=32, max_bins=32,
                       early_stopping=False))
def boosting(run: Run) -> None:
    fit(run, classification.GBTClassifier(maxIter=30, seed=1))


@workload(plain=scikit("ensemble", "RandomForestClassifier", n_estimators=30, max_depth=10))
def forest(run: Run) -> None:
    fit(run, classification.RandomForestClassifier(numTrees=30, maxDepth=10, seed=1))


@workload(plain=scikit("cluster", "KMeans", n_clusters=CLUSTERS, max_iter=20, n_init=1))
def k_means(run: Run) -> None:
    fit(run, clustering.KMeans(k=CLUSTERS, seed=1), f"count(DISTINCT prediction) > {CLUSTERS // 2}")


@workload(plain=scikit("linear_model", "LogisticRegression"))
def logistic(run: Run) -> None:
    fit(run, classification.LogisticRegression())


def plain_tf_idf(source: Input) -> Rows:
    from sklearn.feature_extraction.text import TfidfVectorizer

    return [(TfidfVectorizer().fit_transform(source.lines("lines")).shape[0],)]


@workload(plain=plain_tf_idf)
def tf_idf(run: Run) -> None:
    stages = [feature.Tokenizer(inputCol="value", outputCol="words"), feature.HashingTF(inputCol="words", outputCol="counts"),
              feature.IDF(inputCol="counts", outputCol="features")]
    lines = run.spark.read.text(str(run.source / "lines"))
    Pipeline(stages=stages).fit(lines).transform(lines).select("features").write.parquet(str(run.target / "vectors"))
    run.save([(run.spark.read.parquet(str(run.target / "vectors")).count(),)])


@workload()
def score_stream(run: Run) -> None:
    table = run.parquet("numbers")
    model = classification.RandomForestClassifier(numTrees=100, seed=1).fit(vectors(table.where("id < 2000")))
    scored = model.transform(vectors(run.spark.readStream.schema(table.schema).parquet(str(run.source / "numbers"))))
    accuracy = scored.agg(F.expr(f"avg(double(prediction = label)) > {LEAST_ACCURACY} AS is_good"))
    run.for_each_batch(accuracy, run.write, "complete")


def graph(run: Run) -> GraphFrame:
    from graphframes import GraphFrame

    return GraphFrame(run.parquet("vertices"), run.parquet("edges"))


@workload("""SELECT count(DISTINCT (ab.src, ab.dst, bc.dst)) FROM edges ab JOIN edges bc ON ab.dst = bc.src
    WHERE ab.src % 100 = 0 AND NOT EXISTS (FROM edges ac WHERE ac.src = ab.src AND ac.dst = bc.dst)""")
def motif(run: Run) -> None:
    """Spark's package has no GraphFrames, so it runs the joins of the edges, without those of the vertices."""
    if run.is_millrace:
        paths = graph(run).find("(a)-[]->(b); (b)-[]->(c); !(a)-[]->(c)").where("a.id % 100 = 0")
    else:
        edges = run.parquet("edges")
        pairs = edges.toDF("a", "b").join(edges.toDF("b", "c"), "b")
        paths = pairs.join(edges.toDF("a", "c"), ["a", "c"], "anti").where("a % 100 = 0").distinct()
    run.save([(paths.count(),)])


def plain_ranks(source: Input) -> Rows:
    from scipy.sparse import csr_array

    edges, count = pandas.read_parquet(source.directory / "edges"), source.records // 5
    weights = 1 / numpy.bincount(edges["src"], minlength=count)[edges["src"]]
    matrix, ranks = csr_array((weights, (edges["dst"], edges["src"])), (count, count)), numpy.ones(count)
    for _ in range(ITERATIONS):
        ranks = 0.15 + 0.85 * (matrix @ ranks)
    return [(int(ranks.argmax()),)]


@workload(plain=plain_ranks)
def page_rank(run: Run) -> None:
    """Spark runs a loop of joins."""
    if run.is_millrace:
        ranks = graph(run).pageRank(maxIter=ITERATIONS).vertices
    else:
        edges = run.parquet("edges")
        links = edges.join(edges.groupBy("src").count(), "src").cache()
        ranks = run.parquet("vertices").withColumn("pagerank", F.lit(1.0))
        for _ in range(ITERATIONS):
            sums = links.join(ranks, F.expr("src = id")).groupBy("dst").agg(F.expr("sum(pagerank / count) AS received"))
            joined = run.parquet("vertices").join(sums, F.expr("dst = id"), "left")
            ranks = joined.selectExpr("id", "0.15 + 0.85 * coalesce(received, 0) AS pagerank").localCheckpoint()
        links.unpersist()
    run.write(ranks.orderBy(F.desc("pagerank")).limit(1).select("id"))


@workload(plain=scikit("linear_model", "ElasticNet", "amount", alpha=0.01), is_untuned=True)
def elastic_net(run: Run) -> None:
    fit(run, regression.LinearRegression(labelCol="amount", regParam=0.01, elasticNetParam=0.5), "corr(prediction, amount) > 0.9")


@workload(plain=scikit("tree", "DecisionTreeRegressor", "amount", max_depth=8), is_untuned=True)
def regression_tree(run: Run) -> None:
    fit(run, regression.DecisionTreeRegressor(labelCol="amount", maxDepth=8), "corr(prediction, amount) > 0.9")


@workload(is_untuned=True)
def encode_categories(run: Run) -> None:
    columns = ["user_id", "country", "action"]
    numbers, flags = [f"{name}_number" for name in columns], [f"{name}_flags" for name in columns]
    stages = [feature.StringIndexer(inputCols=columns, outputCols=numbers, stringOrderType="alphabetAsc"),
              feature.OneHotEncoder(inputCols=numbers, outputCols=flags),
              feature.VectorAssembler(inputCols=[*flags, "quantity"], outputCol="features")]
    encoded = Pipeline(stages=stages).fit(run.parquet()).transform(run.parquet())
    run.write(encoded.agg(F.count("features").alias("vectors"), F.sum("user_id_number").alias("numbers")))


def plain_components(source: Input) -> Rows:
    from scipy.sparse import coo_array
    from scipy.sparse.csgraph import connected_components

    edges, count = pandas.read_parquet(source.directory / "edges"), source.records // 5
    return [(int(connected_components(coo_array((numpy.ones(len(edges)), (edges["src"], edges["dst"])), (count, count)))[0]),)]


@workload(plain=plain_components, is_untuned=True, runs_on_spark=False)
def components(run: Run) -> None:
    run.write(graph(run).connectedComponents().agg(F.countDistinct("component").alias("components")))
