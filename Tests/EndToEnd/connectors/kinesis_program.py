"""Runs under `spark submit`: reads the streams of test_kinesis.py from moto, and prints the lines of `in` as JSON.

The arguments are the endpoint, the secret key, and a time in Unix milliseconds that follows the first record.
"""
import json
import sys
from datetime import datetime, timedelta, timezone

from pyspark.errors import PySparkException
from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()
ENDPOINT, KEY = sys.argv[1:3]
START = datetime.fromtimestamp(int(sys.argv[3]) / 1000, timezone.utc)


def kinesis(**options):
    return spark.readStream.format("kinesis").options(**{"streamName": "in", "endpoint": ENDPOINT, **options}).load()


def read(frame, **options):
    rows = []
    writer = frame.writeStream.foreachBatch(lambda batch, _: rows.extend(batch.collect())).options(**options)
    query = writer.trigger(availableNow=True).start()
    query.awaitTermination()
    assert not any(KEY in report.json for report in query.recentProgress)
    return rows


def refused(frame, *words, **options):
    try:
        read(frame, **options)
    except PySparkException as error:
        assert all(word in str(error) for word in words) and KEY not in str(error), error
        return
    raise AssertionError(f"no error with {words}")


labs = spark.readStream.format("aws-kinesis").options(**{
    "kinesis.streamName": "in", "kinesis.endpointUrl": ENDPOINT, "kinesis.consumerType": "GetRecords",
    "kinesis.startingposition": f"AT_TIMESTAMP {START.isoformat()}", "kinesis.awsAccessKeyId": "${secret:aws-access-key-id}",
    "kinesis.awsSecretKey": KEY}).load()
assert labs.dtypes == [("data", "binary"), ("streamName", "string"), ("partitionKey", "string"), ("sequenceNumber", "string"),
                       ("approximateArrivalTimestamp", "timestamp")], labs.dtypes
lines = [row.data.decode() for row in read(labs, checkpointLocation="labs") if row.data]
assert read(labs, checkpointLocation="labs") == []

both = read(kinesis(streamName="in, out", initialPosition="trim_horizon"))
assert list(both[0].asDict())[:6] == ["partitionKey", "data", "stream", "shardId", "sequenceNumber",
                                      "approximateArrivalTimestamp"]
copied = [row.data.decode() for row in both if row.stream == "out"]
assert sorted(copied) == sorted(lines), (len(copied), len(lines), set(copied) ^ set(lines))
early, = (row for row in both if row.partitionKey == "early")
assert (early.data, early.stream, early.streamName, early.sequenceNumber) == (b"early 0", "in", "in", "1"), early
assert early.shardId.startswith("shardId-00000000000") and early.approximateArrivalTimestamp.timestamp() < START.timestamp()

pacific = (START - timedelta(hours=7)).strftime("%m/%d/%Y %H:%M:%S.%f PDT")
assert [row.data.decode() for row in read(kinesis(initialPosition=json.dumps({"at_timestamp": pacific}))) if row.data] == lines
assert read(kinesis()) == []

refused(kinesis(streamName="absent"), "stream absent does not exist")
refused(kinesis(streamName="out"), "belongs to", "a new checkpointLocation", checkpointLocation="labs")
refused(kinesis(initialPosition="yesterday"), "initialPosition", "trim_horizon")
refused(kinesis(awsSecretKey=KEY), "requires the option awsAccessKey")
refused(kinesis(roleArn="arn:aws:iam::1:role/reader"), "roleArn")
refused(kinesis(streamName=""), "requires the option streamName")
read(kinesis(initialPositon="earliest"))
print(json.dumps(lines))
