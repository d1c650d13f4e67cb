"""Generate the inputs of the workloads, and summarize their results."""
from collections.abc import Iterator
from pathlib import Path

import duckdb

from Benchmarks.everyday.data import AS_TEXT, EVENTS, FLAT_COLUMNS, PRODUCTS, connect, literal
from Benchmarks.wide.workload import FEATURES, TRIGGERS, Input

# The events of every size cover this time, so that all have the same windows.
SECONDS = 9600
WORDS = 50_000
TPCH_RECORDS = 960_000
TPCH_TABLES = ("customer", "lineitem", "nation", "orders", "part", "partsupp", "region", "supplier")
CLICK_COLUMNS = "click: 'BIGINT', event: 'BIGINT', ts: 'TIMESTAMP'"


def time_of(position: str, count: int) -> str:
    return f"TIMESTAMPTZ '2026-03-01 00:00:00+00' + to_seconds({position} * {SECONDS} // {count})"


def parts(count: int) -> Iterator[tuple[int, str]]:
    for number in range(TRIGGERS):
        yield number, f"{count * number // TRIGGERS}, {count * (number + 1) // TRIGGERS}"


def divided_tables(records: int) -> Iterator[tuple[str, str, str]]:
    """The path, the query and the options of each file. A stream reads one file of a table in each trigger."""
    as_lines = "HEADER false, QUOTE '', ESCAPE ''"
    for number, ids in parts(records):
        events = f"(SELECT * EXCLUDE (tags, device) REPLACE ({time_of('id', records)} AS ts) FROM events({ids}))"
        yield f"events/{number}.json", f"SELECT * {AS_TEXT} FROM {events}", "FORMAT json"
        yield f"parquet/{number}.parquet", f"FROM {events}", "FORMAT parquet"
        yield f"sales/{number}.txt", f"SELECT concat_ws(' ', id, user_id, product, country, quantity) FROM {events}", as_lines

    for number, ids in parts(records // 2):
        clicks = f"""(SELECT range AS click, greatest(2 * range - draw(range, 0, {records // 4}), 0) AS event,
            {time_of('range', records // 2)} AS ts FROM range({ids}))"""
        yield f"clicks/{number}.json", f"SELECT * {AS_TEXT} FROM {clicks}", "FORMAT json"

    # The product of two draws makes a few words frequent.
    words = ", ".join(f"'w' || draw(range, {salt}, {WORDS}) * draw(range + {records}, {salt}, {WORDS}) // {WORDS}"
                      for salt in range(10))
    for number, ids in parts(records // 4):
        yield f"lines/{number}.txt", f"SELECT concat_ws(' ', {words}) FROM range({ids})", as_lines


def whole_tables(records: int) -> Iterator[tuple[str, str]]:
    features = ", ".join(f"draw(range + {number * records}, 0, 1000000) / 1e6 + draw(range, 1, 8) * {number % 3} / 8 AS {name}"
                         for number, name in enumerate(FEATURES))
    yield "numbers", f"""SELECT *, (f0 + f3 * f6 + f9 > 1.25)::DOUBLE AS label, 3 * f0 - 2 * f1 + f2 * f3 AS amount
        FROM (SELECT range AS id, {features} FROM range({records // 4}))"""
    yield "products", f"SELECT range::INT AS product, 'category' || range % 40 AS category FROM range({PRODUCTS})"
    yield "vertices", f"SELECT range AS id FROM range({records // 5})"
    yield "edges", f"""SELECT draw(range, 0, {records // 5}) AS src, draw(range, 1, {records // 5}) AS dst
        FROM range({2 * records})"""
    yield "series", f"""SELECT range AS id, [draw(range * {records} + place, 0, 1000) FOR place IN range({records // 32})] AS t,
        [draw(range * {records} + place, 1, 1000) FOR place IN range({records // 32})] AS v FROM range(4)"""
    yield "embeddings", f"""SELECT range AS id, [draw(range * 1000 + place, 0, 1000) FOR place IN range(500)] AS a
        FROM range({records // 200})"""


def generate(source: Input) -> None:
    database = connect().execute(EVENTS)

    def write(path: str, query: str, options: str) -> None:
        (source.directory / path).parent.mkdir(parents=True, exist_ok=True)
        database.execute(f"COPY ({query}) TO {literal(source.directory / path)} ({options})")

    for path, query, options in divided_tables(source.records):
        write(path, query, options)
    for name, query in whole_tables(source.records):
        write(f"{name}/0.parquet", query, "FORMAT parquet")
    write("keys/0.json", f"""SELECT printf('{{"id": %d, "key%d": 1}}', range, range) FROM range({source.records // 320})""",
          "FORMAT csv, HEADER false, QUOTE '', ESCAPE '', DELIMITER '|'")


def generate_tpch(source: Input) -> None:
    """DuckDB's extension supplies the tables and the queries."""
    import duckdb_extension_tpch

    [extension] = Path(duckdb_extension_tpch.__file__).parent.glob("extensions/*/tpch.duckdb_extension")
    database = connect().execute(f"LOAD {literal(extension)}; CALL dbgen(sf = {source.records / TPCH_RECORDS})")
    (directory := source.directory / "tpch").mkdir()
    for table in TPCH_TABLES:
        database.execute(f"COPY {table} TO {literal(directory / f'{table}.parquet')}")
    for number, text in database.execute("FROM tpch_queries()").fetchall():
        (directory / f"{number}.sql").write_text(text.strip().removesuffix(";"), encoding="utf-8")


def with_views(source: Input) -> duckdb.DuckDBPyConnection:
    """DuckDB on one thread, with a view of each input."""
    directory = source.directory
    views = {path.parent.name: f"read_parquet({literal(path)})" for path in directory.glob("*/0.parquet")}
    views |= {path.stem: f"read_parquet({literal(path)})" for path in directory.glob("tpch/*.parquet")}
    views["events"] = f"read_json({literal(directory / 'events/*')}, columns={{{FLAT_COLUMNS}}})"
    views["clicks"] = f"read_json({literal(directory / 'clicks/*')}, columns={{{CLICK_COLUMNS}}})"
    views["parquet"] = f"(SELECT * REPLACE (make_timestamp(epoch_us(ts)) AS ts) FROM {literal(directory / 'parquet/*.parquet')})"

    database = connect().execute("SET threads = 1")
    for name, table in views.items():
        database.execute(f"CREATE VIEW {name} AS FROM {table}")
    return database


def comparable(column: str, kind: str) -> str:
    """Systems choose different types for a sum or a mean, so a fraction has only five significant digits."""
    if kind.startswith("TIMESTAMP"):
        return f"epoch_us({column})"
    if not kind.startswith(("DECIMAL", "DOUBLE", "FLOAT")):
        return f"{column}::TEXT"
    return f"if({column} = trunc({column}), {column}::HUGEINT::TEXT, printf('%.4e', {column}::DOUBLE))"


def digest(directory: Path) -> tuple[int, int]:
    """The row count and a checksum of the Parquet or JSON files in a directory, whatever the order of the rows."""
    database = connect()
    if files := [str(path) for path in directory.glob("*.json") if path.stat().st_size]:
        table = database.read_json(files)
    elif any(directory.glob("*.parquet")):
        table = database.read_parquet(str(directory / "*.parquet"))
    else:
        return 0, 0
    values = [comparable(f"#{position}", str(kind)) for position, kind in enumerate(table.types, 1)]
    count, checksum = table.aggregate(f"count(*), sum(hash({', '.join(values)}))").fetchall()[0]
    return count, checksum or 0
