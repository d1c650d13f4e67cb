"""Batch queries, among them those whose cost could grow with the shape of their input."""
from functools import partial

from pyspark.sql import Window
from pyspark.sql import functions as F

from Benchmarks.wide.workload import FEATURES, WORKLOADS, Group, Run, Workload

workload = Group("batches", runs_on_sail=True)
TPCH = "TPC-H"


def tpch(number: int, run: Run) -> None:
    text = (run.source / f"tpch/{number}.sql").read_text(encoding="utf-8")
    for path in run.source.glob("tpch/*.parquet"):
        if not run.spark.catalog.tableExists(view := f"{path.stem}_{run.input.records}"):
            run.spark.read.parquet(str(path)).createTempView(view)
        if path.stem in text:
            run.spark.table(view).createOrReplaceTempView(path.stem)
    result = run.spark.sql(text)
    run.write(result.toDF(*(f"c{position}" for position in range(len(result.columns)))))


WORKLOADS.update({f"tpch_{number}": Workload(TPCH, partial(tpch, number), duckdb=f"tpch/{number}.sql", runs_on_sail=True)
                  for number in range(1, 23)})


@workload(f"""PIVOT (SELECT country, action, product % 200 AS item, quantity FROM parquet)
    ON item IN ({', '.join(map(str, range(200)))}) USING sum(quantity)""")
def pivot(run: Run) -> None:
    items = run.parquet().withColumn("item", F.col("product") % 200)
    run.write(items.groupBy("country", "action").pivot("item", list(range(200))).sum("quantity"))


@workload(f"""SELECT count(*), round(avg(q50::DOUBLE), 1) FROM (SUMMARIZE SELECT {", ".join(FEATURES)} FROM numbers)""")
def summary(run: Run) -> None:
    [medians] = [row[1:] for row in run.parquet("numbers").select(FEATURES).summary().collect() if row[0] == "50%"]
    run.save([(len(medians), round(sum(map(float, medians)) / len(medians), 1))])


@workload("SELECT country, round(approx_quantile(price::DOUBLE + id / 1e9, 0.98) / 50)::INT FROM parquet GROUP BY 1")
def percentiles(run: Run) -> None:
    highest = F.percentile_approx(F.col("price").cast("double") + F.col("id") / 1e9, 0.98)
    run.write(run.parquet().groupBy("country").agg(F.round(highest / 50).cast("int").alias("highest")))


@workload("SELECT country, sum(quantity), count(DISTINCT product) FROM parquet WHERE action <> 'view' GROUP BY 1")
def pandas_api(run: Run) -> None:
    sales = run.parquet().select("country", "action", "product", "quantity").pandas_api()
    totals = sales[sales["action"] != "view"].groupby("country").agg({"quantity": "sum", "product": "nunique"}).sort_index()
    run.save([(country, int(quantity), int(products)) for country, quantity, products in totals.to_pandas().itertuples()])


@workload("SELECT id, list_sum([abs(x - t[greatest(i - 1, 1)]) FOR x, i IN t]) FROM series")
def neighbors(run: Run) -> None:
    steps = "transform(t, (x, i) -> abs(x - t[greatest(i - 1, 0)]))"
    run.write(run.parquet("series").selectExpr("id", f"aggregate({steps}, 0L, (total, x) -> total + x) AS distance"))


@workload("SELECT id, sum(x * y) FROM (SELECT id, unnest(t) AS x, unnest(v) AS y FROM series) GROUP BY 1")
def parallel_arrays(run: Run) -> None:
    points = run.parquet("series").select("id", "v", F.posexplode("t"))
    run.write(points.groupBy("id").agg(F.expr("sum(col * v[pos]) AS total")))


@workload(f"SELECT {', '.join(f'a[{place + 1}]' for place in range(500))} FROM embeddings")
def array_to_columns(run: Run) -> None:
    run.write(run.parquet("embeddings").select([F.col("a")[place].alias(f"a{place}") for place in range(500)]))


@workload()
def infer_new_keys(run: Run) -> None:
    run.save([(len(run.spark.read.json(str(run.source / "keys")).columns),)])


@workload()
def small_actions(run: Run) -> None:
    table = run.spark.createDataFrame([(number, number % 7) for number in range(100)], "id int, kind int")
    run.save((table.where(F.col("id") > number % 100).count(),) for number in range(max(run.input.records // 960, 10)))


@workload("SELECT country, action, grouping(country, action), sum(price), count(*) FROM parquet GROUP BY CUBE (1, 2)",
          is_untuned=True)
def cube(run: Run) -> None:
    run.write(run.parquet().cube("country", "action").agg(F.grouping_id(), F.sum("price"), F.count("*")).toDF(*"abcde"))


@workload("""SELECT count(*), sum(is_first::INT) FROM (SELECT coalesce(epoch(ts) - lag(epoch(ts))
    OVER (PARTITION BY user_id ORDER BY id) > 300, true) AS is_first FROM parquet)""", is_untuned=True)
def sessionize(run: Run) -> None:
    pause = F.unix_timestamp("ts") - F.lag(F.unix_timestamp("ts")).over(Window.partitionBy("user_id").orderBy("id"))
    starts = run.parquet().select(F.coalesce(pause > 300, F.lit(True)).cast("int").alias("is_first"))
    run.write(starts.agg(F.count("*").alias("events"), F.sum("is_first").alias("sessions")))


@workload("""SELECT category, count(*), count(returned) FROM parquet sold JOIN products USING (product)
    LEFT JOIN (SELECT DISTINCT user_id, product, true AS returned FROM parquet WHERE action = 'return') USING (user_id, product)
    WHERE action = 'purchase' GROUP BY 1""", is_untuned=True)
def returns(run: Run) -> None:
    returned = run.parquet().where("action = 'return'").select("user_id", "product", F.lit(True).alias("returned")).distinct()
    sold = run.parquet().where("action = 'purchase'").join(run.parquet("products"), "product")
    joined = sold.join(returned, ["user_id", "product"], "left")
    run.write(joined.groupBy("category").agg(F.count("*").alias("sold"), F.count("returned").alias("returned")))


@workload("FROM parquet ORDER BY user_id, id", is_untuned=True)
def sorted_write(run: Run) -> None:
    run.write(run.parquet().orderBy("user_id", "id"))


@workload("SELECT user_id, array_to_string(list_sort(list(DISTINCT country)), ',') FROM parquet GROUP BY 1", is_untuned=True)
def collected_sets(run: Run) -> None:
    run.write(run.parquet().groupBy("user_id").agg(F.concat_ws(",", F.sort_array(F.collect_set("country"))).alias("countries")))
