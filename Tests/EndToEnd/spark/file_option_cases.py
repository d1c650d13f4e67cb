"""Reads files with Hadoop's codecs, other character sets and the less common options, and prints the results.

A case of file_option_cases.txt is a name in `PROGRAMS`.
"""
import bz2
import contextlib
import datetime
import io
import os
import struct
import zlib
from pathlib import Path

import pyarrow as pa
import pyarrow.parquet as pq
from harness.recorded import Suite, each, lines_of
from spark.file_cases import HEADER, INFER, read, show, show_files

TABLE = b"id,name\n1,one\n2,two\n"
CHARACTER_SETS = {
    "GBK": "北京", "GB18030": "北京😀", "Big5": "臺北", "Shift_JIS": "表ソ〜\\~", "windows-31j": "表①",
    "EUC-JP": "東京", "EUC-KR": "서울",
    "ISO-2022-JP": "東京", "windows-1251": "Москва", "KOI8-R": "Москва", "ISO-8859-2": "Łódź", "windows-1250": "Łódź",
    "UTF-16": "名😀", "UTF-16BE": "名😀", "UTF-16LE": "名😀", "UTF-32": "名😀",
}
PYTHON_NAMES = {"windows-31j": "cp932"}
QUOTES = 'a,"b "c" d",e\n"x"y,z,1\n"p,"q" r,s",t,2\n"m ""n""",o,3\n"u"v,w\n'
TIMES = '{"t":"2026-03-02 10:00:00","d":"2026-03-02","m":"2026-03-02T10:00:00Z","s":"x","y":"2026"}\n{"m":"no","s":""}\n'
DECIMALS = '{"a":1.50,"b":0.001,"c":1.25e1,"d":1,"e":1.5e-50,"f":[1.5,22.25],"g":-0.0}\n{"a":123.4,"d":2.5}\n'
ALL_NULL = '{"a":null,"b":[],"c":{"x":null,"y":1},"d":"","e":[null],"f":{"x":null},"g":1}\n'


