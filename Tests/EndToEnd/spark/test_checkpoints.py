"""The Kafka source and sink, triggers and checkpoints of PySpark queries."""
import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest
from confluent_kafka import Producer, TopicPartition
from confluent_kafka.admin import NewTopic
from harness.spark_session import settings
from pyspark.errors import AnalysisException, IllegalArgumentException, PySparkException, StreamingQueryException
from pyspark.sql import SparkSession
from pyspark.sql import functions as F

TIMEOUT = 120

pytestmark = [pytest.mark.core, pytest.mark.usefixtures("spark")]


def transactional_producer(node, name):
    producer = Producer(node.librdkafka(transactional_id=name))
    producer.init_transactions(TIMEOUT)
    return producer


@pytest.fixture(scope="module")
def shared_node(shared_cluster):
    """A node with an aborted record in the topic `transactions`, and two deleted ones in `pruned`."""
    node = shared_cluster()
    for result in node.admin.create_topics([NewTopic("transactions", 1), NewTopic("pruned", 1)]).values():
        result.result()

    producer = transactional_producer(node, "test")
    producer.begin_transaction()
    producer.produce("transactions", "aborted")
    assert producer.flush(TIMEOUT) == 0
    producer.abort_transaction(TIMEOUT)
    producer.begin_transaction()
    producer.produce("transactions", "committed")
    for value in "012":
        producer.produce("pruned", value)
    producer.commit_transaction(TIMEOUT)

    # This waits for the commit markers.
    transactional_producer(node, "test")
    for result in node.admin.delete_records([TopicPartition("pruned", 0, 2)]).values():
        result.result()
    return node


@pytest.fixture
def admin(millrace, shared_node):
    return lambda *words: subprocess.check_output([millrace, *words, "-b", shared_node.bootstrap], text=True)


@pytest.fixture
def topic(request, spark):
    """The test's own topic, with the letters a to e."""
    write(request.node.name, *"abcde")
    return request.node.name


@pytest.fixture
def three_lanes(spark):
    with settings(spark, {"spark.millrace.lanes": "3"}):
        yield


def raises(text, kind=PySparkException):
    return pytest.raises(kind, match=re.escape(text))


def write(topic, *values, partition=0):
    frame = SparkSession.active().createDataFrame([(value, partition) for value in values], "value string, partition int")
    frame.write.format("kafka").option("topic", topic).save()


def read(topic, **options):
    return SparkSession.active().read.format("kafka").options(subscribe=topic, **options).load()


def stream(**options):
    return SparkSession.active().readStream.format("kafka").options(**options).load()


def values(frame):
    return sorted(row[0] for row in frame.selectExpr("CAST(value AS STRING)").collect())


def start(frame, location=None, fail_at=None, mode="append", **trigger):
    """Return the query and the list that gets the id and the values of each batch."""
    seen = []

    def sink(batch, number):
        seen.append((number, values(batch)))
        assert number != fail_at, "the sink failed"

    writer = frame.writeStream.outputMode(mode).foreachBatch(sink)
    writer = writer.option("checkpointLocation", location) if location else writer
    return (writer.trigger(**trigger) if trigger else writer).start(), seen


def run_available(frame, location=None, **options):
    query, seen = start(frame, location, availableNow=True, **options)
    query.awaitTermination()
    return seen


def job_of(location):
    file = json.loads(Path(location, "millrace-checkpoint.json").read_text())
    return f"{file['name']}.{file['query']}"


def test_a_batch_keeps_keys_headers_and_nulls(spark):
    rows = [("new", "k", b"v", [("h", b"1"), ("h", None)]), ("new", None, None, None)]
    schema = "topic string, key string, value binary, headers array<struct<key:string,value:binary>>"
    spark.createDataFrame(rows, schema).withColumn("partition", F.lit(0)).write.format("kafka").save()
    found = read("new", includeHeaders=True).drop("timestamp").collect()
    assert found == [(b"k", b"v", "new", 0, 0, 0, [("h", b"1"), ("h", None)]), (None, None, "new", 0, 1, 0, None)]


def test_aborted_records_are_read_only_on_request():
    assert values(read("transactions")) == ["committed"]
    assert values(read("transactions", **{"kafka.isolation.level": "read_uncommitted"})) == ["aborted", "committed"]


def test_a_batch_reads_a_range_of_offsets(topic):
    part = read(topic, startingOffsets=json.dumps({topic: {"0": 1}}), endingOffsets=json.dumps({topic: {"0": 3}}))
    assert values(part) == ["b", "c"]


