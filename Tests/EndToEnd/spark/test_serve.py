"""`millrace spark serve` runs batch queries of the unpatched client, without a broker.

The client in this process is adapted, so the tests with `in_stock_client` send their bodies to stock_client.py.
"""
import contextlib
import datetime
import gc
import inspect
import io
import multiprocessing
import os
import re
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from harness.spark_session import PYTHON
from pyspark import StorageLevel, cloudpickle, errors
from pyspark.sql import SparkSession
from pyspark.sql import functions as F
from pyspark.sql.types import DayTimeIntervalType, StructType, YearMonthIntervalType

pytestmark = pytest.mark.core


@pytest.fixture(scope="module")
def no_broker():
    """The port is bound but does not listen, so it refuses connections."""
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield f"127.0.0.1:{reserved.getsockname()[1]}"


@pytest.fixture(scope="module")
def serve(millrace, no_broker):
    return [millrace, "spark", "serve", "-b", no_broker, "--port", "0", "--python", PYTHON]


@pytest.fixture(scope="module")
def server(serve, shared_directory):
    """After the tests, it must stop cleanly, with no further output and no file left."""
    environment = {**os.environ, "TZ": "Asia/Tokyo", "TMPDIR": str(shared_directory)}
    # It takes precedence over TMPDIR.
    del environment["MILLRACE_STATE_DIR"]

    with subprocess.Popen([*serve, "--conf", "a.b=c=d"], stdout=subprocess.PIPE, text=True, env=environment) as process:
        try:
            yield process
            process.send_signal(signal.SIGTERM)
            assert process.wait(60) == 0
        finally:
            process.kill()
        assert process.stdout.read() == ""
    assert list(shared_directory.iterdir()) == []


@pytest.fixture(scope="module")
def stock_client(server):
    """Call a function with a new session in the client's process."""
    def call(function, **arguments):
        own.send_bytes(cloudpickle.dumps((function, arguments)))
        if failure := own.recv():
            pytest.fail(failure, pytrace=False)

    cloudpickle.register_pickle_by_value(sys.modules[__name__])
    url = re.fullmatch(r"SPARK_REMOTE=(sc://localhost:\d+/;token=\w+)\n", server.stdout.readline())[1]
    own, other = multiprocessing.Pipe()
    with subprocess.Popen([PYTHON, Path(__file__).with_name("stock_client.py"), str(other.fileno())], pass_fds=[other.fileno()],
                          env={**os.environ, "SPARK_REMOTE": url, "TZ": "Asia/Tokyo"}) as process:
        try:
            other.close()
            yield call
            own.close()
            assert process.wait(60) == 0
        finally:
            process.kill()


def in_stock_client(body):
    """The body's first argument is the session. Its other arguments are fixtures."""
    def test(stock_client, **arguments):
        stock_client(body, **arguments)

    session, *others = inspect.signature(body).parameters.values()
    test.__signature__ = inspect.Signature([session.replace(name="stock_client"), *others])
    return test


def printed(action, *arguments, **options):
    with contextlib.redirect_stdout(io.StringIO()) as text:
        action(*arguments, **options)
    return text.getvalue()


def fails(kind, part, action):
    try:
        action()
    except kind as error:
        assert part in str(error), error
        return error
    raise AssertionError(f"no error with {part}")


@in_stock_client
def test_settings(spark):
    assert spark.version == "4.3.0"
    assert [spark.conf.get(key) for key in ("a.b", "spark.sql.shuffle.partitions")] == ["c=d", "4"]
    assert spark.conf.get("spark.sql.session.timeZone") == "Asia/Tokyo"
    assert spark.conf.get("absent", "default") == "default"
    fails(errors.SparkNoSuchElementException, "absent", lambda: spark.conf.get("absent"))
    fails(errors.IllegalArgumentException, "Mars", lambda: spark.conf.set("spark.sql.session.timeZone", "Mars"))
    fails(errors.UnsupportedOperationException, "groupByOrdinal", lambda: spark.conf.set("spark.sql.groupByOrdinal", False))
    assert spark.sql("SET spark.sql.ansi.enabled=false").first() == ("spark.sql.ansi.enabled", "false")
    assert spark.sql("SELECT 1 / 0").first() == (None,)
    spark.conf.unset("spark.sql.ansi.enabled")


