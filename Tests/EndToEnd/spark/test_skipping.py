"""Filters skip partition directories and Parquet row groups. The parts to skip are damaged, so a query that reads them fails."""
import datetime
import json
import math
import random
import struct
import subprocess
from decimal import Decimal

import duckdb
import pyarrow as pa
import pyarrow.parquet as pq
import pytest
from harness.bare_job import BareJob
from harness.spark_session import settings
from pyspark.errors import PySparkException
from pyspark.sql import functions as F

# The smallest row group of DuckDB.
GROUP = 2048
SORTED = f"""SELECT id, id::INT - 3000 AS small, id / 4 AS ratio, ((id - 3000) / 100)::DECIMAL(9, 2) AS price,
    ['a', 'é', '語'][id // {GROUP} + 1] || id AS name, DATE '2020-01-01' + (id // {GROUP})::INT AS dt,
    TIMESTAMP '2020-01-01' + to_seconds(id) AS ts, id // {GROUP} = 1 AS ok, id // {GROUP} % 2 AS odd,
    nullif(id, 3000) AS dense, if(id = 3000, 1, NULL) AS sparse, {{'x': id}} AS point FROM range({3 * GROUP}) AS numbers(id)"""
# Only the second row group has matches.
NARROW = ["id = 2048", "id > 2047 AND id < 4096", "id IN (2050, 4095, 9999)", "small BETWEEN -2 AND 2.5", "ratio = 750",
          "price BETWEEN -0.02 AND 0.015", "name = 'é3000'", "name LIKE 'é30%'", "dt = '2020-01-02'", "ok", "odd <> 0",
          "ts BETWEEN '2020-01-01 00:50:00' AND '2020-01-01 00:51:00'", "dense IS NULL", "sparse IS NOT NULL", "sparse > 0",
          "point.x = 3000", "NOT (id < 3000 OR id > 3001)", "id = 2500 OR (ok AND id % 1000 = 0)", "id < 0"]


def damage(path, kept_row=-1):
    """Overwrite the pages of all row groups except the one with this row."""
    first = 0
    for file in sorted(path.glob("*.parquet")):
        content = bytearray(file.read_bytes())
        metadata = pq.read_metadata(file)
        for group in map(metadata.row_group, range(metadata.num_row_groups)):
            if not first <= kept_row < first + group.num_rows:
                for chunk in map(group.column, range(group.num_columns)):
                    start = chunk.dictionary_page_offset or chunk.data_page_offset
                    content[start:start + chunk.total_compressed_size] = b"\xff" * chunk.total_compressed_size
            first += group.num_rows
        file.write_bytes(content)


def write(path, table, **options):
    path.mkdir(parents=True, exist_ok=True)
    pq.write_table(pa.table(table), path / "0.parquet", **options)
    return path


def ids(frame):
    return [row.id for row in frame.select("id").collect()]


def assert_is_read(frame):
    with pytest.raises(PySparkException, match="FAILED_READ_FILE"):
        frame.collect()


def bounded(run, millrace, path, columns, query, clause="", format="parquet", status=0):
    table = f"CREATE TABLE t ({columns}) {clause} WITH ('connector' = 'filesystem', 'path' = '{path}', 'format' = '{format}')"
    result = run(millrace, "sql", "--bounded", "-o", "json", f"{table}; {query}", status=status)
    return [tuple(json.loads(line).values()) for line in result.stdout.splitlines()], result.stderr


@pytest.fixture(scope="module")
def table():
    return pa.table(duckdb.sql(SORTED))


@pytest.fixture
def damaged(table, directory):
    damage(write(directory / "damaged", table, row_group_size=GROUP), GROUP)
    return directory / "damaged"


def totals(table, condition):
    return duckdb.from_arrow(table).filter(condition).aggregate("count(*), sum(id)").fetchone()


