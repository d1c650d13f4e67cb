"""Write every column type in every format with the file sink, and read the files with pyarrow and DuckDB."""
import contextlib
import csv
import datetime
import decimal
import io
import json
import math
import random
import struct
import subprocess

import duckdb
import pyarrow as pa
import pyarrow.dataset as ds
import pyarrow.json
import pyarrow.parquet as pq
import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import NewTopic

pytestmark = [pytest.mark.core, pytest.mark.needs("ConnectorTestJob")]

SCHEMA = pa.schema({
    "id": pa.int64(), "flag": pa.bool_(), "small": pa.int32(), "big": pa.int64(), "unsigned": pa.uint64(),
    "single": pa.float32(), "double": pa.float64(), "text": pa.string(), "time": pa.timestamp("ms", "UTC"),
    "huge": pa.string(), "tags": pa.json_()})
VALUES = {
    "flag": [True, False],
    "small": [0, -1, 7, 2**31 - 1, -2**31],
    "big": [0, -1, 2**53 + 1, 2**63 - 1, -2**63],
    "unsigned": [0, 1, 2**63 - 1, 2**63, 2**64 - 1],
    "single": [0.0, -0.0, 0.1, -1.5, 3.4028234e38, 1e-45, math.inf],
    "double": [0.0, -0.0, 0.1, 1 / 3, -1.7976931348623157e308, 5e-324, math.inf, -math.inf, math.nan],
    "text": ["", "a", "z", " a ", 'say "x"', "a,b", "a\nb", "a\r\nb", "\\", "Zürich", "東京", "🙂", "NULL", "y" * 600],
    "time": [0, -2, 951782400123, -62135596800000, 253402300799999],
    "huge": [0, 2**127 - 1, -2**127],
    "tags": [[], ["a,b", 'q"', "é"]]}
STATIONS = ["JFK", "..", ".", "../../x", "a/b", "a b+c", "100%", "%2F", "a=b", "Zürich", "🙂", "a\nb", "a\0b", "*", None, ""]
BAD_STATIONS = ["x" * 300, "__HIVE_DEFAULT_PARTITION__"]
LINES = ["one", "", "zwölf"]
EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC)


@pytest.fixture(scope="module")
def rows():
    chance = random.Random(1)
    return [{"id": number, **{name: chance.choice([*values, None]) for name, values in VALUES.items()}}
            for number in range(300)]


