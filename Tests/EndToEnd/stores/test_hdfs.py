"""Files, RDDs, models and tables in a real HDFS."""
import collections
import os
import signal
import subprocess
import sys

import pytest
from harness.ports import free_port
from harness.spark_session import settings
from harness.waiting import wait_until
from pyspark.ml import Pipeline, PipelineModel
from pyspark.ml.feature import StringIndexer
from pyspark.streaming import StreamingContext
from spark import takeover_program
from spark.test_takeover import batches, contents

from stores.hdfs_servers import DataNode, NameNode
from stores.location_checks import FORMATS, check_location, ids

pytestmark = [pytest.mark.slow, pytest.mark.needs("hdfs")]

COPYING = """from pyspark.sql import SparkSession
rows = SparkSession.builder.getOrCreate().readStream.option("maxFilesPerTrigger", 1).csv("hdfs:///kills/in", "id int")
writer = rows.selectExpr("id", "id % 4 part").writeStream.partitionBy("part").trigger(availableNow=True)
writer.start("hdfs:///kills/out", "csv", checkpointLocation="hdfs:///kills/checkpoint").awaitTermination()
"""


@pytest.fixture(scope="module")
def hdfs():
    with NameNode() as node, DataNode(node.url):
        yield node


@pytest.fixture(scope="module")
def client(hdfs):
    import hdfs_native  # only these tests install it

    return hdfs_native.Client(hdfs.url)


@pytest.fixture(scope="module")
def spark_python():
    return sys.executable


@pytest.fixture(scope="module")
def spark_flags(hdfs):
    return ["--conf", f"spark.hadoop.fs.defaultFS={hdfs.url}"]


@pytest.fixture(scope="module")
def spark_environment(shared_directory):
    return {"XDG_STATE_HOME": shared_directory / "state", "HADOOP_USER_NAME": "ada"}


@pytest.fixture(scope="module", autouse=True)
def permissions(client):
    client.set_permission("/", 0o777)
    client.mkdirs("/closed", 0o700)


def put(client, path, text):
    with client.create(path + "._COPYING_") as file:
        file.write(text.encode())
    client.rename(path + "._COPYING_", path)


def names(client, path, is_recursive=False):
    return sorted(os.path.basename(status.path) for status in client.list_status(path, is_recursive))


@pytest.mark.parametrize("kind", FORMATS)
def test_batches_and_streams(spark, hdfs, directory, kind):
    path = "/a_.~=-/delta" if kind == "delta" else f"/a é/{kind}"
    check_location(spark, kind, f"hdfs://{path}", directory)

    assert ids(spark.read.load(hdfs.url + path, kind)) == [7]


def test_a_checkpoint_of_spark_is_taken_over(spark, client, directory):
    takeover_program.restore(directory)
    for name, data in contents(directory / "checkpoint").items():
        put(client, f"/spark/{name}", data.decode())
    takeover_program.add(directory, [12])

    assert batches(takeover_program.source(spark, directory, "file://"), "hdfs:///spark") == {12: [12]}
    assert batches(takeover_program.source(spark, directory, "file://"), "hdfs:///spark") == {}


def test_statements_change_tables(spark, client):
    with settings(spark, {"spark.sql.catalog.lake.type": "hadoop", "spark.sql.catalog.lake.warehouse": "hdfs:///lake"}):
        for table, clauses in {"lake.db.t": "iceberg", "d": "delta LOCATION 'hdfs:///d'"}.items():
            spark.sql(f"CREATE TABLE {table} USING {clauses} AS SELECT id FROM range(3)")
            spark.sql(f"UPDATE {table} SET id = 5 WHERE id = 1")
            assert ids(spark.table(table)) == [0, 2, 5]
            spark.sql(f"DROP TABLE {table}")

    assert names(client, "/lake/db") == []


def test_save_modes_globs_and_single_files(spark, hdfs, client):
    rows = spark.range(4).selectExpr("id", "id % 2 odd")
    rows.write.partitionBy("odd").json("hdfs:///modes")
    with pytest.raises(Exception, match="PATH_ALREADY_EXISTS"):
        rows.write.json("hdfs:///modes")
    assert sorted(spark.read.option("basePath", "hdfs:///modes").json("hdfs:/modes/*=1").collect()) == [(1, 1), (3, 1)]

    rows.where("id = 2").write.partitionBy("odd").json("hdfs:///modes", "overwrite")
    [file] = spark.read.json("hdfs:///modes").inputFiles()

    assert names(client, "/modes") == ["_SUCCESS", "odd=0"]
    assert file.startswith(f"{hdfs.url}/modes/odd=0/part-") and ids(spark.read.json(file)) == [2]


def test_hadoop_reads_a_file_of_many_blocks(spark, hdfs):
    spark.range(0, 10_000, 1, 1).selectExpr("lpad(id, 1000, '0')").write.text("hdfs:///large")

    assert list(map(int, hdfs.shell("-cat", "/large/part-*").split())) == list(range(10_000))
    assert ids(spark.read.text("hdfs:///large").selectExpr("int(value) id")) == list(range(10_000))


def test_rdds_and_models(spark):
    spark.sparkContext.parallelize("abc", 2).saveAsTextFile("hdfs:/letters")
    assert sorted(spark.sparkContext.textFile("hdfs:///letters").collect()) == ["a", "b", "c"]

    model = Pipeline(stages=[StringIndexer(inputCol="value", outputCol="index")]).fit(spark.read.text("hdfs:///letters"))
    model.save("hdfs:///model")
    model.write().overwrite().save("hdfs:///model")
    assert PipelineModel.load("hdfs:///model").stages[0].labels == ["a", "b", "c"]


