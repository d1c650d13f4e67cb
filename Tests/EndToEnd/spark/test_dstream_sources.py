"""The sources and the checkpoints of a StreamingContext, on a cluster with TLS."""
import collections
import contextlib
import dataclasses
import datetime
import decimal
import enum
import json
import operator
import os
import pickle
import re
import socket
import sys
import time
from pathlib import Path

import numpy
import pytest
from harness.spark_session import serving, settings
from harness.kafka_python_workarounds import WITHOUT_GROUP
from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer, TopicPartition
from kafka.admin import NewTopic
from py4j.protocol import Py4JJavaError
from pyspark import SparkContext
from pyspark.sql import Row, SparkSession
from pyspark.streaming import StreamingContext
from pyspark.streaming.kafka import KafkaUtils, OffsetRange, TopicAndPartition

INTERVAL = 0.125

pytestmark = pytest.mark.core


@dataclasses.dataclass
class Total:
    __module__ = "__main__"
    count: int
    kind: object = None


class Kind(enum.Enum):
    __module__ = "__main__"
    WORD = 1


class Kafka:
    """Clients of the cluster, and the parameters of streams that start at its `latest` or `smallest` offsets."""

    def __init__(self, node):
        self.client = node.kafka_python()
        self.latest = {"metadata.broker.list": node.bootstrap, "security.protocol": "SSL", "ssl.truststore.type": "PEM",
                       "ssl.truststore.location": node.ca, "fetch.message.max.bytes": "1000"}
        self.smallest = {**self.latest, "auto.offset.reset": "smallest"}
        self.admin, self.producer = KafkaAdminClient(**self.client), KafkaProducer(**self.client)

    def send(self, topic, values, partition=0, key=None):
        for value in values:
            self.producer.send(topic, value.encode() if isinstance(value, str) else value, key=key, partition=partition)
        self.producer.flush()


@pytest.fixture(scope="module")
def kafka(shared_cluster):
    clients = Kafka(shared_cluster(tls=True))
    with contextlib.closing(clients.admin), contextlib.closing(clients.producer):
        clients.admin.create_topics([NewTopic(name, 2, 1) for name in "abcd"])
        yield clients


@pytest.fixture(scope="module")
def spark_server(millrace, kafka, shared_directory):
    """Only the parameters of the streams name the cluster."""
    with serving(millrace, shared_directory) as server:
        yield server


@pytest.fixture(scope="module")
def sc(spark_server):
    return SparkContext("local[2]")


@pytest.fixture(scope="module")
def spark(sc):
    return SparkSession(sc)


@pytest.fixture(autouse=True)
def without_ignored_parameters(spark_server, capfd):
    yield
    assert "is ignored" not in capfd.readouterr().err + spark_server.output()


def gather(stream):
    """A list that gets the elements of each batch."""
    batches = []
    stream.foreachRDD(lambda rdd: batches.append(rdd.collect()))
    return batches


def joined(batches):
    return [element for batch in list(batches) for element in batch]


@contextlib.contextmanager
def running(ssc):
    def wait(condition):
        deadline = time.monotonic() + 60
        while not condition():
            assert not ssc.awaitTerminationOrTimeout(0.02) and time.monotonic() < deadline

    ssc.start()
    try:
        yield wait
    finally:
        ssc.stop(stopSparkContext=False)


def failure(ssc):
    try:
        with running(ssc) as wait:
            wait(lambda: False)
    except AssertionError:
        raise
    except Exception as error:
        return error


def test_direct_streams(sc, kafka):
    kafka.send("a", ["one", "zwölf", "nul\0"])
    kafka.send("a", [None], key=b"deleted")
    ssc, ranges = StreamingContext(sc, INTERVAL), []
    stream = KafkaUtils.createDirectStream(ssc, ["a"], kafka.smallest)
    stream.transform(lambda rdd: ranges.append((rdd.offsetRanges(), rdd.glom().map(len).collect())) or rdd).count().foreachRDD(
        lambda rdd: None)
    old, new = gather(stream), gather(KafkaUtils.createDirectStream(ssc, ["a"], kafka.latest, valueDecoder=json.loads))
    messages = gather(KafkaUtils.createDirectStream(
        ssc, ["a"], kafka.latest, {TopicAndPartition("a", 0): 2, TopicAndPartition("a", 1): 0},
        messageHandler=lambda m: (m.topic, m.partition, m.offset, m.key, m.message)))
    with running(ssc) as wait:
        wait(lambda: messages)
        kafka.send("a", ["[1]"], partition=1, key=b"k")
        wait(lambda: len(joined(messages)) == 3 and joined(new) and len(joined(old)) == 5)
    assert joined(old) == [(None, "one"), (None, "zwölf"), (None, "nul\0"), ("deleted", None), ("k", "[1]")], old
    assert joined(new) == [("k", [1])], new
    assert joined(messages) == [("a", 0, 2, None, "nul\0"), ("a", 0, 3, "deleted", None), ("a", 1, 0, "k", "[1]")], messages
    assert ranges[0] == ([OffsetRange("a", 0, 0, 4), OffsetRange("a", 1, 0, 0)], [4, 0]), ranges[0]

    rdd = KafkaUtils.createRDD(sc, kafka.latest, [OffsetRange("a", 1, 0, 1), OffsetRange("a", 0, 1, 2)], valueDecoder=bytes)
    assert rdd.glom().collect() == [[("k", b"[1]")], [(None, "zwölf".encode())]]


