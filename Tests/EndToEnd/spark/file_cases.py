"""Reads and writes files in the working directory, and prints the results.

A case of file_cases.txt is a name in `PROGRAMS`.
"""
import contextlib
import gzip
import io
import os
import re
from pathlib import Path

import pyarrow as pa
import pyarrow.parquet as pq
from harness.recorded import Suite, each, lines_of
from pyspark.errors import PySparkException

HEADER, INFER = {"header": True}, {"header": True, "inferSchema": True}
BAD_CSV, BAD_JSON = "1,a\nx,b\n3\n4,d,e\n", '{"n":1,"s":"a"}\n{"n":"x","s":"b"}\n{"n":\n7\n'
TREE = {"y=1/c=a%2Fb/f": "1\n", "y=2/c=__HIVE_DEFAULT_PARTITION__/f": "2\n", "y=2/c=x y/f": "3\n"}
NESTED = {"a.csv": "1\n", "b.txt": "2\n", "sub/c.csv": "3\n", ".d.csv": "4\n", "_SUCCESS": "5\n",
          "e.csv": "", "_tmp/f.csv": "6\n"}
# Name, format, files, options, schema, and the path if it is not the directory.
READS = [
    ("plain", "csv", 'a,b\n1,"x,y"\n\n,""\n 2 ,"q\\"r"\n3', {}),
    ("windows", "csv", "\ufeffa,b\r\n1,x\r\n2,y\r\n", INFER),
    ("old mac", "csv", "a,b\r1,x\r2,y\r", INFER),
    ("names", "csv", "a,,A,b c, d\n1,2,3,4,5\n", HEADER),
    ("numbers", "csv", "i,l,d,f,e,s,p,n,b,m,z\n1,1,1,1,1e3, 1,+1,,true,1,007\n"
                       "2,3000000000,12345678901234567890123,2.5,NaN,2,-2,,FALSE,x,1\n", INFER),
    ("times", "csv", "d,t,z,m,s,y\n2026-03-02,2026-03-02 10:00:00,2026-03-02T10:00:00.5Z,2026-03-02,"
                     "02/03/2026,2026-03\n"
                     "2026-03-03,2026-03-02 11:00,2026-03-02T10:00:00+05:00,2026-03-02 10:00:00,1,2026-04\n", INFER),
    ("patterns", "csv", "d,t\n02.03.2026,02/03/2026 10:30\n",
     {**INFER, "dateFormat": "dd.MM.yyyy", "timestampFormat": "dd/MM/yyyy HH:mm"}),
    ("null value", "csv", "a;b\nNA;'x;y'\n2;\n# note\n", {**INFER, "sep": ";", "quote": "'", "nullValue": "NA", "comment": "#"}),
    ("doubled quotes", "csv", 'a,b\n"x ""y"" z",1\n', HEADER),
    ("line breaks", "csv", 'a,b\r\n"x\r\n""y""",1\r\n\r\nz,"\n"\r\n', {**HEADER, "multiLine": True, "escape": '"'}),
    ("line breaks without multiLine", "csv", 'a,b\n"x\ny",1\n', HEADER),
    ("latin", "csv", "a\nGrüße\n".encode("latin-1"), {**HEADER, "encoding": "ISO-8859-1"}),
    ("header only", "csv", "a,b\n", INFER),
    ("headers", "csv", {"1.csv": "a,b\n1,2\n", "2.csv.gz": gzip.compress(b"\na,b\n3,4.5\n"), "3.csv": ""}, INFER),
    ("permissive", "csv", BAD_CSV, {}, "n int, s string, _corrupt_record string"),
    ("drop", "csv", BAD_CSV, {"mode": "DROPMALFORMED"}, "n int, s string"),
    ("fail", "csv", BAD_CSV, {"mode": "FAILFAST"}, "n int, s string"),
    ("hidden", "csv", NESTED, {}),
    ("recursive", "csv", NESTED, {"recursiveFileLookup": True, "pathGlobFilter": "*.csv"}),
    ("glob", "csv", NESTED, {}, None, "{b*,s?b}"),
    ("missing", "csv", NESTED, {}, None, "nothing"),
    ("no match", "csv", NESTED, {}, None, "*.json"),
    ("partitions", "csv", TREE, {}),
    ("declared partitions", "csv", TREE, {}, "y string, n int"),
    ("one partition", "csv", TREE, {}, None, "y=2"),
    ("base path", "csv", TREE, {"basePath": "base_path"}, None, "y=2"),
    ("partition types", "text", {"_d=2026-03-02/t=2026-03-02 10%3A00%3A00/f=1.5/b=true/z=01/f": "x"}, {}),
    ("conflict", "text", {"a=1/f": "x", "b=1/f": "y"}, {}),
    ("objects", "json", '\ufeff{"b":1,"a":{"y":[1,2.5],"x":null}}\r\n\r\n[{"b":2},{"c":true}]\n'
                        '{"b":"x","e":{},"t":"2026-03-02"}', {}),
    ("corrupt", "json", BAD_JSON, {}),
    ("declared", "json", BAD_JSON, {}, "n int, s string"),
    ("drop json", "json", BAD_JSON, {"mode": "DROPMALFORMED"}, "n int, s string"),
    ("fail json", "json", BAD_JSON, {"mode": "FAILFAST"}, "n int, s string"),
    ("documents", "json", {"1": '[\n {"a": 1},\n {"a": 2}\n]\n', "2": '{\n "a": 3\n}', "3": "[]"}, {"multiLine": True}),
    ("json time", "json", '{"t":"02/03/2026 10:30"}', {"timestampFormat": "dd/MM/yyyy HH:mm"}, "t timestamp"),
    ("no files", "json", {"_SUCCESS": ""}, {}),
    ("lines", "text", "\ufeffa\r\n\nb\rc", {}),
    ("whole text", "text", "a\nb\n", {"wholetext": True}),
    ("separator", "text", "a||b\n||", {"lineSep": "||"}),
]
ROWS = """SELECT * FROM VALUES
    (1, 'a,"b"', 1.5D, DATE'2026-03-02', TIMESTAMP'2026-03-02 10:00:00.123', 1.25, true, 'x/y'),
    (2, '', NULL, NULL, NULL, NULL, NULL, NULL), (3, 'é\\nz', -0.25D, NULL, NULL, 2.5, false, 'x/y')
    AS t(n, s, f, d, t, m, b, p)"""


