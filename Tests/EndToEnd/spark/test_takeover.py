"""A query without state continues from the checkpoint that Apache Spark wrote."""
import json
import os
import re
import shutil
import subprocess

import pytest
from harness.moto_server import Moto
from harness.spark_session import settings
from pyspark.errors import PySparkException
from spark import takeover_program as program
from spark.full_package import FULL, QUICK_JVM
from spark.test_buckets import bucket_flags
from spark.test_jobs import PYTHON, pool  # noqa: F401

ID = "6f1c2b9e-0d4a-4c57-9a3e-5b8d7e6f1a20"
HEAD = 'v1\n{"batchWatermarkMs":0,"batchTimestampMs":1700000000000,"conf":{}}\n'
COMMIT = 'v1\n{"nextBatchWatermarkMs":0}'

JOB = """import sys
from pyspark.sql import SparkSession
rows = SparkSession.builder.getOrCreate().readStream.format("kafka").option("subscribe", "in").load()
writer = rows.selectExpr("'k' key", "value").writeStream.format("kafka")
writer.start(topic="out", checkpointLocation=sys.argv[1]).awaitTermination()
"""


@pytest.fixture(scope="module")
def moto():
    with Moto() as server:
        server.client("s3").create_bucket(Bucket="takeover")
        yield server


@pytest.fixture(scope="module")
def spark_flags(moto, shared_directory):
    return [*bucket_flags(moto, shared_directory), "--conf=spark.hadoop.fs.s3a.secret.key=${secret:aws-secret-access-key}"]


@pytest.fixture
def root(tmp_path):
    program.restore(tmp_path)
    return tmp_path


def contents(directory):
    return {str(path.relative_to(directory)): path.read_bytes() for path in directory.rglob("*") if path.is_file()}


def spark_id(root):
    return json.loads((root / "checkpoint/metadata").read_text())["id"]


def batches(frame, location, **options):
    """The first column of each batch."""
    found = {}
    writer = frame.writeStream.foreachBatch(lambda rows, number: found.update({number: sorted(row[0] for row in rows.collect())}))
    writer.options(checkpointLocation=str(location), **options).trigger(availableNow=True).start().awaitTermination()
    return found


def write_kafka_checkpoint(directory, topic, ends, commits):
    files = {"metadata": json.dumps({"id": ID}), "sources/0/0": "\0v1\n" + json.dumps({topic: {"0": 1}})}
    files |= {f"offsets/{number}": HEAD + json.dumps({topic: {"0": end}}) for number, end in enumerate(ends)}
    files |= {f"commits/{number}": COMMIT for number in range(commits)}
    for name, text in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(text)


def numbers_in(spark, topic, **options):
    stream = spark.readStream.format("kafka").options(subscribe=topic, **options).load()
    return stream.selectExpr("int(string(value))")


def produce(spark, topic):
    spark.range(0, 8, 1, 1).selectExpr("'k' key", "string(id) value", "0 partition").write.format("kafka").save(topic=topic)


def test_files_continue_with_the_id_and_the_sink_log(spark, root):
    before = contents(root)
    program.add(root, range(12, 25))
    query = program.copy(spark, root)
    assert str(query.id) == spark_id(root)
    assert query.recentProgress[0].batchId == 12

    program.add(root, range(25, 42))
    assert str(program.copy(spark, root).id) == spark_id(root)
    assert program.values(spark, root) == list(range(42))
    assert before.items() <= contents(root).items()

    logs = {path.name for path in (root / "out/_spark_metadata").iterdir()}
    own = {f"{number}.compact" if number % 10 == 9 else str(number) for number in range(19, 42)}
    assert logs == own | {name.rpartition("/")[2] for name in before if "_spark_metadata" in name}
    assert len((root / "out/_spark_metadata/39.compact").read_text().splitlines()) == 41


@pytest.mark.parametrize("lost", [["checkpoint/commits/11"], ["checkpoint/commits/11", "out/_spark_metadata/11"],
                                  ["checkpoint/commits/11", "out/_spark_metadata/11", "checkpoint/offsets/11"]])
def test_a_batch_that_spark_has_not_finished_is_written_once(spark, root, lost):
    for name in lost:
        (root / name).unlink()
    program.add(root, [12])

    assert program.copy(spark, root).recentProgress[0].batchId == 11
    assert program.values(spark, root) == list(range(13))


def test_a_restart_logs_the_last_committed_batch(spark, root):
    program.add(root, [12])
    program.copy(spark, root)
    (root / "out/_spark_metadata/12").unlink()

    program.copy(spark, root)
    assert program.values(spark, root) == list(range(13))


def test_a_sink_log_with_a_gap_is_refused(spark, root):
    (root / "out/_spark_metadata/11").unlink()
    with pytest.raises(PySparkException, match="ends with batch 10, but the checkpoint ends with batch 11"):
        program.copy(spark, root)


