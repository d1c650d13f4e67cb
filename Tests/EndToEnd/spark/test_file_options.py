"""Codecs, character sets and options give Spark's recorded results, and a misread file gets a warning with its cause."""
import bz2
import os
import zlib
from pathlib import Path

import pyarrow as pa
import pytest
from harness.recorded import source_of
from pyspark.sql import functions
from spark.file_option_cases import CASES, PROGRAMS, hadoop_blocks
from spark.test_file_sources import batches, fails, put, rows

pytestmark = pytest.mark.core

# The format, the content, the schema, the options, the column to read, its values, and the texts of the warning.
MISREAD = {
    "array": ("json", '[{"id":1},\n{"id":2},\n{"id":3}]', "id long", {}, "id", [None, 2, 3], ["set the option multiLine"]),
    "wrapped": ("json", '{"rows": [\n{"id":2}\n]}', "id long", {}, "id", [None, 2, None], ["set the option multiLine"]),
    "adjacent": ("json", '{"a":0}\n{"a":1}{"a":2}', "a long", {}, "a", [0, 1], ["only the first"]),
    "element": ("json", '[{"id":1,"kg":2.5},{"id":2,"kg":"n/a"}]', "id long, kg double", {}, "kg", [2.5, None],
                ["does not fit", "'n/a'", "`kg`"]),
    "title": ("csv", "Sales,,\nid,day,kg\n1,2,3\n", "id string, day string, kg string", {"header": True}, "id", ["id", "1"],
              ["title", "line 2"]),
    "separator": ("csv", "id;kg\n1;2\n", "id string, kg int", {"header": True}, "id", ["1;2"], ['";"', "option sep"]),
    "tabs": ("csv", "1\t2\n", "id string", {}, "id", ["1\t2"], ["option sep"]),
    "groups": ("csv", '"1,234.50"\n', "kg double", {}, "kg", [None], ["`kg`", "'1,234.50'", "locale"]),
    "date": ("csv", "01/03/2026\n", "day date", {}, "day", [None], ["`day`", "'01/03/2026'", "dateFormat"]),
    "fraction": ("csv", "3.0\n", "n int", {}, "n", [None], ["`n`", "'3.0'", "a double"]),
    "header": ("csv", "n\n1\n", "n int", {}, "n", [None, 1], ["option header"]),
    "padded": ("csv", "a, 2\n", "s string, n int", {}, "n", [None], ["ignoreLeadingWhiteSpace"]),
    "large": ("csv", "3000000000\n", "n int", {}, "n", [None], ["bigint"]),
    "quoted": ("json", '{"n":"1"}', "n int", {}, "n", [None], ["in quotes"]),
    "commas": ("csv", "n;kg\n1;1,50\n", "n int, kg double", {"header": True}, "n", [None], ['";"', "check the option sep"]),
    "comma": ("csv", "1,234.5;0\n1,50;0\n", "kg decimal(9,1), n int", {"sep": ";"}, "kg", [1234.5, 150], ["'1,50'", "locale"]),
    "backslash": ("csv", '"C:\\"\nx\n', "s string", {"multiLine": True}, "s", ['C:"\nx\n'], ["option escape"]),
    "missing": ("csv", "NA\n", "n int", {}, "n", [None], ["`n`", "'NA'", "nullValue"]),
}
CODECS = {
    "deflate": zlib.compress, "bz2": bz2.compress, "zst": lambda data: pa.compress(data, "zstd", asbytes=True),
    "lz4": lambda data: pa.compress(data, "lz4", asbytes=True), "snappy": lambda data: hadoop_blocks(data, "snappy", 200_000),
}


@pytest.fixture(scope="module")
def spark_flags():
    return CASES.flags


def warnings_about(server, name):
    return "\n".join(line for line in server.output().splitlines() if f"/{name}/" in line)


@pytest.mark.parametrize("case", CASES.cases, ids=source_of)
def test_reads_and_writes_match_spark(spark, case):
    assert set(map(source_of, CASES.cases)) == set(PROGRAMS)
    CASES.check(spark, [case])


