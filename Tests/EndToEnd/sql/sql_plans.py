"""EXPLAIN shows the planner's rewrites, the rewrites keep results, and unsupported streaming plans are refused."""
import re
from pathlib import Path

from harness.faulty import arguments
from sql_support import SQL

TABLES = """
CREATE TABLE a (k BIGINT, v BIGINT, s STRING, nested ROW<x INT, y ROW<z INT, w INT>>, plain TIMESTAMP(3), ts TIMESTAMP(3),
  pt AS PROCTIME(), WATERMARK FOR ts AS ts - INTERVAL '1' SECOND) WITH ('connector' = 'kafka', 'topic' = 'a', 'format' = 'json');
CREATE TABLE b (k INT, v BIGINT, ts TIMESTAMP(3), WATERMARK FOR ts AS ts)
  WITH ('connector' = 'kafka', 'topic' = 'b', 'format' = 'json');
CREATE TABLE u (k BIGINT, v BIGINT, ts TIMESTAMP(3), WATERMARK FOR ts AS ts, PRIMARY KEY (k) NOT ENFORCED)
  WITH ('connector' = 'upsert-kafka', 'topic' = 'u', 'key.format' = 'json', 'value.format' = 'json');
CREATE TABLE f (k BIGINT, label STRING, other STRING)
  WITH ('connector' = 'filesystem', 'path' = 'DIR/f.json', 'format' = 'json');
CREATE VIEW numbered AS SELECT k, v, ROW_NUMBER() OVER (PARTITION BY k ORDER BY v DESC) AS n FROM a;
CREATE VIEW latest AS
  SELECT k, v, ts FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY k ORDER BY ts DESC) AS n FROM b) WHERE n = 1;
CREATE VIEW hops AS SELECT * FROM HOP(TABLE a, DESCRIPTOR(ts), INTERVAL '2' SECOND, INTERVAL '10' SECOND);
CREATE VIEW counts AS
  SELECT k, window_start AS ws, window_end AS we, COUNT(*) AS n FROM hops GROUP BY k, window_start, window_end;
CREATE FUNCTION twice AS 'plan_functions.twice' LANGUAGE PYTHON;
"""
SESSIONS = "SESSION(TABLE a PARTITION BY k, DESCRIPTOR(ts), INTERVAL '5' SECOND)"
BY_WINDOW = "GROUP BY k, window_start, window_end"