def test_rates_and_binary_records(spark, sc, kafka):
    kafka.send("b", "abcde")
    kafka.send("b", ["f", b"\xff"], partition=1)
    with settings(spark, {"spark.streaming.kafka.maxRatePerPartition": int(2 / INTERVAL)}):
        ssc = StreamingContext(sc, INTERVAL)
        records = KafkaUtils.createDirectStream(ssc, ["b"], kafka.smallest, valueDecoder=bytes)
        batches = gather(records.map(operator.itemgetter(1)))
    with running(ssc) as wait:
        wait(lambda: len(batches) >= 3)
    assert batches[:3] == [[b"a", b"b", b"f", b"\xff"], [b"c", b"d"], [b"e"]], batches
    gather(KafkaUtils.createDirectStream(ssc := StreamingContext(sc, INTERVAL), ["b"], kafka.smallest))
    assert "pass a keyDecoder or valueDecoder" in str(error := failure(ssc)), error


def test_group_offsets(sc, kafka):
    for values in ("ab", "c"):
        kafka.send("c", values)
        ssc = StreamingContext(sc, INTERVAL)
        receivers = [KafkaUtils.createStream(ssc, "zookeeper.invalid:2181", "readers", {"c": 1}, kafka.smallest)
                     for _ in range(2)]
        batches = gather(ssc.union(*receivers))
        with running(ssc) as wait:
            wait(lambda: len(batches) > 1)  # noqa: B023
        assert joined(batches) == [(None, value) for value in values], batches
    with contextlib.closing(KafkaConsumer(group_id="readers", **kafka.client)) as consumer:
        assert consumer.committed(TopicPartition("c", 0)) == 3


def test_sockets_and_files(sc, directory):
    (inputs := directory / "inputs").mkdir()
    (inputs / "old").write_text("old\n")
    with socket.socket() as server:
        # Nothing listens yet when the context starts.
        server.bind(("127.0.0.1", 0))
        server.settimeout(60)
        ssc = StreamingContext(sc, INTERVAL)
        lines, files = gather(ssc.socketTextStream(*server.getsockname())), gather(ssc.textFileStream(str(inputs)))
        with running(ssc) as wait:
            wait(lambda: files)
            (directory / "new").write_bytes(b"\xef\xbb\xbfnew\r\n\r\nb\xffd")
            (directory / "new").rename(inputs / "new")
            server.listen()
            for text in (b"first\r\n\n", "zwölf\n".encode()):
                with server.accept()[0] as connection:
                    connection.sendall(text)
            wait(lambda: len(joined(lines)) >= 3 and joined(files))
    assert joined(lines) == ["first", "", "zwölf"] and joined(files) == ["new", "", "b\ufffdd"], (lines, files)


class Counts:
    """A context with each kind of state, which remembers the input and the results of every batch."""

    def __init__(self, sc, kafka, partitions, seconds=8 * INTERVAL):
        self.sc, self.kafka = sc, kafka
        self.partitions, self.seconds, self.fails_at = partitions, seconds, None
        self.after_third_batch = lambda: None
        self.results = collections.defaultdict(dict)
        self.ssc = StreamingContext.getOrCreate(os.path.abspath("counts"), self.create)

    def create(self):
        ssc = StreamingContext(self.sc, INTERVAL)
        pairs = KafkaUtils.createDirectStream(ssc, ["d"], self.kafka.smallest).map(lambda record: (record[1], 1))
        totals = pairs.updateStateByKey(lambda new, old: Total(len(new) + (old.count if old else 0), Kind.WORD), self.partitions)
        sums = pairs.reduceByKeyAndWindow(operator.add, operator.sub, self.seconds, INTERVAL, self.partitions, lambda p: p[1])
        for name, stream in [("input", pairs), ("totals", totals), ("sums", sums), ("window", pairs.window(0.5, 0.25))]:
            stream.foreachRDD(self.output(name))
        return ssc

    def output(self, name):
        def note(batch_time, rdd):
            self.results[name][batch_time] = rdd.collect()
            if name == "sums" and len(self.results[name]) == 3:
                self.after_third_batch()
            if name == "sums" and (self.fails_at, 1) in self.results["input"][batch_time]:
                raise OSError("the database is down")

        return note

    def has(self, word):
        return any(word in dict(pairs) for pairs in list(self.results["sums"].values()))


