"""Parquet files of pyarrow and DuckDB are read correctly or refused with the cause, and both read what the sink writes."""
import argparse
import json
import re
import subprocess
import tempfile
import traceback
from datetime import date, datetime, time
from decimal import Decimal
from pathlib import Path

import duckdb
import pyarrow as pa
import pyarrow.parquet as pq

from parquet_samples import DECLARATION, LAYOUTS, as_json, expected_rows, sample
from sql_support import SQL
from harness.waiting import wait_until

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
parser.add_argument("--only", help="run the cases whose names match this regular expression")
options = parser.parse_args()
sql, root, cases = SQL(options, workers=1), Path(options.dir).resolve(), []
case = cases.append
SAMPLE = sample(1300)
ROWS = expected_rows(SAMPLE)


def declare(name, columns, path, extra="", clause=""):
    return (f"CREATE TABLE {name} ({columns}) {clause} "
            f"WITH ('connector' = 'filesystem', 'path' = '{root / path}', 'format' = 'parquet'{extra});\n")


def write(path, table, **settings):
    (root / path).parent.mkdir(parents=True, exist_ok=True)
    pq.write_table(pa.table(table), root / path, **settings)
    return path


def job(*words, check=True):
    result = subprocess.run([sql.program, "job", words[0], "-b", sql.bootstrap, *words[1:]], text=True,
                            capture_output=True, timeout=120, check=False)
    assert result.returncode == 0 or not check, result
    return result.stdout + result.stderr


def read(columns, path, query="SELECT * FROM t", clause=""):
    """The rows of a bounded query as tuples, and its warnings."""
    result = sql.run(declare("t", columns, path, clause=clause) + query, "--bounded", "-o", "json")
    assert result.returncode == 0, result
    return [tuple(json.loads(line).values()) for line in result.stdout.splitlines()], result.stderr


def same(found, expected):
    assert len(found) == len(expected), (len(found), len(expected))
    for row, wanted in zip(found, expected, strict=True):
        assert row == wanted, (row, wanted)


def fails(script, *texts):
    result = sql.run(script, "--bounded")
    assert result.returncode == 1 and all(text in result.stderr for text in texts), (result.stderr, script)


@case
def every_type_and_encoding_of_pyarrow():
    for layout, settings in LAYOUTS.items():
        write(f"arrow/{layout}.parquet", SAMPLE, row_group_size=1200, data_page_size=3000, write_batch_size=170,
              write_page_checksum=True, **settings)
    write("arrow/v2.parquet", SAMPLE, data_page_version="2.0", compression="zstd")
    table = declare("t", DECLARATION, "arrow")
    same(sql.rows(table + "SELECT * FROM t"), ROWS * 4)
    assert sql.rows(table + "SELECT COUNT(*) AS n FROM t") == [{"n": 4 * len(ROWS)}]
    total = sum(row["point"]["x"] or 0 for row in ROWS if row["point"])
    assert sql.rows(table + "SELECT SUM(t.point.x) AS x FROM t") == [{"x": 4 * total}]


@case
def files_of_duckdb():
    (root / "duck").mkdir()
    connection = duckdb.connect()
    connection.register("source", SAMPLE)
    for version in ["V1", "V2"]:
        connection.execute(f"COPY source TO '{root}/duck/{version}.parquet' (PARQUET_VERSION {version})")
    same(sql.rows(declare("t", DECLARATION, "duck") + "SELECT * FROM t"), ROWS * 2)
    key = "123e4567-e89b-12d3-a456-426614174000"
    connection.execute(f"COPY (SELECT UUID '{key}' AS k, '[1]'::JSON AS j) TO '{root}/uuid.parquet'")
    assert sql.rows(declare("t", "k STRING, j ARRAY<INT>", "uuid.parquet") + "SELECT * FROM t") == [{"k": key, "j": [1]}]


@case
def directories_names_and_conversions():
    write("hive/city=New%20York/a.parquet", {"User ID": [1.0, None], "n": [7, 8], "none": [None, None]})
    write("hive/city=__HIVE_DEFAULT_PARTITION__/b.parquet", {"user_id": [3]})
    write("hive/city=Rome/empty.parquet", pa.table({"user_id": pa.array([], pa.int64())}))
    for name in ["_SUCCESS", "city=Rome/.empty.parquet.crc"]:
        (root / "hive" / name).write_bytes(b"")
    columns = "user_id INT, n DECIMAL(4, 1), `none` DATE, city STRING, f STRING METADATA FROM 'file.name'"
    for clause in ["", "PARTITIONED BY (city)"]:
        result = sql.run(declare("t", columns, "hive", clause=clause) + "SELECT * FROM t", "--bounded", "-o", "json")
        assert [tuple(json.loads(line).values()) for line in result.stdout.splitlines()] == [
            (1, 7, None, "New York", "a.parquet"), (None, 8, None, "New York", "a.parquet"),
            (3, None, None, None, "b.parquet")], result
        assert "b.parquet has no column 'n'" in result.stderr and "3 records read" in result.stderr, result.stderr