@in_stock_client
def test_output(spark):
    frame = spark.createDataFrame([("a\nb", 1), ("中文字符", None), ("x" * 21, 3)], "s string, n int")
    assert printed(frame.show, 2) == (
        "+--------+----+\n|       s|   n|\n+--------+----+\n|    a\\nb|   1|\n|中文字符|NULL|\n+--------+----+\n"
        "only showing top 2 rows\n")
    assert "|xxxxxxxxxxxxxxxxx...|   3|" in printed(frame.show)
    assert "|a\\nb                 |1   |" in printed(frame.show, truncate=False)
    assert printed(frame.show, 1, vertical=True) == "-RECORD 0---\n s   | a\\nb \n n   | 1    \nonly showing top 1 row\n"
    spark.conf.set("spark.sql.repl.eagerEval.enabled", True)
    assert "<tr><td>&lt;</td></tr>" in spark.sql("SELECT '<' AS c")._repr_html_()
    nested = spark.createDataFrame([], "m map<string, array<bigint>>, `a b` struct<t: timestamp not null>")
    assert printed(nested.printSchema).splitlines() == [
        "root", " |-- m: map (nullable = true)", " |    |-- key: string", " |    |-- value: array (valueContainsNull = true)",
        " |    |    |-- element: long (containsNull = true)", " |-- a b: struct (nullable = true)",
        " |    |-- t: timestamp (nullable = false)", ""]
    assert StructType.toDDL(nested.schema) == "m MAP<STRING, ARRAY<BIGINT>>,`a b` STRUCT<t: TIMESTAMP NOT NULL>"
    assert nested.collect() == []
    moment = datetime.datetime(2026, 3, 2, 7, 0, 0, 5)
    assert spark.createDataFrame([(moment,)]).first() == (moment,)
    assert spark.range(25_000).toPandas()["id"].tolist() == list(range(25_000))


@in_stock_client
def test_times(spark):
    frame = spark.createDataFrame([(datetime.timedelta(minutes=90, seconds=5), datetime.date(2026, 3, 2))],
                                  "span interval day to second, day date")
    assert frame.select(F.col("span").cast("interval minute").cast("long"),
                        F.col("span").cast(DayTimeIntervalType(1, 1)).cast("int"),
                        F.col("day") + F.make_interval(days=F.lit(3))).first() == (90, 1, datetime.date(2026, 3, 5))
    assert frame.select(F.col("span").cast("interval minute").cast("long")).columns == ["span"]
    assert frame.select(F.col("span").cast("long")).first() == (5405,)


@in_stock_client
def test_the_legacy_time_parser(spark):
    tweet = spark.range(1).select(F.lit("Mon Mar 02 07:00:00 +0000 2026").alias("text"))
    fails(errors.PySparkException, "spark.sql.legacy.timeParserPolicy=LEGACY",
          lambda: tweet.select(F.to_timestamp("text", "EEE MMM dd HH:mm:ss Z yyyy")).collect())
    legacy = spark.newSession()
    legacy.conf.set("spark.sql.legacy.timeParserPolicy", "LEGACY")
    with tempfile.NamedTemporaryFile("w", suffix=".csv") as file:
        print("3/2/2026,Mon Mar 02 07:00:00 2026,2026-03-02 07:00:00", file=file, flush=True)
        rows = legacy.read.csv(file.name, "a date, b timestamp, c timestamp", dateFormat="MM/dd/yyyy",
                               timestampFormat="EEE MMM dd HH:mm:ss yyyy")
        assert rows.selectExpr("concat_ws('|', *)").first() == ("2026-03-02|2026-03-02 07:00:00|2026-03-02 07:00:00",)
        assert {kind for _, kind in legacy.read.csv(file.name, inferSchema=True).dtypes} == {"string"}


