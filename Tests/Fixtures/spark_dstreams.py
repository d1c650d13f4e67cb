"""The program of write_dstreams.py: a context with each kind of stored state, and a query that reads a socket.

Batch B has the numbers 4B to 4B + 3. Windows follow the clock, so an old archive's windows would have expired.
The release therefore fails in batch 7, which the current build repeats with the stored time.
"""
import collections
import contextlib
import dataclasses
import datetime
import decimal
import enum
import json
import operator
import socket
import sys
import threading
import uuid

import numpy
from pyspark.errors import StreamingQueryException
from pyspark.mllib.classification import StreamingLogisticRegressionWithSGD
from pyspark.mllib.clustering import StreamingKMeans
from pyspark.mllib.linalg import Vectors
from pyspark.mllib.regression import LabeledPoint, StreamingLinearRegressionWithSGD
from pyspark.sql import Row, SparkSession
from pyspark.streaming import StreamingContext
from pyspark.streaming.kafka import KafkaUtils, OffsetRange

IS_RESUMED = sys.argv[1] == "resume"
REPEATED_BATCH = 7
SOCKET_PORT = 9095
spark = SparkSession.builder.master("local[2]").config("spark.streaming.kafka.maxRatePerPartition", 4).getOrCreate()
batches = []


class Color(enum.Enum):
    RED = 1


@dataclasses.dataclass
class Visit:
    number: int
    color: Color


def objects(number):
    """The pickles of the first two name modules of Millrace."""
    return [Visit(number, Color.RED), OffsetRange("topic", 0, 0, number), Row(n=number), Vectors.sparse(9, {1: number}),
            collections.Counter(n=number), collections.deque([number]), decimal.Decimal(number), uuid.UUID(int=number),
            datetime.date(2024, 1, 1 + number), numpy.float32(number), {number}, bytes([number])]


def report(name, rows):
    print(json.dumps([name, rows]), flush=True)


def output(name, stream, is_window=False):
    def show(rdd):
        # The time of a later batch, and thus its windows, depend on the age of the archive.
        if not is_window or batches[-1] <= REPEATED_BATCH:
            report(name, [[batches[-1], value] for value in rdd.collect()])

    stream.foreachRDD(show)


def begin_batch(rdd):
    batches.append(rdd.offsetRanges()[0].fromOffset // 4)
    if batches[-1] == REPEATED_BATCH and not IS_RESUMED:
        raise RuntimeError("the sink is down")


def states(numbers, pairs):
    # Equal operations are identified by their lines, so they can swap places.
    operations = {
        "sums": lambda: pairs.updateStateByKey(lambda new, total: sum(new) + (total or 0)),
        "objects": lambda: pairs.updateStateByKey(lambda new, first: first or objects(min(new))),
    }
    streams = {name: operations[name]() for name in sorted(operations, reverse=IS_RESUMED)}
    output("sums", streams["sums"])
    output("objects", streams["objects"].map(lambda pair: [pair[0], pair[1] == objects(pair[0])]))

    # This state is large enough to be divided into buckets. Batch 5 removes one key.
    texts = numbers.flatMap(lambda n: {0: [(key, "x" * (3000 + key)) for key in range(100)], 20: [(0, None)]}.get(n, []))
    large = texts.updateStateByKey(lambda new, text: new[0] if new else text, 1)
    output("large", large.mapPartitions(lambda entries: [sum(len(text) for _, text in entries)]))


def windows(numbers, pairs):
    output("window", numbers.window(3), is_window=True)
    output("sliding", numbers.window(4, 2), is_window=True)
    output("reduced", pairs.reduceByKeyAndWindow(operator.add, operator.sub, 2, 1), is_window=True)
    output("incremental", pairs.reduceByKeyAndWindow(operator.add, operator.sub, 5, 1), is_window=True)


def models(numbers):
    kmeans = StreamingKMeans(2).setInitialCenters([[0.0], [1000.0]], [1.0, 1.0])
    kmeans.trainOn(numbers.map(lambda n: Vectors.dense(n + n % 2 * 1000)))

    regressions = {"linear": StreamingLinearRegressionWithSGD, "logistic": StreamingLogisticRegressionWithSGD}
    regressions = {name: kind(stepSize=0.1, numIterations=1).setInitialWeights([0.0]) for name, kind in regressions.items()}
    for regression in regressions.values():
        regression.trainOn(numbers.map(lambda n: LabeledPoint(n % 4 > 0, [n / 16])))

    def show(_):
        report("kmeans", [[batches[-1], float(center[0])] for center in kmeans.latestModel().centers])
        for name, regression in regressions.items():
            report(name, [[batches[-1], float(regression.latestModel().weights[0])]])

    numbers.foreachRDD(show)


def create_context():
    context = StreamingContext(spark.sparkContext, 1)
    records = KafkaUtils.createDirectStream(context, ["numbers"], {"auto.offset.reset": "smallest"})
    records.foreachRDD(begin_batch)

    numbers = records.map(lambda record: int(record[1]))
    pairs = numbers.map(lambda n: (n % 3, n))
    states(numbers, pairs)
    windows(numbers, pairs)
    models(numbers)

    records.foreachRDD(lambda _: batches[-1] > REPEATED_BATCH and context.stop(stopSparkContext=False))
    return context


def read_socket():
    """Only the release receives lines. Its batch fails, so they are in the checkpoint."""
    def serve():
        with server.accept()[0] as connection:
            connection.sendall(b"" if IS_RESUMED else "first\nsécond\n".encode())

    def save(batch, number):
        if not IS_RESUMED:
            raise RuntimeError("the sink is down")
        report("socket", [[number, row.value] for row in batch.collect()])

    with socket.create_server(("127.0.0.1", SOCKET_PORT)) as server:
        threading.Thread(target=serve, daemon=True).start()
        lines = spark.readStream.format("socket").options(host="127.0.0.1", port=SOCKET_PORT).load()
        writer = lines.writeStream.foreachBatch(save).option("checkpointLocation", "checkpoints/socket")
        writer.trigger(availableNow=True).start().awaitTermination()


@contextlib.contextmanager
def reporting_failure(name):
    try:
        yield
    except StreamingQueryException as error:
        if "the sink is down" not in str(error):
            raise
        report("failed", [name])


with reporting_failure("socket"):
    read_socket()

with reporting_failure("context"):
    streaming = StreamingContext.getOrCreate("checkpoints/context", create_context)
    streaming.start()
    streaming.awaitTermination()
