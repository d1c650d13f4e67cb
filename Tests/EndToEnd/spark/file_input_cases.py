"""Reads damaged files, strings and file streams in the working directory, and prints the results.

file_input_cases.txt has those of Apache Spark.
"""
import datetime
import gzip
import os
import re
import time
from contextlib import contextmanager
from pathlib import Path

import pyarrow as pa
import pyarrow.parquet as pq
from pyspark.errors import PySparkException
from pyspark.sql import SparkSession
from pyspark.sql import functions as F

spark = SparkSession.builder.config("spark.sql.session.timeZone", "Europe/Berlin").getOrCreate()
spark.conf.set("spark.sql.shuffle.partitions", "1")
clock = iter(range(1_700_000_000, 1_800_000_000))


def put(path, content):
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path("unfinished").write_bytes(content if isinstance(content, bytes) else content.encode())
    os.utime("unfinished", (next(clock),) * 2)
    os.rename("unfinished", path)
    return path


def rows(frame):
    return sorted(repr(tuple(row)).replace(os.getcwd(), "/CWD") for row in frame.collect())


def show(name, make):
    try:
        result = make()
        print(f"{name}:", *([result.schema.simpleString(), *rows(result)] if hasattr(result, "schema") else [result]))
    except Exception as error:
        # Classic PySpark raises the failure of a task as a Java exception.
        assert isinstance(error, PySparkException) or "Py4J" in type(error).__name__, error
        print(f"{name}: error", *re.findall(r"\[([A-Z_]{5,})", str(error))[:1])


@contextmanager
def setting(key, value):
    spark.conf.set(f"spark.sql.{key}", value)
    yield
    spark.conf.unset(f"spark.sql.{key}")


def batches(frame, checkpoint=None, mode="append", fails=False):
    seen = []

    def sink(batch, number):
        seen.append((number, rows(batch)))
        assert not fails

    writer = frame.writeStream.outputMode(mode).foreachBatch(sink).trigger(availableNow=True)
    query = writer.start(**{"checkpointLocation": f"state/{checkpoint}"} if checkpoint else {})
    try:
        query.awaitTermination()
    except PySparkException:
        assert fails
    return seen


def strings(*values):
    return spark.createDataFrame([(value,) for value in values], "value string")


def check_json_text():
    lines = ['{"p":12345678.90 , "q":[1.50, {"a" : "\\u00e9\\"}"}], "m":{"k":1e2}}',
             '{"p":-0,"q":[123456789012345678901234.5]}',
             '{"p":{ "x" : [1.0,\t"]\\\\"], "x":null }}', "{'p':{'y' : 'a\"}', \"z\":1.10},'q':[+INF, true]} tail", '{"p":NaN}']
    schema, path = "p string, q array<string>, m map<string,string>", put("text.json", "\n".join(lines))
    show("json text", lambda: spark.read.json(path, schema))
    show("json text with an encoding", lambda: spark.read.json(path, schema, encoding="UTF-8"))
    show("json text of strings", lambda: spark.read.json(strings(*lines), schema))
    show("json text, compressed", lambda: spark.read.json(put("text.json.gz", gzip.compress(lines[0].encode())), schema))
    with setting("json.enableExactStringParsing", "false"):
        show("json text, not exact", lambda: spark.read.json(path, schema))
    document = '[{"p": {\r\n  "a": 1.50 /* } */\n}},\n {"p": 007.10}]'
    compressed = put("document.json.gz", gzip.compress(document.encode()))
    lenient = {"multiLine": True, "allowComments": True, "allowNumericLeadingZeros": True}
    show("json document", lambda: spark.read.options(**lenient).json(put("document.json", document), "p string"))
    show("json document, compressed", lambda: spark.read.options(**lenient).json(compressed, "p string"))


