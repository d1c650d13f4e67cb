"""PySpark's Avro and Protobuf functions with a schema registry, on the records of Confluent's serializers."""
import json

import pytest
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import type_pb2
from harness.spark_session import PYTHON
from harness.waiting import wait_for_value
from pyspark.errors import PySparkException
from pyspark.sql import Row
from pyspark.sql import functions as F
from pyspark.sql.avro.functions import from_avro, to_avro
from pyspark.sql.protobuf.functions import from_protobuf, to_protobuf

ID, DISTANCE = {"name": "id", "type": "long"}, {"name": "distance", "type": "long"}
GATE = {"name": "gate", "type": ["null", "string"], "default": None}
FIRST, SECOND = (json.dumps({"type": "record", "name": "Flight", "fields": fields})
                 for fields in ([ID, DISTANCE], [ID, GATE, DISTANCE]))
FLIGHTS = SerializationContext("flights", MessageField.VALUE)


@pytest.fixture(scope="module")
def pool(shared_cluster):
    return shared_cluster(registry=True, workers=1)


@pytest.fixture(scope="module")
def url(pool):
    return pool.registry_url


@pytest.fixture(scope="module")
def spark_environment(url):
    return {"MILLRACE_SCHEMA_REGISTRY": url}


@pytest.fixture(scope="module")
def registry(url):
    return SchemaRegistryClient({"url": url})


@pytest.fixture(scope="module")
def records(registry):
    return [AvroSerializer(registry, FIRST)({"id": 1, "distance": 100}, FLIGHTS),
            AvroSerializer(registry, SECOND)({"id": 2, "gate": "B7", "distance": 427}, FLIGHTS)]


def frame(spark, records):
    return spark.createDataFrame([(record,) for record in records], "value binary").coalesce(1)


def values(rows, column):
    return [row[0] for row in rows.select(column).collect()]


def test_each_record_is_read_with_its_own_schema(spark, url, records):
    rows = frame(spark, records)
    latest = [Row(id=1, gate=None, distance=100), Row(id=2, gate="B7", distance=427)]

    assert values(rows, from_avro("value", subject="flights-value", schemaRegistryAddress=url)) == latest
    assert values(rows, from_avro("value", subject="flights-value")) == latest
    assert values(rows, from_avro("value", FIRST, schemaRegistryAddress=url)) == [(1, 100), (2, 427)]


def test_a_cut_prefix_still_selects_the_schema(spark, records):
    rows = frame(spark, records)
    cut = rows.withColumn("body", F.expr("substring(value, 6, length(value) - 5)")).where("length(body) > 0")

    assert values(rows, from_avro(F.expr("substring(value, 6)"), FIRST)) == [(1, 100), (2, 427)]
    assert values(cut, from_avro("body", FIRST)) == [(1, 100), (2, 427)]


def test_a_cut_record_of_an_unknown_schema_stops_the_query(spark, records):
    foreign = [b"\0\0\0\x7f" + record[4:] for record in records]
    column = from_avro(F.expr("substring(value, 6)"), FIRST, {"mode": "PERMISSIVE"})

    assert values(frame(spark, foreign[:1]), column) == [(1, 100)]
    with pytest.raises(PySparkException, match="differs from the schema of from_avro.*subject="):
        values(frame(spark, foreign[1:]), column)


def test_a_cut_that_the_plan_does_not_show_stops_at_another_schema(spark, records):
    rows = frame(spark, records)
    for cut in (rows.selectExpr("substring(value, 6) body").cache(),
                rows.select(F.udf(lambda value: value[5:], "binary")("value").alias("body"))):
        with pytest.raises(PySparkException, match="more bytes than the schema of from_avro reads.*subject="):
            values(cut, from_avro("body", FIRST))


def test_a_job_has_the_registry_of_its_submission(millrace, pool, directory, run, url, records):
    (directory / "app.py").write_text(f"""from pyspark.sql import SparkSession
from pyspark.sql.avro.functions import from_avro
rows = SparkSession.builder.getOrCreate().createDataFrame([({records[1]!r},)], "value binary")
print("miles", rows.select(from_avro("value", subject="flights-value").distance).first()[0] + 1)
""")
    run(millrace, "job", "submit", directory / "app.py", "-b", pool.bootstrap, "--python", PYTHON, "--schema-registry", url,
        "--no-wait", env={"MILLRACE_SCHEMA_REGISTRY": ""})

    wait_for_value("the job's output", lambda: run(millrace, "job", "logs", "app", "-b", pool.bootstrap, status=None).stdout,
                   lambda log: "miles 428" in log)


def test_to_avro_writes_the_latest_version(spark, url, registry, records):
    flights = spark.sql("SELECT struct(3L id, 'C1' gate, 9L distance) flight")
    (record,) = values(flights, to_avro("flight", subject=F.lit("flights-value"), schemaRegistryAddress=url))
    assert record[:5] == records[1][:5]
    assert AvroDeserializer(registry)(bytes(record), FLIGHTS) == {"id": 3, "gate": "C1", "distance": 9}

    values(flights, to_avro("flight", SECOND, subject="copies-value"))
    assert registry.get_latest_version("copies-value").schema_id == int.from_bytes(record[1:5])
    with pytest.raises(PySparkException, match="cannot use the subject 'absent'.*schema register"):
        to_avro("flight", subject="absent")


def test_protobuf_messages_are_read_and_written(spark, url, registry):
    context = SerializationContext("options", MessageField.VALUE)
    message = type_pb2.EnumValue(name="red", number=7)
    record = ProtobufSerializer(type_pb2.EnumValue, registry)(message, context)
    given = {"subject": "options-value", "schemaRegistryAddress": url}

    decoded = from_protobuf("value", "google.protobuf.EnumValue", **given)
    assert values(frame(spark, [record]), decoded["name"]) == ["red"]

    (written,) = values(frame(spark, [record]), to_protobuf(decoded, "google.protobuf.EnumValue", **given))
    assert ProtobufDeserializer(type_pb2.EnumValue)(bytes(written), context) == message
    with pytest.raises(PySparkException, match="the record is a google.protobuf.EnumValue, not a google.protobuf.Option"):
        values(frame(spark, [record]), from_protobuf("value", "google.protobuf.Option", **given))
