"""Prints the results of DataFrames with vectors and column metadata. vector_cases.txt has those of Apache Spark."""
# ruff: noqa: E501, F401 (each case is one line of text, which uses the imports)
import glob
import json
import os
import sys

import numpy
import pandas
import pyarrow.parquet
from pyspark.ml.functions import array_to_vector, predict_batch_udf, vector_to_array
from pyspark.ml.linalg import Matrices, MatrixUDT, Vectors, VectorUDT
from pyspark.sql import Row, SparkSession, Window
from pyspark.sql import functions as F
from pyspark.sql import types as T

os.environ["PYSPARK_PYTHON"] = sys.executable
spark = SparkSession.builder.master("local[1]").config(map={
    "spark.ui.enabled": "false", "spark.ui.showConsoleProgress": "false", "spark.driver.host": "127.0.0.1",
    "spark.driver.bindAddress": "127.0.0.1", "spark.sql.shuffle.partitions": "1"}).getOrCreate()
ROWS = [(1, Vectors.dense(1.0, 2.5)), (2, Vectors.sparse(2, [1], [1e-9])), (3, None), (4, Vectors.dense(1.0, 2.5))]
vectors = spark.createDataFrame(ROWS, ["id", "v"])
present = vectors.where("v IS NOT NULL")
matrices = spark.createDataFrame([(Matrices.dense(2, 2, [1, 2, 3, 4]),), (Matrices.sparse(2, 2, [0, 1, 1], [1], [5]),)], ["m"])
nested = vectors.select("id", F.struct("v").alias("s"), F.array("v").alias("a"), F.create_map(F.lit("k"), "v").alias("m"))
NOMINAL = {"ml_attr": {"type": "nominal", "vals": ["a\"", "é", "\U0001F600"], "low": -1.5}}
MARKED = T.StructType().add("k", "double", metadata=NOMINAL).add("n", "long", False).add("s", T.StructType().add(
    "x", "integer", metadata={"unit": "m"}))
marked = spark.createDataFrame([(0.0, 1, (1,)), (None, 2, None)], MARKED)
other = spark.createDataFrame([(0.0, 5)], "k double, z long")
marked.createOrReplaceTempView("marked")
other.createOrReplaceTempView("other")
vectors.createOrReplaceTempView("vectors")


def written(frame, kind="parquet", by=()):
    path = f"out{len(glob.glob('out*'))}"
    frame.coalesce(1).write.format(kind).partitionBy(*by).save(path)
    return path


def footer(path):
    metadata = pyarrow.parquet.read_metadata(glob.glob(f"{path}/**/*.parquet", recursive=True)[0]).metadata
    return json.dumps(json.loads(metadata[b"org.apache.spark.sql.parquet.row.metadata"]), sort_keys=True)


def streamed(frame, kind, result=None):
    """Sends the rows through a stream, and returns the path or the name of the output."""
    source = written(frame)
    writer = spark.readStream.schema(frame.schema).parquet(source).writeStream.queryName(f"{source}_table")
    writer = result(writer) if result else writer.format(kind).option("path", f"sink_{source}")
    writer.option("checkpointLocation", f"checkpoint_{source}").trigger(availableNow=True).start().awaitTermination()
    return f"{source}_table" if kind == "memory" else f"sink_{source}"


def batch_of(frame, function):
    results = []
    streamed(frame, "", lambda writer: writer.foreachBatch(lambda batch, _: results.append(function(batch))))
    return results


def marks(frame):
    """The fields that have metadata, with its keys."""
    def walk(kind, prefix):
        for field in kind if isinstance(kind, T.StructType) else ():
            yield from [f"{prefix}{field.name}:{'+'.join(sorted(field.metadata))}"] if field.metadata else []
            yield from walk(getattr(field.dataType, "elementType", field.dataType), f"{prefix}{field.name}.")

    return " ".join(walk(frame.schema, "")) or "none"


def doubled(frame):
    return frame.assign(v=[Vectors.dense(value["values"] * 2) for value in frame.v])


def summed():
    return lambda values: numpy.sum(values, axis=1)


