"""Python functions give the results, column names and errors of Spark 4.3.

programs/pandas_state.py covers event-time timeouts and kills.
"""
import os
import threading
import time
from collections.abc import Iterator
from decimal import Decimal
from pathlib import Path

import pandas as pd
import pytest
from harness.spark_session import settings
from pyspark import SparkFiles, TaskContext
from pyspark.errors import AnalysisException, PySparkException, PythonException, StreamingQueryException
from pyspark.errors import UnsupportedOperationException as Unsupported
from pyspark.sql import Row, SparkSession
from pyspark.sql import functions as F
from spark.frame_support import fails, rows

# The function's process imports this module too, and has no session.
HELPER = """
from pyspark import SparkContext
from pyspark.sql.functions import udf

negate = udf(lambda value: -value, "long")

def double(value):
    return 2 * value
"""
BATCH_SIZE = "spark.sql.execution.arrow.maxRecordsPerBatch"

pytestmark = [pytest.mark.core, pytest.mark.usefixtures("spark")]


@pytest.fixture(scope="module")
def spark_flags(shared_directory):
    (shared_directory / "udf_helper.py").write_text(HELPER)
    return ["--py-files", shared_directory / "udf_helper.py", "--conf=spark.sql.session.timeZone=America/New_York"]


@pytest.fixture
def one(spark):
    return spark.range(1)


@pytest.fixture
def table(spark):
    return spark.createDataFrame([("a", 1, 1.0), ("b", 2, None), ("a", 3, 2.0), (None, 4, 4.0)], "k string, v int, w double")


def resources(**values):
    return settings(SparkSession.active(), {f"spark.millrace.{name}": value for name, value in values.items()})


def test_all_types_survive_a_round_trip(spark):
    values = ["true", "1", "2L", "3Y", "1.5F", "2.5D", "'é'", "X'0002'", "-12345678901234567890.30BD", "DATE'2024-02-03'",
              "TIMESTAMP'2024-02-03 04:05:06.789'", "TIMESTAMP_NTZ'2024-02-03 04:05:06'", "INTERVAL '1 02:03:04' DAY TO SECOND",
              "array(1, null)", "map('k', 1.5BD)", "array(named_struct('x', DATE'2024-02-03'))"]
    frame = spark.range(2).selectExpr(*[f"if(id = 0, {value}, null) c{index}" for index, value in enumerate(values)])
    expected = rows(frame)
    for wrap in (F.udf, F.pandas_udf, lambda *values: F.udf(*values, useArrow=False)):
        assert rows(frame.select(*[wrap(lambda value: value, field.dataType)(field.name) for field in frame.schema])) == expected
    assert rows(frame.mapInPandas(lambda frames: frames, frame.schema)) == expected
    assert rows(frame.select(F.udf(lambda *values: repr(values))("*"))) == [(repr(row),) for row in expected]
    assert rows(frame.limit(1).select(F.pandas_udf(lambda times: times.dt.hour, "int")("c10"))) == [(4,)]


def test_result_conversions(one):
    cases = [(1, "double", 1.0, None), (1.5, "int", 1, None), ("1", "int", 1, None), (1e10, "string", "10000000000.0", "1.0E10"),
             (Decimal("1.005"), "decimal(5,2)", Decimal("1.00"), Decimal("1.01")), ((1, 2), "array<int>", [1, 2], [1, 2]),
             ({"a": 1}, "a int, b string", Row(a=1, b=None), Row(a=1, b=None))]
    for position, arrow in [(2, None), (3, False)]:
        calls = [F.udf(lambda value=case[0]: value, case[1], useArrow=arrow)() for case in cases]
        assert rows(one.select(*calls)) == [tuple(case[position] for case in cases)]
    fails(PythonException, one.select(F.udf(lambda: 2**31, "int")()).collect, "cannot convert a result to int")


def test_a_registered_function_of_an_added_module(spark, table):
    import udf_helper

    spark.udf.register("Twice", udf_helper.double, "int")
    table.createOrReplaceTempView("t")
    found = spark.sql("SELECT TWICE(v % 2), twice(sum(v)) FROM t WHERE twice(v) > 2 GROUP BY twice(v % 2) ORDER BY 1")
    assert found.columns == ["Twice((v % 2))", "Twice(sum(v))"]
    assert rows(found) == [(0, 12), (2, 6)]


