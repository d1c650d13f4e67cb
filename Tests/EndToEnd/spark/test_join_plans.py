"""The optimizations of batch joins change no result, and do less work. Small pieces make these inputs count as large."""
import json
import re
import subprocess
import sys
from collections import Counter
from pathlib import Path

import duckdb
import pytest
from harness.bare_job import BareJob
from harness.marks import slow
from harness.spark_session import settings
from pyspark.errors import PySparkException
from pyspark.sql import functions as F

from spark import random_joins
from spark.test_skipping import damage, write

PASSES = ["derivedFilters", "order", "smallSides", "keyFilters"]
CHOICES = ["none", ",".join(PASSES), *PASSES, *(",".join(set(PASSES) - {name}) for name in PASSES)]


@pytest.fixture(scope="module")
def spark_python():
    return sys.executable


@pytest.fixture(autouse=True)
def small_pieces(spark):
    with settings(spark, {"spark.millrace.splitBytes": "4k", "spark.millrace.lanes": 3}):
        yield


@pytest.fixture(scope="module")
def database(spark, shared_directory):
    random_joins.write_tables(shared_directory)
    with duckdb.connect(config={"threads": 1}) as database:
        for name in random_joins.SIZES:
            database.read_parquet(str(shared_directory / f"{name}.parquet")).create(name)
            spark.read.parquet(str(shared_directory / f"{name}.parquet")).createOrReplaceTempView(name)
        yield database


@pytest.mark.parametrize("seeds", [pytest.param(range(3), marks=pytest.mark.core), range(3, 20), slow(range(20, 120))], ids=str)
def test_random_joins_equal_those_of_duckdb_with_each_pass_on_and_off(spark, database, seeds):
    for seed in seeds:
        query = random_joins.query(seed, database)
        expected = Counter(database.sql(query).fetchall())
        for passes, memory in [*((passes, "1g") for passes in CHOICES), (CHOICES[1], "1k")]:
            with settings(spark, {"spark.millrace.joinPasses": passes, "spark.millrace.memory": memory}):
                assert Counter(map(tuple, spark.sql(query).collect())) == expected, (passes, memory, query)


SPREAD = """
import json, sys
from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()
for name in sys.argv[2].split():
    spark.read.parquet(f"{sys.argv[1]}/{name}.parquet").createOrReplaceTempView(name)
print(json.dumps([spark.sql(query).collect() for query in sys.argv[3:]]))
"""


def test_random_joins_in_three_processes(millrace, cluster, directory, shared_directory, database):
    queries = [query for seed in range(40) if "large" in (query := random_joins.query(seed, database))]
    (program := directory / "app.py").write_text(SPREAD)
    flags = ["--conf", "spark.millrace.splitBytes=256b", "--conf", f"spark.millrace.sharedPaths={shared_directory}"]
    with BareJob(millrace, cluster().bootstrap, directory, program, 3, flags) as job:
        driver = job.start_driver(shared_directory, " ".join(random_joins.SIZES), *queries, stdout=subprocess.PIPE, text=True)
        output = driver.communicate(timeout=300)[0]
        assert driver.returncode == 0 and "only in the driver" not in job.log(), job.log()
    for query, rows in zip(queries, json.loads(output), strict=True):
        assert Counter(map(tuple, rows)) == Counter(database.sql(query).fetchall()), query


def plan(frame, capsys):
    frame.explain()
    return capsys.readouterr().out


def test_a_selective_table_is_joined_before_a_larger_one(spark, directory, capsys):
    tables = {"sales": {"customer": [row % 900 for row in range(9000)], "shop": [row % 50 for row in range(9000)]},
              "customers": {"customer_id": range(900)}, "shops": {"shop_id": range(50), "region": range(50)}}
    sales, customers, shops = (spark.read.parquet(str(write(directory / name, table))) for name, table in tables.items())
    joined = sales.join(customers, F.expr("customer = customer_id")).join(shops, F.expr("shop = shop_id")).where("region = 7")

    def keys():
        return re.findall(r"Join .*?(customer|shop)_id", plan(joined, capsys))

    assert keys() == ["customer", "shop"] and joined.count() == 180
    with settings(spark, {"spark.millrace.joinPasses": "none"}):
        assert keys() == ["shop", "customer"]


@pytest.fixture
def sales(spark, directory):
    """Only the rows from 2,000 to 2,999 can be read."""
    path = write(directory / "sales", {"id": range(5000), "amount": [1] * 5000}, row_group_size=1000)
    damage(path, 2000)
    return spark.read.parquet(str(path))


@pytest.mark.parametrize("join", [
    lambda sales, keys: sales.join(keys, "id"),
    lambda sales, keys: keys.join(sales, "id", "left"),
    lambda sales, keys: sales.join(keys, "id", "semi"),
    lambda sales, keys: keys.join(sales.groupBy("id").agg(F.sum("amount").alias("amount")), "id", "left"),
    lambda sales, keys: sales.join(sales.select("id"), "id").join(keys, "id"),
])
def test_the_keys_of_a_small_file_let_the_other_scan_skip(spark, directory, sales, join):
    keys = spark.read.parquet(str(write(directory / "keys", {"id": [2001, 2500, 2999]})))
    assert join(sales, keys).agg(F.sum("amount")).collect()[0][0] == 3
    with settings(spark, {"spark.millrace.joinPasses": "order,smallSides"}), pytest.raises(PySparkException, match="FAILED_READ"):
        join(sales, keys).agg(F.sum("amount")).collect()


def test_an_or_over_both_sides_filters_each_of_them(spark, sales):
    joined = sales.join(spark.range(9).toDF("n"), F.expr("id = 2001 AND n = 1 OR id = 2500 AND n > 6"))
    assert joined.count() == 3
    with settings(spark, {"spark.millrace.joinPasses": "none"}), pytest.raises(PySparkException, match="FAILED_READ"):
        joined.count()


def test_the_keys_of_a_small_file_let_a_delta_table_skip_files(spark, directory):
    path = str(directory / "table")
    spark.range(300).selectExpr("id", "string(id div 100) AS part").write.partitionBy("part").format("delta").save(path)
    for file in Path(path).glob("part=[02]/*.parquet"):
        file.write_bytes(b"damaged")
    keys = spark.read.parquet(str(write(directory / "keys", {"part": ["1", None]})))
    assert spark.read.format("delta").load(path).join(keys, "part").count() == 100


def test_an_unknown_pass_is_refused(spark):
    with pytest.raises(PySparkException, match="use none, or some of derivedFilters,order"):
        spark.conf.set("spark.millrace.joinPasses", "order,fast")