def test_bad_topics_partitions_and_options_are_refused(spark, topic):
    with raises("topic absent does not exist"):
        read("absent").count()
    with raises("specify all TopicPartitions"):
        read(topic, startingOffsets=json.dumps({topic: {"1": 0}})).count()
    with raises("Only one of the following", IllegalArgumentException):
        read(topic, subscribePattern="l.*").count()
    with raises("Required attribute 'value' not found", AnalysisException):
        spark.range(1).write.format("kafka").option("topic", "new").save()
    with raises("Invalid partition: 7"):
        write(topic, "x", partition=7)


@pytest.mark.usefixtures("three_lanes")
def test_a_large_write_partitions_keys_like_a_small_one(spark, admin):
    """A large write assigns partitions itself. Each key goes where the producer puts it in a small write."""
    admin("topic", "create", "wide", "--partitions", "5")
    for count, width in [(22, 1), (3000, 1000)]:
        rows = spark.range(count).selectExpr("IF(id % 2 = 0, NULL, repeat('k', id % 11)) AS key",
                                             f"concat({count} + id, repeat(' ', {width})) AS value")
        rows.write.format("kafka").option("topic", "wide").save()

    found = read("wide").orderBy("partition", "offset").selectExpr("key", "partition", "INT(STRING(value))").collect()
    assert sorted(number for _, _, number in found) == [*range(22, 44), *range(3000, 6000)]
    for key in [b"k" * length for length in range(11)]:
        partitions, numbers = zip(*(row[1:] for row in found if row.key == key), strict=True)
        assert len(set(partitions)) == 1 and list(numbers) == sorted(numbers) and numbers[0] < 44, key
    assert len({partition for key, partition, number in found if key is None and number >= 3000}) > 1


def test_a_pattern_finds_new_topics_and_partitions(admin):
    checkpoints = admin("topic", "list").count(".triggers")
    query, seen = start(stream(subscribePattern="late-.*"))
    write("late-1", "a")
    query.processAllAvailable()

    admin("topic", "alter", "late-1", "--partitions", "2")
    write("late-1", "b", partition=1)
    write("late-2.exchange", "c")
    admin("topic", "create", "late-job.0123456789abcdef.state")
    write("late-job.exchange", "a message between the processes of a job")
    query.processAllAvailable()
    query.stop()
    assert sorted(value for _, batch in seen for value in batch) == ["a", "b", "c"], seen
    assert admin("topic", "list").count(".triggers") == checkpoints


def test_a_failed_batch_repeats_with_the_same_rows(topic):
    timed = stream(subscribe=topic, maxOffsetsPerTrigger=2).select(F.to_json(F.struct("offset", F.now())).alias("value"))
    start(timed, "repeat", processingTime="1 hour")[0].stop()
    write(topic, "f")
    first = run_available(timed, "repeat")[-1]

    write(topic, "g")
    query, failed = start(timed, "repeat", fail_at=first[0] + 1, once=True)
    with raises("the sink failed", StreamingQueryException):
        query.awaitTermination()

    write(topic, *"hij")
    resumed = run_available(timed, "repeat")
    assert resumed[0] == failed[0], (failed, resumed)
    assert [[json.loads(value)["offset"] for value in batch] for _, batch in [first, *resumed]] == [[5], [6], [7, 8], [9]]


def test_state_survives_a_rescale_but_not_another_query_or_cluster(spark, spark_server, admin, topic):
    write(topic, *"fghij")
    letters = stream(subscribe=topic, startingOffsets="earliest")
    total = letters.groupBy("topic").agg(F.count("*").alias("value"))
    assert run_available(total, "total", mode="complete") == [(0, ["10"])]

    write(topic, "k")
    with settings(spark, {"spark.millrace.lanes": "3"}):
        assert run_available(total.filter("value > 0"), "total", mode="complete") == [(1, ["11"])]
    assert re.search(r"copied the state of the checkpoint total from \d+ lanes to 3", spark_server.output())

    with raises("the query has changed"):
        run_available(letters.groupBy("topic").agg(F.max("offset").alias("value")), "total", mode="complete")

    shutil.copytree("total", "moved")
    file = Path("moved/millrace-checkpoint.json")
    file.write_text(json.dumps({**json.loads(file.read_text()), "cluster": "elsewhere"}))
    with raises("belongs to cluster elsewhere"):
        run_available(total, "moved", mode="complete")

    run_available(letters, "unrelated")
    admin("job", "delete", job_of("total"), "--yes")
    assert job_of("total") not in admin("topic", "list")
    assert job_of("unrelated") in admin("topic", "list")
    with raises(".triggers was deleted"):
        run_available(total, "total", mode="complete")


