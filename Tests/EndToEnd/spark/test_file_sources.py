"""File streams, moto's S3, Parquet against pyarrow, and the warnings and errors of files."""
import datetime
import gzip
import lzma
import os
import re
from decimal import Decimal
from pathlib import Path

import pyarrow as pa
import pyarrow.parquet as pq
import pytest
from harness.moto_server import CREDENTIALS, Moto
from harness.spark_session import settings
from pyspark.errors import PySparkException
from pyspark.sql.connect import proto
from spark.test_buckets import bucket_flags, objects

BUCKET = "s3a://spark-files"

pytestmark = [pytest.mark.core, pytest.mark.usefixtures("spark")]


@pytest.fixture(scope="module")
def moto():
    with Moto() as server:
        server.client("s3").create_bucket(Bucket="spark-files")
        for key, content in {"in/": b"", "in/day=1/a b+c.csv": b"1,x\n", "in/day=2/b.csv": b"2,y\n", "in/_SUCCESS": b"9,z\n",
                             "in2/c.csv": b"3,z\n", "out/old": b"old"}.items():
            server.put_object("spark-files", key, content)
        yield server


@pytest.fixture(scope="module")
def spark_flags(moto, shared_directory):
    return [*bucket_flags(moto, shared_directory), "--conf=spark.sql.session.timeZone=UTC"]


@pytest.fixture(scope="module")
def spark(spark):
    spark._jsc.hadoopConfiguration().set("fs.s3a.secret.key", "${secret:aws-secret-access-key}")
    return spark


@pytest.fixture(autouse=True)
def without_credentials(spark_server, capfd):
    yield
    output = capfd.readouterr().err + spark_server.output()
    for secret in CREDENTIALS.values():
        assert secret not in output


@pytest.fixture
def table(spark):
    return spark.read.csv(f"{BUCKET}/in", "n int, s string")


@pytest.fixture
def names(spark):
    return spark.read.csv(put("names.csv", "n,name\n1,one\n2,two\n"), header=True, inferSchema=True)


@pytest.fixture
def lines(spark):
    put("lines/a", "a")
    return spark.readStream.text("lines")


def put(path, content):
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path("unfinished").write_bytes(content if isinstance(content, bytes) else content.encode())
    os.rename("unfinished", path)
    return path


def rows(frame):
    return sorted(map(tuple, frame.collect()))


def fails(words, action):
    with pytest.raises(PySparkException, match=re.escape(words)):
        action()


def batches(frame, **options):
    seen = []
    writer = frame.writeStream.foreachBatch(lambda batch, _: seen.append(rows(batch))).options(**options)
    writer.trigger(availableNow=True).start().awaitTermination()
    return seen


def test_a_running_stream_finds_new_files_and_partitions(spark, names):
    os.mkdir("live")
    live = spark.readStream.schema("n int, day date").csv("live", header=True)
    query = live.join(names, "n").writeStream.format("memory").queryName("live").start()
    for number in (1, 2):
        put(f"live/day=2026-03-0{number}/{number}.csv.gz", gzip.compress(f"\ufeffn\r\n{number}\r\n".encode()))
        query.processAllAvailable()
    assert rows(spark.table("live")) == [(1, datetime.date(2026, 3, 1), "one"), (2, datetime.date(2026, 3, 2), "two")]
    query.stop()


def test_triggers_take_files_by_age_and_size(spark):
    for number, name in enumerate("cab"):
        os.utime(put(f"aged/{name}", name), (1000 + number, 1000 + number))
    latest = spark.readStream.options(maxFilesPerTrigger=2, latestFirst=True).text("aged")
    assert batches(latest) == [[("a",), ("b",)], [("c",)]]
    lines = spark.readStream.option("maxBytesPerTrigger", 2).text("aged")
    assert batches(lines, checkpointLocation="aged-state") == [[("a",), ("c",)], [("b",)]]
    put("aged/d", "d")
    assert batches(lines, checkpointLocation="aged-state") == [[("d",)]]