def test_named_arguments(table):
    named = table.limit(1).select(F.udf(lambda a, b: a - b, "int")(b=F.col("v"), a=F.lit(5)))
    assert (named.columns, rows(named)) == (["<lambda>(b => v, a => 5)"], [(4,)])


def test_a_function_has_the_files_variables_and_output_of_the_program(spark, spark_server, one):
    Path("word.txt").write_text("file")
    spark.sparkContext.addFile("word.txt")
    shared, os.environ["UDF_WORD"] = spark.sparkContext.broadcast({0: "broadcast"}), "variable"

    @F.udf
    def context(key):
        print("printed by a udf")
        os.write(1, b"written by a udf\n")
        return f"{shared.value[key]} {Path(SparkFiles.get('word.txt')).read_text()} {os.environ['UDF_WORD']}"

    assert rows(one.select(context("id"))) == [("broadcast file variable",)]
    assert "printed by a udf" in spark_server.output()
    assert "written by a udf" in spark_server.output()


def test_pandas_functions(spark, table):
    @F.pandas_udf("long")
    def running_count(batches: Iterator[pd.Series]) -> Iterator[pd.Series]:
        seen = 0
        for batch in batches:
            yield pd.Series(range(seen, seen + len(batch)))
            seen += len(batch)

    @F.pandas_udf("double")
    def weighted(values: pd.Series, weights: pd.Series) -> float:
        return (values * weights).mean()

    def summary(key, frame):
        return pd.DataFrame({"values": [list(frame.v)], "odd": [key[0]]})

    assert rows(spark.range(3000).where(running_count("id") != F.col("id"))) == []
    assert rows(spark.range(2).select(running_count("id") + 1, running_count(-F.col("id")) + 1)) == [(1, 1), (2, 2)]
    assert rows(table.groupBy("k").agg(weighted("v", "w")).orderBy("k")) == [(None, 16.0), ("a", 3.5), ("b", None)]
    groups = table.orderBy(F.desc("v")).groupBy(F.col("v") % 2).applyInPandas(summary, "odd int, values array<int>")
    assert rows(groups.orderBy("odd")) == [(0, [4, 2]), (1, [3, 1])]
    assert rows(table.groupBy("k").count().mapInPandas(lambda frames: frames, "k string, count long").orderBy("k")) == [
        (None, 1), ("a", 2), ("b", 1)]
    fails(PythonException, table.select(F.pandas_udf(lambda values: values[:1], "int")("v")).collect, "has 1 row,", "has 4")
    fails(PythonException, table.groupBy("k").applyInPandas(summary, "x int, y int").collect, "its schema has ['x', 'y']")
    fails(Unsupported, lambda: table.groupBy().pivot("k", ["a"]).agg(weighted("v", "w")), "pandas aggregate in pivot")
    fails(Unsupported, lambda: table.mapInArrow(lambda batches: batches, table.schema), "mapInArrow", "use mapInPandas")
    fails(AnalysisException, lambda: table.groupBy("k").applyInPandasWithState(
        lambda key, frames, state: [], "a int", "a int", "append", "NoTimeout").collect(), "unsupported in batch query")


