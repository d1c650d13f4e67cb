"""Write every column type in every format with the file sink, and read the files with pyarrow and DuckDB."""
import argparse
import csv
import datetime
import decimal
import io
import json
import math
import random
import struct
import subprocess
from pathlib import Path

import duckdb
import pyarrow as pa
import pyarrow.dataset as ds
import pyarrow.json
import pyarrow.parquet as pq
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import NewTopic

from harness.cluster import Cluster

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


def typed_rows():
    chance = random.Random(1)
    return [{"id": number, **{name: chance.choice([*values, None]) for name, values in VALUES.items()}}
            for number in range(300)]


def page_rows():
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
    assert table.schema == SCHEMA, table.schema
    assert pq.read_metadata(file).row_group(0).column(0).compression == codec
    expect_rows(f"pyarrow, {file}", table.to_pylist(), rows)
    expect_rows(f"DuckDB, {file}", query(f"'{file}'"), rows)


def check_statistics(file, rows):
    """Bounds are exact, and filters that skip row groups find the same rows as a scan."""
    parquet = pq.ParquetFile(file)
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
    duckdb.sql(f"create or replace table scanned as from '{file}'")
    for where in ("id = 77", "small < 0", f"unsigned >= {2**63}", "big < -1", "text > 'z'", "text = ''", "flag",
                  "\"double\" > 1e308", "\"double\" = 'NaN'", "single = 0", "time < '1970-01-01 00:00:00+00'", "big is null"):
        expected = [rows[row["id"]] for row in query("scanned", where)]
        assert expected, where
        expect_rows(f"DuckDB where {where}", query(f"'{file}'", where), expected)
    (fragment,) = ds.dataset(file).get_fragments()
    assert len(fragment.split_by_row_group(ds.field("id") == 77)) == 1


def check_pages(file, rows):
    check_parquet(file, rows, "SNAPPY")
    group = pq.read_metadata(file).row_group(0)
    columns = {name: group.column(index) for index, name in enumerate(SCHEMA.names)}
    assert group.num_rows == len(rows)
    assert {name for name, column in columns.items() if column.has_dictionary_page} == {"small", "big", "text", "double"}
    assert columns["small"].total_uncompressed_size < 5000
    assert (columns["big"].statistics.min, columns["big"].statistics.max) == (5000, len(rows) - 1)


def check_text_formats(root, rows):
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

    file = only_file(root / "csv")
    types = "BIGINT BOOLEAN INTEGER BIGINT UBIGINT FLOAT DOUBLE VARCHAR TIMESTAMPTZ VARCHAR VARCHAR".split()
    source = f"read_csv('{file}', header = true, allow_quoted_nulls = false, types = {types})"
    expect_rows("DuckDB, CSV", query(source), rows)
    with file.open(newline="", encoding="utf-8") as lines:
        found = [{name: text or None for name, text in row.items()} for row in csv.DictReader(lines, strict=True)]
    assert list(found[0]) == SCHEMA.names
    expect_rows("csv", found, [{**row, "text": row["text"] or None} for row in rows])
    assert only_file(root / "lines").read_text(encoding="utf-8") == "".join(line + "\n" for line in LINES)


def check_partitions(directory, cluster):
    expected = [(number, station or None) for number, station in enumerate(STATIONS)]
    table = ds.dataset(directory, partitioning="hive").to_table().sort_by("id")
    assert [(row["id"], row["station"]) for row in table.to_pylist()] == expected, table
    found = duckdb.sql(f"select id, station from '{directory}/*/*.parquet' order by id").fetchall()
    assert found == expected, found

    consumer = Consumer(cluster.librdkafka(group_id="check", isolation_level="read_committed"))
    consumer.assign([TopicPartition("formats.errors", 0, 0)])
    assert [json.loads(consumer.poll(30).value())["station"] for _ in BAD_STATIONS] == BAD_STATIONS
    consumer.close()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--millrace", required=True)
    parser.add_argument("--dir", type=Path, required=True)
    parser.add_argument("--job", help="the ConnectorTestJob executable (default: next to --millrace)")
    options = parser.parse_args()
    cluster, root = Cluster(options.millrace, str(options.dir / "cluster"), 1), options.dir / "output"

    rows, pages = typed_rows(), page_rows()
    inputs = {
        "types": map(json.dumps, rows), "lines": LINES,
        "pages": (json.dumps({name: value for name, value in row.items() if value is not None}) for row in pages),
        "stations": (json.dumps({"id": number, "station": text}) for number, text in enumerate(STATIONS + BAD_STATIONS))}
    for future in cluster.admin.create_topics([NewTopic(topic, 1, 1) for topic in inputs]).values():
        future.result(30)
    producer = Producer(cluster.librdkafka(enable_idempotence=True))
    for topic, values in inputs.items():
        for value in values:
            producer.produce(topic, value)
    assert producer.flush(60) == 0
    subprocess.run([options.job or Path(options.millrace).with_name("ConnectorTestJob"), "-b", cluster.bootstrap,
                    "--name", "formats", "--lanes", "1", "--until-end", "--param", "case=file-formats",
                    "--param", f"directory={root}"], check=True, timeout=100)

    for codec in ("snappy", "zstd", "uncompressed"):
        check_parquet(only_file(root / codec), rows, codec.upper())
    check_statistics(only_file(root / "zstd"), rows)
    check_pages(only_file(root / "pages"), pages)
    check_text_formats(root, rows)
    check_partitions(root / "stations", cluster)
    print("file formats: ok")


if __name__ == "__main__":
    main()