def test_a_linked_partition_is_read_but_never_deleted(spark, tmp_path):
    for name, text in {"table/day=1/a": "x", "archive/b": "y"}.items():
        (tmp_path / name).parent.mkdir(parents=True)
        (tmp_path / name).write_text(text)
    (tmp_path / "table/day=2").symlink_to("../archive")
    assert sorted(map(tuple, spark.read.text(str(tmp_path / "table")).collect())) == [("x", 1), ("y", 2)]

    spark.range(1).write.mode("overwrite").csv(str(tmp_path / "table"))
    assert (tmp_path / "archive/b").read_text() == "y"
    assert [row._c0 for row in spark.read.csv(str(tmp_path / "table")).collect()] == ["0"]


def test_a_bucket_is_read_with_partitions_and_globs(spark, table):
    assert rows(table) == [(1, "x", 1), (2, "y", 2)]
    assert spark.sparkContext._jsc.hadoopConfiguration().get("fs.s3a.endpoint").startswith("http://127.0.0.1")
    assert rows(spark.read.csv([f"{BUCKET}/in2/c.csv", f"{BUCKET}/in/*/b.*"])) == [("2", "y"), ("3", "z")]
    assert batches(spark.readStream.schema("n int, s string").csv(f"{BUCKET}/in")) == [rows(table)]


def test_a_static_side_sees_a_replaced_object(spark, moto):
    moto.put_object("spark-files", "static/c.csv", b"3,z\n")
    os.mkdir("keys")
    seen = []
    query = (spark.readStream.schema("n int").csv("keys").join(spark.read.csv(f"{BUCKET}/static", "n int, s string"), "n")
             .writeStream.foreachBatch(lambda batch, _: seen.extend(rows(batch))).start())
    put("keys/first", "3\n")
    query.processAllAvailable()

    moto.put_object("spark-files", "static/c.csv", b"3,new\n")
    fails("PATH_NOT_FOUND", lambda: spark.read.text(f"{BUCKET}/absent"))
    put("keys/second", "3\n")
    query.processAllAvailable()
    query.stop()
    assert seen == [(3, "z"), (3, "new")]


def test_a_bucket_is_overwritten_only_on_request(moto, table):
    fails("PATH_ALREADY_EXISTS", lambda: table.write.json(f"{BUCKET}/out"))
    table.write.partitionBy("day").json(f"{BUCKET}/out", "overwrite")

    written = {key.partition("part-")[0]: data for key, data in objects(moto, "spark-files").items() if key.startswith("out/")}
    assert written == {"out/_SUCCESS": b"", "out/day=1/": b'{"n":1,"s":"x"}\n', "out/day=2/": b'{"n":2,"s":"y"}\n'}


def test_parquet_in_a_bucket(spark, table):
    table.write.parquet(f"{BUCKET}/columns")
    assert rows(spark.read.parquet(f"{BUCKET}/columns")) == rows(table)
    # Lanes download files and row groups at the same time.
    with settings(spark, {"spark.millrace.splitBytes": "8b"}):
        assert rows(table) == rows(spark.read.parquet(f"{BUCKET}/columns")) == [(1, "x", 1), (2, "y", 2)]


def test_a_partial_name_and_encryption_are_refused(spark, table):
    fails("PATH_NOT_FOUND", lambda: spark.read.csv(f"{BUCKET}/i").show())
    fails("fs.s3a.encryption.algorithm", lambda: table.write.option("fs.s3a.encryption.algorithm", "SSE-KMS").csv(f"{BUCKET}/no"))


def test_a_stream_archives_objects(spark, moto):
    moto.put_object("spark-files", "in3/c.csv", b"3,new\n")
    archived = spark.readStream.options(cleanSource="archive", sourceArchiveDir=f"{BUCKET}/old").text(f"{BUCKET}/in3")
    assert batches(archived.where("_metadata.file_modification_time is not null")) == [[("3,new",)]]
    assert batches(archived) == []
    assert rows(spark.read.text(f"{BUCKET}/old/in3").selectExpr("*", "input_file_name()")) == [
        ("3,new", f"{BUCKET}/old/in3/c.csv")]


