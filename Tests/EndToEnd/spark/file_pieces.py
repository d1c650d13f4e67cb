"""Reads files in pieces of many sizes on four lanes, and checks the rows, their order and the errors."""
import bz2
import csv
import gzip
import io
import json
import os
from pathlib import Path

import pyarrow as pa
import pyarrow.parquet as pq
from pyspark.errors import PySparkException
from pyspark.sql import SparkSession

spark = SparkSession.builder.config("spark.millrace.lanes", "4").getOrCreate()
SCHEMA = "n long, s string"
PLAIN = [(n, "é" * (n % 7 + 1)) for n in range(60)]
QUOTED = [(n, ["a\nb", 'say "x",\n"y"', ",", '"', "\n\n#", "plain"][n % 6]) for n in range(60)]


def put(path, content):
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path(path).write_bytes(content if isinstance(content, bytes) else content.encode())
    return path


def rows(frame):
    return [*map(tuple, frame.collect())]


def as_csv(records, **dialect):
    text = io.StringIO()
    csv.writer(text, **dialect).writerows([("n", "s"), *records])
    return text.getvalue()


def as_json(records):
    return "".join(json.dumps({"n": n, "s": s}) + "\n" for n, s in records)


def fails(words, frame):
    try:
        frame.collect()
    except PySparkException as error:
        assert words in str(error), error
    else:
        raise AssertionError(f"no error with {words}")


def write_parquet(path, records, group):
    pq.write_table(pa.table({"n": [n for n, _ in records], "s": [s for _, s in records]}), path, row_group_size=group)
    return path


# Each directory has the same rows in all its files.
put("plain/crlf", as_csv(PLAIN))
put("plain/cr", as_csv(PLAIN, lineterminator="\r"))
put("plain/unended", as_csv(PLAIN, lineterminator="\n")[:-1])
put("plain/late-header", "\ufeff" + "#comment\n \n" * 30 + as_csv(PLAIN))
put("plain/packed.bz2", bz2.compress(as_csv(PLAIN).encode()))
put("plain/packed.gz", gzip.compress(as_csv(PLAIN).encode()))
put("quoted/crlf", '#a "comment\r\n' + as_csv(QUOTED))
put("quoted/all", as_csv(QUOTED, quoting=csv.QUOTE_ALL, lineterminator="\n"))
put("inches", "".join(f'{n},{n}" wide\n' for n in range(60)))
put("separated", "".join(f"{n}<{n}<>" for n in range(60)))
put("utf16", as_csv(PLAIN).encode("utf-16"))
put("latin", as_csv(PLAIN).encode("latin-1"))
for number in range(30):
    put(f"small/{number:02}", as_json(PLAIN[2 * number:2 * number + 2]))
put("bad.json", "\n" * 5 + as_json(PLAIN[:40]) + "{\n" + as_json(PLAIN[40:45]) + "{\n" * 20)
put("cut/a.gz", gzip.compress(as_json(PLAIN).encode())[:-6])
put("cut/b", as_json(PLAIN))
write_parquet("groups.parquet", PLAIN, 7)

for size in ("1b", "64b", "300b", "16k"):
    spark.conf.set("spark.millrace.splitBytes", size)
    assert rows(spark.read.csv("plain", SCHEMA, header=True, comment="#")) == PLAIN * 6, size
    assert rows(spark.read.csv("quoted", SCHEMA, header=True, comment="#", multiLine=True, escape='"')) == QUOTED * 2, size
    assert rows(spark.read.csv("inches", SCHEMA, multiLine=True)) == [(n, f'{n}" wide') for n in range(60)], size
    assert rows(spark.read.text("separated", lineSep="<>")) == [(f"{n}<{n}",) for n in range(60)], size
    assert rows(spark.read.csv("latin", SCHEMA, header=True, encoding="ISO-8859-1")) == PLAIN, size
    assert rows(spark.read.csv("utf16", SCHEMA, header=True, encoding="UTF-16")) == PLAIN, size
    assert rows(spark.read.json("small", SCHEMA)) == PLAIN, size
    assert rows(spark.read.parquet("groups.parquet").select("*", "_metadata.row_index")) == [(n, s, n) for n, s in PLAIN], size
    fails("record 46 of", spark.read.json("bad.json", SCHEMA, mode="FAILFAST"))
    # The test looks for one warning, of record 46.
    assert len(rows(spark.read.json("bad.json", SCHEMA))) == 66, size
    fails("truncated", spark.read.json("cut", SCHEMA))
    assert rows(spark.read.option("ignoreCorruptFiles", True).json("cut", SCHEMA)) == PLAIN * 2, size

# A limit reads the first batches in one lane, and splits the rest from the middle of a file or a row group.
spark.conf.set("spark.millrace.splitBytes", "32k")
numbers = [(n, "") for n in range(80_000)]
last = [(n,) for n in range(60_000, 80_000, 1000)]
for frame in (spark.read.csv(put("numbers", as_csv(numbers)), SCHEMA, header=True),
              spark.read.parquet(write_parquet("numbers.parquet", numbers, 9000)).selectExpr("n * 2 - _metadata.row_index n")):
    assert rows(frame.where("n >= 60000 and n % 1000 = 0").select("n").limit(100)) == last

# The static side of a join is cached in pieces, and only its changed file is read again.
spark.conf.set("spark.millrace.splitBytes", "64b")
put("side/a", as_json(PLAIN[:50]))
put("side/b", as_json(PLAIN[50:]))
os.mkdir("keys")
keys = spark.readStream.schema("n long").csv("keys")
query = keys.join(spark.read.json("side", SCHEMA), "n").writeStream.format("memory").queryName("joined").start()
for name in "12":
    os.rename(put("unfinished", "".join(f"{n}\n" for n in range(60))), f"keys/{name}")
    query.processAllAvailable()
    os.rename(put("unfinished", as_json([(50, "new")])), "side/b")
query.stop()
assert sorted(rows(spark.table("joined"))) == sorted(PLAIN + PLAIN[:50] + [(50, "new")])
print("ok")