def test_pandas_batches(spark, one):
    @F.pandas_udf("long")
    def failing_cleanup(batches: Iterator[pd.Series]) -> Iterator[pd.Series]:
        try:
            yield from batches
        finally:
            raise ValueError("cleanup")

    @F.pandas_udf("long")
    def sizes(batches: Iterator[pd.Series]) -> Iterator[pd.Series]:
        for batch in batches:
            yield batch * 0 + len(batch)
        Path("ended").touch()

    def count(*labels):
        return five.mapInPandas(lambda frames: (pd.DataFrame({"n": [len(each)], "x": 1})[[*labels]] for each in frames), "n long")

    five = spark.range(5, numPartitions=1)
    with settings(spark, {BATCH_SIZE: 2}):
        assert rows(five.select(F.pandas_udf(lambda ids: ids * 0 + len(ids), "long")("id"), sizes("id"))) == (
            [(2, 2)] * 4 + [(1, 1)])
        assert Path("ended").exists()
        assert rows(count("n", "x")) == [(2,), (2,), (1,)]
        fails(PythonException, count("x", "n").collect, "has the columns ['x', 'n']")
    assert rows(one.select(F.pandas_udf(lambda ids: pd.DataFrame({"x": ids + 1, "n": ids}), "n long")("id"))) == [(Row(n=0),)]
    assert rows(one.select(F.pandas_udf(lambda ids: ids + TaskContext.get().partitionId(), "long")("id"))) == [(0,)]
    fails(PythonException, five.select(failing_cleanup("id")).collect, "ValueError: cleanup")
    stream = spark.readStream.format("rate").option("rowsPerSecond", 1000).load().select(failing_cleanup("value"))
    fails(StreamingQueryException, stream.writeStream.format("noop").start().awaitTermination, "ValueError: cleanup")
    fails(PythonException, one.select(F.pandas_udf(lambda ids: 1, "long")("id")).collect, "must be a pandas.Series, not int")


def meet(name):
    """Sleep longer until a second process has come, so that a loaded machine has time to start it."""
    Path(f"{name}.{os.getpid()}").touch()
    time.sleep(0.002 if len(list(Path().glob(f"{name}.*"))) > 1 else 0.1)
    return os.getpid()


def test_slow_calls_are_divided_between_processes(spark):
    """One lane has all rows of these small inputs."""
    def check_divided(frame, count):
        found = rows(frame)
        assert [row[0] for row in found] == list(range(count)) and len({row[1] for row in found}) == 2, found

    with resources(threads=2):
        assert len(set(rows(spark.range(100).select(F.udf(os.getpid, "long")())))) == 1
        check_divided(spark.range(400).select(F.udf(lambda value: (value, meet("rows")), "id long, pid long")("id").alias("r"))
                      .select("r.*"), 400)
        check_divided(spark.range(200).groupBy("id").applyInPandas(lambda frame: frame.assign(pid=meet("groups")),
                                                                   "id long, pid long"), 200)


def test_inputs_beyond_the_memory_budget(spark, one):
    """With this budget, the rows are on disk, and a group of more than 256 bytes is streamed."""
    @F.pandas_udf("long")
    def running_count(batches: Iterator[pd.Series]) -> Iterator[pd.Series]:
        seen = 0
        for batch in batches:
            yield pd.Series(range(seen, seen + len(batch)))
            seen += len(batch)

    def listed(key, frame):
        return pd.DataFrame({"k": [key[0]], "ids": [list(frame.id)]})

    def sizes(frames):
        yield pd.DataFrame({"n": [len(frame) for frame in frames]})

    def expand(frames):
        for _ in range(30):
            yield pd.DataFrame({"text": ["x" * 100_000]})

    ids = spark.range(1500)
    with resources(threads=2, lanes=4, memory="1k", splitBytes="4k"):
        key = F.when(F.col("id") < 1480, F.col("id") % 3).otherwise(F.col("id"))
        assert rows(ids.groupBy(key).applyInPandas(listed, "k long, ids array<long>").orderBy("k")) == (
            [(k, list(range(k, 1480, 3))) for k in range(3)] + [(k, [k]) for k in range(1480, 1500)])
        with settings(spark, {BATCH_SIZE: 700}):
            assert rows(ids.mapInPandas(sizes, "n long")) == [(700,), (700,), (100,)]
            assert rows(ids.mapInPandas(lambda frames: [next(frames)[:1]], "id long")) == [(0,)]
        counted = ids.select(running_count("id").alias("id")).mapInPandas(lambda frames: frames, "id long")
        assert rows(counted.select("id", running_count("id"))) == [(number, number) for number in range(1500)]
        assert len(rows(one.mapInPandas(expand, "text string"))) == 30