@pytest.mark.parametrize("writer", ["pyarrow", "duckdb", "millrace"])
def test_row_groups_are_skipped(spark, directory, table, writer):
    path = write(directory / "in", table, row_group_size=GROUP)
    conditions = NARROW
    if writer == "duckdb":
        duckdb.sql(f"COPY ({SORTED}) TO '{path}/0.parquet' (ROW_GROUP_SIZE {GROUP})")
    if writer == "millrace":
        spark.read.parquet(str(path)).write.option("maxRecordsPerFile", GROUP).parquet(str(directory / "out"))
        path = directory / "out"
        conditions = [*NARROW, "ratio > 750 AND ratio < 751"]
    damage(path, GROUP)

    frame = spark.read.parquet(str(path))
    for condition in conditions:
        print(condition)
        assert frame.where(condition).agg(F.count("*"), F.sum("id")).first() == totals(table, condition)
    assert_is_read(frame.where("id BETWEEN 2047 AND 2048"))


def test_a_scan_reads_what_any_of_its_readers_needs(spark, damaged):
    frame = spark.read.parquet(str(damaged))
    one = frame.where("id = 3000")
    assert ids(one.union(frame.where("id = 3001"))) == [3000, 3001]
    assert ids(one.select("ok").join(frame.where("id = 3001"), "ok")) == [3001]
    assert ids(frame.join(spark.range(3000, 3002), "id").where("dt = '2020-01-02'")) == [3000, 3001]
    assert "PushedFilters: [EqualTo(id,3000)]" in one._explain_string()

    assert_is_read(one.select("ok").join(frame, "ok"))
    for barrier in (frame.limit(5000), frame.sample(0.5, 1), frame.withColumn("n", F.monotonically_increasing_id())):
        assert_is_read(barrier.where("id = 3000"))
    with settings(spark, {"spark.sql.parquet.filterPushdown": "false"}):
        assert_is_read(spark.read.parquet(str(damaged)).where("id = 3000"))


@pytest.mark.parametrize("split", ["64b", "1k", "2m"])
def test_rows_keep_their_order_and_index(spark, directory, split):
    path = write(directory / "in", {"id": range(3000)}, row_group_size=100)
    with settings(spark, {"spark.millrace.lanes": 3, "spark.millrace.splitBytes": split}):
        frame = spark.read.parquet(str(path)).where("id IN (150, 2999) OR id BETWEEN 1090 AND 1310")
        assert frame.select("id", "_metadata.row_index").collect() == [(n, n) for n in (150, *range(1090, 1311), 2999)]


def test_a_row_group_without_rows_is_ignored(spark, directory):
    path = write(directory / "in", {"id": pa.array([], pa.int64())})
    assert ids(spark.read.parquet(str(path)).where("id > 0")) == []


def patch_footer(path, old, new):
    content = (path / "0.parquet").read_bytes()
    start = len(content) - 8 - int.from_bytes(content[-8:-4], "little")
    assert old in content[start:-8]
    footer = content[start:-8].replace(old, new)
    (path / "0.parquet").write_bytes(content[:start] + footer + struct.pack("<I", len(footer)) + b"PAR1")


def test_a_row_group_with_values_must_have_rows(spark, directory):
    path = write(directory / "in", {"id": range(50)})
    patch_footer(path, b"\x16\x64\x26", b"\x16\x00\x26")
    with pytest.raises(PySparkException, match="no valid number of rows"):
        spark.read.parquet(str(path)).count()


