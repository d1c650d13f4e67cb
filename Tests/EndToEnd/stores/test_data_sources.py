"""Python data sources that a program registers."""
import json
from pathlib import Path

import pytest
from harness.ports import free_port
from harness.recorded import Recording, json_within, printed
from spark.test_jobs import PYTHON, pool  # noqa: F401

HERE = Path(__file__).parent

# Its source counts up to the number in a file. Its sink stores each batch under its id, so a repeated batch changes nothing.
JOB = """import json, os, sys
from pyspark.sql import SparkSession, datasource as api
root = sys.argv[1]
class Reader(api.DataSourceStreamReader):
    def initialOffset(self): return {"next": 0}
    def latestOffset(self): return {"next": int(os.readlink(f"{root}/last"))}
    def partitions(self, start, end):
        return [api.InputPartition(range(start["next"] + first, end["next"], 2)) for first in (0, 1)]
    def read(self, partition): return ((number,) for number in partition.value)
class Writer(api.DataSourceStreamWriter):
    def write(self, rows):
        message = api.WriterCommitMessage()
        message.numbers = [row.number for row in rows]
        return message
    def commit(self, messages, batchId):
        with open(f"{root}/{os.getpid()}", "w") as file:
            json.dump([number for message in messages for number in message.numbers], file)
        os.replace(file.name, f"{root}/{batchId}.json")
class Numbers(api.DataSource):
    def schema(self): return "number bigint"
    def streamReader(self, schema): return Reader()
    def streamWriter(self, schema, overwrite): return Writer()
spark = SparkSession.builder.getOrCreate()
spark.dataSource.register(Numbers)
rows = spark.readStream.format("numbers").load().selectExpr("number div 2 AS number").dropDuplicates()
rows.writeStream.format("numbers").option("checkpointLocation", "numbers").start().awaitTermination()
"""

FAULTS = """import itertools, os, threading, time
from pyspark.sql import SparkSession, datasource as api, functions as F
class Reader(api.DataSourceReader):
    def __init__(self, options):
        self.options = dict(options)
        self.lock = threading.Lock() if "lock" in options else None
    def read(self, partition):
        if "exit" in self.options:
            os._exit(7)
        if "token" in self.options:
            raise ConnectionError(f"the server refuses {self.options['token']}, of length {len(self.options['token'])}")
        if "wide" in self.options:
            return ((number, str(number % 3) * 10_000) for number in range(5000))
        return [("x", "")] if "text" in self.options else ((number, "") for number in itertools.count())
class Faulty(api.DataSource):
    def schema(self): return "number int, text string"
    def reader(self, schema): return Reader(self.options)
spark = SparkSession.builder.getOrCreate()
spark.dataSource.register(Faulty)
def read(name="faulty", **options):
    return spark.read.format(name).load(**options)
slow = F.udf(lambda number: time.sleep(number == 0), "int")
actions = [lambda: read().take(2), lambda: read(wide=1).select(slow("number"), "text").distinct().count(),
           lambda: read(exit=1).collect(), lambda: read(lock=1).collect(), lambda: read(text=1).collect(),
           lambda: read(token="${secret:token}").collect(), lambda: spark.range(1).write.format("faulty").mode("append").save(),
           lambda: read("delta", path="table"), lambda: read("org.apache.spark.sql.cassandra"), lambda: read("bigquery"),
           lambda: spark.readStream.format("rate").load().writeStream.format("hudi").start("table")]
for action in actions:
    try:
        print(action())
    except Exception as error:
        print(type(error).__name__, " ".join(str(error).split()))
"""

# Continues FAULTS. The arrays of a slice start in the middle of their buffers.
SLICES = """import pyarrow
rows = [{"flag": number % 3 == 0 or None, "items": [[str(number), None]] * (number % 3) if number % 5 else None,
         "pairs": [(f"k{number}", {"x": number, "y": [number / 2]})] if number % 4 else None} for number in range(40)]
class SliceReader(api.DataSourceReader):
    def read(self, partition):
        from pyspark.sql.pandas.types import to_arrow_schema
        yield pyarrow.RecordBatch.from_pylist(rows, to_arrow_schema(self.schema)).slice(11, 20)
class Slices(api.DataSource):
    def schema(self): return "flag boolean, items array<array<string>>, pairs map<string,struct<x:int,y:array<double>>>"
    def reader(self, schema):
        reader = SliceReader()
        reader.schema = schema
        return reader
spark.dataSource.register(Slices)
assert spark.read.format("slices").load().toArrow().to_pylist() == rows[11:31]
"""


def test_readers_and_writers_behave_as_in_spark(cluster, millrace, run, directory):
    result = run(millrace, "spark", "submit", "-b", cluster().bootstrap, *PYTHON, HERE / "data_source_program.py", directory,
                 env={"TZ": "America/New_York"}, cwd=directory)
    Recording(HERE / "data_source_program.txt", json_within(0)).compare_named(printed(result.stdout))


def test_faults_and_missing_stores_have_a_cause_and_a_fix(millrace, run, directory):
    (directory / "faults.py").write_text(FAULTS + SLICES)
    (directory / "token").write_text("hunter2-hunter2")
    result = run(millrace, "spark", "submit", "-b", f"127.0.0.1:{free_port()}", f"--secrets-dir={directory}", *PYTHON,
                 "faults.py", cwd=directory)
    # The second reader is far ahead of its query.
    expected = ["[Row(number=0, text=''), Row(number=1, text='')]", "3", "exited with code 7", "create connections inside read()",
                "a value in the column number that is not int", "the server refuses [hidden], of length 15", "implement writer()",
                "-m pip install deltalake", "Cassandra", "google-cloud-bigquery", "use the format delta or iceberg"]
    lines = result.stdout.splitlines()
    assert len(lines) == len(expected), lines
    assert [line for part, line in zip(expected, lines) if part not in line] == []  # noqa: B905
    assert "hunter2" not in result.stdout + result.stderr


@pytest.mark.slow
def test_a_job_on_two_workers_stays_exact_through_a_kill(pool, directory):  # noqa: F811
    root = directory / "numbers"
    root.mkdir()
    root.chmod(0o777)

    def count_to(last):
        (root / "next").symlink_to(str(last))
        (root / "next").replace(root / "last")

    def stored():
        return sorted(number for path in root.glob("*.json") for number in json.loads(path.read_text()))

    count_to(1000)
    (directory / "numbers_job.py").write_text(JOB)
    pool.start(nodes=1, workers=2)
    pool.grant("app")
    pool.job("submit", "numbers_job.py", "--name=app", *PYTHON, "--processes=2", "--", root)
    pool.wait("app", "the first numbers", stored, lambda found: len(found) >= 500)
    driver = pool.wait_for_job("app", "its driver", lambda job: job.get("driver"))["driver"]
    count_to(200_001)
    pool.local("kill", driver)
    count_to(300_000)
    assert pool.wait("app", "all numbers", stored, lambda found: len(found) >= 150_000) == list(range(150_000))
