"""Generated queries give DuckDB's rows: on one lane, on three, and on three with small commits and restarts."""
import argparse
import json
import random
import subprocess
import time

import duckdb

from sql_queries import TYPES, Generator, dialects, events
from sql_support import SQL, difference

MODES = [("1", {}), ("3", {}), ("3", {"MILLRACE_SQL_REPLAY": "20,4"})]
TIMED = f"({TYPES}, WATERMARK FOR ts AS ts - INTERVAL '4' SECOND)"
DECLARATIONS = f"""
CREATE TABLE t1 {TIMED} WITH ('connector' = 'kafka', 'topic' = 't1', 'format' = 'json');
CREATE TABLE t2 {TIMED} WITH ('connector' = 'kafka', 'topic' = 't2', 'format' = 'json');
CREATE TABLE u (k BIGINT, v BIGINT, s STRING, PRIMARY KEY (k) NOT ENFORCED)
    WITH ('connector' = 'upsert-kafka', 'topic' = 'u', 'key.format' = 'json', 'value.format' = 'json');
CREATE VIEW versions AS SELECT id, k, v, s, d, f, b, ts
    FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY k ORDER BY ts DESC) AS n FROM t2) WHERE n = 1;
"""

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
parser.add_argument("--first", type=int, default=0, help="the first seed")
parser.add_argument("--queries", type=int, default=100)
parser.add_argument("--seconds", type=float, help="stop after this time")
options = parser.parse_args()
sql, oracle, rng = SQL(options), duckdb.connect(), random.Random(1)
oracle.execute("SET threads = 1; SET default_null_order = 'nulls_first_on_asc_last_on_desc'")

for name, rows, partitions in (("t1", events(rng, 150, 0), 3), ("t2", events(rng, 90, 1000), 2)):
    sql.topic(name, [(None, row) for row in rows], partitions, batch=7)
    oracle.execute(f"CREATE TABLE {name} ({TYPES})")
    oracle.executemany(f"INSERT INTO {name} VALUES (?, ?, ?, ?, ?, ?, ?, ?)", [list(row.values()) for row in rows])
changes = [(rng.randrange(14), None if rng.random() < 0.2 else row) for row in events(rng, 100, 0)]
changes = [(key, row and {"k": key, "v": row["v"], "s": row["s"]}) for key, row in changes]
sql.topic("u", [(json.dumps({"k": key}), row) for key, row in changes], 3, batch=5)
oracle.execute("CREATE TABLE u (k BIGINT, v BIGINT, s STRING)")
oracle.executemany("INSERT INTO u VALUES (?, ?, ?)", [list(row.values()) for row in dict(changes).values() if row])

failures, compared, with_rows, start = 0, 0, 0, time.monotonic()
for seed in range(options.first, options.first + options.queries):
    # The final check of the generator needs a sample, however short the time is.
    if options.seconds and compared >= 30 and time.monotonic() - start > options.seconds:
        break
    query = Generator(seed).query()
    ours, theirs = dialects(query.text)
    try:
        expected = oracle.execute(theirs).fetchall()
    except duckdb.NotImplementedException:
        continue
    if len(expected) > 20_000:
        continue
    compared, with_rows = compared + 1, with_rows + bool(expected)
    for lanes, env in MODES:
        try:
            found = [row.values() for row in sql.rows(DECLARATIONS + ours, "--lanes", lanes, env=env)]
            problem = difference(found, expected, query.ordered)
        except (AssertionError, subprocess.TimeoutExpired) as error:
            problem = str(error)
        if problem:
            failures += 1
            print(f"seed {seed}, {lanes} lanes, {env}: {problem}\n    {ours}")
            break
assert not failures, f"{failures} of {compared} queries differ"
assert with_rows > compared * 0.6 and (options.seconds or compared > options.queries * 0.9), (with_rows, compared)
print(f"{compared} queries, {with_rows} with rows: ok")