VALUES = """
vectors.collect()
vectors.dtypes, vectors.schema.simpleString(), nested.dtypes, matrices.dtypes
vectors.show(truncate=False)
nested.show(truncate=False)
nested.printSchema()
nested.collect()
matrices.collect()
matrices.printSchema()
spark.sql("DESCRIBE vectors").collect()
list(vectors.toPandas().v), list(nested.toPandas().a.map(list))
spark.createDataFrame(pandas.DataFrame({"v": [row[1] for row in ROWS[:2]]})).collect()
spark.createDataFrame(ROWS * 3000, vectors.schema).distinct().orderBy("id").collect()
spark.createDataFrame([], vectors.schema).dtypes
spark.createDataFrame([Row(v=Vectors.dense([])), Row(v=Vectors.sparse(3, {}))]).selectExpr("v", "string(v) s").collect()
vectors.select(F.col("v").cast("string"), F.to_json(F.struct("v")).alias("j")).collect()
vectors.select(F.from_json(F.to_json(F.struct("*")), vectors.schema).alias("s")).select("s.*").collect()
spark.read.schema(vectors.schema).json(written(vectors, "json")).collect()
written(vectors, "csv")
written(vectors.select("v"), "text")
written(vectors, by=["v"])
footer(written(nested))
footer(written(matrices))
footer(written(marked, by=["n"]))
footer(streamed(vectors, "parquet"))
spark.read.parquet(written(nested)).collect()
spark.read.parquet(written(matrices)).collect()
spark.read.parquet(written(marked)).schema["k"].metadata == NOMINAL == marked.schema["k"].metadata
vectors.rdd.map(lambda row: row.v and row.v.norm(1).item()).collect()
nested.rdd.map(lambda row: row).toDF(nested.schema).collect()
spark.sparkContext.parallelize(ROWS).toDF(["id", "v"]).collect()
matrices.rdd.map(lambda row: (row.m,)).toDF().collect()
present.select(F.udf(lambda v: float(v[1]), "double")("v").alias("p")).collect()
present.select(F.udf(lambda v: float(v[1]))("v").alias("p")).collect()
present.select(F.udf(lambda v: v.toArray().tolist(), "array<double>", useArrow=False)("v").alias("p")).collect()
vectors.select(F.udf(lambda v: v, VectorUDT())("v").alias("p")).collect()
vectors.select(F.udf(lambda v: v, VectorUDT(), useArrow=False)("v").alias("p")).collect()
vectors.select(F.udf(lambda n: Vectors.sparse(9, [n], [n]), VectorUDT())("id").alias("p")).collect()
vectors.select(F.udf(lambda n: [1.0], VectorUDT())("id").alias("p")).collect()
vectors.select(F.udf(lambda n: [1.0], VectorUDT(), useArrow=False)("id").alias("p")).collect()
matrices.select(F.udf(lambda m: m, MatrixUDT())("m").alias("p")).collect()
nested.select(F.udf(lambda s, a, m: repr((s.v, a[0], m["k"])))("s", "a", "m").alias("p")).collect()
vectors.select(F.udf(lambda v: (v, [v]), T.StructType().add("v", VectorUDT()).add("a", T.ArrayType(VectorUDT())))("v").alias("p")).collect()
present.select(F.pandas_udf(lambda parts: parts["values"].map(sum), "double")("v").alias("p")).collect()
vectors.select(F.pandas_udf(lambda ids: ids.map(lambda n: Vectors.dense(n) if n > 1 else None), VectorUDT())("id").alias("p")).collect()
present.mapInPandas(lambda frames: map(doubled, frames), vectors.schema).collect()
present.groupBy("id").applyInPandas(doubled, vectors.schema).orderBy("id").collect()
present.select(predict_batch_udf(summed, return_type=T.DoubleType(), batch_size=2, input_tensor_shapes=[[2]])(vector_to_array("v")).alias("p")).collect()
present.select(array_to_vector(vector_to_array("v", "float32")).alias("p")).collect()
vectors.groupBy("v").agg(F.min("id").alias("id"), F.count("*").alias("n")).orderBy("id").collect()
vectors.select("v").distinct().count(), vectors.join(vectors, "v").count()
vectors.agg(F.first("v").alias("f"), F.collect_list("v").alias("l"), F.size(F.collect_set("v")).alias("n")).collect()
vectors.orderBy("v", "id").select("id").collect()
vectors.dropna().count(), vectors.fillna(0).count(), vectors.describe().columns
vectors.union(vectors).cache().localCheckpoint().dtypes
batch_of(vectors, lambda batch: batch.collect())
spark.table(streamed(vectors, "memory")).collect()
"""
METADATA = """
marked
marked.select("k", F.col("k").alias("a"), (F.col("k") + 0).alias("b"), F.col("k").cast("double").alias("c"), "s.x")
marked.select(F.col("k").cast("double"), F.coalesce("k").alias("c"), F.struct("k").alias("t"), "s.*")
marked.select(F.explode(F.array("k")).alias("e"), F.lag("k").over(Window.orderBy("n")).alias("l"), "k")
marked.withColumn("k", F.col("k").cast("double")).withColumn("y", F.col("s.x")).withColumnRenamed("s", "t")
marked.withMetadata("k", {}).withMetadata("n", {"a": 1})
marked.selectExpr("k AS a", "k + 1 AS b").toDF("c", "d").alias("t").drop("d")
marked.where("n > 0").orderBy("n").limit(3).distinct().repartition(2).sample(0.5).dropDuplicates(["n"]).dropna()
marked.randomSplit([1.0, 1.0])[0].cache().localCheckpoint()
marked.fillna(0)
marked.fillna(0, ["n"])
marked.replace(1.0, 2.0, ["k"])
marked.join(other, "k")
marked.join(other, "k", "right")
marked.join(other, "k", "full")
other.join(marked, other.z == marked.n, "left")
marked.select("k", "n").union(other)
other.union(marked.select("k", "n"))
marked.unionByName(other, allowMissingColumns=True)
marked.select("k").intersect(other.select("k")).exceptAll(other.select("k"))
marked.select("s.x").union(other.select("z"))
marked.groupBy("k").agg(F.max("k").alias("m"), F.first("k").alias("f"), F.collect_list("s").alias("l"))
marked.rollup("k").count()
marked.groupBy("k").pivot("n", [1]).count()
marked.to(T.StructType().add("n", "long", metadata={"a": 1}).add("k", "double"))
marked.mapInPandas(lambda frames: frames, MARKED)
spark.sql("SELECT * FROM marked WHERE n > 0 ORDER BY n LIMIT 5")
spark.sql("SELECT DISTINCT k AS a, k + 1 AS b, s.x FROM (SELECT * FROM marked)")
spark.sql("WITH t AS (SELECT k, n FROM marked) SELECT t.k, z FROM other LEFT JOIN t ON n = z")
spark.sql("SELECT k, count(*) n, max(k) m FROM marked GROUP BY k HAVING n > 0")
spark.sql("SELECT k, n FROM marked UNION SELECT * FROM other")
spark.sql("SELECT * FROM other UNION ALL SELECT k, n FROM marked")
spark.sql("SELECT k, rank() OVER (ORDER BY n) r FROM marked LATERAL VIEW explode(array(1)) t")
spark.sql("CREATE TEMPORARY VIEW renamed (a) AS SELECT k FROM marked") and spark.table("renamed")
spark.createDataFrame(marked.rdd, MARKED)
spark.createDataFrame([], MARKED)
spark.createDataFrame([(0.0, 1, (1,))] * 9000, MARKED)
spark.read.parquet(written(marked))
spark.read.option("mergeSchema", True).parquet(written(marked), written(marked))
spark.read.schema("k double").parquet(written(marked))
spark.read.schema(MARKED).json(written(marked, "json"))
spark.read.schema(MARKED).json(marked.toJSON())
other.select(F.from_json(F.col("k").cast("string"), MARKED).alias("j")).select("j.*")
spark.readStream.schema(MARKED).parquet(written(marked)).dropDuplicates(["n"]).limit(1)
spark.readStream.schema(MARKED).parquet(written(marked)).groupBy("k").count()
spark.table(streamed(marked, "memory"))
spark.read.parquet(streamed(marked, "parquet"))
batch_of(marked, lambda batch: batch.sparkSession.createDataFrame([], batch.schema))[0]
"""
for cases, describe in (VALUES, repr), (METADATA, marks):
    for case in cases.strip().splitlines():
        print("==", case, flush=True)
        try:
            print(describe(eval(case)), flush=True)
        except Exception as error:
            print("error", flush=True)
            print(f"{case}: {str(error)[:1500]}", file=sys.stderr)