@case
def columns_that_differ_between_files():
    numbers = pa.list_(pa.float64())
    write("nulls/a.parquet", {"x": ["a"], "d": [date(2024, 1, 2)], "l": [[True]], "r": [{"a": 1}], "n": [1]})
    write("nulls/b.parquet", {"x": pa.array([None] * 2, pa.float64()), "d": pa.array([None] * 2, pa.binary()),
                              "l": pa.array([[], [None]], numbers), "r": pa.array([None] * 2, numbers),
                              "n": pa.array([None] * 2, pa.struct({"l": numbers}))}, row_group_size=1)
    columns = "x STRING, d DATE, l ARRAY<BOOLEAN>, r ROW<a INT>, n INT"
    assert read(columns, "nulls")[0] == [
        ("a", "2024-01-02", [True], {"a": 1}, 1), (None, None, [], None, None), (None, None, [None], None, None)]
    assert read(columns, "nulls", "SELECT t.r.a FROM t")[0] == [(1,), (None,), (None,)]
    late = write("late.parquet", {"x": [None] * 3000 + ["A1"]}, row_group_size=2000)
    fails(declare("t", "x INT", late) + "SELECT * FROM t", "is STRING in the file", "STRING, which also reads numbers")

    texts = [(1, "1"), ("A1", "A1"), (1.5, "1.5"), (Decimal("-1.20"), "-1.20"), (True, "true"), (time(1, 2, 3), "01:02:03"),
             (date(2024, 1, 2), "2024-01-02"), (datetime(2024, 1, 2, 3, 4, 5, 6), "2024-01-02 03:04:05.000006")]
    for number, (value, _) in enumerate(texts):
        write(f"mixed/{number}.parquet", {"x": [None, value], "l": [None, [value, None]]})
    assert read("x STRING, l ARRAY<STRING>", "mixed")[0] == [
        row for _, text in texts for row in [(None, None), (text, [text, None])]]

    write("fields/a.parquet", {"s": [{"a": 1}], "l": [[{"a": 1}]]})
    other = [{"b": ["x"] * 1500}, None, {"b": []}]
    write("fields/b.parquet", {"s": other, "l": [other, [], None]})
    empty = {"a": None}
    assert read("s ROW<a INT>, l ARRAY<ROW<a INT>>", "fields")[0] == [
        ({"a": 1}, [{"a": 1}]), (empty, [empty, None, empty]), (None, []), (empty, None)]


@case
def empty_directories_nanoseconds_and_repeated_keys():
    write("blank/p=/n=/a.parquet", {"id": [1]})
    for clause in ["", "PARTITIONED BY (p, n)"]:
        rows, warnings = read("id INT, p STRING, n INT", "blank", clause=clause)
        assert rows == [(1, "", None)] and "has no" not in warnings, (rows, warnings)
    write("both/p=dir/a.parquet", {"p": ["file", None]})
    write("both/p=dir/b.parquet", {"id": [3]})
    assert read("p STRING", "both")[0] == [("file",), (None,), ("dir",)]

    for name in "ab":
        write(f"nanos/{name}.parquet",
              {"whole": pa.array([1000], pa.timestamp("ns")), "fine": pa.array([1001], pa.timestamp("ns"))})
    fails(declare("t", "whole TIMESTAMP(9), fine TIMESTAMP(9)", "nanos") + "SELECT * FROM t", "has nanoseconds", "fine", "BIGINT")
    assert len(read("whole TIMESTAMP(9)", "nanos")[0]) == 2 and read("fine BIGINT", "nanos")[0] == [(1001,)] * 2
    assert "nanoseconds" not in read("fine TIMESTAMP(3)", "nanos")[1]

    maps = [[("a", 1), ("b", 2), ("a", 3)], [(str(number % 20), number) for number in range(40)]]
    path = write("keys.parquet", {"m": pa.array(maps, pa.map_(pa.string(), pa.int32()))})
    rows = read("m MAP<STRING, INT>", path, "SELECT m, CARDINALITY(m) AS n FROM t")[0]
    assert rows == [(dict(maps[0]), 2), (dict(maps[1]), 20)], rows
    duckdb.sql(f"COPY (SELECT INTERVAL 3 DAY AS i) TO '{root}/interval.parquet'")
    fails(declare("t", "i INTERVAL DAY TO SECOND", "interval.parquet") + "SELECT * FROM t", "INTERVAL is not supported")


