"""PySpark's format `avro`, with files that fastavro writes and reads. The types and rows are those of Spark 4.3."""
import io
import json
import random
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal

import cramjam
import fastavro
import pytest
from harness.spark_session import settings
from pyspark.errors import PySparkException
from pyspark.sql.avro.functions import from_avro
from spark.frame_support import fails, rows

FORMAT = "avro"
MARKER = b"0123456789abcdef"
NOON = datetime(2026, 3, 2, 12, 0, 0, 123000, UTC)


@pytest.fixture(scope="module")
def spark_flags():
    return ["--conf=spark.millrace.lanes=2"]


def record(name="r", defaults=(), **types):
    fields = [{"name": key, "type": kind} | ({"default": defaults[key]} if key in defaults else {})
              for key, kind in types.items()]
    return {"type": "record", "name": name, "fields": fields}


def logical(base, name, **more):
    return {"type": base, "logicalType": name, **more}


def enum(*symbols, **more):
    return {"type": "enum", "name": "e", "symbols": list(symbols), **more}


def encoded(schema, records, **options):
    out = io.BytesIO()
    fastavro.writer(out, schema, records, sync_marker=MARKER, **options)
    return out.getvalue()


def numbers(count, **options):
    return encoded(record(id="long", s="string"), [{"id": n, "s": f"text {n}"} for n in range(count)], **options)


def load(spark, directory, data, **options):
    path = directory / f"{len(list(directory.iterdir()))}.avro"
    path.write_bytes(data)
    return spark.read.load(str(path), FORMAT, **options)


def saved(frame, directory, **options):
    frame.coalesce(1).write.save(str(directory / "out"), FORMAT, "overwrite", **options)
    (path,) = (directory / "out").glob("part-*")
    return path


def opened(path):
    return fastavro.reader(io.BytesIO(path.read_bytes()))


def reading(kind):
    return {"avroSchema": json.dumps(record(v=kind))}


# The Avro type and value of a field, the options, and Spark's type and text.
READS = [
    ("null", None, {}, "void", None),
    ("boolean", True, {}, "boolean", "true"),
    ("float", float("nan"), {}, "float", "NaN"),
    (["null", "string"], "é", {}, "string", "é"),
    (["int", "long"], 2**40, {}, "bigint", "1099511627776"),
    (["int", "null", "string"], "a", {}, "struct<member0:int,member1:string>", "{null, a}"),
    (["int", record("p", a="int")], {"a": 1}, {"enableStableIdentifiersForUnionType": True},
     "struct<member_int:int,member_p:struct<a:int>>", "{null, {1}}"),
    (enum("A", "B"), "B", {}, "string", "B"),
    (logical("fixed", "uuid", size=16) | {"name": "u"}, b"a" * 16, {}, "binary", "a" * 16),
    (logical("bytes", "decimal", precision=20, scale=2), Decimal("-1.25"), {}, "decimal(20,2)", "-1.25"),
    (logical("int", "date"), date(1969, 12, 31), {}, "date", "1969-12-31"),
    (logical("int", "time-millis"), 5, {}, "int", "5"),
    (logical("long", "timestamp-millis"), NOON, {}, "timestamp", "2026-03-02 12:00:00.123"),
    (logical("long", "local-timestamp-micros"), -1, {}, "timestamp_ntz", "1969-12-31 23:59:59.999999"),
    ({"type": "map", "values": {"type": "array", "items": ["null", "int"]}}, {"k": [1, None]}, {},
     "map<string,array<int>>", "{k -> [1, null]}"),
    (record("p"), {}, {}, "struct<>", "{}"),
    (record("p", **{"first name": "int"}), {"first name": 1}, {}, "struct<first name:int>", "{1}"),
    (record("p", a="int", n=["null", "p"]), {"a": 1, "n": {"a": 2, "n": None}}, {"recursiveFieldMaxDepth": 2},
     "struct<a:int,n:struct<a:int>>", "{1, {2}}"),
    ("int", 1, {"schema": "V long"}, "bigint", "1"),
    ("int", 1, {"schema": "v date"}, "date", "1970-01-02"),
    ("long", 1500, {"schema": "v timestamp"}, "timestamp", "1970-01-01 00:00:01.5"),
    (record("p", a="int", b="int"), {"a": 1, "b": 2}, {"schema": "v struct<B: int, p: string>"},
     "struct<B:int,p:string>", "{2, null}"),
    ("int", 1, reading(["null", "double"]), "double", "1.0"),
    (["int", "string"], 1, reading(["string", "int"]), "struct<member0:string,member1:int>", "{null, 1}"),
    ("int", 1, reading(["string", "int"]), "struct<member0:string,member1:int>", "{null, 1}"),
    (enum("A", "B"), "B", reading(enum("C", "A", default="C")), "string", "C"),
    (record("p", a="int"), {"a": 1}, reading(record("p", {"b": "x"}, b="string", a="int")), "struct<b:string,a:int>", "{x, 1}"),
    (record("p", a="int"), {"a": 1}, reading(record("p") | {"fields": [{"name": "b", "type": "int", "aliases": ["a"]}]}),
     "struct<b:int>", "{1}"),
]