# A query, the operators of its plan from the top without projects, and text that the plan contains.
PLANS = [
    ("SELECT nested.y.z FROM a WHERE k > 1", "Filter Scan", "Scan a [k, nested.y.z]"),
    ("SELECT v FROM u", "Scan", "Scan u [k, v]"),
    ("SELECT pt FROM a", "Scan", "NOW()"),
    ("SELECT k FROM a WHERE v = 1 UNION ALL SELECT v FROM a", "Union Filter Scan Reuse", "Scan a [k, v] #1"),
    ("SELECT * FROM (SELECT k, SUM(v) AS t, MAX(s) AS m FROM a GROUP BY k) WHERE k = 1 AND t > 2",
     "Filter Aggregate Filter Scan", "Filter (k = 1)"),
    ("SELECT a.s FROM a, b WHERE a.k = b.k AND a.v > 1 AND b.v < 5", "Join Filter Scan Filter Scan",
     "CAST(k AS BIGINT) AS $key1"),
    ("SELECT a.s FROM a LEFT JOIN b ON a.v = b.v AND a.k > 1 AND b.k > 2 WHERE b.ts IS NULL", "Filter Join Scan Filter Scan",
     "Join left keys=[left.v = right.v] condition=(left.k > 1)"),
    ("SELECT a.s FROM a LEFT JOIN b ON a.v = b.v WHERE b.k > 2", "Join Scan Filter Scan", "Join inner"),
    ("SELECT a.s FROM a JOIN b ON a.v IS NOT DISTINCT FROM b.v WHERE 10 / a.k > 1", "Filter Join Scan Scan",
     "keys=[left.v IS NOT DISTINCT FROM right.v]"),
    ("SELECT a.s FROM a, b WHERE a.v = b.v AND a.ts BETWEEN b.ts - INTERVAL '2' SECOND AND b.ts + INTERVAL '1' MINUTE",
     "IntervalJoin Watermark Scan Watermark Scan", "left.ts - right.ts BETWEEN -2s AND 1min"),
    ("SELECT a.s FROM a JOIN b ON a.v = b.v AND a.ts > b.ts", "Join Scan Scan", "condition=(left.ts > right.ts)"),
    (f"SELECT k, SUM(v + 1) FROM hops WHERE s <> '' {BY_WINDOW}", "WindowAggregate Filter Watermark Scan",
     "HOP(ts, slide=2s, size=10s) keys=[k]"),
    (f"SELECT k, COUNT(*) FROM hops WHERE ts > window_start {BY_WINDOW}",
     "WindowAggregate Filter AssignWindows Watermark Scan", "ATTACHED"),
    ("SELECT COUNT(*) FROM hops GROUP BY window_start", "Aggregate AssignWindows Watermark Scan", "updating"),
    (f"SELECT k, COUNT(*) FROM {SESSIONS} {BY_WINDOW}", "WindowAggregate Watermark Scan", "SESSION(ts, gap=5s, partition=[k])"),
    (f"SELECT k, COUNT(*) FROM {SESSIONS} WHERE v > 0 {BY_WINDOW}",
     "WindowAggregate Filter AssignWindows Watermark Scan", "ATTACHED"),
    (f"SELECT k, COUNT(*) FROM TUMBLE(TABLE a, DESCRIPTOR(pt), INTERVAL '1' SECOND) {BY_WINDOW}",
     "WindowAggregate ProcessingTime Scan", "Scan a [k]"),
    ("SELECT k FROM counts c JOIN (SELECT ws, we, MAX(n) AS most FROM counts GROUP BY ws, we) m "
     "ON c.ws = m.ws AND c.we = m.we AND n >= most",
     "WindowJoin WindowAggregate Watermark Scan WindowAggregate Reuse", "append-only"),
    ("SELECT k FROM (SELECT k, RANK() OVER (PARTITION BY ws, we ORDER BY n) AS r FROM counts) WHERE r < 3",
     "WindowTopN WindowAggregate Watermark Scan", "order=[n] limit=2\n"),
    ("SELECT * FROM numbered WHERE n BETWEEN 2 AND 4 AND k = 1", "Filter TopN Filter Scan", "order=[v DESC] limit=4 numbered"),
    ("SELECT k FROM numbered WHERE 3 >= n UNION ALL SELECT k FROM numbered WHERE n = 1",
     "Union TopN Scan TopN Reuse", "limit=3\n"),
    ("SELECT v FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY k ORDER BY ts) AS n FROM a) WHERE n = 1",
     "FirstRow Watermark Scan", "append-only"),
    ("SELECT r.v FROM a JOIN latest FOR SYSTEM_TIME AS OF a.ts AS r ON a.k = r.k WHERE r.v > 1",
     "TemporalJoin Watermark Scan Watermark Scan", "version=right.ts condition=(right.v > 1)"),
    ("SELECT r.v FROM a JOIN u FOR SYSTEM_TIME AS OF a.pt AS r ON a.k = r.k AND a.v = r.v", "TemporalJoin Scan Scan",
     "keys=[left.k = right.k] time=left.pt version=latest condition=(left.v = right.v)"),
    ("SELECT label FROM a LEFT JOIN f FOR SYSTEM_TIME AS OF a.pt ON a.k = f.k AND label <> 'x'", "LookupJoin Scan Scan",
     "Scan f [k, label]"),
]

# A query, and text that its error contains.
REFUSALS = [
    ("SELECT * FROM TUMBLE(TABLE a, DESCRIPTOR(plain), INTERVAL '1' SECOND)", "WATERMARK"),
    ("SELECT * FROM TUMBLE(TABLE u, DESCRIPTOR(ts), INTERVAL '1' SECOND)", "append-only"),
    ("SELECT SUM(a.v) OVER (ORDER BY a.ts) FROM a JOIN b ON a.k = b.k", "time attribute"),
    ("SELECT SUM(v) OVER (ORDER BY ts DESC) FROM a", "ascending time attribute"),
    ("SELECT * FROM numbered WHERE n > 2", "upper limit"),
    ("SELECT r.v FROM a JOIN b FOR SYSTEM_TIME AS OF a.ts AS r ON a.k = r.k", "PRIMARY KEY"),
    ("SELECT r.v FROM a JOIN u FOR SYSTEM_TIME AS OF a.ts AS r ON a.v = r.v", "each key column of the right side (k)"),
    ("SELECT label FROM a JOIN f FOR SYSTEM_TIME AS OF a.pt ON a.k > f.k", "requires an equality"),
]