# The values, a condition that none satisfies, and the bytes that are replaced in the footer.
PATCHES = {
    "NaN as a bound": ([1.0, 2.0], "x < 0", struct.pack("<d", 2), struct.pack("<d", math.nan)),
    "inverted bounds": ([5, 7], "x = 1", struct.pack("<q", 7), struct.pack("<q", 3)),
    "short bound": ([5, 7], "x = 1", b"\x08" + struct.pack("<q", 7), b"\x01\x07"),
    "signed byte order": (["b", "c"], "x = 'a'", b"\x36\x00\x28\x01c\x18\x01b\x11\x11", b"\x18\x01c\x18\x01b\x16\x00"),
    "truncated": (["b", "c"], "x = 'cc'", b"\x01b\x11\x11", b"\x01b\x12\x11"),
    "no null count": (["b", "c"], "x IS NULL", b"\x36\x00\x28\x01c", b"\x58\x01c"),
    "no column order": (["b", "c"], "x = 'a'", b"\x19\x1c\x1c\x00\x00", b""),
    "unknown column order": ([5, 7], "x = 1", b"\x19\x1c\x1c\x00\x00", b"\x19\x1c\x9c\x00\x00"),
    "old Arrow": (["b", "c"], "x = 'a'", f"version {pa.cpp_version_info.major}".encode(), b"version 10"),
    "decimal bytes of another writer": ([Decimal(5), Decimal(7)], "x = 1", b"parquet-cpp-arrow", b"some-other-writer"),
}


@pytest.mark.parametrize("name", PATCHES)
def test_doubtful_statistics_skip_nothing(spark, directory, name):
    values, condition, old, new = PATCHES[name]
    path = write(directory / "in", {"x": values})
    damage(path)
    assert spark.read.parquet(str(path)).where(condition).count() == 0

    patch_footer(path, old, new)
    with pytest.raises(PySparkException, match="damaged in the page"):
        spark.read.parquet(str(path)).where(condition).count()


@pytest.mark.parametrize(("values", "declared", "condition", "options"), [
    ([1, 2], "long", "x = 5 OR x IS NULL", {"write_statistics": False}),
    ([1.0, math.nan], "double", "x > 5", {}),
    ([1.0, math.nan], "double", "x <> 1", {}),
    (pa.array([1, 2], pa.uint32()), "long", "x = 5", {}),
    ([datetime.datetime(2020, 1, 1)], "timestamp", "x > '2021-01-01'", {"use_deprecated_int96_timestamps": True}),
    ([datetime.date(1500, 1, 1)], "date", "x > '1500-01-05'", {}),
    ([9, 100], "string", "x = '0'", {}),
    ([0.1], "float", "x < 0", {}),
    ([1, 2**40], "int", "x < 0", {}),
    ([Decimal("1.5")], "decimal(9, 3)", "x > 2", {}),
])
def test_unordered_and_converted_columns_skip_nothing(spark, directory, values, declared, condition, options):
    path = write(directory / "in", {"x": values}, **options)
    damage(path)
    assert_is_read(spark.read.schema(f"x {declared}").parquet(str(path)).where(condition))


# The type, the stored values and the constants of each column.
DOMAINS = {
    "n": (pa.int32(), [-2**31, -1, 0, 1, 2**31 - 1], ["-1", "0", "0.5", "1", "2147483647", "3000000000", "NULL"]),
    "u": (pa.uint32(), [0, 1, 2**31, 2**32 - 1], ["-1", "1", "2147483648"]),
    "d": (pa.float64(), [-math.inf, -0.0, 0.0, 1.5, math.inf, math.nan], ["0", "-0D", "1.5", "double('NaN')", "double('inf')"]),
    "f": (pa.float32(), [-0.1, 0.1, 1, math.nan], ["0.1", "0.1F", "-0.1D", "1"]),
    "m": (pa.decimal128(20, 2), [Decimal(text) for text in ("-1.29", "0", "1.28", "2.56")], ["-1.29", "0", "1.275", "2.56"]),
    "s": (pa.string(), ["", "a", "ab", "a" * 600, "é", "\uffee", "😀"], ["''", "'a'", "'ab'", "'é'", "'😀'"]),
    "t": (pa.timestamp("ns", "UTC"), [-2000, -1000, 0, 1000, 2000], [f"timestamp_micros({n})" for n in (-2, -1, 0, 1)]),
    "l": (pa.timestamp("ms", "UTC"), [-1, 0, 1], [f"timestamp_micros({n})" for n in (-1000, -1, 1, 1000)]),
}