def test_a_text_file_stream_reads_only_new_files(spark, client):
    batches = []
    put(client, "/inbox/old", "old\n")
    context = StreamingContext(spark.sparkContext, 1)
    context.textFileStream("hdfs:///inbox").foreachRDD(lambda rdd: batches.append(rdd.collect()))
    context.start()
    try:
        wait_until("the first batch", lambda: batches)
        put(client, "/inbox/new", "one\ntwo\n")
        assert wait_until("the new file", lambda: [line for batch in batches for line in batch]) == ["one", "two"]
    finally:
        context.stop(stopSparkContext=False)


@pytest.mark.parametrize("kind", FORMATS)
def test_a_nameservice_skips_a_name_node_that_is_down(spark, hdfs, kind):
    values = {"ha.namenodes.localhost": "a,b", "namenode.rpc-address.localhost.a": f"127.0.0.1:{free_port()}",
              "namenode.rpc-address.localhost.b": f"127.0.0.1:{hdfs.port}"}
    with settings(spark, {f"spark.hadoop.dfs.{key}": value for key, value in values.items()}):
        spark.range(2).write.save(f"hdfs://localhost/available/{kind}", kind, "append")

        assert ids(spark.read.load(f"hdfs://localhost/available/{kind}", kind)) == [0, 1]


def test_errors_name_their_fixes(spark):
    with pytest.raises(Exception, match="PATH_NOT_FOUND"):
        spark.read.text("hdfs:///absent").collect()
    with pytest.raises(Exception, match="Permission denied: user=ada.*HADOOP_USER_NAME"):
        spark.range(1).write.json("hdfs:///closed/out")
    with pytest.raises(Exception, match="use only ASCII letters"):
        spark.range(1).write.save("hdfs:///a b", "delta")
    with pytest.raises(Exception, match="check the NameNode's RPC address"):
        spark.read.text(f"hdfs://127.0.0.1:{free_port()}/data").collect()


@pytest.mark.parametrize("kind", ["json", "delta", "iceberg"])
def test_a_path_needs_a_scheme(spark, directory, kind):
    path = directory / "local"
    for action in (lambda: spark.range(1).write.save(str(path), kind), lambda: spark.read.load(str(path), kind).collect(),
                   lambda: spark.sql(f"SELECT * FROM {kind}.`{path}`").collect(),
                   lambda: spark.sparkContext.parallelize([1]).saveAsTextFile(str(path))):
        with pytest.raises(Exception, match="has no scheme, and fs.defaultFS is hdfs:"):
            action()
    assert not path.exists()

    spark.range(2).write.save(f"file://{path}", kind)
    assert ids(spark.sql(f"SELECT * FROM {kind}.`file://{path}`")) == [0, 1]


@pytest.mark.parametrize("kind", ["parquet", "delta"])
def test_the_warehouse_stays_local(spark, kind):
    spark.range(2).write.saveAsTable(f"local_{kind}", kind)
    spark.sql(f"INSERT INTO local_{kind} VALUES (2)")
    if kind == "delta":
        spark.sql("UPDATE local_delta SET id = id")

    assert ids(spark.table(f"local_{kind}")) == [0, 1, 2]


def test_only_one_of_two_commits_creates_a_file(hdfs, client):
    from _millrace.stores.hdfs.client import connect

    cluster = connect({"root": hdfs.url})

    assert [cluster.write("/commits/1", content, replaces=False) for content in (b"first", b"second")] == [True, False]
    assert client.read("/commits/1").read() == b"first" and names(client, "/commits") == ["1"]


def test_file_output_is_exact_through_kills(millrace, shared_node, hdfs, client, directory):
    """The NameNode's address comes from core-site.xml. The kills come during an upload, a commit and a publication."""
    def count():
        found = names(client, "/kills/out", is_recursive=True)
        return collections.Counter("uploading" if name.endswith(".tmp") else name.partition("-")[0] for name in found)

    client.mkdirs("/kills/out", create_parent=True)
    client.set_permission("/kills/out", 0o777)
    for number in range(16):
        put(client, f"/kills/in/{number}", "".join(f"{number * 8 + offset}\n" for offset in range(8)))

    (directory / "copy_files.py").write_text(COPYING)
    command = [millrace, "spark", "submit", "-b", shared_node.bootstrap, "--python", sys.executable, directory / "copy_files.py"]
    variables = {**os.environ, "HADOOP_CONF_DIR": str(hdfs.directory), "XDG_STATE_HOME": str(directory)}
    # A moment that polling misses must not let the program finish.
    moments = [lambda files: files["uploading"] or files["part"] >= 8,
               lambda files: files["part"] >= (12 if files[".millrace"] >= 4 else 24),
               lambda files: files["part"] >= 29]

    for is_due in moments:
        with subprocess.Popen(command, cwd=directory, env=variables, start_new_session=True) as program:
            try:
                wait_until("the moment of a kill", lambda is_due=is_due: is_due(count()), 240, interval=0.005)
            finally:
                os.killpg(program.pid, signal.SIGKILL)

    assert count()["part"] < 64
    subprocess.run(command, cwd=directory, env=variables, check=True, timeout=240)

    assert sorted(map(int, hdfs.shell("-cat", "/kills/out/*/*").split())) == list(range(128))
    assert names(client, "/kills/out") == [f"part={part}" for part in range(4)]
