"""The queries in Benchmarks/sql/nexmark give DuckDB's rows."""
import csv
import json
import re
import shutil
import subprocess
import sys
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime
from pathlib import Path

import duckdb

from harness.faulty import arguments
from harness.postgres_server import PostgresServer
from sql_support import SQL, difference

NEXMARK = Path(__file__).resolve().parents[3] / "Benchmarks/sql/nexmark"
TABLES = (NEXMARK / "tables.sql").read_text()
LABELS = "SELECT n AS id, 'label ' || n AS label FROM generate_series(0, 9999) AS numbers (n) WHERE n % 7 <> 0"


def windows(match):
    """A TUMBLE or HOP of 10 seconds in DuckDB's dialect."""
    slide = int(match["slide"])
    start = f"time_bucket(INTERVAL '{slide}' SECOND, dateTime) - to_seconds(n * {slide})"
    return (f"(SELECT *, {start} AS window_start, window_start + INTERVAL '10' SECOND AS window_end "
            f"FROM {match['table']}, range({10 // slide}) AS steps (n))")


TRANSLATIONS = [
    (r"TABLE\((TUMBLE|HOP)\(TABLE (?P<table>\w+), DESCRIPTOR\(dateTime\), INTERVAL '(?P<slide>\d+)'[^)]*\)\)", windows),
    (r"AVG\(price\)", "SUM(price) // COUNT(price)"),
    (r"DATE_FORMAT\(dateTime, 'yyyy-MM-dd'\)", "strftime(dateTime, '%Y-%m-%d')"),
    (r"DATE_FORMAT\(dateTime, 'HH(:?)mm'\)", r"strftime(dateTime, '%H\1%M')"),
    (r"SPLIT_INDEX\(url, '/', (\d)\)", r"split_part(url, '/', \1 + 1)"),
    (r"REGEXP_EXTRACT\(.*, 1\)", r"NULLIF(\g<0>, '')"),
    (r"count_char\(extra, 'c'\)", "length(extra) - length(replace(extra, 'c', ''))"),
    (r"INSERT INTO bid_log|, PROCTIME\(\) AS receivedAt|FOR SYSTEM_TIME AS OF b.receivedAt", ""),
]
SESSIONS = """
WITH gaps AS (SELECT *, dateTime - lag(dateTime) OVER (PARTITION BY bidder ORDER BY dateTime) AS gap FROM bid),
numbered AS (SELECT *, count(*) FILTER (gap > INTERVAL 10 SECOND) OVER (PARTITION BY bidder ORDER BY dateTime) AS n FROM gaps)
SELECT bidder, count(*), min(dateTime), max(dateTime) + INTERVAL 10 SECOND FROM numbered GROUP BY bidder, n"""
# The windows of q12 depend on the wall clock, so only each bidder's total is compared.
REPLACEMENTS = {11: SESSIONS, 12: "SELECT bidder, count(*) FROM bid GROUP BY bidder"}


def expected_rows(number, script):
    query = [statement for statement in script.split(";") if statement.strip()][-1]
    for pattern, replacement in TRANSLATIONS:
        query = re.sub(pattern, replacement, query)
    return oracle.execute(REPLACEMENTS.get(number, query)).fetchall()


def logged_rows():
    for path in log.glob("day=*/minute=*/[!._]*"):
        day, minute = (part.split("=")[1] for part in path.parts[-3:-1])
        for auction, bidder, price, time, extra in csv.reader(path.read_text().splitlines()):
            yield int(auction), int(bidder), int(price), datetime.fromisoformat(time), extra, day, minute


def found_rows(number, script):
    rows = [tuple(row.values()) for row in sql.rows(TABLES + script, "--lanes", str(1 + number % 3))]
    if number == 10:
        return list(logged_rows())
    if number == 12:
        totals = Counter()
        for bidder, bids, start, end in rows:
            assert (datetime.fromisoformat(end) - datetime.fromisoformat(start)).total_seconds() == 10, (start, end)
            totals[bidder] += bids
        return list(totals.items())
    return rows


options = arguments(__doc__)
sql, oracle = SQL(options), duckdb.connect()
log, events = Path(options.dir, "bids").resolve(), Path(options.dir, "events.json")
shutil.copy(NEXMARK / "nexmark_functions.py", options.dir)
# At 40 events per second, times are distinct and the events span two days.
events.write_bytes(subprocess.check_output([sys.executable, NEXMARK / "events.py", "--events", "3000", "--rate", "40"]))
sql.topic("nexmark", [(None, line) for line in events.read_bytes().splitlines()], partitions=3, batch=100)

oracle.execute(f"SET threads = 1; CREATE TABLE labels AS {LABELS}")
records = [json.loads(line) for line in events.read_text().splitlines()]
for table in ("person", "auction", "bid"):
    path = Path(options.dir, f"{table}.json")
    path.write_text("\n".join(json.dumps(record[table]) for record in records if table in record))
    oracle.execute(f"CREATE TABLE {table} AS FROM read_json(?, timestampformat = '%Y-%m-%d %H:%M:%S.%g')", [str(path)])

scripts = {number: (NEXMARK / f"q{number}.sql").read_text() for number in range(23) if number != 6}
failures = []
with PostgresServer() as server, ThreadPoolExecutor(2) as pool:
    server.execute(f"CREATE TABLE labels AS {LABELS}; CREATE INDEX ON labels (id)")
    assert "127.0.0.1:5432/" in scripts[13] and "/tmp/nexmark/bids" in scripts[10]
    scripts[13] = scripts[13].replace(":5432/", f":{server.port}/")
    scripts[10] = scripts[10].replace("/tmp/nexmark/bids", str(log))
    results = {number: pool.submit(found_rows, number, script) for number, script in scripts.items()}
    for number, result in results.items():
        expected = expected_rows(number, scripts[number])
        assert expected, f"q{number} has no rows to compare"
        if problem := result.exception() or difference(result.result(), expected):
            failures.append(f"q{number}: {problem}")
assert not failures, "\n".join(failures)
print(f"{len(scripts)} queries: ok")