def test_restarts(sc, kafka, monkeypatch):
    for kind in (Total, Kind):
        monkeypatch.setattr(sys.modules["__main__"], kind.__name__, kind, raising=False)

    # The state is large enough for several buckets.
    kafka.send("d", [f"{number:0100}" for number in range(3000)] + ["x"])
    first, second = Counts(sc, kafka, 2), Counts(sc, kafka, 3)
    first.fails_at = "fatal"
    first.after_third_batch = lambda: kafka.send("d", ["x", "fatal"])
    error = failure(first.ssc)
    assert isinstance(error, Py4JJavaError) and re.search(r'test_dstream_sources.py", line \d+, in note', str(error)), error

    kafka.send("d", ["x", "last"])
    with running(second.ssc) as wait:
        wait(lambda: second.has("last"))

    interrupted = max(first.results["input"])
    assert min(second.results["input"]) == interrupted
    assert second.results["input"][interrupted] == first.results["input"][interrupted]
    results = {name: {**first.results[name], **second.results[name]} for name in first.results}
    times = sorted(results["input"])
    assert times == [times[0] + datetime.timedelta(seconds=INTERVAL * index) for index in range(len(times))]

    def counts(end, length):
        return collections.Counter(word for past in times[:end + 1][-length:] for word, _ in results["input"][past])

    for index, batch_time in enumerate(times):
        assert sorted(results["totals"][batch_time]) == [(word, Total(count, Kind.WORD)) for word, count in
                                                         sorted(counts(index, len(times)).items())], index
        assert sorted(results["sums"][batch_time]) == sorted(counts(index, 8).items()), index
        window = results["window"].get(batch_time)
        assert (window is None) if index % 2 == 0 else collections.Counter(word for word, _ in window) == counts(index, 4), index
    assert counts(len(times), len(times))["x"] == 3

    error = failure(Counts(sc, kafka, 2, seconds=2).ssc)
    assert "1 'reduceByKeyAndWindow of 1 s every 0.125 s', but the program has 0" in str(error), error


def test_task_errors(sc):
    ssc = StreamingContext(sc, INTERVAL)
    gather(ssc.queueStream([["{"]]).map(json.loads).count())
    assert re.search(r'test_dstream_sources.py", line \d+, in test_task_errors\n.*map\(json.loads\)', str(failure(ssc)))

    ssc = StreamingContext(sc, INTERVAL)
    gather(ssc.queueStream([[1]]).reduceByKey(operator.add))
    assert re.search(r"in test_task_errors\n.*reduceByKey.*\nTypeError: cannot unpack", str(error := failure(ssc))), error


def test_large_elements_get_their_own_blocks(sc):
    # The first block would have all these elements.
    assert sc.parallelize([bytes([size]) * (size << 20) for size in (1, 9, 2)], 1).map(len).sum() == 12 << 20