@pytest.mark.parametrize("is_stream", [False, True], ids=["batch", "stream"])
@pytest.mark.parametrize("name", MISREAD)
def test_a_misread_file_is_named_with_its_cause(spark, spark_server, name, is_stream):
    format_name, content, schema, options, column, values, texts = MISREAD[name]
    directory = f"{name}-{is_stream}"
    put(f"{directory}/data", content)
    frame = (spark.readStream if is_stream else spark.read).load(directory, format_name, schema, **options).select(column)

    if is_stream:
        frame.writeStream.format("memory").queryName(name).trigger(availableNow=True).start().awaitTermination()
        frame = spark.table(name)
    assert [row[0] for row in frame.collect()] == values
    assert all(text in warnings_about(spark_server, directory) for text in texts), spark_server.output()


def test_inferred_schemas_get_the_same_warnings(spark, spark_server):
    put("document/a", MISREAD["array"][1])
    assert [row.id for row in spark.read.json("document").select("id").collect()] == [None, 2, 3]
    assert "set the option multiLine" in warnings_about(spark_server, "document")

    put("titled/a", MISREAD["title"][1])
    assert spark.read.csv("titled", header=True).columns == ["Sales", "_c1", "_c2"]
    assert "title" in warnings_about(spark_server, "titled").replace("titled", "")


def test_ordinary_files_get_no_warning(spark, spark_server):
    put("clean/index.csv", ",a,b\n0,x,y\n")
    put("clean/sparse.csv", "a,,\n1,b,c\n")
    put("clean/one.csv", "name\nAnna\n")
    put("clean/array.json", '[{"a":1},{"a":2}]\n')
    for name in ("index", "sparse", "one"):
        assert len(spark.read.csv(f"clean/{name}.csv", header=True).collect()) == 1
    assert rows(spark.read.json("clean/array.json")) == [(1,), (2,)]
    assert not warnings_about(spark_server, "clean")


@pytest.mark.parametrize("suffix", CODECS)
def test_a_compressed_file_is_read_whole_or_refused(spark, suffix):
    data = CODECS[suffix]("".join(f"{number}\n" for number in range(150_000)).encode())
    whole = spark.read.csv(put(f"whole.{suffix}", data), "n long")
    assert tuple(whole.agg(functions.count("n"), functions.sum("n")).first()) == (150_000, sum(range(150_000)))

    fails("is truncated", spark.read.text(put(f"cut.{suffix}", data[:-3])).count)
    fails("replace", spark.read.text(put(f"plain.{suffix}", "not compressed\n")).count)
    assert spark.read.option("ignoreCorruptFiles", True).text(f"plain.{suffix}").count() == 0


def test_text_in_another_encoding_names_the_option(spark, spark_server):
    put("wide/a", "id\né\n".encode("utf-16"))
    fails('set the option encoding to "UTF-16"', lambda: spark.read.csv("wide", header=True).collect())
    assert batches(spark.readStream.csv("wide", "id string", header=True, encoding="UTF-16")) == [[("é",)]]
    put("unmarked", "id\né\n".encode("utf-16-le"))
    fails('"UTF-16LE"', lambda: spark.read.csv("unmarked", encoding="UTF-16").collect())
    fails("iconv -l", lambda: spark.read.csv("wide", encoding="UTF-8//IGNORE").collect())

    spark.sql("SELECT 'é京'").write.csv("narrow", encoding="ISO-8859-1")
    assert [path.read_bytes() for path in Path("narrow").glob("part-*")] == [b"\xe9?\n"]
    assert "characters that ISO-8859-1 lacks" in spark_server.output()


def test_modification_times_are_in_the_zone_of_the_session(spark):
    os.utime(put("noon/a", "a"), (0, 12 * 3600))
    for name, time, count in [("After", "12:59:59", 1), ("After", "13:00:00", 0), ("Before", "13:00:01", 1)]:
        assert spark.read.option(f"modified{name}", f"1970-01-01T{time}").text("noon").count() == count
    fails("modifiedAfter must be a time", lambda: spark.read.option("modifiedAfter", "yesterday").text("noon").count())


def test_a_locale_does_not_read_english_names(spark):
    put("months", "1 Mar 2026\n")
    fails("must be English", lambda: spark.read.csv("months", "day date", locale="de-DE", dateFormat="d MMM yyyy").collect())
