"""The program of write_local.py: queries whose checkpoints are embedded logs. Its argument is the number of the run.

The session's time zone is not the machine's, and the Avro record has no fields. So the results depend on the pinned settings.
"""
import json
import sqlite3
import sys
from pathlib import Path

from pyspark.sql import SparkSession
from pyspark.sql import functions as F
from pyspark.sql.avro.functions import from_avro

RUN = int(sys.argv[1])
URL = f"jdbc:sqlite:{Path.cwd()}/embedded.db"
spark = SparkSession.builder.config("spark.sql.session.timeZone", "Asia/Tokyo").getOrCreate()

Path("numbers").mkdir(exist_ok=True)
Path(f"numbers/{RUN}.csv").write_text("".join(f"{number}\n" for number in range(4 * RUN, 4 * RUN + 4)))
numbers = spark.readStream.csv("numbers", "n long")


def report(name, rows):
    print(json.dumps([name, [list(row) for row in rows]]), flush=True)


def finish(name, writer):
    writer.trigger(availableNow=True).start(checkpointLocation=f"embedded/{name}").awaitTermination()


def show(name, frame, mode):
    finish(name, frame.writeStream.outputMode(mode).foreachBatch(lambda batch, _: report(name, batch.collect())))


show("sums", numbers.groupBy(F.expr("n % 3")).sum("n"), "complete")
show("distinct", numbers.selectExpr("n div 6").distinct(), "append")

sides = [numbers.selectExpr(f"n AS {name}", f"n % 4 AS {name}_rest") for name in "ab"]
either = "(a_rest = b_rest AND a = 1) OR (a_rest = b_rest AND a = 2)"
show("join", sides[0].join(sides[1], F.expr(either)).select("a", "b"), "append")

record = from_avro(F.expr("binary(substring(string(n), 1, 0))"), json.dumps({"type": "record", "name": "empty", "fields": []}))
show("types", numbers.groupBy(F.to_json(F.struct(record.alias("r")))).count(), "complete")

times = numbers.selectExpr("n", "timestamp_seconds(3600 * n) AS at")
options = {"format": "jdbc", "url": URL, "date_class": "TEXT"}
finish("sink", times.writeStream.format("jdbc").options(url=URL, date_class="TEXT", dbtable="sink"))
finish("function", times.writeStream.foreachBatch(
    lambda batch, _: batch.write.save(mode="append", dbtable="function", **options)))
for table in ("sink", "function"):
    report(table, sqlite3.connect("embedded.db").execute(f'SELECT n, substr(at, 12, 2) FROM "{table}"'))