def test_failed_outputs(sc, kafka, directory):
    def create():
        ssc = StreamingContext(sc, INTERVAL)
        KafkaUtils.createDirectStream(ssc, ["c"], kafka.latest).foreachRDD(lambda rdd: None)
        ssc.rows = []
        ssc.queueStream([[], [(1,)], [(0,)], [(2,)]]).foreachRDD(
            lambda rdd: ssc.rows.append(2 // rdd.toDF(["n"]).first().n))
        return ssc

    # A context that resumes must not pass the failed batch. Only an empty one has nothing to lose.
    assert "ZeroDivisionError" in str(error := failure(ssc := StreamingContext.getOrCreate(str(directory / "failing"), create)))
    assert ssc.rows == [2], (ssc.rows, error)

    (ssc := create()).start()
    deadline = time.monotonic() + 60
    while len(ssc.rows) < 2:
        assert time.monotonic() < deadline
        time.sleep(0.02)
    error = failure(ssc)
    assert ssc.rows == [2, 1] and isinstance(error, Py4JJavaError) and "ZeroDivisionError" in str(error), error


@pytest.fixture
def stateful(sc, kafka, directory):
    def context(name, update, values=("a",)):
        def create():
            ssc = StreamingContext(sc, INTERVAL)
            KafkaUtils.createDirectStream(ssc, ["c"], kafka.latest).foreachRDD(lambda rdd: None)
            ssc.batches = gather(ssc.queueStream([[(value, 1) for value in values]]).updateStateByKey(update))
            return ssc

        return StreamingContext.getOrCreate(str(directory / name), create)

    return context


def local_instance(new, old):
    class Local:
        pass
    return Local()


UNSAFE = {"re._compile": lambda *_: re.compile("a"), "pathlib.PosixPath": lambda *_: Path("a"), "Local": local_instance,
          "<lambda>": lambda *_: collections.defaultdict(lambda: 0), "posix.system": lambda *_: os.system}


@pytest.mark.parametrize("name", list(UNSAFE))
def test_unsafe_state_is_refused(stateful, name):
    ssc = stateful("refused", UNSAFE[name])
    assert f"{name}, which cannot be stored safely" in str(failure(ssc))
    assert ssc.batches == []


def test_data_and_trusted_packages_are_stored(spark, stateful):
    value = [Row(b=1, a=[None]), decimal.Decimal("1.50"), datetime.datetime(2026, 1, 2, tzinfo=datetime.timezone.utc), Path("a"),
             collections.Counter("aab"), collections.deque([1], 3), {1, 2}, numpy.float32(2), numpy.arange(3), b"\0"]
    with settings(spark, {"spark.millrace.statePackages": "pathlib"}):
        for update in (lambda *_: value, lambda new, old: old):
            with running(ssc := stateful("types", update)) as wait:
                wait(lambda: len(ssc.batches) > 1)  # noqa: B023
            assert repr(ssc.batches[0]) == repr([("a", value)]), ssc.batches[0]
    assert "add pathlib to spark.millrace.statePackages" in str(error := failure(stateful("types", lambda new, old: old))), error


def test_reordered_state(sc, kafka, directory):
    for order in ("ab", "ba"):
        def create():
            ssc = StreamingContext(sc, INTERVAL)
            KafkaUtils.createDirectStream(ssc, ["c"], kafka.latest).foreachRDD(lambda rdd: None)
            streams = {"a": lambda: ssc.queueStream([[("a", 1)]]).updateStateByKey(lambda new, old: sum(new) + (old or 0)),
                       "b": lambda: ssc.queueStream([[("b", 5)]]).updateStateByKey(lambda new, old: sum(new) + (old or 0))}
            ssc.batches = {name: gather(streams[name]()) for name in order}  # noqa: B023
            return ssc

        with running(ssc := StreamingContext.getOrCreate(str(directory / "reordered"), create)) as wait:
            wait(lambda: len(ssc.batches["a"]) > 1)  # noqa: B023
    assert (ssc.batches["a"][0], ssc.batches["b"][0]) == ([("a", 2)], [("b", 10)]), ssc.batches

    def create_edited():
        ssc = StreamingContext(sc, INTERVAL)
        KafkaUtils.createDirectStream(ssc, ["c"], kafka.latest).foreachRDD(lambda rdd: None)
        gather(ssc.queueStream([]).updateStateByKey(lambda new, b: b))
        gather(ssc.queueStream([]).updateStateByKey(lambda new, a: a))
        return ssc

    assert "AMBIGUOUS_CHECKPOINT" in str(failure(StreamingContext.getOrCreate(str(directory / "reordered"), create_edited)))


def test_forged_state(kafka, stateful, directory):
    class Forged:
        def __reduce__(self):
            return os.mkdir, (str(directory / "created"),)

    with running(ssc := stateful("forged", lambda *_: "genuine")) as wait:
        wait(lambda: len(ssc.batches) > 1)

    file = json.loads((directory / "forged/millrace-checkpoint.json").read_text())
    [topic] = [name for name in kafka.admin.list_topics() if file["query"] in name]
    with contextlib.closing(KafkaConsumer(topic, auto_offset_reset="earliest", **WITHOUT_GROUP, **kafka.client)) as consumer:
        key = next(record.key for record in consumer if b"genuine" in (record.value or b""))
    kafka.send(topic, [pickle.dumps([("a", Forged())])], key=key)
    assert "posix.mkdir" in str(error := failure(stateful("forged", lambda new, old: old))), error
    assert not (directory / "created").exists()