def hadoop_blocks(data, codec, size):
    """Blocks of this size, each in two compressed parts."""
    def block(text):
        parts = [pa.compress(half, codec, asbytes=True) for half in (text[:len(text) // 2], text[len(text) // 2:])]
        return struct.pack(">I", len(text)) + b"".join(struct.pack(">I", len(part)) + part for part in parts)

    return b"".join(block(data[start:start + size]) for start in range(0, len(data), size))


# Name, format, files, options and schema.
READS = [
    ("deflate", "csv", {"a.csv.deflate": zlib.compress(TABLE)}, INFER),
    ("bzip2", "csv", {"a.csv.bz2": bz2.compress(TABLE, 1) + bz2.compress(b"3,three\n")}, INFER),
    ("bzip2 json", "json", {"a.json.bz2": bz2.compress(b'[{"a":1},\n{"a":2}]')}, {"multiLine": True}),
    ("zstd", "csv", {"a.csv.zst": pa.compress(TABLE, "zstd", asbytes=True) + pa.compress(b"3,c\n", "zstd", asbytes=True)}, INFER),
    ("snappy", "csv", {"a.csv.snappy": hadoop_blocks(TABLE, "snappy", 12)}, INFER),
    ("lz4", "csv", {"a.csv.lz4": hadoop_blocks(TABLE, "lz4_raw", 12)}, INFER),
    *((f"read {name}", "csv", f"id,name\n1,{text}\n2,b\n".encode(PYTHON_NAMES.get(name, name)),
       {**INFER, "encoding": name, "multiLine": True}) for name, text in CHARACTER_SETS.items()),
    ("json in Shift_JIS", "json", '{"a":"表\\n\\"ソ"}\n'.encode("shift_jis"), {"encoding": "Shift_JIS", "lineSep": "\n"}),
    ("UTF-16 without a mark", "csv", "a\né\n".encode("utf-16-be"), {**HEADER, "encoding": "UTF-16", "multiLine": True}),
    ("EBCDIC", "csv", "a\nZürich\n".encode("cp037"), {**HEADER, "encoding": "IBM037", "multiLine": True}),
    ("undefined bytes", "csv", b"a\nx\x81y\n", {**HEADER, "encoding": "windows-1252"}),
    ("timestamps", "json", TIMES, {"inferTimestamp": True}),
    ("timestamp pattern", "json", '{"t":"02/03/2026 10:30","u":"2026-03-02 10:00:00"}',
     {"inferTimestamp": True, "timestampFormat": "dd/MM/yyyy HH:mm"}),
    ("late text", "json", '{"t":"2026-03-02 10:00:00"}\n' * 20 + '{"t":"soon"}', {"inferTimestamp": True}),
    ("decimals", "json", DECIMALS, {"prefersDecimal": True}),
    ("decimal strings", "json", '{"a":"1.50","b":"1,234.5","c":"x","d":"12"}', {"prefersDecimal": True}),
    ("late fraction", "json", '{"a":1.5}\n' * 20 + '{"a":1.125}', {"prefersDecimal": True}),
    ("all null", "json", ALL_NULL, {"dropFieldIfAllNull": True}),
    *((f"locale {name}", "csv", f"{text};1.5\n", {"sep": ";", "locale": name}, "a decimal(10,2), b double")
      for name, text in [("de-DE", "1.234,50"), ("pt-BR", "-0,5"), ("fr-FR", "1234,5"), ("en-GB", "1,234.50"),
                         ("de-CH", "12.5")]),
    ("locale json", "json", '{"a":"1.234,50","b":1.5}', {"locale": "de-DE"}, "a decimal(10,2), b decimal(10,2)"),
    ("locale inference", "csv", "1.234,50;1.5;7\n", {"sep": ";", "locale": "de-DE", "inferSchema": True}),
    *((f"quotes {name}", "csv", QUOTES, {"unescapedQuoteHandling": name}, "a string, b string, c string")
      for name in ["STOP_AT_DELIMITER", "STOP_AT_CLOSING_QUOTE", "BACK_TO_DELIMITER", "SKIP_VALUE", "RAISE_ERROR"]),
]


def modification_times(spark):
    os.mkdir("dated")
    for day in (1, 2, 3):
        Path(f"dated/{day}").write_text(f"{day}\n")
        os.utime(f"dated/{day}", (0, datetime.datetime(2026, 3, day, 12, tzinfo=datetime.UTC).timestamp()))
    # In another zone than UTC, Spark applies the offset twice.
    for options in [{"modifiedAfter": "2026-03-02T11:59:59"}, {"modifiedAfter": "2026-03-02T12:00:00"},
                    {"modifiedBefore": "2026-03-02T12:00:00"}, {"modifiedBefore": "2026-03-02T12:00:01"},
                    {"modifiedAfter": "2026-03-02", "modifiedBefore": "2026-03-03 00:00:00"},
                    {"modifiedAfter": "2027-01-01T00:00:00"}]:
        show(str(options), lambda options=options: spark.read.options(timeZone="UTC", **options).text("dated"))


def bytes_that_are_not_text(spark):
    Path("cafe.txt").write_bytes(b"caf\xe9\n")
    pq.write_table(pa.table({"value": pa.array([b"caf\xe9"]).view(pa.string())}), "cafe.parquet")
    for name, frame in [("text", spark.read.text("cafe.txt")), ("parquet", spark.read.parquet("cafe.parquet"))]:
        show(name, lambda frame=frame: frame.selectExpr("value", "hex(value)", "decode(binary(value), 'ISO-8859-1')"))


def binary_as_string(spark):
    pq.write_table(pa.table({"b": [b"ab"], "l": [[b"c"]], "f": pa.array([b"de"], pa.binary(2))}), "binary.parquet")
    spark.sql("SELECT X'6162' b").write.parquet("binary")
    spark.conf.set("spark.sql.parquet.binaryAsString", "true")
    try:
        show("other writer", lambda: spark.read.parquet("binary.parquet"))
        show("Spark's types", lambda: spark.read.parquet("binary").selectExpr("typeof(b)"))
    finally:
        spark.conf.unset("spark.sql.parquet.binaryAsString")


def written_character_sets(spark):
    for name, text in CHARACTER_SETS.items():
        frame = spark.createDataFrame([(1, text), (2, "b")], "id int, name string").coalesce(1)
        frame.write.csv(f"encoded/{name}", header=True, encoding=name)
    spark.sql("SELECT 'é' a").write.json("encoded/json", encoding="ISO-8859-1")
    show_files("encoded")


def functions(spark):
    for expression in ["hex(encode('北京', 'GBK'))", "decode(X'CCEEF1EAE2E0', 'windows-1251')",
                       """schema_of_json('{"a":1.50,"t":"2026-03-02 10:00:00","n":null}',
                          map('prefersDecimal', 'true', 'inferTimestamp', 'true', 'dropFieldIfAllNull', 'true'))""",
                       "from_csv('1.234,5', 'a decimal(6,1)', map('locale', 'de-DE', 'sep', ';')).a"]:
        show(expression[:20], lambda expression=expression: spark.sql(f"SELECT {expression} v"))


def output_of(spark, name):
    with contextlib.redirect_stdout(io.StringIO()) as output:
        PROGRAMS[name](spark)
    return lines_of(output.getvalue())


PROGRAMS = {case[0].replace(" ", "_"): lambda spark, case=case: read(spark, *case) for case in READS} | {
    function.__name__: function
    for function in (modification_times, bytes_that_are_not_text, binary_as_string, written_character_sets, functions)}
CASES = Suite(__file__, each(output_of),
              settings={"spark.sql.session.timeZone": "Europe/Berlin", "spark.sql.legacy.javaCharsets": "true"})