def test_parquet_from_pyarrow_and_back(spark):
    moment = datetime.datetime(2026, 3, 2, 7, 0, 0, 123456)
    original = pa.table({
        "tiny": pa.array([-128, None], pa.int8()), "small": pa.array([255, 0], pa.uint8()),
        "real": pa.array([1.5, -0.0], pa.float32()),
        "wide": [Decimal("-12345678901234567890.12"), None], "wall": [moment, None], "text": ["é\0\"", ""],
        "instant": [moment.replace(tzinfo=datetime.timezone.utc), None], "nested": [[{"a": [b"\xff", None]}], []]})
    pq.write_table(original, "original.parquet", row_group_size=1, compression="gzip")
    copy = spark.read.parquet("original.parquet")
    assert [kind for _, kind in copy.dtypes] == ["tinyint", "smallint", "float", "decimal(22,2)", "timestamp_ntz", "string",
                                                 "timestamp", "array<struct<a:array<binary>>>"], copy.dtypes
    copy.write.parquet("copy", compression="zstd")
    assert pq.read_table("copy").to_pylist() == original.to_pylist()
    assert copy.selectExpr("nested[0].a[0]").first()[0] == b"\xff"


def test_records_and_gzip_members_cross_buffers_and_overwrite_their_input(spark):
    spark.range(300).selectExpr("id", "concat(repeat('x', 20000), '\n\"') s").write.csv("large", escape='"', compression="gzip")
    large = spark.read.csv("large", "id long, s string", escape='"', multiLine=True)
    large.write.json("large", "overwrite")
    assert rows(spark.read.json("large").selectExpr("sum(id)", "min(length(s))", "max(length(s))")) == [(44850, 20002, 20002)]


def test_a_failed_overwrite_keeps_all_pieces(spark):
    spark.range(5).write.option("maxRecordsPerFile", 2).csv("pieces")
    assert [path.read_text() for path in sorted(Path("pieces").glob("part-*"))] == ["0\n1\n", "2\n3\n", "4\n"]
    fails("DIVIDE_BY_ZERO", lambda: spark.range(2).selectExpr("1 / id").write.csv("pieces", "overwrite"))
    assert spark.read.csv("pieces").count() == 5
    fails("archivePathFilter", lambda: spark.read.option("archivePathFilter", "*").csv("pieces").show())


def test_the_log_of_a_spark_sink_selects_the_files(spark, lines):
    # Spark's own sink leaves files that its log does not have.
    put("logged/_spark_metadata/0", 'v1\n{"path":"file:///elsewhere/a%20b","action":"add"}')
    put("logged/a b", "committed")
    put("logged/c", "abandoned")
    assert rows(spark.read.text("logged")) == [("committed",)]
    fails("_spark_metadata", lambda: lines.writeStream.start("logged", "text", checkpointLocation="logged-state"))
    fails("Spark's file sink", lambda: batches(spark.readStream.option("cleanSource", "delete").text("logged")))


def test_warning_for_another_separator(spark, spark_server):
    assert spark.read.csv(put("semicolons", "a;b\n1;2\n"), header=True).columns == ["a;b"]
    assert "set the option sep" in spark_server.output()


def test_warning_for_swapped_header(spark, spark_server):
    assert rows(spark.read.csv(put("swapped", "b,a\n1,2\n"), "a int, b int", header=True)) == [(1, 2)]
    assert "values are read by position" in spark_server.output()
    fails("differs from the columns a, b", spark.read.csv("swapped", "a int, b int", header=True, enforceSchema=False).show)


def test_warning_for_another_encoding_and_an_unknown_option(spark, spark_server):
    assert rows(spark.read.option("colour", "red").text(put("latin", b"\xfc"))) == [("\ufffd",)]
    assert "set the option encoding" in spark_server.output()
    assert "'colour' is ignored" in spark_server.output()