def random_condition(generator, depth):
    if depth and generator.random() < 0.4:
        return f"({random_condition(generator, depth - 1)} {generator.choice(['AND', 'OR'])} {random_condition(generator, 0)})"

    name = generator.choice(list(DOMAINS))
    first, second = generator.choices(DOMAINS[name][2], k=2)
    tests = [f"{operator} {first}" for operator in ("=", "<>", "<", "<=", ">", ">=", "<=>")]
    tests += ["IS NULL", f"IN ({first}, {second})", *([f"LIKE {first} || '%'"] * 4 if name == "s" else [])]
    column = "point.n" if name == "n" and generator.random() < 0.5 else name
    return f"{generator.choice(['', '', 'NOT '])}({column} {generator.choice(tests)})"


@pytest.mark.parametrize(("writer", "count"), [
    ("pyarrow", 40), *(pytest.param(name, 200, marks=pytest.mark.slow) for name in ("pyarrow", "duckdb", "millrace"))])
def test_random_filters_select_the_rows_for_which_they_are_true(spark, directory, writer, count):
    generator = random.Random(f"{writer} {count}")
    columns = {name: pa.array(generator.choices([*values, None], k=60), kind) for name, (kind, values, _) in DOMAINS.items()}
    points = generator.choices([None, {"n": None}, {"n": 0}, {"n": 1}], k=60)
    rows = pa.table({"id": range(60), "point": points, **columns})
    path = write(directory / "in", rows, row_group_size=2)
    if writer == "duckdb":
        for first in range(0, 60, 2):
            duckdb.from_arrow(rows.slice(first, 2)).write_parquet(str(path / f"{first}.parquet"))
    if writer == "millrace":
        spark.read.parquet(str(path)).write.option("maxRecordsPerFile", 2).parquet(str(directory / "out"))
        path = directory / "out"

    frame = spark.read.parquet(str(path))
    conditions = [random_condition(generator, 2) for _ in range(count)]
    truths = frame.selectExpr("id", f"array({', '.join(conditions)})").collect()
    for index, condition in enumerate(conditions):
        assert ids(frame.where(condition)) == [number for number, holds in truths if holds[index]], condition


def days(spark):
    rows = [("1", datetime.date(2025, 12, 31), "x"), ("2", datetime.date(2026, 1, 1), "é/ a"), ("3", None, None)]
    return spark.createDataFrame(rows, "id string, dt date, city string")


def damage_first_day(path):
    (path / "dt=2025-12-31/city=x/z.gz").write_bytes(b"\x1f\x8b\x08 is not a file of any format")


@pytest.mark.parametrize("format", ["parquet", "csv", "json", "text", "avro"])
def test_partition_directories_are_skipped(spark, directory, format):
    path = directory / "days"
    days(spark).write.partitionBy("dt", "city").save(str(path), format)
    damage_first_day(path)

    frame = spark.read.load(str(path), format, "id string")
    for condition, expected in [("dt >= '2026-01-01'", ["2"]), ("year(dt) = 2026 OR city IS NULL", ["2", "3"]),
                                ("(upper(city) = 'É/ A' AND id = '2') OR dt > current_date() + 9999", ["2"]), ("city = 'y'", [])]:
        assert ids(frame.where(condition)) == expected
    assert_is_read(frame.where("dt >= '2026-01-01' OR id = '2'"))


def test_catalog_tables_and_static_sides_skip_directories(spark, directory):
    days(spark).write.partitionBy("dt", "city").option("path", str(directory / "days")).saveAsTable("days")
    damage_first_day(directory / "days")
    recent = spark.sql("SELECT * FROM days WHERE dt > '2025-12-31'")
    assert ids(recent) == ["2"]
    assert_is_read(spark.table("days"))

    stream = spark.readStream.schema("id string").parquet(str(write(directory / "stream", {"id": ["1", "2"]})))
    stream.join(recent, "id").writeStream.trigger(availableNow=True).start(format="memory", queryName="joined").awaitTermination()
    assert ids(spark.table("joined")) == ["2"]


