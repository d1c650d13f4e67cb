"""Bounded aggregations of a Parquet file, for Benchmarks/sql."""
import json
import sys
from decimal import Decimal
from functools import partial

import duckdb
import pyarrow.parquet as pq
from sql.sql_support import difference

from Benchmarks.sql.sql_runs import Bench, duckdb_cpu

GOAL = 3
# A Parquet row is much cheaper than a JSON event, so the file has more rows.
ROWS_PER_EVENT = 5
COLUMNS = "id BIGINT, customer BIGINT, city STRING, quantity INT, amount DOUBLE, price DECIMAL(12, 2), sold TIMESTAMP(6)"
GENERATOR = """SELECT n AS id, (hash(n, 1) % 10000)::BIGINT AS customer, 'city-' || hash(n, 2) % 200 AS city,
    CASE WHEN hash(n, 3) % 20 > 0 THEN (hash(n + 1) % 50)::INT END AS quantity, hash(n + 2) % 10000000 / 64 AS amount,
    (hash(n + 3) % 100000 / 100)::DECIMAL(12, 2) AS price, TIMESTAMP '2026-01-01' + to_milliseconds(n * 100) AS sold
    FROM range({rows}) t(n)"""
QUERIES = {
    "totals": "SELECT COUNT(quantity) AS n, SUM(amount) AS total, MAX(sold) AS latest FROM sales",
    "by-city": "SELECT city, COUNT(*) AS n, SUM(amount) AS total, SUM(price) AS prices FROM sales GROUP BY city",
    "by-customer": "SELECT customer, SUM(amount) AS total, MAX(quantity) AS most FROM sales GROUP BY customer",
    "filtered": "SELECT city, SUM(amount) AS total FROM sales WHERE quantity < 10 GROUP BY city",
}


def compare_parquet(bench: Bench) -> None:
    path, rows = bench.node.work / "sales.parquet", bench.events * ROWS_PER_EVENT
    connection = duckdb.connect()
    connection.execute("SET threads = 1; SET enable_progress_bar = false")
    pq.write_table(connection.sql(GENERATOR.format(rows=rows)).to_arrow_table(), path)
    quoted = str(path).replace("'", "''")
    connection.execute(f"CREATE VIEW sales AS FROM read_parquet('{quoted}')")
    table = f"CREATE TABLE sales ({COLUMNS}) WITH ('connector' = 'filesystem', 'path' = '{quoted}', 'format' = 'parquet');"
    print(f"parquet: CPU seconds for {rows:,} rows from pyarrow ({path.stat().st_size / 1e6:.0f} MB), "
          f"compared with DuckDB {duckdb.__version__}", flush=True)
    for name, query in QUERIES.items():
        expected = connection.execute(query).fetchall()
        found = [tuple(json.loads(line, parse_float=Decimal).values()) for line in bench.bounded(table + query).splitlines()]
        if problem := difference(found, expected):
            sys.exit(f"sql: the result of the Parquet query {name} differs from DuckDB's: {problem}")
        bench.compare(name, {"Millrace": partial(bench.cpu_once, table + query),
                             "DuckDB": partial(duckdb_cpu, connection, query)}, GOAL)
    path.unlink()