def test_warning_for_several_objects_in_one_document(spark, spark_server):
    assert rows(spark.read.json(put("objects", '{"a":1}\r\n{"a":2}'), multiLine=True)) == [(1,)]
    assert "remove the option multiLine" in spark_server.output()


def test_warning_for_repeated_header(spark, spark_server):
    assert rows(spark.read.csv(put("joined", "a\n1\na\n2\n"), header=True, inferSchema=True).dropna()) == [(1,), (2,)]
    assert "joined does not fit the schema" in spark_server.output()


def test_malformed_rows_are_dropped(spark):
    lenient = spark.read.csv(put("lenient", "1,x\ny,2\n"), "a int, b int", mode="DROPMALFORMED")
    # Each use checks only its own columns.
    assert rows(lenient.select("a").union(lenient.select("b"))) == [(1,), (2,)]
    assert rows(lenient.select("a").crossJoin(lenient.select("b"))) == [(1, 2)]


def test_an_empty_file_has_no_columns(spark):
    empty = spark.read.json(put("empty", ""))
    assert (empty.columns, empty.collect(), empty.count()) == ([], [], 0)


def test_unreadable_files_are_refused(spark):
    fails("truncated", spark.read.text(put("cut.gz", gzip.compress(b"a\n")[:-6])).show)
    fails("with xz", lambda: spark.read.option("ignoreCorruptFiles", True).text(put("intact.xz", lzma.compress(b"a"))).show())
    fails("Parquet", lambda: spark.read.parquet(put("text.csv", "n,name\n1,one\n2,two\n")).show())
    fails("multiLine", lambda: spark.read.json(put("pretty", '{\n"a": 1\n}')).show())


@pytest.mark.usefixtures("lines")
def test_bad_archive_directories_are_refused(spark):
    fails("sourceArchiveDir", lambda: batches(spark.readStream.option("cleanSource", "archive").text("lines")))
    inside = spark.readStream.options(cleanSource="archive", sourceArchiveDir="lines/old").text("lines")
    fails("contain the other", lambda: batches(inside))


def test_the_file_name_is_refused_after_an_aggregate(names):
    fails("directly after the read", lambda: names.groupBy("n").count().selectExpr("input_file_name()").show())


def test_the_legacy_calendar_applies_only_to_files_that_declare_it(spark):
    ancient = spark.sql("select array(date'1582-10-04') d")
    ancient.write.parquet("ancient")
    assert spark.read.option("datetimeRebaseMode", "LEGACY").parquet("ancient").collect() == ancient.collect()

    for form in ("parquet", "avro"):
        with settings(spark, {f"spark.sql.{form}.datetimeRebaseModeInWrite": "LEGACY"}):
            ancient.write.save(f"julian-{form}", form)
        assert spark.read.load(f"julian-{form}", form).collect() == ancient.collect()


def test_unknown_extensions_are_named(spark):
    command, relation = proto.Command(), proto.Plan()
    command.extension.type_url = "type.googleapis.com/other.Command"
    relation.root.extension.type_url = "type.googleapis.com/other.Relation"
    fails("other.Command", lambda: spark.client.execute_command(command))
    fails("other.Relation", lambda: spark.client.to_table(relation, {}))


def test_hdfs_requires_a_name_node_and_its_extra(spark):
    fails("fs.defaultFS", lambda: spark.read.csv("hdfs:///data").show())
    fails("extra 'hdfs'", lambda: spark.read.csv("hdfs://localhost/data").show())


def test_invalid_streams_are_refused(spark, lines):
    fails("Schema must be specified", lambda: batches(spark.readStream.json("lines")))
    fails("checkpointLocation", lambda: lines.writeStream.start("unused"))
    fails("output mode",
          lambda: lines.groupBy().count().writeStream.start("unused", outputMode="complete", checkpointLocation="no"))
    fails("clusterBy", lambda: lines.writeStream.clusterBy("value").format("memory").queryName("t").start())


def test_invalid_writes_are_refused(table):
    fails("bzip2", lambda: table.write.csv("unused", compression="bzip2"))
    fails("working directory", lambda: table.write.csv(".", "overwrite"))