@in_stock_client
def test_intervals(spark):
    """The expected values were recorded on Spark 4.3."""
    def texts(frame):
        return [row[0] for row in frame.select(F.col(frame.columns[0]).cast("string")).collect()]

    span = datetime.timedelta
    schema = StructType().add("k", "integer").add("h", DayTimeIntervalType(1)).add("d", DayTimeIntervalType(0, 0))
    frame = spark.createDataFrame([(1, span(minutes=90), span(hours=36)), (2, None, span(days=-2))], schema)
    assert frame.schema == schema
    assert frame.first() == (1, span(minutes=90), span(hours=36))
    assert texts(frame.select("h")) == ["INTERVAL '01' HOUR", None]
    assert texts(frame.select(F.col("k").cast(YearMonthIntervalType(0)))) == ["INTERVAL '1' YEAR", "INTERVAL '2' YEAR"]
    day = F.lit(datetime.date(2026, 1, 1))
    assert texts(frame.select((day + F.col("d")).alias("x"))) == ["2026-01-02", "2025-12-30"]
    assert texts(frame.select((day + F.lit(span(days=1))).alias("x"))) == ["2026-01-02 00:00:00"] * 2
    frame.cache().createOrReplaceTempView("spans")
    union = spark.sql("SELECT h FROM spans UNION ALL SELECT d FROM spans UNION ALL SELECT INTERVAL 1 MINUTE ORDER BY 1")
    assert union.dtypes == [("h", "interval day to minute")]
    assert texts(union) == [None, *(f"INTERVAL '{text}' DAY TO MINUTE" for text in ["-2 00:00", "0 00:01", "0 01:00", "1 12:00"])]
    spark.catalog.dropTempView("spans")
    frame.unpersist()
    with tempfile.TemporaryDirectory() as directory:
        frame.select("h", "d").coalesce(1).write.csv(f"{directory}/out")
        assert texts(spark.read.text(f"{directory}/out")) == ["INTERVAL '01' HOUR,INTERVAL '1' DAY", ",INTERVAL '-2' DAY"]
    assert spark.sql("SELECT INTERVAL 1 DAY 2 HOURS, INTERVAL 120 MINUTES, INTERVAL 1 DAY + INTERVAL 1 HOUR").columns == [
        "INTERVAL '1 02' DAY TO HOUR", "INTERVAL '120' MINUTE", "(INTERVAL '1' DAY + INTERVAL '01' HOUR)"]

    calendar = spark.range(2).select(F.make_interval(months=F.col("id").cast("int"), secs=F.lit(1.5)).alias("i"))
    assert calendar.dtypes == [("i", "interval")]
    assert texts(calendar) == ["1.5 seconds", "1 months 1.5 seconds"]
    assert texts(calendar.selectExpr("TIMESTAMP '2026-01-31' + i AS x")) == ["2026-01-31 00:00:01.5", "2026-02-28 00:00:01.5"]
    fails(errors.PySparkException, "calendar interval", calendar.collect)
    fails(errors.PySparkException, "calendar interval", lambda: calendar.orderBy("i").count())
    for use in "max(i)", "struct(i)", "transform(array(1), x -> i)":
        fails(errors.PySparkException, "calendar interval", lambda text=use: calendar.selectExpr(text).count())


@in_stock_client
def test_unions(spark):
    """A union converts two inputs at a time. The expected values were recorded on Spark 4.3."""
    legacy = spark.newSession()
    legacy.conf.set("spark.sql.ansi.enabled", False)
    for values, expected in [(["1", "2.5D", "3", "'a'", "4"], ["1.0", "2.5", "3.0", "a", "4"]),
                             (["16777217", "1F", "2D"], [16777216.0, 1.0, 2.0])]:
        rows = legacy.sql(" UNION ALL ".join(f"SELECT {value} x" for value in values)).collect()
        assert sorted(row.x for row in rows) == sorted(expected), rows


@in_stock_client
def test_errors_have_their_class_and_condition(spark):
    for kind, condition, expression in [
        (errors.ParseException, "PARSE_SYNTAX_ERROR", "1 +* ("),
        (errors.AnalysisException, "UNRESOLVED_COLUMN.WITH_SUGGESTION", "missing"),
        (errors.ArithmeticException, "DIVIDE_BY_ZERO", "1 / id"),
        (errors.NumberFormatException, "CAST_INVALID_INPUT", "CAST('a' AS INT)"),
        (errors.DateTimeException, "CAST_INVALID_INPUT", "CAST('a' AS DATE)"),
        (errors.ArrayIndexOutOfBoundsException, "INVALID_ARRAY_INDEX", "array(id)[3]"),
    ]:
        assert fails(kind, condition, spark.range(1).selectExpr(expression).collect).getCondition() == condition
    backtracking = spark.range(1).select(F.lit("a" * 60 + "!").rlike(r"^(a+)+\1$"))
    error = fails(errors.PySparkException, r"'^(a+)+\1$' exceeded the match limit", backtracking.collect)
    assert error.getCondition() == "REGEX_MATCH_LIMIT"


@in_stock_client
def test_unsupported_features_are_named(spark, no_broker):
    for feature, expression in [
        ("lookbehind without a small maximum length", "'a' rlike '(?<=b+)a'"),
        ("A named argument of abs", "abs(x => 1)"),
        ("a calendar interval (make_interval)", "hash(make_interval(1))"),
        ("The user-defined type shapes.Point", """from_json('{}', '{"type": "udt", "pyClass": "shapes.Point"}')"""),
    ]:
        fails(errors.PySparkException, f"{feature} is not supported",
              lambda text=expression: spark.sql(f"SELECT {text}").collect())
    # This message does not fit in a gRPC status.
    fails(errors.IllegalArgumentException, "x" * 9000, lambda: spark.conf.set("spark.millrace.lanes", "x" * 9000))
    stream = spark.readStream.format("kafka").options(**{"kafka.bootstrap.servers": no_broker, "subscribe": "t"}).load()
    assert stream.isStreaming
    fails(errors.AnalysisException, "writeStream.start()", stream.show)
    fails(errors.UnsupportedOperationException, "partitionBy",
          lambda: spark.range(1).write.partitionBy("id").format("console").save())