@pytest.mark.slow
def test_failures_in_several_processes(spark):
    def fail_late(value):
        meet("failing")
        if value >= 300:
            raise ValueError(f"row {value}.")

    def block(value):
        meet("blocking")
        if len(list(Path().glob("blocking.*"))) > 1:
            Path(f"asleep.{os.getpid()}").touch()
            time.sleep(600)

    def interrupt():
        while len(list(Path().glob("asleep.*"))) < 2:
            time.sleep(0.01)
        spark.interruptAll()

    with resources(threads=2):
        fails(PythonException, spark.range(1000).select(F.udf(fail_late)("id")).collect, "row 300.")
        threading.Thread(target=interrupt).start()
        fails(PySparkException, spark.range(1000).select(F.udf(block)("id")).collect, "OPERATION_CANCELED")
        deadline = time.monotonic() + 30
        while any(Path("/proc", path.suffix[1:]).exists() for path in Path().glob("asleep.*")):
            assert time.monotonic() < deadline, "a process has outlived its canceled query"
            time.sleep(0.02)


@pytest.mark.slow
def test_groups_that_do_not_fit(spark):
    def too_large(frame):
        return bytes(1 << 60)

    def out_of_memory(function, cause):
        try:
            spark.range(1500).groupBy(F.lit(1)).applyInPandas(function, "id long").collect()
        except PySparkException as error:
            assert str(error).startswith(f"out of memory: the Python function '{function.__name__}'"), error
            assert all(part in str(error) for part in ("1500 rows", "millrace.worker.memory.max.bytes", cause)), error
        else:
            raise AssertionError("no error")

    with resources(memory="1k"):
        out_of_memory(too_large, "MemoryError")
        out_of_memory(lambda frame: os.kill(os.getpid(), 9), "signal 9")


def test_an_exception_names_its_line(one):
    def divide(value):
        return 1 // value

    fails(PythonException, one.select(F.udf(divide)("id")).collect,
          f'test_udfs.py", line {divide.__code__.co_firstlineno + 1}', "ZeroDivisionError")


def test_a_missing_module_is_named(one):
    fails(PythonException, one.select(F.udf(lambda: __import__("absent.part"))()).collect, "-m pip install absent`")


def test_a_blocked_function_is_interrupted(spark, one):
    def block():
        Path("blocked").touch()
        time.sleep(600)

    def interrupt():
        while not Path("blocked").exists():
            time.sleep(0.01)
        spark.interruptAll()

    threading.Thread(target=interrupt).start()
    fails(PySparkException, one.select(F.udf(block)()).collect, "OPERATION_CANCELED")


def test_the_exit_of_a_process_is_reported(one):
    fails(PythonException, one.select(F.udf(lambda: os._exit(3))()).collect, "exited with code 3")


def test_processing_time_timeouts(spark):
    """A timeout starts a trigger without data. An exception in that trigger loses neither the state nor the timeout."""
    def count(key, frames, state):
        if not state.hasTimedOut:
            state.update((sum(map(len, frames)),))
            state.setTimeoutDuration(1)
        elif Path("broken").exists():
            raise ValueError("broken on purpose")
        else:
            yield pd.DataFrame([(*key, *state.get)])
            state.remove()

    def start():
        records = spark.readStream.format("kafka").option("subscribe", "words").option("startingOffsets", "earliest").load()
        counts = records.groupBy(F.col("value").cast("string")).applyInPandasWithState(
            count, "word string, n long", "n long", "append", "ProcessingTimeTimeout")
        return counts.writeStream.foreachBatch(receive).option("checkpointLocation", "timeouts").start()

    def receive(batch, _):
        found.extend(rows(batch))
        if found:
            received.set()

    found, received = [], threading.Event()
    spark.createDataFrame([("a",), ("b",), ("a",)], "value string").write.format("kafka").option("topic", "words").save()
    Path("broken").touch()
    fails(StreamingQueryException, start().awaitTermination, "test_udfs.py", "ValueError: broken on purpose")
    Path("broken").unlink()
    query = start()
    assert received.wait(60) and sorted(found) == [("a", 2), ("b", 1)], found
    query.processAllAvailable()
    assert query.lastProgress["stateOperators"][0]["numRowsTotal"] == 0
    query.stop()
