"""A PySpark program for test_wire.py. It prints the name of each check that has passed."""
import os
import re
import socket
import struct
from concurrent.futures import ThreadPoolExecutor
from datetime import date, datetime, timedelta
from decimal import Decimal

import grpc
import pandas as pd
import pyarrow as pa
from pyspark.errors import PySparkException
from pyspark.sql import Row, SparkSession
from pyspark.sql import functions as F
from pyspark.sql.connect.proto import ConfigRequest

spark = SparkSession.builder.getOrCreate()
PORT, TOKEN = re.search(r":(\d+)/;token=([^;]+)", os.environ["SPARK_REMOTE"]).groups()
CONFIG = "/spark.connect.SparkConnectService/Config"


def error_of(action):
    try:
        action()
    except PySparkException as error:
        return str(error)
    raise AssertionError("no error")


def answer_to_prefix(token, length):
    """Send only the start of a message, and return the types of the frames that end the call."""
    def frame(kind, flags, stream, content):
        return struct.pack(">IBI", len(content) << 8 | kind, flags, stream) + content

    headers = {":method": "POST", ":scheme": "http", ":authority": "localhost", ":path": CONFIG,
               "authorization": f"Bearer {token}"}
    block = b"".join(bytes([0, len(name), *name.encode(), len(value), *value.encode()]) for name, value in headers.items())
    with socket.create_connection(("localhost", int(PORT)), timeout=60) as connection, connection.makefile("rb") as reader:
        connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(4, 0, 0, b"") + frame(1, 4, 1, block)
                           + frame(0, 0, 1, struct.pack(">BI", 0, length)))
        kinds = []
        while len(kinds) < 2:
            head, _, stream = struct.unpack(">IBI", reader.read(9))
            reader.read(head >> 8)
            kinds += [{1: "HEADERS", 3: "RST_STREAM"}.get(head & 255)] * stream
        return kinds


def guards():
    operation = {"get": {"keys": ["spark.sql.ansi.enabled"]}}
    request = ConfigRequest(session_id=spark.session_id, operation=operation).SerializeToString()
    with grpc.insecure_channel(f"localhost:{PORT}", [("grpc.enable_http_proxy", 0)]) as channel:
        def status(token, message=request):
            try:
                channel.unary_unary(CONFIG)(message, timeout=60, metadata=[("authorization", f"Bearer {token}")] if token else [])
            except grpc.RpcError as error:
                return error.code().name
            return "OK"

        assert [status(token) for token in (None, TOKEN[:-1], TOKEN + "0", TOKEN[:-1] + "!")] == ["UNAUTHENTICATED"] * 4
        assert status(TOKEN, bytes((128 << 20) + 1)) == "RESOURCE_EXHAUSTED"
        with ThreadPoolExecutor(16) as pool:
            assert set(pool.map(status, [TOKEN] * 64)) == {"OK"}
    assert answer_to_prefix(TOKEN, (128 << 20) + 1) == answer_to_prefix("wrong", 100) == ["HEADERS", "RST_STREAM"]
    # The error is longer than the trailers that the client accepts.
    assert "é" * 100 in error_of(lambda: spark.range(1).select("é" * 20_000).collect())


def arrow():
    schema = ("t TINYINT, f FLOAT, m DECIMAL(38,2), s STRING, b BINARY, d DATE, i TIMESTAMP, n TIMESTAMP_NTZ, "
              "v INTERVAL DAY TO SECOND, a ARRAY<MAP<STRING,STRUCT<x:BOOLEAN>>>")
    time = datetime(1969, 12, 31, 23, 59, 59, 999_999)
    rows = [(-128, 0.5, Decimal("-1" + "0" * 25 + ".25"), "é", b"\0", date(1, 1, 1), time, time, timedelta(-1, 2, 3),
             [{"k": Row(x=True), "l": None}, None]), (None,) * 10]
    assert [tuple(row) for row in spark.createDataFrame(rows, schema).collect()] == rows
    frame = pd.DataFrame({"c": pd.Categorical(["a", None]), "t": pd.to_datetime([1000, None]), "s": ["x", "y"]})
    assert [tuple(row) for row in spark.createDataFrame(frame).collect()] == [
        ("a", datetime(1970, 1, 1, 0, 0, 0, 1), "x"), (None, None, "y")]
    table = pa.concat_tables([pa.table({"s": pa.array([text], pa.large_string()), "n": pa.nulls(1)}) for text in "ab"])
    assert spark.createDataFrame(table).toArrow().to_pydict() == {"s": ["a", "b"], "n": [None, None]}
    assert spark.range(2).select().collect() == [Row(), Row()]
    # Larger than the flow-control windows and the queues, in both directions.
    large = [(bytes([index]) * (1 << 19),) for index in range(12)]
    assert [tuple(row) for row in spark.createDataFrame(large, "b BINARY").collect()] == large


def parsed_fields():
    """Fields that are read directly equal those of the whole struct, also in branches and over several batches."""
    samples = ['{"a":%d,"s":{"x":1,"y":"p"},"l":[1]}', '{"s":{"y":%d},"a":"x"}', '{"s":%d,"l":["x"]}', '{"a":%d', "", None,
               '{"s":{"x":%d},"s":{"y":2},"ab":1,"a":1,"ab":2,"a":3}']
    texts = [(index, text and text % index) for index, text in enumerate(samples * 200)]
    source = spark.createDataFrame(texts, "id INT, value STRING")
    parsed = F.from_json("value", "a INT, s STRUCT<x:INT, y:STRING>, l ARRAY<INT>, _corrupt_record STRING")
    structs = source.select("id", parsed.alias("d"))
    whole = [row.d or Row(a=None, s=None, l=None, _corrupt_record=None) for row in structs.orderBy("id").collect()]
    assert tuple(whole[6]) == (3, Row(x=None, y="2"), None, None)
    assert structs.orderBy("id").select("d.*").collect() == whole
    assert structs.orderBy("id").select("d._corrupt_record").collect() == [(row._corrupt_record,) for row in whole]
    direct = source.select("id", F.when(F.col("id") % 2 == 0, parsed.a), parsed.s.y, parsed.s, parsed.a).orderBy("id")
    assert [row[1:] for row in direct.collect()] == [
        (None if index % 2 else row.a, row.s and row.s.y, row.s, row.a) for index, row in enumerate(whole)]
    strict = F.from_json("value", "a INT, l ARRAY<INT>", {"mode": "FAILFAST"})
    assert "MALFORMED_RECORD" in error_of(source.where("id = 2").select(strict.a).collect)


for check in guards, arrow, parsed_fields:
    check()
    print(check.__name__)
