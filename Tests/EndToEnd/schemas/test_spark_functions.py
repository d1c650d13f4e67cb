"""PySpark's Avro and Protobuf functions, on bytes from the Avro specification and from Google's library."""
import io
import json
import re
from datetime import timedelta

import fastavro
import pytest
from google.protobuf import descriptor_pb2, duration_pb2, message_factory, type_pb2
from pyspark.errors import PySparkException
from pyspark.sql import Row
from pyspark.sql import functions as F
from pyspark.sql.avro.functions import from_avro, to_avro
from pyspark.sql.protobuf.functions import from_protobuf, to_protobuf

pytestmark = pytest.mark.core


def value(spark, data, column):
    return spark.createDataFrame([(data,)], "value binary").select(column).first()[0]


def fails(spark, part, data, column):
    with pytest.raises(PySparkException, match=re.escape(part)):
        value(spark, data, column)


FIELDS = [{"name": "a", "type": "long"}, {"name": "b", "type": "string"}]
SCHEMA = json.dumps({"type": "record", "name": "test", "fields": FIELDS})
PLAIN = b"\x36\x06foo"


def test_from_avro_reads_a_record(spark):
    assert value(spark, PLAIN, from_avro("value", SCHEMA)) == Row(a=27, b="foo")


def test_from_avro_reads_with_a_later_schema(spark):
    later = json.dumps({"type": "record", "name": "test", "fields": [{"name": "c", "type": "int", "default": 4}, FIELDS[0]]})
    assert value(spark, PLAIN, from_avro("value", SCHEMA, {"avroSchema": later})) == Row(c=4, a=27)


def test_from_avro_keeps_null(spark):
    assert value(spark, None, from_avro("value", SCHEMA)) is None


def test_permissive_mode_gives_null_fields(spark):
    assert value(spark, PLAIN[:3], from_avro("value", SCHEMA, {"mode": "PERMISSIVE"})) == Row(a=None, b=None)


def test_from_avro_reads_after_a_confluent_header(spark):
    assert value(spark, b"\0\0\0\0\1" + PLAIN, from_avro(F.expr("substring(value, 6)"), SCHEMA).b) == "foo"


def test_union_becomes_a_struct(spark):
    row = value(spark, b"\x04\x02a", from_avro("value", '["int", "null", "string"]'))
    assert row.asDict() == {"member0": None, "member1": "a"}


def test_avro_round_trip(spark):
    assert value(spark, PLAIN, to_avro(from_avro("value", SCHEMA), SCHEMA)) == PLAIN


def test_to_avro_rescales_a_decimal_only_without_loss(spark):
    cents = '{"type": "bytes", "logicalType": "decimal", "precision": 10, "scale": 2}'
    assert value(spark, b"", to_avro(F.expr("cast(12.5 as decimal(12, 4))"), cents)) == b"\x04" + (1250).to_bytes(2)
    fails(spark, "decimal(10, 2)", b"", to_avro(F.expr("cast(12.501 as decimal(12, 4))"), cents))


def test_to_avro_derives_a_schema(spark):
    assert value(spark, b"x", to_avro(F.struct(F.lit(27).alias("a"), "value"))) == b"\x36\x00\x02x"


def test_avro_mistakes_are_explained(spark):
    fails(spark, "subject=", b"\0\0\0\0\1" + PLAIN, from_avro("value", SCHEMA))
    fails(spark, "MALFORMED_AVRO_MESSAGE", PLAIN[:3], from_avro("value", SCHEMA))
    fails(spark, "not valid JSON", PLAIN, from_avro("value", "{"))
    fails(spark, "field 'b'", PLAIN, to_avro(F.struct(F.lit(1).alias("a")), SCHEMA))


# Recorded with SchemaConverters and AvroSerializer of Spark 4.3.
DERIVED = {
    "cast(1.5 as decimal(9,2))": "00000096",
    "if(s = 'x', cast(-1.5 as decimal(20,2)), null)": "00ffffffffffffffff6a",
    "n": "02",
    "s": "000278",
    "struct(n, s, a)": "020002780002000400",
    "array(n, 2)": "04020400",
    "map('k', n)": "02026b0200",
    "map('k', s)": "02026b00027800",
    "struct(null as z, n + 1 as m)": "04",
    "struct(date'2026-03-02' as d, timestamp'2026-03-02 07:00:00.123456Z' as t, timestamp_ntz'1969-12-31 23:59:59.9999' as w)":
        "c4c00280f9b0aaa481a606c701",
    "interval 2 days": "8080f6ba870a",
    "interval 3 months": "06",
    "coalesce(s, 'y')": "0278",
    "count(*)": "02",
    "struct(count(*) as c, sum(n) as t)": "020002",
    "struct(1.5 as p, 22.25 as q, 1Y as b, 1.5F as f, X'01' as x)": "0f08b1020000c03f0201",
}