@pytest.mark.parametrize("case", READS)
def test_types_are_read_as_in_spark(spark, directory, case):
    kind, value, options, spark_type, text = case
    frame = load(spark, directory, encoded(record(v=kind), [{"v": value}] * 2), **options)
    assert (frame.dtypes[0][1], rows(frame.selectExpr("string(v)"))) == (spark_type, [(text,)] * 2)


def test_nanoseconds_are_read_as_numbers(spark, directory):
    assert rows(load(spark, directory, encoded(record(v=logical("long", "timestamp-nanos")), [{"v": 1001}]))) == [(1001,)]


def test_written_file_has_the_schema_of_spark(spark, directory):
    frame = spark.range(1).selectExpr(
        "id", "if(id = 0, 'é', null) s", "null z", "X'00ff' y", "if(id = 0, double('-inf'), null) f", "date'2026-03-02' d",
        "timestamp'2026-03-02 12:00:00.123Z' t", "interval 2 days i", "array(struct(-1.25 m)) a", "map('k', 0.1D) p")
    path = saved(frame, directory, recordName="Order", recordNamespace="shop")

    reader = opened(path)
    money = logical("fixed", "decimal", size=2, precision=3, scale=2) | {"name": "fixed", "namespace": "shop.Order.a.m"}
    assert json.loads(reader.metadata["avro.schema"]) == {"namespace": "shop"} | record(
        "Order", id="long", s=["string", "null"], z="null", y="bytes", f=["double", "null"], d=logical("int", "date"),
        t=logical("long", "timestamp-micros"), i={"type": "long", "spark.sql.catalyst.type": "interval day"},
        a={"type": "array", "items": record("a", m=money) | {"namespace": "shop.Order"}}, p={"type": "map", "values": "double"})
    assert list(reader) == [{"id": 0, "s": "é", "z": None, "y": b"\0\xff", "f": float("-inf"), "d": NOON.date(), "t": NOON,
                             "i": timedelta(2) // timedelta.resolution, "a": [{"m": Decimal("-1.25")}], "p": {"k": 0.1}}]
    assert path.name.endswith("-c000.snappy.avro")

    copy = spark.read.load(str(path), FORMAT)
    assert (copy.dtypes, rows(copy)) == (frame.dtypes, rows(frame))


def test_rows_are_written_with_a_given_schema(spark, directory):
    schema = record(defaults={"x": 1}, t=logical("long", "timestamp-millis"), e=enum("A"), u=["int", "string"], x=["int", "null"])
    frame = spark.sql("SELECT 'A' e, timestamp'2026-03-02 12:00:00.1239Z' T, struct(int(null) member0, '1' member1) u")
    assert list(opened(saved(frame, directory, avroSchema=json.dumps(schema)))) == [{"t": NOON, "e": "A", "u": "1", "x": None}]


def test_empty_frame_keeps_its_schema(spark, directory):
    path = saved(spark.range(0), directory)
    copy = spark.read.load(str(path), FORMAT)
    assert (list(opened(path)), copy.dtypes, copy.count()) == ([], [("id", "bigint")], 0)


@pytest.mark.parametrize("codec", ["null", "deflate", "snappy"])
def test_blocks_are_read_in_parallel_and_written(spark, directory, codec):
    with settings(spark, {"spark.millrace.splitBytes": "16k"}):
        frame = load(spark, directory, numbers(6000, codec=codec, sync_interval=3000))
        assert frame.count() == 6000
        reader = opened(saved(frame, directory, compression=codec.replace("null", "uncompressed")))
    assert (reader.codec, list(reader)) == (codec, [{"id": n, "s": f"text {n}"} for n in range(6000)])


def test_settings_select_zstandard(spark, directory):
    with settings(spark, {"spark.sql.avro.compression.codec": "zstandard", "spark.sql.avro.zstandard.level": "9"}):
        path = saved(spark.range(3), directory)
    data = path.read_bytes()
    block = data.split(data[-16:])[1]
    assert (path.suffixes, bytes(cramjam.zstd.decompress(block[2:]))) == ([".zstandard", ".avro"], b"\0\2\4")
    assert rows(spark.read.load(str(path), FORMAT)) == [(0,), (1,), (2,)]


def test_partitioned_stream_reads_each_file_once(spark, directory):
    for day in 1, 2:
        spark.range(2).selectExpr("id", f"{day} day").write.save(str(directory / "in"), FORMAT, "append", "day")
        stream = spark.readStream.load(str(directory / "in"), FORMAT, "id long, day int")
        writer = stream.writeStream.partitionBy("id").trigger(availableNow=True)
        writer.start(str(directory / "out"), FORMAT, checkpointLocation=str(directory / "state")).awaitTermination()

    assert sorted(rows(spark.read.load(str(directory / "out"), FORMAT))) == [(1, 0), (1, 1), (2, 0), (2, 1)]
    assert sorted(row["day"] for path in directory.glob("out/id=1/*.avro") for row in opened(path)) == [1, 2]


def test_tables_and_paths_in_sql(spark, directory):
    spark.sql(f"CREATE TABLE orders (id int, day string) USING avro PARTITIONED BY (day) LOCATION '{directory}'")
    spark.sql("INSERT INTO orders VALUES (1, 'a')")
    assert rows(spark.table("orders")) == rows(spark.sql(f"SELECT * FROM avro.`{directory}`")) == [(1, "a")]


def damaged(codec, change):
    """Three blocks with one record each, of which the second is changed."""
    parts = numbers(3, codec=codec, sync_interval=1).split(MARKER)
    return MARKER.join([*parts[:2], change(parts[2]), *parts[3:]])


DAMAGE = {
    "is not Avro": (b"id,s\n", 0),
    "truncated": (numbers(3, sync_interval=1)[:-1], 2),
    "wrong length": (numbers(3)[:30], 0),
    "not valid JSON": (numbers(3).replace(b"{", b"?"), 0),
    "marker": (damaged("null", lambda block: block + b"?"), 1),
    "record count": (damaged("null", lambda block: b"\xfe" * 8 + block), 1),
    "checksum": (damaged("snappy", lambda block: block.replace(b"text", b"next")), 1),
    "does not decompress": (damaged("deflate", lambda block: block[:2] + b"\xff" + block[3:]), 1),
}


@pytest.mark.parametrize("cause", DAMAGE)
def test_damage_is_reported_or_skipped(spark, directory, cause):
    data, intact = DAMAGE[cause]
    fails(PySparkException, lambda: load(spark, directory, data).collect(), "FAILED_READ_FILE", "0.avro", cause)
    assert rows(load(spark, directory, data, schema="id long", ignoreCorruptFiles=True)) == [(n,) for n in range(intact)]


def test_changed_bytes_never_give_other_rows_with_snappy(spark, directory):
    data = numbers(5, codec="snappy", sync_interval=20)
    draw = random.Random(1)
    for place in range(data.index(MARKER), len(data)):
        (directory / f"{place}.avro").write_bytes(data[:place] + draw.randbytes(1) + data[place + 1:])
        (directory / f"cut-{place}.avro").write_bytes(data[:place])
    assert set(rows(spark.read.load(str(directory), FORMAT, ignoreCorruptFiles=True))) == {(n, f"text {n}") for n in range(5)}


@pytest.mark.parametrize(("data", "options", "cause"), [
    (numbers(1, codec="xz"), {"ignoreCorruptFiles": True}, "codec 'xz' is not supported"),
    (numbers(1), {"schema": "s int"}, "field 's'"),
    (numbers(1), {"avroSchema": "{"}, "avroSchema is invalid"),
    (numbers(1), reading("int"), "give it a default"),
    (numbers(1), {"positionalFieldMatching": True}, "positionalFieldMatching"),
    (encoded("int", [1]), {}, "not a record"),
    (encoded(record(n=["null", "r"]), []), {}, "recursiveFieldMaxDepth"),
    (encoded(record(d=logical("int", "date")), [{"d": -200_000}]), {"datetimeRebaseMode": "EXCEPTION"}, "1582"),
], ids=lambda value: value if isinstance(value, str) else "")
def test_refused_reads_name_their_cause(spark, directory, data, options, cause):
    fails(PySparkException, lambda: load(spark, directory, data, **options).collect(), cause)


@pytest.mark.parametrize("metadata", [{"org.apache.spark.version": "2.4.8"},
                                      {"org.apache.spark.version": "3.5.0", "org.apache.spark.legacyDateTime": ""}])
def test_julian_dates_of_spark_are_converted(spark, directory, metadata):
    data = encoded(record(d=logical("int", "date")), [{"d": -719_164}], metadata=metadata)
    assert load(spark, directory, data).collect() == [(date(1, 1, 1),)]


@pytest.mark.parametrize(("column", "options", "cause"), [
    ("1 `a b`", {}, "'a b' is not a valid name"),
    ("map(1, 2) v", {}, "cannot hold the column `v`"),
    ("1 v", {"compression": "gzip"}, "use snappy, deflate"),
    ("int(null) v", reading("int"), "field 'v'"),
    ("1 w", reading("int"), 'no field "w"'),
])
def test_refused_writes_leave_no_files(spark, directory, column, options, cause):
    fails(PySparkException, lambda: saved(spark.sql(f"SELECT {column}"), directory, **options), cause)
    assert not list(directory.iterdir())


@pytest.mark.parametrize("name", ["avro", "com.databricks.spark.avro", "com.databricks.spark.csv", "org.apache.spark.sql.json"])
def test_a_temporary_view_reads_a_format_by_any_name(spark, directory, name):
    spark.range(7, 8).write.format(name).save(f"{directory}/rows")
    source = f"USING {name} OPTIONS (path '{directory}/rows')"

    spark.sql(f"CREATE OR REPLACE TEMPORARY VIEW stored {source}")
    assert [int(row[0]) for row in spark.table("stored").collect()] == [7]
    fails(PySparkException, lambda: spark.sql(f"CREATE TEMPORARY VIEW stored {source}"), "ALREADY_EXISTS")

    spark.sql(f"CREATE OR REPLACE GLOBAL TEMP VIEW typed (id BIGINT) {source}")
    assert spark.sql("SELECT id FROM global_temp.typed").collect() == [(7,)]


def test_unread_bytes_of_a_value_give_a_warning(spark, spark_server):
    """No query of this server cuts a registry's prefix."""
    rows = spark.createDataFrame([(b"\x04\x06",)], "value binary")

    assert rows.select(from_avro("value", '"long"')).first()[0] == 2
    assert "more bytes than its schema reads" in spark_server.output()
