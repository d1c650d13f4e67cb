"""Uses Python data sources, and prints what they did as JSON. data_source_program.txt has the results of Spark 4.3.

    TZ=America/New_York data_source_program.py DIRECTORY
"""
import datetime
import decimal
import json
import sys
from pathlib import Path

import pyarrow
from pyspark import TaskContext
from pyspark.sql import Row, SparkSession
from pyspark.sql import datasource as api
from pyspark.sql.streaming.datasource import ReadMaxRows, SupportsTriggerAvailableNow

WORK = Path(sys.argv[1])
TYPES = ("b boolean, t tinyint, s smallint, i int, l bigint, f float, d double, n decimal(20,3), text string, raw binary, "
         "day date, at timestamp, local timestamp_ntz, span interval day to second, items array<string>, "
         "pairs map<string,array<int>>, parts struct<x:int,y:struct<z:string>>")
VALUES = [(True, -3, 300, 70000, 1 << 40, 0.5, -0.0, decimal.Decimal("12345678901234567.891"), "żółć 🙂", b"\0\xff",
           datetime.date(1900, 2, 28), datetime.datetime(2026, 3, 1, 2, 3, 4, 5), datetime.datetime(1969, 1, 1),
           datetime.timedelta(days=-1, microseconds=7), ["a", None], {"k": [1, None], "l": None}, (1, ("z",))),
          (None,) * 17,
          (False, 0, 0, 0, 0, 0.0, 1e300, decimal.Decimal("-0.001"), "", b"", None, None, None, None, [], {}, (None, None))]


def note(name, *event):
    with (WORK / name).open("a") as file:
        file.write(json.dumps(event, default=repr) + "\n")


def notes(name):
    return [json.loads(line) for line in (WORK / name).read_text().splitlines()]


class Reader(api.DataSourceReader):
    def __init__(self, kind):
        self.kind = kind

    def partitions(self):
        return [api.InputPartition(number) for number in range(3 if self.kind in ("rows", "arrow") else 1)]

    def read(self, partition):
        first = partition.value * 12_000
        if self.kind == "rows":
            yield from (Row(name=f"n{number}", id=number) for number in range(first, first + 12_000))
        elif self.kind == "arrow":
            yield pyarrow.record_batch({"id": pyarrow.array([first, None], "int32"), "name": ["é", None]})
        else:
            yield from {"types": VALUES, "short": [(1,)], "scalar": [1]}[self.kind]


class Counter(api.DataSourceStreamReader, SupportsTriggerAvailableNow):
    def __init__(self, options):
        self.last = int(options["last"])

    def prepareForTriggerAvailableNow(self):
        pass

    def initialOffset(self):
        return {"next": 0}

    def getDefaultReadLimit(self):
        return ReadMaxRows(4)

    def latestOffset(self, start, limit):
        return {"next": min(start["next"] + limit.max_rows, self.last)}

    def partitions(self, start, end):
        return [api.InputPartition(range(start["next"], end["next"]))]

    def read(self, partition):
        return ((number, "counted") for number in partition.value)


class Message(api.WriterCommitMessage):
    def __init__(self, rows):
        self.rows = rows


class Writer(api.DataSourceWriter):
    def __init__(self, options, overwrite):
        self.log, self.overwrite, self.failing = options["path"], overwrite, options.get("failing")

    def write(self, rows):
        rows = [repr(tuple(row)) for row in rows]
        if self.failing and any(self.failing in row for row in rows):
            raise ValueError("a bad row")
        return Message([TaskContext.get().partitionId(), rows])

    def commit(self, messages, *batch):
        note(self.log, "commit", *batch, self.overwrite, [message.rows for message in messages])

    def abort(self, messages, *batch):
        note(self.log, "abort", *batch)


class StreamWriter(Writer, api.DataSourceStreamWriter):
    pass


class ArrowWriter(Writer, api.DataSourceArrowWriter):
    def write(self, batches):
        return Message([[str(kind) for kind in batch.schema.types] + [batch.to_pydict()] for batch in batches])


class Sample(api.DataSource):
    def schema(self):
        return TYPES if self.options.get("KIND") == "types" else "id int, name string"

    def reader(self, schema):
        return Reader(self.options["kind"])

    def streamReader(self, schema):
        return Counter(self.options)

    def writer(self, schema, overwrite):
        return (ArrowWriter if "arrow" in self.options else Writer)(self.options, overwrite)

    def streamWriter(self, schema, overwrite):
        return StreamWriter(self.options, overwrite)


class PairReader(api.SimpleDataSourceStreamReader):
    def initialOffset(self):
        return {"next": 0}

    def read(self, start):
        end = {"next": min(start["next"] + 2, 4)}
        return self.readBetweenOffsets(start, end), end

    def readBetweenOffsets(self, start, end):
        return iter([(number,) for number in range(start["next"], end["next"])])


class Pairs(api.DataSource):
    @classmethod
    def name(cls):
        return "pairs"

    def schema(self):
        return "id int"

    def simpleStreamReader(self, schema):
        return PairReader()


def failure(action, *words):
    """Which of the words the error has."""
    try:
        action()
    except Exception as error:
        return [word for word in words if word in str(error)]


def batches(spark):
    def read(kind):
        return spark.read.format("sample").option("Kind", kind).load()

    rows, typed = read("rows"), read("types")
    typed.write.format("Sample").mode("append").save("typed")
    spark.range(0, 5).repartition(1).write.format("sample").mode("overwrite").option("arrow", 1).save("arrow")
    spark.range(0, 4).repartition(2).write.format("sample").mode("append").save("parts")
    writer = spark.range(3).write.format("sample").option("failing", "(2,)")
    return {
        "rows": [rows.schema.simpleString(), rows.count(), rows.select("name").collect()[12_000], rows.limit(2).collect()],
        "arrow": read("arrow").collect(),
        "declared": spark.read.format("sample").schema("name string, id bigint").load(kind="rows").first(),
        "typed": [list(map(repr, typed.collect())), notes("typed")],
        "written": [notes("arrow"), [(number, len(part)) for number, part in notes("parts")[0][2]]],
        "short": failure(read("short").collect, "DATA_SOURCE_RETURN_SCHEMA_MISMATCH"),
        "scalar": failure(read("scalar").collect, "DATA_SOURCE_INVALID_RETURN_TYPE"),
        "raising": failure(read("other").collect, "KeyError", "data_source_program.py"),
        "mode": failure(lambda: writer.save("failed"), "UNSUPPORTED_DATA_SOURCE_SAVE_MODE"),
        "aborted": [failure(lambda: writer.mode("append").save("failed"), "a bad row"), notes("failed")],
    }


def streams(spark):
    def copy(last, **options):
        writer = spark.readStream.format("sample").load(last=last).writeStream.format("sample").options(**options)
        query = writer.trigger(availableNow=True).start("stream", checkpointLocation=str(WORK / "checkpoint"))
        query.awaitTermination()
        return json.loads(query.lastProgress["sources"][0]["endOffset"].replace("'", '"'))

    ends = [copy(6), failure(lambda: copy(9, failing="(7,"), "a bad row"), copy(11)]
    query = spark.readStream.format("pairs").load().writeStream.format("memory").queryName("pairs").start()
    query.processAllAvailable()
    query.stop()
    return {"ends": ends, "stream": notes("stream"), "simple": spark.table("pairs").collect()}


session = SparkSession.builder.master("local[1]").config("spark.ui.enabled", "false").getOrCreate()
session.dataSource.register(Sample)
session.dataSource.register(Pairs)
for case, result in {**batches(session), **streams(session)}.items():
    print(f"== {case}\n{json.dumps(result)}")