@pytest.mark.parametrize("ends, commits, expected", [
    ([3, 5], 2, {2: [5, 6, 7]}),
    ([3, 5], 1, {1: [3, 4], 2: [5, 6, 7]}),
    ([3], 0, {0: [1, 2], 1: [3, 4, 5, 6, 7]}),
])
def test_kafka_continues_at_the_offsets(spark, tmp_path, ends, commits, expected):
    topic = f"numbers-{commits}"
    produce(spark, topic)
    write_kafka_checkpoint(tmp_path, topic, ends, commits)

    assert batches(numbers_in(spark, topic), tmp_path) == expected
    assert batches(numbers_in(spark, topic), tmp_path) == {}


def test_a_job_continues_at_the_offsets(pool, directory):  # noqa: F811
    pool.start(nodes=1, workers=1)
    pool.admin("topic", "create", "in", "out", "--partitions=1")
    pool.grant("app", "--input=in", "--output=out")
    pool.admin("produce", "in", text="0\n1\n2\n3\n4\n")
    write_kafka_checkpoint(directory / "checkpoint", "in", [3], 1)
    (directory / "app.py").write_text(JOB)

    pool.job("submit", "app.py", *PYTHON, "--", directory / "checkpoint")
    pool.wait("app", "the new records", lambda: pool.records("out"), lambda found: found == [["k", "3"], ["k", "4"]])


def test_offsets_of_another_topic_or_cluster_are_refused(spark, tmp_path):
    write_kafka_checkpoint(tmp_path, "orders", [3], 1)
    with pytest.raises(PySparkException, match="an offset for orders-0"):
        batches(numbers_in(spark, "other"), tmp_path)
    with pytest.raises(PySparkException, match="has offsets of compose-kafka:9092"):
        batches(numbers_in(spark, "orders", **{"kafka.bootstrap.servers": "compose-kafka:9092"}), tmp_path)


def test_state_starts_empty_only_before_the_first_commit(spark, tmp_path):
    produce(spark, "first")
    write_kafka_checkpoint(tmp_path, "first", [3], 1)
    with pytest.raises(PySparkException, match="it has no state, and the query has some"):
        batches(numbers_in(spark, "first").distinct(), tmp_path)

    (tmp_path / "commits/0").unlink()
    assert batches(numbers_in(spark, "first").distinct(), tmp_path) == {0: [1, 2], 1: [3, 4, 5, 6, 7]}


def return_to_spark(spark, run):
    with settings(spark, {"spark.millrace.checkpoint.export": "true"}):
        run()


def test_a_return_adds_the_offsets(spark, tmp_path):
    produce(spark, "returned")
    write_kafka_checkpoint(tmp_path, "returned", [3], 1)
    rows = numbers_in(spark, "returned", maxOffsetsPerTrigger=2)
    with pytest.raises(PySparkException, match="only to a query that has taken over"):
        return_to_spark(spark, lambda: batches(rows, tmp_path))

    before = contents(tmp_path)
    assert list(batches(rows, tmp_path)) == [1, 2, 3]
    for _ in range(2):
        return_to_spark(spark, lambda: batches(rows, tmp_path))

    added = {name: text.split(b"\n")[-1] for name, text in contents(tmp_path).items()
             if name not in before and "millrace" not in name}
    end = b'{"returned":{"0":8}}'
    assert added == {"offsets/2": end, "offsets/3": end, "commits/3": b'{"nextBatchWatermarkMs":0}'}
    with pytest.raises(PySparkException, match="or the query was returned to it"):
        batches(rows, tmp_path)


def test_a_return_logs_the_files_as_spark_does(spark, root):
    program.add(root, [12, 13])
    program.copy(spark, root)
    return_to_spark(spark, lambda: program.copy(spark, root))

    def paths(position):
        return {json.loads(line)["path"] for line in (root / f"checkpoint/sources/0/{position}").read_text().splitlines()[1:]}

    assert paths(12) == {re.sub(r"%20\d+", f"%20{number}", path) for path in paths(11) for number in (12, 13)}
    assert (root / "checkpoint/offsets/13").read_text().endswith('{"logOffset":12}')


def test_each_start_is_logged(spark, spark_server, root):
    program.copy(spark, root)
    program.copy(spark, root)
    batches(program.source(spark, root), root / "new")

    starts = [line.split(" ", 3)[3] for line in spark_server.output().splitlines() if line.startswith("millrace: query ")]
    assert starts[-3:] == [f"has taken over from Spark, and continues with batch 12 of {root}/checkpoint",
                           f"continues with batch 12 of {root}/checkpoint", f"is new, and starts the checkpoint {root}/new"]


@pytest.mark.parametrize("name, text, message", [
    ("metadata", None, "metadata is missing"),
    ("offsets/11", "", "offsets/11 does not start with a version"),
    ("offsets/11", "v2\n{}\n{}", "version v2 of offsets/11"),
    ("offsets/11", HEAD + '{"logOffset":11}\n{"logOffset":0}', "it has 2 sources, and the query has 1"),
    ("offsets/11", HEAD + '{"sourceVersion":1,"reservoirId":"a"}', "neither Kafka nor files"),
    ("offsets/13", HEAD + '{"logOffset":11}', "of different batches"),
    ("commits/11", "v1\n{", "commits/11 is incomplete"),
    ("sources/0/10", None, "sources/0/10 is missing"),
    ("sources/0/10", 'v1\n{"path":"file:///elsewhere/a","timestamp":1,"batchId":10}', "file:///elsewhere/a, which is outside"),
    ("state/0/0/1.delta", "", "it has state, and the query has none"),
])
def test_a_refusal_writes_nothing(spark, root, name, text, message):
    path = root / "checkpoint" / name
    path.parent.mkdir(parents=True, exist_ok=True)
    if text is None:
        path.unlink()
    else:
        path.write_text(text)
    before = contents(root)

    with pytest.raises(PySparkException, match=message):
        program.copy(spark, root)
    assert contents(root) == before