@pytest.mark.usefixtures("three_lanes")
def test_state_survives_the_removal_of_a_sort(topic):
    counts = stream(subscribe=topic, startingOffsets="earliest").groupBy("topic").agg(F.count("*").alias("value"))
    (_, (before,)), = run_available(counts.orderBy("value"), "sorted", mode="complete")
    write(topic, "z")
    assert run_available(counts, "sorted", mode="complete") == [(1, [str(int(before) + 1)])]


@pytest.mark.usefixtures("three_lanes")
def test_sessions_survive_an_edited_key():
    def sessions(key):
        events = stream(subscribe="visits", startingOffsets="earliest").select(
            key.alias("key"), F.timestamp_seconds(F.col("value").cast("string").cast("long")).alias("time"))
        counts = events.withWatermark("time", "0 seconds").groupBy("key", F.session_window("time", "10 seconds")).count()
        return counts.select(F.concat_ws(" ", "key", F.col("session_window.start").cast("long"), "count").alias("value"))

    write("visits", "1", "5")
    assert not any(rows for _, rows in run_available(sessions(F.col("topic")), "sessions"))
    write("visits", "9", "100")
    assert [row for _, rows in run_available(sessions(F.lower(F.trim("topic"))), "sessions") for row in rows] == ["visits 1 3"]


@pytest.mark.usefixtures("three_lanes")
def test_a_static_topic_is_read_in_each_trigger():
    write("known", "a")
    write("arrivals", "a", "b")
    arrivals = stream(subscribe="arrivals", startingOffsets="earliest").select("value")
    query, seen = start(arrivals.join(read("known").select("value"), "value"))
    query.processAllAvailable()
    write("known", "b")
    write("arrivals", "b")
    query.processAllAvailable()
    query.stop()
    assert seen == [(0, ["a"]), (1, ["b"])]


@pytest.mark.usefixtures("three_lanes")
def test_data_loss_fails_unless_it_is_allowed(topic):
    options = {"subscribe": "pruned", "startingOffsets": '{"pruned":{"0":0}}'}
    with raises("offsets 0 to 1 of pruned-0 were deleted", StreamingQueryException):
        run_available(stream(**options))
    assert run_available(stream(**options, failOnDataLoss=False)) == [(0, ["2"])]

    run_available(stream(subscribe="pruned"), "switched")
    with raises("pruned-0, which the source no longer reads"):
        run_available(stream(subscribe=topic), "switched")
    assert run_available(stream(subscribe=topic, failOnDataLoss=False), "switched")


@pytest.mark.usefixtures("three_lanes")
def test_a_fenced_query_calls_no_sink(shared_node, topic):
    query, seen = start(stream(subscribe=topic), "fenced")
    query.processAllAvailable()

    transactional_producer(shared_node, job_of("fenced"))
    write(topic, "l")
    with raises("another process has taken over", StreamingQueryException):
        query.awaitTermination()
    assert seen == [(0, [])]


@pytest.mark.usefixtures("three_lanes")
def test_a_second_start_replaces_the_first_without_duplicates(topic):
    write(topic, *"fghijkl")
    writer = stream(subscribe=topic, startingOffsets="earliest").select("value").writeStream.format("kafka")
    older = writer.option("topic", "copy").option("checkpointLocation", "copy").start()
    newer = writer.start()
    newer.processAllAvailable()
    assert not older.isActive
    assert older.id == newer.id
    assert values(read("copy")) == list("abcdefghijkl")
    newer.stop()


def test_only_the_ends_of_the_topic_option_are_trimmed():
    write(" spaced\n", "a")
    with raises("'spa ced' is not a valid topic name"):
        write("spa ced", "b")
    assert values(read("spaced")) == ["a"]


def test_the_fields_of_headers_may_have_capitals(spark):
    frame = spark.sql("SELECT 'v' AS value, array(named_struct('Key', 'a', 'Value', binary('1'))) AS headers")
    frame.write.format("kafka").option("topic", "capitals").save()
    assert read("capitals", includeHeaders=True).first().headers == [("a", b"1")]


def test_deleted_records_of_a_new_partition_are_data_loss(topic, admin, shared_node):
    run_available(stream(subscribe=topic, startingOffsets="earliest"), "grown")
    admin("topic", "alter", topic, "--partitions", "9")
    write(topic, *"xyz", partition=8)
    for result in shared_node.admin.delete_records([TopicPartition(topic, 8, 2)]).values():
        result.result()

    with raises(f"{topic}-8 starts at offset 2 instead of 0"):
        run_available(stream(subscribe=topic), "grown")
    assert run_available(stream(subscribe=topic, failOnDataLoss=False), "grown") == [(1, ["z"])]