def show(name, make):
    print(f"== {name}")
    try:
        frame = make()
        print(frame.schema.simpleString(), *sorted(repr(tuple(row)) for row in frame.collect()), sep="\n")
    except Exception as error:
        # Classic PySpark raises the failure of a task as a Java exception.
        assert isinstance(error, PySparkException) or "Py4J" in type(error).__name__, error
        print("error", re.search(r"\[([A-Z_]{5,})", str(error))[1])


def show_files(directory):
    for path in sorted(Path(directory).rglob("[!.]*")):
        if path.is_file():
            data = gzip.decompress(path.read_bytes()) if path.suffix == ".gz" else path.read_bytes()
            print(path.parent, "".join(path.suffixes) or path.name, b"" if path.suffix == ".parquet" else data)


def read(spark, name, format, files, options, schema=None, path=""):
    directory = Path(name.replace(" ", "_"))
    for file, content in (files if isinstance(files, dict) else {"data": files}).items():
        (directory / file).parent.mkdir(parents=True, exist_ok=True)
        (directory / file).write_bytes(content if isinstance(content, bytes) else content.encode())
    show(name, lambda: spark.read.load(str(directory / path), format, schema, **options))


def parquet_reads(spark):
    os.mkdir("arrow")
    pq.write_table(pa.table({"id": [1], "User_Name": ["a"], "tags": [["x", None]]}), "arrow/1.parquet")
    pq.write_table(pa.table({"id": [2], "at": [{"x": 1.5}]}), "arrow/2.parquet", compression="zstd")
    show("parquet", lambda: spark.read.parquet("file:" + os.path.abspath("arrow")))
    show("merged", lambda: spark.read.parquet("arrow", mergeSchema=True))
    show("declared parquet", lambda: spark.read.schema("ID long, username string").parquet("arrow/1.parquet", "arrow/2.parquet"))
    show("self join",
         lambda: spark.read.parquet("arrow").select("id").join(spark.read.parquet("arrow"), "id").groupBy().count())


def numbers_of(spark):
    return spark.range(2).selectExpr("id", "id p")


def writes(spark):
    one = spark.sql(ROWS).coalesce(1)
    one.write.csv("out/csv", header=True)
    one.write.csv("out/options", sep="\t", nullValue="NA", escape='"', compression="gzip", timestampFormat="HH:mm")
    one.write.partitionBy("p", "t").json("out/json")
    one.select("s").write.text("out/text")
    one.limit(0).write.csv("out/empty", header=True)
    one.selectExpr("*", "array(n, NULL) a", "map('k', struct(s)) k", "X'00FF' x").write.partitionBy("b").save("out/parquet")
    show_files("out")
    show("written parquet", lambda: spark.read.parquet("out/parquet"))
    show("written json", lambda: spark.read.json("out/json"))
    show("exists", lambda: numbers_of(spark).write.json("out/json"))


def save_modes(spark):
    numbers = numbers_of(spark)
    for mode, options, frame in [("ignore", {}, numbers), ("ignore", {}, numbers), ("append", {}, numbers),
                                 ("overwrite", {"partitionOverwriteMode": "dynamic"}, numbers.where("p = 1")),
                                 ("overwrite", {}, numbers.where("p = 0"))]:
        frame.write.options(**options).parquet("modes", mode, partitionBy="p")
        show(f"{mode} {options}", lambda: spark.read.parquet("modes"))
    show("cached", lambda: spark.read.parquet("modes").cache())
    numbers.write.parquet("modes", "append", partitionBy="p")
    show("cached and appended", lambda: spark.read.parquet("modes"))


def refused_writes(spark):
    numbers = numbers_of(spark)
    show("nested csv", lambda: numbers.selectExpr("array(id)").write.csv("refused"))
    show("only partitions", lambda: numbers.write.partitionBy("id", "p").csv("refused"))
    show("same names", lambda: numbers.select("id", "id").write.json("refused"))


def output_of(spark, name):
    with contextlib.redirect_stdout(io.StringIO()) as output:
        PROGRAMS[name](spark)
    return lines_of(output.getvalue())


PROGRAMS = {case[0].replace(" ", "_"): lambda spark, case=case: read(spark, *case) for case in READS} | {
    function.__name__: function for function in (parquet_reads, writes, save_modes, refused_writes)}
CASES = Suite(__file__, each(output_of), settings={"spark.sql.session.timeZone": "Europe/Berlin"})