@in_stock_client
def test_a_wrong_token_is_refused(spark):
    stranger = SparkSession.builder.remote(os.environ["SPARK_REMOTE"] + "0")
    fails(errors.PySparkException, "UNAUTHENTICATED", lambda: stranger.create().version)


@in_stock_client
def test_cached_rows_and_views(spark):
    ids = spark.range(5).select("id", F.expr("uuid()").alias("u")).persist(StorageLevel.MEMORY_ONLY)
    first = ids.collect()
    ids.createTempView("Ids")
    assert ids.filter("id > 0").collect() == spark.sql("SELECT * FROM ids WHERE id > 0").collect() == first[1:]
    assert ids.storageLevel == StorageLevel.MEMORY_ONLY and spark.catalog.isCached("ids")
    assert not ids.unpersist().is_cached
    assert ids.sameSemantics(ids.toDF("a", "b")) and not ids.sameSemantics(ids.limit(1))

    # A view keeps the rows that the client has released.
    spark.range(4).localCheckpoint().createGlobalTempView("kept")
    gc.collect()
    other = spark.newSession()
    assert other.table("global_temp.kept").count() == 4 and not other.catalog.tableExists("ids")
    assert spark.cloneSession().table("ids").count() == 5
    assert [table.name for table in spark.catalog.listTables(pattern="i*s|x")] == ["ids"]
    assert spark.sql("DESCRIBE ids").collect() == [("id", "bigint", None), ("u", "string", None)]
    assert spark.catalog.dropTempView("IDS") and spark.sql("SHOW TABLES").isEmpty()


@in_stock_client
def test_artifacts(spark):
    import grpc
    from pyspark.sql.connect import proto

    spark.conf.set("spark.sql.session.localRelationCacheThreshold", 1000)
    large = spark.createDataFrame([(n, "x" * 100) for n in range(2000)], "n int, s string")
    assert large.agg(F.sum("n")).first() == (1999000,)
    with tempfile.NamedTemporaryFile(suffix=".py") as module:
        spark.addArtifact(module.name, pyfile=True)
    request = proto.AddArtifactsRequest(session_id=spark.session_id)
    request.batch.artifacts.add(name="pyfiles/../../module.py")
    fails(grpc.RpcError, "not a valid artifact name", lambda: spark.client._stub.AddArtifacts(
        iter([request]), metadata=spark.client._builder.metadata()))


@in_stock_client
def test_concurrent_queries(spark):
    with ThreadPoolExecutor(4) as pool:
        assert list(pool.map(lambda n: spark.range(n).count(), range(12))) == list(range(12))


@in_stock_client
def test_a_canceled_call_is_reattached(spark):
    from pyspark.sql.connect import proto

    client, metadata = spark.client, spark.client._builder.metadata()
    request = client._execute_plan_request_with_metadata()
    request.plan.CopyFrom(spark.range(30_000)._plan.to_proto(client))
    request.request_options.add().reattach_options.reattachable = True
    call = client._stub.ExecutePlan(request, metadata=metadata)
    first = next(call)
    call.cancel()
    rest = list(client._stub.ReattachExecute(proto.ReattachExecuteRequest(
        session_id=spark.session_id, operation_id=request.operation_id, last_response_id=first.response_id), metadata=metadata))
    assert [response.arrow_batch.start_offset for response in rest[:-1]] == [10_000, 20_000]
    assert rest[-1].HasField("result_complete")


@in_stock_client
def test_a_tagged_query_is_interrupted(spark):
    def interrupt():
        while not spark.interruptTag("endless"):
            time.sleep(0.02)

    interrupter = threading.Thread(target=interrupt, daemon=True)
    interrupter.start()
    spark.addTag("endless")
    fails(errors.PySparkException, "OPERATION_CANCELED", spark.range(10**15).filter("id < 0").collect)
    interrupter.join()


def test_the_server_prints_the_console_sink(server, stock_client):
    stock_client(lambda spark: spark.range(1).write.format("console").save())
    table = "+---+\n| id|\n+---+\n|  0|\n+---+\n\n"
    assert server.stdout.read(len(table)) == table


@pytest.mark.usefixtures("shared_directory")
def test_an_unsupported_setting_prevents_the_start(serve, run):
    assert "groupByOrdinal" in run(*serve, "--conf", "spark.sql.groupByOrdinal=false", status=64).stderr