def test_a_watermark_and_a_static_join_are_not_state(spark, root):
    (root / "checkpoint/commits/11").write_text('v1\n{"nextBatchWatermarkMs":5000}')
    program.add(root, [12])
    timed = program.source(spark, root).selectExpr("n", "timestamp_seconds(n) t").withWatermark("t", "1 second")
    writer = timed.join(spark.range(20).toDF("n"), "n").writeStream.format("noop").trigger(availableNow=True)
    query = writer.start(checkpointLocation=str(root / "checkpoint"))
    query.awaitTermination()

    first = query.recentProgress[0]
    assert (first.batchId, first.numInputRows, first.eventTime["watermark"]) == (12, 1, "1970-01-01T00:00:05.000Z")


def test_a_table_needs_a_finished_batch(spark, root):
    def write():
        writer = program.source(spark, root).writeStream.format("jdbc").trigger(availableNow=True)
        writer.start(checkpointLocation=str(root / "checkpoint"), **table).awaitTermination()

    table = {"url": f"jdbc:sqlite:{root}/rows.db", "dbtable": "copies"}
    program.add(root, [12])
    (root / "checkpoint/commits/11").unlink()
    with pytest.raises(PySparkException, match="Spark has not finished batch 11"):
        write()

    (root / "checkpoint/commits/11").write_text(COMMIT)
    write()
    assert [row.n for row in spark.read.format("jdbc").load(**table).collect()] == [12]


def test_a_later_run_of_spark_is_noticed(spark, root):
    program.copy(spark, root)
    shutil.copy(root / "checkpoint/offsets/11", root / "checkpoint/offsets/12")
    with pytest.raises(PySparkException, match="Spark has run on the checkpoint"):
        program.copy(spark, root)


def test_a_checkpoint_in_a_bucket(spark, root, moto):
    for name, data in contents(root / "checkpoint").items():
        moto.put_object("takeover", f"checkpoint/{name}", data)
    program.add(root, [12])

    assert batches(program.source(spark, root), "s3a://takeover/checkpoint") == {12: [12]}
    assert batches(program.source(spark, root), "s3a://takeover/checkpoint") == {}


def test_an_option_names_a_copy(spark, root):
    program.add(root, [12])
    rows = program.source(spark, root)
    assert batches(rows, root / "new", **{"millrace.sparkCheckpoint": str(root / "checkpoint")}) == {12: [12]}
    assert len(batches(rows, root / "checkpoint", **{"millrace.sparkCheckpoint": "none"})) == 13

    with pytest.raises(PySparkException, match="names no checkpoint of Spark"):
        batches(rows, root / "other", **{"millrace.sparkCheckpoint": str(root / "typo")})


def test_a_location_that_cannot_be_read_gives_a_warning(spark, spark_server, root):
    assert len(batches(program.source(spark, root), "dbfs://user:hunter2@host/checkpoint")) == 12
    assert "cannot look for a checkpoint of Spark at dbfs://host/checkpoint" in spark_server.output()
    assert "hunter2" not in spark_server.output()


@pytest.mark.slow
@pytest.mark.needs("pyspark")
@pytest.mark.parametrize("first, last, exports", [(3, 11, False), (3, 22, True), (9, 11, True)],
                         ids=["repeats", "continues", "compacts"])
def test_spark_reads_the_continued_output_and_can_return(spark, tmp_path, first, last, exports):
    def on_spark(action):
        command = [FULL / "bin/python", program.__file__, tmp_path, action]
        variables = {"PATH": os.environ["PATH"], "LANG": "C.UTF-8", "SPARK_LOCAL_IP": "127.0.0.1", **QUICK_JVM}
        return json.loads(subprocess.check_output(command, env=variables, cwd=tmp_path, timeout=300))

    # Millrace compacts the log at batches 9 and 19.
    program.add(tmp_path, range(first))
    query_id, _ = on_spark("copy")
    program.add(tmp_path, range(first, last))

    assert str(program.copy(spark, tmp_path).id) == query_id

    # After an export, Spark's last run also reads the log that Millrace has written.
    if exports:
        return_to_spark(spark, lambda: program.copy(spark, tmp_path))
    else:
        assert on_spark("read") == [None, list(range(last))]
        for log in (tmp_path / "out/_spark_metadata").glob("[0-9]*"):
            if int(log.stem) >= first:
                log.unlink()
    program.add(tmp_path, [last])
    assert on_spark("copy") == [query_id, list(range(last + 1))]