@case
def unfit_values_and_damage_name_the_file_and_the_position():
    path = write("unfit.parquet", {"n": [1, None, 300], "s": ["1", "2", "3"], "b": [b"a", b"\xff", b""],
                                   "l": [[1], [], [2**40]], "m": [Decimal("1.50"), Decimal("1.25"), None]})
    for columns, *texts in [
        ("n TINYINT", "unfit.parquet:3", "column 'n': 300 does not fit in TINYINT"),
        ("s INT", "unfit.parquet in", "the column 's' is STRING in the file"),
        ("b STRING", "unfit.parquet:2", "not valid UTF-8"),
        ("l ARRAY<INT>", "unfit.parquet:3", f"{2**40} does not fit in INT"),
        ("m DECIMAL(5, 1)", "unfit.parquet:2", "1.25 does not fit"),
    ]:
        fails(declare("t", columns, path) + "SELECT * FROM t", *texts)
    skipping = "SET 'pipeline.bad-records' = 'dead-letter';" + declare("t", "n TINYINT, s INT", path)
    assert sql.rows(skipping + "SELECT n FROM t") == [{"n": 1}, {"n": None}]

    intact = (root / write("checked.parquet", {"n": range(100)}, write_page_checksum=True)).read_bytes()
    brotli = (root / write("brotli.parquet", {"n": [1]}, compression="brotli")).read_bytes()
    for content, text in [
        (intact[:-9], "without a footer"), (b"n\n1\n", "is not Parquet"), (brotli, "Brotli, which is not supported"),
        (intact[:50] + b"\xee" + intact[51:], "the page at byte 4 (column 'n', row group 1): its checksum is wrong"),
    ]:
        (root / "bad.parquet").write_bytes(content)
        fails(declare("t", "n INT", "bad.parquet") + "SELECT * FROM t", "bad.parquet in", text)


@case
def nested_types_of_the_sink():
    source = declare("s", DECLARATION, write("source.parquet", SAMPLE))
    native = declare("t", DECLARATION, "native", ", 'parquet.nested-types' = 'native'")
    for table in [native, declare("t", DECLARATION, "text")]:
        sql.rows(source + table + "INSERT INTO t SELECT * FROM s")
        same(sql.rows(table + "SELECT * FROM t ORDER BY id"), ROWS)
    same(expected_rows(pq.read_table(root / "native").sort_by("id")), ROWS)
    result = duckdb.sql(f"FROM '{root}/native/*.parquet' ORDER BY id")
    same([as_json(dict(zip(result.columns, row, strict=True))) for row in result.fetchall()], ROWS)
    assert duckdb.sql(f"SELECT DISTINCT typeof(numbers) FROM '{root}/text/*.parquet'").fetchall() == [("JSON",)]

    # The list spans pages, and the other parts have types whose JSON text differs from their Parquet form.
    columns = "l ARRAY<INT>, r ROW<d DATE, m DECIMAL(30, 2), b BYTES>, m MAP<INT, TIMESTAMP(6)>"
    values = {"l": [list(range(45_000))], "r": [{"d": SAMPLE["dt"][0].as_py(), "m": Decimal("-1.25"), "b": b"\xff\""}],
              "m": pa.array([[(7, SAMPLE["ts"][1].as_py())]], pa.map_(pa.int32(), pa.timestamp("us")))}
    sql.rows(declare("s", columns, write("parts.parquet", values))
             + declare("t", columns, "parts", ", 'parquet.nested-types' = 'native'") + "INSERT INTO t SELECT * FROM s")
    assert pq.read_table(root / "parts").to_pylist() == pa.table(values).to_pylist()
    assert duckdb.sql(f"SELECT l FROM '{root}/parts/*.parquet'").fetchall() == [(values["l"][0],)]


@case
def job_reads_each_row_once_and_waits_for_a_footer():
    def wait_for(count):
        def copied():
            return sum(pq.read_metadata(path).num_rows for path in shared.glob("out/*/*.parquet"))
        wait_until(f"{count} rows", lambda: copied() >= count, 90, details=lambda: job("logs", "copy"))

    # The worker runs jobs as another user.
    with tempfile.TemporaryDirectory() as name:
        shared = Path(name)
        shared.chmod(0o777)
        write(shared / "in/part=1/a.parquet", SAMPLE.slice(0, 200), row_group_size=70)
        columns, roll = DECLARATION + ", part INT", ", 'sink.rolling-policy.rollover-interval' = '100 ms'"
        (shared / "copy.sql").write_text(
            declare("s", columns, shared / "in", clause="PARTITIONED BY (part)")
            + declare("t", columns, shared / "out", roll + ", 'parquet.nested-types' = 'native'", "PARTITIONED BY (part)")
            + "INSERT INTO t SELECT * FROM s")
        job("submit", shared / "copy.sql")
        wait_for(200)
        second = (root / write("second.parquet", SAMPLE.slice(200, 100))).read_bytes()
        (shared / "in/part=1/b.parquet").write_bytes(second[:500])
        job("cancel", "copy")
        job("submit", shared / "copy.sql")
        (shared / "in/part=1/b.parquet").write_bytes(second)
        wait_for(300)
        job("cancel", "copy")
        files = [pq.ParquetFile(path).read() for path in shared.glob("out/part=1/*.parquet")]
        same(expected_rows(pa.concat_tables(files).sort_by("id")), ROWS[:300])