@pytest.fixture(scope="module")
def base(spark):
    return spark.createDataFrame([(1, "x", [2])], "n int not null, s string, a array<int>")


@pytest.mark.parametrize("text", DERIVED, ids=lambda text: re.sub(r"\W+", "_", text).strip("_")[:40])
def test_derived_schema_gives_the_bytes_of_spark(base, text):
    assert base.select(to_avro(F.expr(text))).first()[0].hex() == DERIVED[text]


def test_counts_and_ranges_are_not_nullable(spark, base):
    assert base.groupBy("s").count().select(to_avro("count")).first()[0] == b"\x02"
    assert spark.sql("select to_avro(id) from range(1, 2)").first()[0] == b"\x02"


def test_uncertain_nullability_gives_the_types_of_spark_and_prints_the_schema(base, spark_server):
    # Spark derives the schema when the query runs. Its physical plan then has no NULL in `s`, nor in the folded constant.
    for frame, expected in ((base.where("s > ''"), "02000278"), (base.join(base.select("s"), "s"), "02000278"),
                            (base.withColumn("s", F.lit("1").cast("int")), "020002")):
        assert frame.select(to_avro(F.struct("n", "s"))).first()[0].hex() == expected

    record = F.expr("struct(s, 7 as k, cast(n as decimal(9, 2)) as d, struct(a, null as z) as r)")
    data = base.where("s > ''").select(to_avro(record)).first()[0]
    assert data.hex() == "0002780e" + "0000000064" + "0002000400"

    warnings = re.findall(r"because of the field `s`.*pass the Avro schema.*It now writes (.*)", spark_server.output())
    assert len(warnings) == 3
    decoded = fastavro.schemaless_reader(io.BytesIO(data), json.loads(warnings[-1]))
    assert decoded == {"s": "x", "k": 7, "d": 1, "r": {"a": [2], "z": None}}


def test_columns_that_stay_nullable_become_unions(spark, base):
    for frame in base.where("s in ('x', 'y') or s is null").dropna(), base.where("n > 0"):
        assert frame.select(to_avro("s")).first()[0] == b"\x00\x02x"

    parsed = base.select(F.from_json(F.concat(F.lit('{"k": 1, "s": "'), "s", F.lit('"}')), "k int, s string").alias("d"))
    assert parsed.select("d.*").where("k > 0").select(to_avro(F.struct("*"))).first()[0] == b"\x00\x02\x00\x02x"
    assert value(spark, PLAIN, to_avro(from_avro("value", SCHEMA))) == b"\x00" + PLAIN


def test_times_are_written_into_plain_numbers(spark):
    # AvroSerializer writes days into a plain int, and milliseconds, rounded down, into a plain long.
    times = json.dumps({"type": "record", "name": "times", "fields": [
        {"name": "d", "type": "int"}, {"name": "t", "type": {"type": "array", "items": ["null", "long"]}}]})
    assert value(spark, b"", to_avro(F.timestamp_seconds(F.lit(1)), '"long"')) == b"\xd0\x0f"
    nested_times = F.expr("struct(date'1970-01-03' as d, array(timestamp_micros(-1), null) as t)")
    assert value(spark, b"", to_avro(nested_times, times)) == b"\x04\x04\x02\x01\x00\x00"


@pytest.fixture(scope="module")
def described():
    files = descriptor_pb2.FileDescriptorSet()
    for module in type_pb2, descriptor_pb2:
        module.DESCRIPTOR.CopyToProto(files.file.add())
    return {"binaryDescriptorSet": files.SerializeToString()}


FIELD = type_pb2.Field(kind="TYPE_BOOL", number=-3, options=[{"name": "x"}]).SerializeToString()


def test_from_protobuf_reads_a_message(spark, described):
    row = value(spark, FIELD, from_protobuf("value", "Field", **described))
    assert (row.kind, row.number, row.name, row.options) == ("TYPE_BOOL", -3, None, [Row(name="x", value=None)])


def test_from_protobuf_emits_defaults_and_enum_numbers(spark, described):
    options = {"emit.default.values": "true", "enums.as.ints": "true"}
    row = value(spark, FIELD, from_protobuf("value", "Field", options=options, **described))
    assert (row.kind, row.name) == (8, "")


def test_protobuf_round_trip(spark, described):
    assert value(spark, FIELD, to_protobuf(from_protobuf("value", "Field", **described), "Field", **described)) == FIELD