def check_unused_columns():
    csv, schema = put("bad.csv", "1,x,2\n2,y,n/a\n3,z\n4,w,5,6\nv,u,7\n"), "a int, b string, c int"
    for options in [{}, {"columnPruning": False}, {"multiLine": True}]:
        frame = spark.read.options(**options).csv(csv, schema, mode="DROPMALFORMED")
        print(f"drop csv {options}:", [rows(frame.select(*names)) for names in ["a", "b", "ac", "cba"]] + [frame.count()])
    with setting("csv.parser.columnPruning.enabled", "false"):
        show("drop csv without pruning", lambda: spark.read.csv(csv, schema, mode="DROPMALFORMED").select("a"))
    show("fail csv", lambda: spark.read.csv(csv, schema, mode="FAILFAST").select("b"))
    show("corrupt csv", lambda: spark.read.csv(csv, f"{schema}, _corrupt_record string").select("a", "_corrupt_record"))
    json = put("bad.json", '{"a":1,"s":{"x":1,"y":"no"}}\n{"a":"no","s":{"x":2}}\n{"a":3,\n[{"a":4},{"a":5,"s":6}]\n')
    schema = "a int, s struct<x:int,y:int>"
    frame = spark.read.json(json, schema, mode="DROPMALFORMED")
    show("drop json", lambda: [rows(frame.select(name)) for name in ["a", "s.x", "*"]] + [frame.count()])
    show("corrupt json", lambda: spark.read.json(json, f"{schema}, _corrupt_record string").select("a", "_corrupt_record"))


def check_damaged_files():
    put("damaged/1.json", '{"a":1}\n')
    put("damaged/2.json.gz", b"not compressed")
    put("damaged/3.json.gz", gzip.compress(b'{"a":2}\n') + gzip.compress(b'{"a":3}\n')[:11])
    show("damaged", lambda: spark.read.json("damaged", "a int"))
    show("damaged, ignored", lambda: spark.read.option("ignoreCorruptFiles", True).json("damaged", "a int"))
    strict = spark.read.options(ignoreCorruptFiles=True, mode="FAILFAST")
    show("malformed is not damaged", lambda: strict.csv(put("word", "x"), "a int"))
    put("columns/2.parquet", "PAR1 is not enough")
    pq.write_table(pa.table({"at": [datetime.datetime(2026, 3, 2, 7)]}), "columns/1.parquet")
    with setting("files.ignoreCorruptFiles", "true"):
        show("damaged parquet", lambda: spark.read.parquet("columns", mergeSchema=True))
        os.remove("damaged/3.json.gz")
        show("damaged, inferred", lambda: spark.read.json("damaged"))


def check_settings():
    with setting("parquet.inferTimestampNTZ.enabled", "false"):
        show("without timestamp_ntz", lambda: spark.read.parquet("columns/1.parquet"))
    with setting("sources.default", "json"):
        spark.range(1).write.save("default")
        show("default format", lambda: (rows(spark.read.text("default")), rows(spark.read.load("default"))))
        stream = spark.readStream.schema("id long").load("default")
        stream.writeStream.trigger(availableNow=True).start("both", checkpointLocation="both").awaitTermination()
    show("checkpoint beside the data", lambda: spark.read.json("both"))
    with setting("streaming.checkpointLocation", "root"):
        stream = spark.readStream.schema("id long").json("default")
        stream.writeStream.trigger(availableNow=True).start("unnamed", "csv").awaitTermination()
    show("checkpoint of the session", lambda: (rows(spark.read.csv("unnamed")), len(os.listdir("root"))))
    spark.range(3).coalesce(1).write.parquet("gzip", compression="gzip")
    written, = Path("gzip").glob("*.gz.parquet")
    codec = pq.read_metadata(written).row_group(0).column(0).compression
    show("gzip parquet", lambda: (codec, pq.read_table(written).to_pydict()))
    with setting("parquet.datetimeRebaseModeInWrite", "LEGACY"), setting("parquet.datetimeRebaseModeInRead", "LEGACY"):
        spark.sql("select array(date'1582-10-15') d").write.parquet("rebased")
        show("legacy calendar", lambda: spark.read.parquet("rebased"))


def check_file_names():
    put("named/k=1/a b%é+[1]#.csv", "1\n2\n")
    put("named/k=2/c.csv", "3\n")
    frame, name = spark.read.csv("named", "n int"), F.input_file_name()
    show("file name", lambda: frame.where("n > 1").select((F.col("n") + 1).alias("m")).withColumn("file", name))
    show("rows by file", lambda: frame.groupBy(name.alias("file")).count())
    show("file name in a filter", lambda: frame.where(name.endswith("c.csv")))
    show("file name of a union", lambda: frame.select("n").where("n = 3").union(spark.range(1)).select(name))
    frame.createOrReplaceTempView("named")
    show("file name in SQL", lambda: spark.sql("select explode(array(n)), input_file_name() from named where k = 2"))
    show("file name of a join", lambda: frame.join(spark.read.csv("named", "n int"), "n").select(name))
    show("metadata", lambda: frame.where("n > 1").select("n", "_metadata"))
    show("metadata field", lambda: frame.where("_metadata.file_size = 2").select("*", "_metadata.file_name"))
    show("row index", lambda: spark.read.parquet("gzip").where("id > 0").select("id", "_metadata.row_index"))
    show("metadata without files", lambda: spark.range(1).select("_metadata"))
    stream = spark.readStream.schema("n int, k int").csv("named")
    show("file name of a stream", lambda: batches(stream.where("n = 3").select(name, "_metadata.file_size")))


