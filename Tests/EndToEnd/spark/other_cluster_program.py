"""Runs one step of test_other_clusters.py. Its arguments are the step, and the addresses of the own and the other cluster."""
import sys

from pyspark.errors import PySparkException
from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()
SETTING, ADDRESS = "spark.millrace.kafka.servers", "kafka.bootstrap.servers"
REPLACED = "spark.millrace.kafka.replacedServers"
OWN = {ADDRESS: sys.argv[2]}
OTHER = {ADDRESS: sys.argv[3], "kafka.security.protocol": "SASL_PLAINTEXT", "kafka.sasl.mechanism": "SCRAM-SHA-512",
         "kafka.sasl.jaas.config": 'ScramLoginModule required username="admin" password="${secret:other}";'}


def refused(action, *words):
    try:
        action()
    except PySparkException as error:
        assert all(word in str(error) for word in words), error
        return
    raise AssertionError(f"no error with {words}")


def write(frame, cluster, topic):
    frame.write.format("kafka").options(**cluster, topic=topic).save()


def values(*texts):
    return spark.createDataFrame([(text,) for text in texts], "value string")


def load(cluster, topic):
    return spark.read.format("kafka").options(**cluster, subscribe=topic).load().selectExpr("CAST(value AS STRING) AS value")


def read(cluster, topic):
    return sorted(row.value for row in load(cluster, topic).collect())


def stream(cluster, topic, **options):
    reader = spark.readStream.format("kafka").options(**cluster, subscribe=topic, startingOffsets="earliest", **options)
    return reader.load().selectExpr("CAST(value AS STRING) AS value")


def to_topic(frame, cluster, topic):
    return frame.writeStream.format("kafka").options(**cluster, topic=topic, checkpointLocation=topic)


def finish(writer):
    query = writer.trigger(availableNow=True).start()
    query.awaitTermination()
    query.explain(True)


def named():
    """The command names the own cluster."""
    write(values("far"), OTHER, "reached")
    finish(to_topic(stream(OTHER, "reached"), OWN, "near"))
    assert read(OWN, "near") == ["far"]
    refused(lambda: read(OWN, "reached"), "does not exist")

    refused(lambda: spark.conf.set(SETTING, "both"), "auto or program")
    spark.conf.set(SETTING, "program")
    for number in 1, 2:
        write(values(f"own{number}"), OWN, "in")
        write(values(f"other{number}"), OTHER, "in")
        # The sources find their offsets in either order.
        first, second = [stream(OWN, "in"), stream(OTHER, "in")][::1 if number == 1 else -1]
        finish(to_topic(first.union(second), OTHER, "both"))
    assert read(OTHER, "both") == ["other1", "other2", "own1", "own2"]
    refused(lambda: read(OWN, "both"), "does not exist")

    joined = stream(OWN, "in").join(load(OTHER, "both"), "value")
    finish(joined.writeStream.foreachBatch(lambda batch, _: write(batch, OTHER, "joined")))
    assert read(OTHER, "joined") == ["own1", "own2"]

    alias = {ADDRESS: OWN[ADDRESS].replace("127.0.0.1", "localhost").replace("localhost", "127.1")}
    finish(to_topic(stream(OTHER, "in"), alias, "exact"))
    # A transaction's marker takes an offset.
    write(values("last"), OWN, "exact")
    assert [row.offset for row in spark.read.format("kafka").option("subscribe", "exact").load().collect()] == [0, 1, 3]
    refused(lambda: finish(to_topic(stream(OWN, "in", failOnDataLoss="false"), OWN, "exact")), "now reads cluster", OWN[ADDRESS])
    wrong = {**OTHER, "kafka.sasl.jaas.config": 'ScramLoginModule required username="admin" password="horse";'}
    refused(lambda: read(wrong, "in"), OTHER[ADDRESS], "SASL_AUTHENTICATION_FAILED")


def pinned():
    """A checkpoint keeps the rule with which it started, as one of an earlier release does."""
    for rule in ("all", None):
        write(values("own"), {}, "pinned")
        if rule:
            spark.conf.set(REPLACED, rule)
        finish(stream(OTHER, "pinned").writeStream.format("kafka").options(topic="kept", checkpointLocation="kept"))
        spark.conf.unset(REPLACED)
    assert read({}, "kept") == ["own", "own"]

    # The other cluster gives no id without its login, but is not replaced for that.
    refused(lambda: read({ADDRESS: OTHER[ADDRESS]}, "kept"), OTHER[ADDRESS])


def unnamed():
    """No cluster is named, so a new checkpoint goes to the sink's cluster, and stays there."""
    spark.conf.set(SETTING, "program")
    for value in "ab":
        write(values(value), OWN, "letters")
        finish(to_topic(stream(OWN, "letters"), OTHER, "mirror"))
    assert read(OTHER, "mirror") == ["a", "b"]


def job():
    spark.conf.set(SETTING, "program")
    to_topic(stream(OTHER, "numbers", maxOffsetsPerTrigger=20), {}, "pulled").queryName("pull").start()
    to_topic(stream({}, "pulled"), OTHER, "pushed").queryName("push").start()
    slow = to_topic(stream(OTHER, "numbers", maxOffsetsPerTrigger=1), {}, "slow")
    slow.queryName("slow").trigger(processingTime="365 days").start()
    spark.streams.awaitAnyTermination()


globals()[sys.argv[1]]()
print("ok")