def test_recursive_message_requires_a_depth(spark, described):
    nested = descriptor_pb2.DescriptorProto(nested_type=[{"name": "inner"}]).SerializeToString()
    fails(spark, "recursive.fields.max.depth", nested, from_protobuf("value", "DescriptorProto", **described))
    cut = from_protobuf("value", "DescriptorProto", options={"recursive.fields.max.depth": "2"}, **described)
    assert value(spark, nested, cut.nested_type[0]["name"]) == "inner"


def test_java_class_name_is_refused(spark):
    fails(spark, "descFilePath", FIELD, from_protobuf("value", "org.example.Field"))


@pytest.mark.parametrize("options, expected", [({}, "struct<>{}"), ({"sparkTypes": "false"}, "string{}")])
def test_an_avro_record_without_fields(spark, options, expected):
    decoded = from_avro("value", json.dumps({"type": "record", "name": "empty", "fields": []}), options)
    assert value(spark, b"", F.concat(F.typeof(decoded), decoded.cast("string"))) == expected


def test_spark_types_must_be_a_boolean(spark):
    fails(spark, "true or false", PLAIN, from_avro("value", SCHEMA, {"sparkTypes": "yes"}))


@pytest.fixture(scope="module")
def trip():
    """The class of a message with times and empty messages, and the arguments that describe it."""
    def message(name, **kinds):
        return {"name": name, "field": [{"name": key, "number": number, "label": "LABEL_OPTIONAL", **kind}
                                        for number, (key, kind) in enumerate(kinds.items(), 1)]}

    def nested(name, **more):
        return {"type": "TYPE_MESSAGE", "type_name": name, **more}

    files = descriptor_pb2.FileDescriptorSet()
    duration_pb2.DESCRIPTOR.CopyToProto(files.file.add())
    files.file.add(name="trip.proto", syntax="proto3", dependency=[files.file[0].name], message_type=[
        message("Empty"), message("Hollow", parts=nested(".Empty", label="LABEL_REPEATED")),
        message("Timestamp", seconds={"type": "TYPE_INT64"}, nanos={"type": "TYPE_INT32"}),
        message("Trip", hollow=nested(".Hollow"), legs=nested(".google.protobuf.Duration", label="LABEL_REPEATED"),
                start=nested(".Timestamp"), code={"type": "TYPE_FIXED32"})])
    return message_factory.GetMessages(files.file)["Trip"], {"binaryDescriptorSet": files.SerializeToString()}


def test_protobuf_has_the_types_of_sparks_schema_converter(spark, trip):
    kind, described = trip
    legs = [timedelta(0), timedelta(days=2, milliseconds=5), timedelta(seconds=-1.5)]
    known = {"legs": [{}, {"seconds": 172_800, "nanos": 5_000_000}, {"seconds": -1, "nanos": -500_000_000}],
             "start": {"seconds": -2, "nanos": 250_000_000}, "code": 2**32 - 1}
    data = kind(hollow={"parts": [{}]}, **known).SerializeToString()
    decoded = from_protobuf("value", "Trip", options={"upcast.unsigned.ints": "true"}, **described)

    assert value(spark, data, F.typeof(decoded)) == "struct<legs:array<interval day to second>,start:timestamp,code:int>"
    assert tuple(value(spark, data, F.struct(decoded.legs, F.unix_millis(decoded.start), decoded.code))) == (legs, -1750, -1)
    assert kind.FromString(value(spark, data, to_protobuf(decoded, "Trip", **described))) == kind(**known)
    with pytest.raises(PySparkException, match="set spark.millrace.sparkTypes=false"):
        spark.createDataFrame([(data,)], "value binary").select(decoded.alias("trip")).select("trip.start.seconds").collect()


def test_protobuf_without_the_types_of_spark(spark, trip):
    kind, described = trip
    message = kind(hollow={"parts": [{}]}, legs=[{"seconds": 3, "nanos": 1}], start={"seconds": 4}, code=2**32 - 1)
    data = message.SerializeToString()
    arguments = {"options": {"upcast.unsigned.ints": "true", "sparkTypes": "false"}, **described}
    decoded = from_protobuf("value", "Trip", **arguments)

    parts = F.struct(decoded.hollow.parts, decoded.legs[0].nanos, decoded.start.seconds, decoded.code)
    assert tuple(value(spark, data, parts)) == (["{}"], 1, 4, 2**32 - 1)

    message.ClearField("hollow")
    assert kind.FromString(value(spark, data, to_protobuf(decoded.dropFields("hollow"), "Trip", **arguments))) == message
