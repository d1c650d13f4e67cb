"""Queries that run out of memory or disk space, in `spark submit` and `millrace sql`."""
import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import NewTopic
from harness import ROOT

PYTHON = ROOT / ".venv/spark/bin/python"
LIMITED = ["prlimit", f"--data={512 << 20}"]
ONE_GIBIBYTE = ["prlimit", f"--data={1 << 30}"]
# Each thread of NumPy's OpenBLAS reserves memory.
ENVIRONMENT = {"OPENBLAS_NUM_THREADS": "1"}
NO_BROKER = ["-b", "127.0.0.1:9"]
START = """import sys
from pyspark.sql import SparkSession, functions as F
spark = SparkSession.builder.getOrCreate()
"""
TEXT = """text = F.expr("repeat(repeat(CAST(value AS STRING), 10000), 100)").alias("text")
"""
LARGE_BATCH = TEXT + """spark.range(1000, 3000).toDF("value").select(text).distinct().count()
"""
LARGE_STATE = TEXT + """rows = spark.readStream.format("rate-micro-batch").option("rowsPerBatch", 2000).load()
rows.select(text).dropDuplicates().writeStream.queryName("texts").format("noop").start().awaitTermination()
"""
LARGE_GROUPS = """def lists(rows):
    text = F.repeat(F.md5(F.col("value").cast("string")), 128)
    return rows.groupBy(F.col("value") % GROUPS).agg(F.collect_list(text).alias("texts"))

def check(groups, _=None):
    sizes = groups.select(F.size("texts"), F.hash("texts")).collect()
    assert [size for size, _ in sizes] == [SIZE] * GROUPS and len(set(sizes)) == GROUPS

check(lists(spark.range(GROUPS * SIZE).toDF("value")))
stream = spark.readStream.format("rate-micro-batch").option("rowsPerBatch", GROUPS * SIZE).load()
lists(stream).writeStream.outputMode("update").foreachBatch(check).trigger(once=True).start().awaitTermination()
"""
SEVERAL_QUERIES = """rows = spark.range(1_500_000).select("id", F.repeat(F.md5(F.col("id").cast("string")), 8).alias("text"))
for frame in [rows.groupBy("text").count(), rows.orderBy("text"), rows.join(rows, "id")]:
    frame.write.format("noop").mode("overwrite").save()
"""
DISTINCT = """rows = spark.readStream.format("kafka").options(subscribe="in", startingOffsets="earliest")
rows = rows.option("maxOffsetsPerTrigger", 100)
rows = rows.load().select("key", F.expr("repeat(CAST(key AS STRING), 1000)").alias("text")).dropDuplicates(["text"])
writer = rows.selectExpr("key AS value").writeStream.format("kafka").option("topic", "out").queryName("distinct")
writer.option("checkpointLocation", "distinct").trigger(availableNow=True).start().awaitTermination()
"""

# Leaves the server less memory than one stack has, and then occupies one thread after another.
OCCUPY_THREADS = """
import os, pathlib, re, resource, threading, time
def occupy(limit, counter, threads):
    server = int(pathlib.Path(f"/proc/self/task/{os.getpid()}/children").read_text().split()[0])
    used = int(re.search(counter + r":\\s+(\\d+)", pathlib.Path(f"/proc/{server}/status").read_text())[1]) << 10
    resource.prlimit(server, limit, (used + (48 << 20),) * 2)
    for _ in range(threads):
        waiter = threading.Thread(target=spark.streams.awaitAnyTermination, daemon=True)
        waiter.start()
        waiter.join(0.5)
        assert waiter.is_alive()
"""
MANY_THREADS = OCCUPY_THREADS + """
assert spark.range(3).count() == 3
occupy(resource.RLIMIT_DATA, "VmData", 6)
assert spark.range(4).count() == 4
"""
NO_THREADS = OCCUPY_THREADS + """
def exhaust(batch, number):
    occupy(resource.RLIMIT_AS, "VmSize", 100)
spark.readStream.format("rate").load().writeStream.foreachBatch(exhaust).start()
time.sleep(60)
"""


@pytest.fixture
def submit(millrace, directory, run):
    def submit(text, *flags, prefix=LIMITED, status=1):
        (directory / "app.py").write_text(START + text)
        command = [*prefix, millrace, "spark", "submit", "--python", PYTHON, *flags, "app.py"]
        return run(*command, env=ENVIRONMENT, cwd=directory, status=status, timeout=300).stderr

    return submit


def test_thread_stacks_do_not_count_as_data(submit):
    submit(MANY_THREADS, *NO_BROKER, status=0)