# A query, and the sorted values of its first column. The rows of `a` are (k, v) = (0, 1), (2, 5) and (5, 2).
RESULTS = [
    ("SELECT k FROM (SELECT k, 10 / k AS q FROM a WHERE k <> 0) WHERE q > 2", [2]),
    ("SELECT a.k FROM a JOIN b ON a.k = b.k WHERE 10 / a.k > 2", [2]),
    ("SELECT a.k FROM a, b WHERE a.k <> 0 AND 10 / a.k = b.v", [2]),
    ("SELECT COALESCE(b.k, -1) FROM a LEFT JOIN b ON a.k <> 0 AND 10 / a.k = b.v", [-1, -1, 2]),
    ("SELECT k FROM numbered WHERE n < 1", []),
    ("SELECT n FROM (SELECT COUNT(*) AS n FROM a) WHERE FALSE", []),
    ("SELECT 7 FROM (SELECT COUNT(*) FROM a WHERE k > 9)", [7]),
    ("SELECT COALESCE(r.one, 0) FROM a LEFT JOIN constant FOR SYSTEM_TIME AS OF a.pt AS r ON a.k = r.k", [0, 0, 1]),
]

options = arguments(__doc__)
sql, directory = SQL(options), Path(options.dir).resolve()
(directory / "plan_functions.py").write_text("def twice(value: int) -> int:\n    return 2 * value\n")
(directory / "f.json").write_text('{"k": 2, "label": "two"}\n')
python_tables = TABLES.replace("DIR", str(directory))
tables = python_tables[:python_tables.index("CREATE FUNCTION")] + "CREATE VIEW constant AS SELECT k, 1 AS one FROM f;\n"
sql.topic("a", [(None, {"k": k, "v": v, "ts": "2024-01-01 00:00:00"}) for k, v in [(0, 1), (2, 5), (5, 2)]])
sql.topic("b", [(None, {"k": 2, "v": 5, "ts": "2024-01-01 00:00:00"})])
failures = []


def explain(query, *flags, before=tables):
    result = sql.run(f"{before}EXPLAIN {query}", *flags)
    return result.stdout, result.stderr, result.returncode


def expect(condition, query, found):
    if not condition:
        failures.append(f"{query}\n{found}")


for query, operators, text in PLANS:
    plan, errors, _ = explain(query)
    names = [name for name in re.findall(r"^ +(\w+)", plan, flags=re.MULTILINE) if name != "Project"]
    expect(names == operators.split() and text in plan, query, plan + errors)

for query, text in REFUSALS:
    _, errors, status = explain(query)
    expect(status == 1 and text in errors and re.search(r"<stdin>:\d+:\d+: ", errors), query, errors)
for query, _ in REFUSALS[:5]:
    plan, errors, status = explain(query, "--bounded")
    expect(status == 0 and "Watermark" not in plan, f"bounded: {query}", plan + errors)

for query, values in RESULTS:
    try:
        found = sorted(next(iter(row.values())) for row in sql.rows(tables + query))
    except AssertionError as error:
        found = error
    expect(found == values, query, found)

query = "SELECT d + 1, d + 2 FROM (SELECT twice(v) AS d FROM a) WHERE d > 4"
plan, errors, _ = explain(query, before=python_tables)
expect(plan.count("twice(") == 1, query, plan + errors)

query = "SELECT k, COUNT(*) FROM a GROUP BY k"
for flags, settings, warns in [([], "", True), (["--bounded"], "", False), ([], "SET 'table.exec.state.ttl' = '1 h';", False)]:
    plan, errors, status = explain(query, *flags, before=tables + settings)
    expect(status == 0 and ("unbounded state" in plan + errors) == warns, f"{flags} {settings} {query}", plan + errors)

# Each view uses the previous one's column twice, so merging all projects would give 2^60 terms.
views = "".join(f"CREATE VIEW v{n + 1} AS SELECT v + v AS v FROM {f'v{n}' if n else 'a'} WHERE v > {n};" for n in range(60))
plan, errors, status = explain("SELECT v FROM v60", before=tables + views)
expect(status == 0 and len(plan) < 50_000, "60 nested views", errors or len(plan))

assert not failures, "\n\n".join(failures)
print(f"{len(PLANS)} plans, {len(REFUSALS)} refusals and {len(RESULTS)} results: ok")
