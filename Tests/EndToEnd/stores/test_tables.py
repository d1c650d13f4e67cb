"""Permanent tables in PySpark. table_cases.py compares them with Spark, and table_checks.py has the other cases."""
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from harness.ports import free_port
from harness.spark_session import serving
from spark.test_jobs import pool  # noqa: F401
from stores.store_checks import PYTHON
from stores.table_cases import CASES

HERE = Path(__file__).parent
JOB = """import sys
from pyspark.sql import SparkSession
spark = SparkSession.builder.config("spark.sql.warehouse.dir", sys.argv[1]).getOrCreate()
name = sys.argv[2]
spark.sql(f"CREATE DATABASE IF NOT EXISTS {name}")
spark.sql(f"USE {name}")
# These two fail in the real run if the check has already created the tables.
spark.sql("CREATE TABLE raw (value STRING) USING delta")
spark.range(1).write.saveAsTable("fixed")
spark.sql("INSERT INTO fixed SELECT 1 FROM fixed")
spark.sql("DELETE FROM raw WHERE value = ''")
rows = spark.readStream.format("kafka").options(subscribe="in", startingOffsets="earliest").load().selectExpr("string(value)")
rows.writeStream.toTable("raw", checkpointLocation=f"{name}-raw")
spark.readStream.table("raw").crossJoin(spark.table("fixed")).writeStream.toTable("joined", checkpointLocation=f"{name}-joined")
spark.streams.awaitAnyTermination()
"""


@pytest.fixture
def submit(millrace, run, directory):
    (directory / "work").mkdir()

    def submit(program, *arguments, bootstrap=None, **options):
        return run(millrace, "spark", "submit", "-b", bootstrap or f"127.0.0.1:{free_port()}", "--python", PYTHON,
                   HERE / program, *arguments, cwd=directory / "work", timeout=300, **options).stdout

    return submit


@pytest.mark.core
def test_tables_match_spark(millrace, directory):
    with serving(millrace, directory, "-b", f"127.0.0.1:{free_port()}", *CASES.flags, python=PYTHON) as server:
        CASES.check(server.session(), CASES.section("core"))


@pytest.mark.slow
def test_all_table_statements_match_spark(millrace, directory, cluster):
    with serving(millrace, directory, "-b", cluster().bootstrap, *CASES.flags, python=PYTHON) as server:
        CASES.check(server.session())


@pytest.mark.slow
@pytest.mark.parametrize("case", ["delta", "iceberg", "guards"])
def test_table_formats_and_guards(submit, cluster, case):
    assert submit("table_checks.py", case, bootstrap=cluster().bootstrap) == f"passed {case}\n"


@pytest.mark.slow
def test_programs_share_a_warehouse(submit):
    with ThreadPoolExecutor(2) as programs:
        assert list(programs.map(lambda _: submit("table_checks.py", "race"), range(2))) == ["passed race\n"] * 2
    assert submit("table_checks.py", "after_race") == "passed after_race\n"


@pytest.mark.slow
def test_external_tables_in_a_bucket(submit, s3_endpoint):
    assert submit("table_checks.py", "bucket", env={"S3_ENDPOINT": s3_endpoint}) == "passed bucket\n"


@pytest.mark.slow
def test_upgrade_check_of_a_job_creates_no_table(pool, directory):  # noqa: F811
    warehouse = directory / "warehouse"
    warehouse.mkdir()
    warehouse.chmod(0o777)
    (directory / "app.py").write_text(JOB)
    pool.start(nodes=1, workers=1)
    pool.admin("topic", "create", "in")
    pool.admin("produce", "in", text="a\n")
    pool.grant("app", "--input=in")
    for name, command in [("first", ["submit"]), ("second", ["upgrade", "app"])]:
        pool.job(*command, "app.py", f"--python={PYTHON}", "--", warehouse, name)
        joined = warehouse / f"{name}.db/joined"
        pool.wait("app", "the joined rows", lambda joined=joined: list(joined.glob("part-*")), bool)
    refusal = pool.job("upgrade", "app", "app.py", f"--python={PYTHON}", "--", "relative", "third", status=1)
    assert "set spark.sql.warehouse.dir to an absolute path" in refusal.stderr