@pytest.fixture(scope="module")
def pages():
    """Enough rows for several pages, with columns that use, outgrow and never get a dictionary."""
    rows = []
    for number in range(45_000):
        row = {"id": number, "small": number // 100 % 300, "big": max(number, 5000), "flag": number % 3 == 0}
        if number % 2 == 0 and number < 3000:
            row["text"] = f"{number // 4:04}" * 500
        if number > 25_000:
            row["double"] = float(number % 7)
        rows.append({name: row.get(name) for name in SCHEMA.names})
    return rows


@pytest.fixture(scope="module")
def root(millrace, shared_node, shared_directory, rows, pages):
    """The output of one job that writes every format."""
    inputs = {
        "types": map(json.dumps, rows), "lines": LINES,
        "pages": (json.dumps({name: value for name, value in row.items() if value is not None}) for row in pages),
        "stations": (json.dumps({"id": number, "station": text}) for number, text in enumerate(STATIONS + BAD_STATIONS))}
    for future in shared_node.admin.create_topics([NewTopic(topic, 1, 1) for topic in inputs]).values():
        future.result(30)

    producer = Producer(shared_node.librdkafka(enable_idempotence=True))
    for topic, values in inputs.items():
        for value in values:
            producer.produce(topic, value)
    assert producer.flush(60) == 0

    output = shared_directory / "output"
    subprocess.run([millrace.with_name("ConnectorTestJob"), "-b", shared_node.bootstrap, "--name", "formats", "--lanes", "1",
                    "--until-end", "--param", "case=file-formats", "--param", f"directory={output}"], check=True, timeout=300)
    return output


def comparable(name, value):
    """One form for a value, whichever reader has returned it."""
    if value is None:
        return None
    if name in ("single", "double"):
        return "NaN" if math.isnan(float(value)) else struct.pack("f" if name == "single" else "d", float(value))
    if name == "time" and isinstance(value, str):
        value = datetime.datetime.fromisoformat(value)
    if isinstance(value, datetime.datetime):
        return (value - EPOCH) // datetime.timedelta(milliseconds=1)
    if isinstance(value, str) and name != "text":
        return json.loads(value)
    return int(value) if isinstance(value, decimal.Decimal) else value


def expect_rows(reader, found, expected):
    assert len(found) == len(expected), f"{reader}: {len(found)} rows instead of {len(expected)}"
    for row, original in zip(found, expected, strict=True):
        for name, value in row.items():
            assert comparable(name, value) == comparable(name, original[name]), f"{reader}: {name} in {row}, not {original}"


def query(source, where="true"):
    return duckdb.sql(f"select * replace (epoch_ms(time) as time) from {source} where {where}").to_arrow_table().to_pylist()


def only_file(directory):
    (file,) = directory.glob("part-*")
    return file


def check_parquet(file, rows, codec):
    table = pq.read_table(file)
    table.validate(full=True)
    assert table.schema == SCHEMA
    assert pq.read_metadata(file).row_group(0).column(0).compression == codec
    expect_rows(f"pyarrow, {file}", table.to_pylist(), rows)
    expect_rows(f"DuckDB, {file}", query(f"'{file}'"), rows)


@pytest.mark.parametrize("codec", ["snappy", "zstd", "uncompressed"])
def test_parquet_keeps_every_value(root, rows, codec):
    check_parquet(only_file(root / codec), rows, codec.upper())


def test_parquet_statistics_are_exact(root):
    parquet = pq.ParquetFile(only_file(root / "zstd"))
    assert parquet.num_row_groups > 15
    for index in range(parquet.num_row_groups):
        table = parquet.read_row_group(index)
        for position, name in enumerate(SCHEMA.names):
            statistics = parquet.metadata.row_group(index).column(position).statistics
            values = [value for value in table[name].to_pylist() if value is not None]
            assert statistics.null_count == table[name].null_count
            if not values or any(isinstance(value, float) and math.isnan(value) for value in values):
                assert not statistics.has_min_max, (name, values)
            elif name != "tags" and "y" * 600 not in values:
                assert (statistics.min, statistics.max) == (min(values), max(values)), (name, statistics, values)


@pytest.mark.parametrize("where", [
    "id = 77", "small < 0", f"unsigned >= {2**63}", "big < -1", "text > 'z'", "text = ''", "flag",
    '"double" > 1e308', "\"double\" = 'NaN'", "single = 0", "time < '1970-01-01 00:00:00+00'", "big is null"])
def test_filter_that_skips_row_groups_equals_a_scan(root, rows, where):
    file = only_file(root / "zstd")
    duckdb.sql(f"create or replace table scanned as from '{file}'")
    expected = [rows[row["id"]] for row in query("scanned", where)]

    assert expected
    expect_rows("DuckDB", query(f"'{file}'", where), expected)


def test_pyarrow_reads_one_row_group_for_one_id(root):
    (fragment,) = ds.dataset(only_file(root / "zstd")).get_fragments()
    assert len(fragment.split_by_row_group(ds.field("id") == 77)) == 1


def test_parquet_pages_and_dictionaries(root, pages):
    file = only_file(root / "pages")
    check_parquet(file, pages, "SNAPPY")

    group = pq.read_metadata(file).row_group(0)
    columns = {name: group.column(index) for index, name in enumerate(SCHEMA.names)}
    assert group.num_rows == len(pages)
    assert {name for name, column in columns.items() if column.has_dictionary_page} == {"small", "big", "text", "double"}
    assert columns["small"].total_uncompressed_size < 5000
    assert (columns["big"].statistics.min, columns["big"].statistics.max) == (5000, len(pages) - 1)


def test_json_lines_keep_every_value(root, rows):
    file = only_file(root / "jsonl")
    expect_rows("json", [json.loads(line) for line in file.read_bytes().splitlines()], rows)

    options = pyarrow.json.ParseOptions(
        explicit_schema=pa.schema([SCHEMA.field(name) for name in ("id", "flag", "big", "unsigned", "text")]),
        unexpected_field_behavior="ignore")
    # pyarrow rejects non-finite numbers and integers beyond 64 bits.
    plain = [row for row in rows if not row["huge"] and all(math.isfinite(row[name] or 0) for name in ("single", "double"))]
    lines = file.read_bytes().splitlines(keepends=True)
    table = pyarrow.json.read_json(io.BytesIO(b"".join(lines[row["id"]] for row in plain)), parse_options=options)
    expect_rows("pyarrow, JSON", table.to_pylist(), plain)

    found = duckdb.sql(f"select id, flag, big, \"double\", text from '{file}'").to_arrow_table().to_pylist()
    expect_rows("DuckDB, JSON", found, rows)


def test_csv_keeps_every_value(root, rows):
    file = only_file(root / "csv")
    types = "BIGINT BOOLEAN INTEGER BIGINT UBIGINT FLOAT DOUBLE VARCHAR TIMESTAMPTZ VARCHAR VARCHAR".split()
    source = f"read_csv('{file}', header = true, allow_quoted_nulls = false, types = {types})"
    expect_rows("DuckDB, CSV", query(source), rows)

    with file.open(newline="", encoding="utf-8") as lines:
        found = [{name: text or None for name, text in row.items()} for row in csv.DictReader(lines, strict=True)]
    assert list(found[0]) == SCHEMA.names
    expect_rows("csv", found, [{**row, "text": row["text"] or None} for row in rows])


def test_text_keeps_every_line(root):
    assert only_file(root / "lines").read_text(encoding="utf-8") == "".join(line + "\n" for line in LINES)


def test_partition_directories_keep_every_value(root):
    directory = root / "stations"
    expected = [(number, station or None) for number, station in enumerate(STATIONS)]

    table = ds.dataset(directory, partitioning="hive").to_table().sort_by("id")
    assert [(row["id"], row["station"]) for row in table.to_pylist()] == expected

    found = duckdb.sql(f"select id, station from '{directory}/*/*.parquet' order by id").fetchall()
    assert found == expected


@pytest.mark.usefixtures("root")
def test_invalid_partition_values_are_dead_letters(shared_node):
    with contextlib.closing(Consumer(shared_node.librdkafka(group_id="check", isolation_level="read_committed"))) as consumer:
        consumer.assign([TopicPartition("formats.errors", 0, 0)])
        assert [json.loads(consumer.poll(30).value())["station"] for _ in BAD_STATIONS] == BAD_STATIONS