def check_strings():
    objects = strings('{"b":1,"a":{"x":[1.5]}}', "", '[{"b":2},{\n"c":"x"}]', "{bad")
    show("json strings", lambda: spark.read.json(objects))
    show("json strings, declared", lambda: spark.read.json(objects, "b int", mode="DROPMALFORMED"))
    show("json strings, failing", lambda: spark.read.json(objects, "b int", mode="FAILFAST"))
    show("json strings, all malformed", lambda: spark.read.json(strings("{bad")))
    show("null json", lambda: spark.read.json(strings('{"a":1}', None)))
    show("null csv", lambda: spark.read.csv(strings("1", None)))
    show("no json strings", lambda: spark.read.json(strings()))
    lines = strings("# note", "a,b", '1,"x\ny"', " ", "a,b", "2.5,")
    show("csv strings", lambda: spark.read.csv(lines, header=True, inferSchema=True, comment="#"))
    show("csv strings, plain", lambda: spark.read.csv(strings("1,2", "3")))
    schema = "x int, y string, _corrupt_record string"
    show("csv strings, declared", lambda: spark.read.csv(lines, schema, header=True, comment="#"))
    show("no csv strings", lambda: spark.read.csv(strings()))
    show("numbers", lambda: spark.read.json(spark.range(1)))
    show("two columns", lambda: spark.read.json(objects.selectExpr("value", "value v")))


def check_streams():
    os.mkdir("in")
    show("empty directory", lambda: batches(spark.readStream.text("in"), "in"))
    put("in/a.txt", "a")
    show("first file", lambda: batches(spark.readStream.text("in"), "in"))
    put("in/b.log", "b")
    show("failed batch", lambda: batches(spark.readStream.text("in"), "in", fails=True))
    put("in/c.txt", "c")
    show("edited path", lambda: batches(spark.readStream.text("in/*.txt"), "in"))

    for mode in ["delete", "archive"]:
        for name in "ab":
            put(f"{mode}/{name}", name)
        stream = spark.readStream.options(cleanSource=mode, sourceArchiveDir="kept", maxFilesPerTrigger=1).text(mode)
        query = stream.writeStream.format("noop").start()
        query.processAllAvailable()
        # Spark cleans in the background.
        deadline = time.monotonic() + 10
        while os.path.exists(f"{mode}/a") and time.monotonic() < deadline:
            time.sleep(0.05)
        query.stop()
        print(f"{mode}:", [os.path.exists(path) for path in [f"{mode}/a", f"kept{os.getcwd()}/{mode}/a"]])


def check_state():
    os.mkdir("events")
    events = spark.readStream.schema("k string, n int").csv("events")
    edited = events.fillna(0).withColumn("k", F.trim("k"))
    for number, (frame, text) in enumerate([(events, "a,1\nb,2\n"), (edited, "a ,\nb,4\nc,1\n")]):
        put(f"events/{number}", text)
        print("totals:", batches(frame.groupBy("k").agg(F.sum("n"), F.avg("n")), "totals", "complete"))
        print("distinct:", batches(frame.dropDuplicates(["k"]), "distinct"))
        pairs = frame.where("n = 2").join(frame.where("n = 4").withColumnRenamed("n", "m"), "k")
        print("pairs:", batches(pairs, "pairs"))

    def timed(directory, seconds):
        put(f"{directory}/{seconds}", str(seconds))
        return spark.readStream.text(directory).selectExpr("timestamp_seconds(int(value)) t").withWatermark("t", "0 seconds")

    def windows(slow, fast):
        both = timed("slow", slow).union(timed("fast", fast))
        return both.groupBy(F.window("t", "10 seconds")).count().selectExpr("bigint(window.end)", "count")

    with setting("streaming.multipleWatermarkPolicy", "max"):
        show("fastest watermark", lambda: batches(windows(1, 25), "fastest"))
    show("the checkpoint keeps the policy", lambda: batches(windows(26, 45), "fastest"))


for check in (check_json_text, check_unused_columns, check_damaged_files, check_settings, check_file_names, check_strings,
              check_streams, check_state):
    print("==", check.__name__)
    check()