@case
def job_reads_an_unfit_value_after_an_upgrade():
    with tempfile.TemporaryDirectory() as name:
        shared = Path(name)
        shared.chmod(0o777)
        write(shared / "in/p=dir/a.parquet", {"id": [8, 2**40, 9], "p": ["file", None, None]})
        write(shared / "in/p=dir/b.parquet", {"id": [10]})

        def script(kind):
            roll = ", 'sink.rolling-policy.rollover-interval' = '100 ms'"
            (shared / "widen.sql").write_text(
                declare("t", f"id {kind}, p STRING", shared / "in", ", 'source.last-line-delay' = '1 ms'")
                + declare("o", "id BIGINT, p STRING", shared / "out", roll) + "INSERT INTO o SELECT * FROM t")
            return shared / "widen.sql"

        def copied():
            rows = [row for path in shared.glob("out/*.parquet") for row in pq.read_table(path).to_pylist()]
            return sorted((row["id"], row["p"]) for row in rows)

        # The source may stop before or after these commands report on it.
        job("submit", script("INT"), check=False)
        wait_until("the error", lambda: "declare it as BIGINT" in job("describe", "widen", check=False), 90)
        wait_until("the first row", copied, 90, details=lambda: job("logs", "widen"))
        job("upgrade", "widen", script("BIGINT"))
        wait_until("4 rows", lambda: len(copied()) >= 4, 90, details=lambda: job("logs", "widen"))
        job("cancel", "widen")
        assert copied() == [(8, "file"), (9, None), (10, "dir"), (2**40, None)], copied()


@case
def bounded_conversion_equals_one_with_a_record_per_row():
    columns = ("id BIGINT NOT NULL, n INT, ok BOOLEAN, f FLOAT, d DOUBLE, price DECIMAL(9, 2), wide DECIMAL(38, 3), "
               "s STRING, b BYTES, dt DATE, tm TIME(3), ts TIMESTAMP(6)")
    rest = ['yes,0.1,-1e300,-1.5,-12345678901234567890.125,"a ""é""\nb",AP8=,1969-12-31,23:59:59.5,2026-03-01 12:00:00.000001',
            'false,-0.0,Infinity,0,1,"",,,,', ",,,,,,,,,"]
    lines = [f"{number},{number - 1500},{rest[number % 3]}" for number in range(9000)]
    lines[30], lines[4001], lines[4004], lines[8000] = f"30,x,{rest[2]}", "short", f"1,{2**31},{rest[2]}", f",1,{rest[2]}"
    (root / "rows.csv").write_text("\n".join(lines), encoding="utf-8")
    source = declare("a", columns.replace(" NOT NULL", ""), "rows.csv").replace("'parquet'", "'csv'")
    outcomes = []
    # The replay mode has the records of a job.
    for name, env in {"packed": {}, "single": {"MILLRACE_SQL_REPLAY": "100000,1000"}}.items():
        script = (source + declare("b", columns, name, ", 'sink.rolling-policy.file-size' = '256 KB'")
                  + "INSERT INTO b SELECT * FROM a")
        assert "rows.csv:41: field 'n': x is not" in sql.run(script, "--bounded", env=env).stderr
        messages = sql.run("SET 'pipeline.bad-records' = 'dead-letter';" + script, "--bounded", env=env).stderr
        assert "8996 records written, 9000 records read, 0 late, 4 bad" in messages and "@8000" in messages, messages
        assert len(list((root / name).glob("*.parquet"))) > 3
        outcomes.append((sorted(messages.splitlines()[:-1]), pq.read_table(root / name).sort_by("id")))
    assert outcomes[0] == outcomes[1], outcomes


selected, failures = [function for function in cases if re.search(options.only or "", function.__name__)], 0
for function in selected:
    try:
        function()
    except Exception:
        failures += 1
        print(f"{function.__name__} failed: {traceback.format_exc()}")
assert selected and not failures, f"{failures} of {len(selected)} cases failed"
print(f"{len(selected)} cases: ok")
