"""Runs the expressions of value_cases.txt: values that an engine can change without an error.

Recording writes recorded/calendars.tar.xz if it is missing. That archive has Spark's Parquet files for each rebase mode.
"""
import decimal
import itertools
import random
import tarfile
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pandas
import pyarrow
import pyarrow.parquet
from harness.recorded import Suite, each
from pyspark.sql import functions as F

ARCHIVE = Path(__file__).with_name("recorded") / "calendars.tar.xz"
TIMES = ["0001-01-01 00:00:00", "1000-02-28 23:59:59.5", "1200-03-04 05:06:07", "1582-10-04 12:00:00", "1582-10-15 00:00:00",
         "1753-01-01 00:00:00", "1883-11-18 12:00:00", "1899-12-31 23:59:59", "2024-02-29 01:02:03"]
KINDS = {"micros": "TIMESTAMP_MICROS", "int96": "INT96"}


def new_directory():
    return Path(tempfile.mkdtemp(dir=".")).resolve()


def texts(frame):
    """As text, because Python has no year 0, and ignores the sign of a zero in a comparison."""
    names = [f"c{index}" for index in range(len(frame.columns))]
    return [tuple(row) for row in frame.toDF(*names).select(*(F.col(name).cast("string") for name in names)).collect()]


def write_times(spark, kind, mode, path):
    settings = {"spark.sql.parquet.datetimeRebaseModeInWrite": mode, "spark.sql.parquet.int96RebaseModeInWrite": mode,
                "spark.sql.parquet.outputTimestampType": KINDS[kind]}
    frame = spark.createDataFrame([(text,) for text in TIMES], "s string").coalesce(1)

    for key, value in settings.items():
        spark.conf.set(key, value)
    try:
        frame.selectExpr("date(s) d", "timestamp(s) t", "array(named_struct('d', date(s))) nested").write.parquet(str(path))
    finally:
        for key in settings:
            spark.conf.unset(key)

    return next(path.glob("*.parquet"))


def spark_file(spark, kind, mode):
    directory = new_directory()
    if not ARCHIVE.exists():
        with tarfile.open(ARCHIVE, "w:xz") as archive:
            for name, written in itertools.product(KINDS, ("LEGACY", "CORRECTED")):
                file = write_times(spark, name, written, directory / f"{name}-{written}")
                archive.add(file, f"{name}-{written}.parquet")

    path = directory / f"{kind}-{mode}.parquet"
    with tarfile.open(ARCHIVE) as archive:
        path.write_bytes(archive.extractfile(path.name).read())
    return spark.read.parquet(str(path))


def stored_numbers(spark, mode):
    """The days and the microseconds that a write stores in Parquet."""
    file = write_times(spark, "micros", mode, new_directory() / "out")
    table = pyarrow.parquet.read_table(file)
    return list(zip(table["d"].cast("int32").to_pylist(), table["t"].cast("int64").to_pylist(), strict=True))


def read_back(spark, kind, mode):
    return texts(spark.read.parquet(str(write_times(spark, kind, mode, new_directory() / "out"))))


def foreign_file(spark, column, metadata=None, int96=False, **options):
    path = new_directory() / "rows.parquet"
    pyarrow.parquet.write_table(pyarrow.table({"v": column}, metadata=metadata), path, use_deprecated_int96_timestamps=int96)
    return spark.read.options(**options).parquet(str(path))


def csv_rows(spark, text, **options):
    (path := new_directory() / "rows.csv").write_bytes(text.encode())
    return texts(spark.read.csv(str(path), "a string, b string", **options))


def rounded(frame):
    """Ten digits, because Spark's last ones depend on the order of its sums."""
    return [tuple(value if value is None else f"{value:.10g}" for value in row) for row in frame.collect()]


def functions_with_memory():
    seen = set()
    generator = random.Random(1)

    @F.udf("boolean")
    def is_first(key):
        is_new = key not in seen
        seen.add(key)
        return is_new

    @F.pandas_udf("long")
    def numbered(batches: Iterator[pandas.Series]) -> Iterator[pandas.Series]:
        count = 0
        for batch in batches:
            yield pandas.Series(range(count, count + len(batch)))
            count += len(batch)

    @F.pandas_udf("long")
    def above_least(values: pandas.Series) -> pandas.Series:
        return values - values.min()

    @F.pandas_udf("long")
    def length(values: pandas.Series) -> pandas.Series:
        return values * 0 + len(values)

    def drawing():
        own = random.Random(1)
        return F.udf(lambda _: own.randrange(100), "long")

    return {"is_first": is_first, "numbered": numbered, "above_least": above_least, "length": length, "drawing": drawing,
            "draw": F.udf(lambda _: generator.randrange(100), "long")}


def run(spark, source):
    names = {"spark": spark, "sql": spark.sql, "Decimal": decimal.Decimal, "JULIAN": pyarrow.array([-719164], pyarrow.date32())}
    try:
        return [repr(eval(source, {**globals(), **names, **functions_with_memory()}))]
    except Exception as error:
        print(f"{source}: {str(error)[:400]}")
        return ["error"]


CASES = Suite(__file__, each(run), settings={"spark.sql.session.timeZone": "America/New_York", "spark.sql.shuffle.partitions": 1})