def test_program_ends_if_a_batch_function_cannot_report_its_failure(submit):
    last = submit(NO_THREADS, *NO_BROKER).splitlines()[-1]
    assert last.startswith("millrace: error: out of memory") and "cannot start a thread" in last


def test_server_names_the_action_the_limit_and_a_large_budget(submit):
    errors = submit(LARGE_BATCH, *NO_BROKER, "--conf", "spark.millrace.memory=2g")
    assert "spark.millrace.memory is 2048 MiB, more than half" in errors, errors
    last = errors.splitlines()[-1]
    assert last.startswith("millrace: error: out of memory in a batch action: ") and "512 MiB (ulimit -d)" in last, errors
    assert "lower spark.millrace.memory" in last


@pytest.mark.slow
def test_server_names_the_streaming_query(submit, cluster):
    errors = submit(LARGE_STATE, "-b", cluster().bootstrap, "--conf", "spark.millrace.state=memory")
    assert "out of memory in query texts: " in errors.splitlines()[-1], errors


@pytest.mark.slow
@pytest.mark.parametrize(("limit", "groups", "size"), [(LIMITED, 200, 800), (ONE_GIBIBYTE, 300, 1000)], ids=["512m", "1g"])
def test_groups_of_megabytes_exceed_memory_together(submit, limit, groups, size):
    submit(f"GROUPS = {groups}\nSIZE = {size}\n{LARGE_GROUPS}", *NO_BROKER, prefix=limit, status=0)


@pytest.mark.slow
def test_the_lanes_of_eight_cores_fit_beside_the_budget(submit):
    submit(SEVERAL_QUERIES, *NO_BROKER, "--conf=spark.millrace.lanes=8", "--conf=spark.millrace.threads=8",
           prefix=ONE_GIBIBYTE, status=0)


@pytest.mark.slow
def test_program_names_its_limit(submit):
    errors = submit("bytearray(1 << 30)\n", *NO_BROKER)
    assert 'app.py", line 4' in errors, errors
    assert "out of memory in the Python program: the limit of 512 MiB (ulimit -d)" in errors.splitlines()[-1], errors


@pytest.mark.slow
def test_sql_names_its_limit(millrace, run):
    script = """CREATE TABLE t (word STRING) WITH ('connector' = 'datagen', 'number-of-rows' = '2000');
        SELECT COUNT(*) FROM (SELECT DISTINCT REPEAT(REPEAT(word, 100), 100) FROM t)"""
    errors = run(*LIMITED, millrace, "sql", *NO_BROKER, "--bounded", "--memory-mb", "2000", script, status=1).stderr
    assert "out of memory in the query of <script>: " in errors and "512 MiB (ulimit -d)" in errors, errors


def test_state_directory_is_checked_at_the_start(millrace, directory, run):
    (directory / "file").touch()
    for command in (["sql", "SELECT 1"], ["spark", "serve", "--port", "0"]):
        for path in (directory / "file", directory / "file/state"):
            errors = run(millrace, *command, *NO_BROKER, "--state-dir", path, status=64).stderr
            assert f"cannot use {path} as the state directory: Not a directory" in errors
    run(millrace, "sql", *NO_BROKER, "--state-dir", "new/state", "SELECT 1", cwd=directory)
    assert (directory / "new/state").is_dir()


@pytest.mark.slow
@pytest.mark.needs("mount")
def test_full_disk_fails_the_query_and_keeps_its_checkpoint(submit, cluster, millrace, directory, run):
    node = cluster()
    for created in node.admin.create_topics([NewTopic("in", 1), NewTopic("out", 1)]).values():
        created.result()
    keys = [f"{number:08}" for number in range(600)]
    producer = Producer(node.librdkafka(enable_idempotence=True))
    for key in keys * 2:
        producer.produce("in", key=key, value="")
    assert producer.flush(120) == 0

    def output():
        return sorted(run(millrace, "consume", "out", "-b", node.bootstrap, "-e", "--committed", "-f", "%s\\n").stdout.split())

    state = directory / "state"
    state.mkdir()
    small_disk = ["unshare", "--mount", "sh", "-c", 'mount -t tmpfs -o size=2m tmpfs "$0" && exec "$@"', state]
    flags = ["-b", node.bootstrap, "--state-dir", state, "--conf", "spark.millrace.memory=2m"]
    last = submit(DISTINCT, *flags, prefix=small_disk).strip().splitlines()[-1]
    assert "Query [id = " in last and str(state) in last and "--state-dir" in last, last
    assert "out of disk space" in last or "the state disk is full" in last, last
    assert 0 < len(output()) < len(keys)
    submit(DISTINCT, *flags, prefix=[], status=0)
    assert output() == keys
    assert list(state.glob("*.state/lane-*"))