def test_a_directory_overrides_the_statistics_of_a_stored_column(spark, directory, run, millrace):
    write(directory / "in/p=7", {"id": [1], "p": [0]})
    frame = spark.read.parquet(str(directory / "in"))
    assert ids(frame.where("p = 7")) == [1]
    with pytest.raises(PySparkException, match="DIVIDE_BY_ZERO"):
        frame.where("1 / (p - 7) > 0").collect()

    query = "SELECT id FROM t WHERE p = 7"
    assert bounded(run, millrace, directory / "in", "id INT, p INT", query, "PARTITIONED BY (p)")[0] == [(1,)]


def test_bounded_sql_skips_row_groups(run, millrace, table, damaged):
    columns = ("id BIGINT, small INT, ratio DOUBLE, price DECIMAL(9, 2), name STRING, dt DATE, ts TIMESTAMP(3), ok BOOLEAN, "
               "odd INT, dense INT, sparse INT, point ROW<x BIGINT>")
    conditions = [condition for condition in NARROW if "LIKE" not in condition]
    parts = [f"SELECT {index}, COUNT(*), SUM(id) FROM t WHERE {condition}" for index, condition in enumerate(conditions)]
    rows, _ = bounded(run, millrace, damaged, columns, " UNION ALL ".join(parts))
    assert [row[1:] for row in sorted(rows)] == [totals(table, condition) for condition in conditions]
    assert "damaged in the page" in bounded(run, millrace, damaged, columns, "SELECT id FROM t WHERE id = 1", status=1)[1]


@pytest.mark.parametrize(("zone", "condition", "count"), [
    ("UTC", "x > 5", 1),
    ("UTC", "ts = TIMESTAMP '1970-01-01 00:00:01'", 2),
    ("Asia/Tokyo", "ts = TIMESTAMP '1970-01-01 09:00:01'", 2),
])
def test_bounded_sql_keeps_nan_and_converted_times(run, millrace, directory, zone, condition, count):
    path = write(directory / "in", {"x": [1.0, math.nan], "ts": pa.array([1500] * 2, pa.timestamp("ms", "UTC"))})
    query = f"SET 'table.local-time-zone' = '{zone}'; SELECT COUNT(*) FROM t WHERE {condition}"
    assert bounded(run, millrace, path, "x DOUBLE, ts TIMESTAMP(0)", query)[0] == [(count,)]


@pytest.mark.parametrize("format", ["parquet", "csv", "json"])
def test_bounded_sql_skips_directories(spark, run, millrace, directory, format):
    path = directory / "days"
    days(spark).write.partitionBy("dt", "city").save(str(path), format)
    damage_first_day(path)

    for condition, expected in [("YEAR(dt) = 2026 OR city IS NULL", [("2",), ("3",)]), ("city = 'y'", [])]:
        rows, errors = bounded(run, millrace, path, "id STRING, dt DATE, city STRING", f"SELECT id FROM t WHERE {condition}",
                               "PARTITIONED BY (dt, city)", format)
        assert rows == expected
        assert "found no file" not in errors


SPREAD = """import os, sys
from pyspark.sql import SparkSession, functions as F
rows = SparkSession.builder.getOrCreate().read.parquet(sys.argv[1]).where("p = 1 AND dt = '2020-01-02'")
rows = rows.select("id", F.udf(lambda _: os.environ["MILLRACE_WORKER"])("id").alias("worker")).collect()
print(sum(row.id for row in rows), len({row.worker for row in rows}))
"""


def test_a_job_with_several_processes_skips_and_reads_all_of_a_large_row_group(millrace, cluster, directory, table):
    damage(write(directory / "in/p=1", table, row_group_size=GROUP), GROUP)
    damage(write(directory / "in/p=2", table))
    program = directory / "app.py"
    program.write_text(SPREAD)

    with BareJob(millrace, cluster().bootstrap, directory, program, 2, ["--conf", "spark.millrace.splitBytes=256b"]) as job:
        driver = job.start_driver(directory / "in", stdout=subprocess.PIPE, text=True)
        assert driver.communicate(timeout=300)[0].split() == [str(sum(range(GROUP, 2 * GROUP))), "2"], job.log()
