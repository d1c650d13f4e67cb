"""Query forms that the generated queries lack give DuckDB's rows: names, grouping sets and correlated subqueries."""
import duckdb

from harness.faulty import arguments
from sql_queries import dialects
from sql_support import SQL, difference

TABLES = """
CREATE VIEW a AS SELECT * FROM (VALUES (1, 10, 'x'), (1, 20, 'y'), (2, NULL, 'x'), (3, 30, NULL), (NULL, 5, 'y'),
    (4, 7, 'z'), (4, 7, 'z')) AS v (k, v, s);
CREATE VIEW b AS SELECT * FROM (VALUES (1, 10), (1, NULL), (2, 8), (4, 7), (NULL, 30), (9, 1), (9, 2)) AS v (k, w);
"""
QUERIES = [
    "SELECT 1 + 1, 'a' WHERE 2 > 1",
    "SELECT * FROM a JOIN b USING (k)",
    "SELECT k, a.k, b.k, w FROM a FULL JOIN b USING (k)",
    "SELECT k, v, w FROM a NATURAL RIGHT JOIN b",
    "WITH c (x) AS (SELECT k FROM a), a AS (SELECT x + 1 AS k FROM c) SELECT * FROM a, c WHERE k = x",
    "SELECT k % 2 AS odd, SUM(v) AS total FROM a GROUP BY odd HAVING total > 6",
    "SELECT s, k + 1, COUNT(*) FROM a GROUP BY 2, 1",
    "SELECT (k + 1) * 2, MAX(v) - MIN(v) FROM a GROUP BY k + 1",
    "SELECT k, s, GROUPING(k, s), COUNT(DISTINCT v), SUM(k) FROM a GROUP BY CUBE (k, s)",
    "SELECT k, s, COUNT(*) FROM a GROUP BY GROUPING SETS ((k, s), (s), ()) HAVING GROUPING(k) = 1",
    "SELECT k, COUNT(*) FROM a WHERE FALSE GROUP BY ROLLUP (k)",
    "SELECT s FROM a GROUP BY s ORDER BY SUM(v) DESC LIMIT 2",
    "SELECT -k AS k FROM a ORDER BY k LIMIT 3 OFFSET 1",
    "SELECT DISTINCT s FROM a UNION ALL SELECT 'w' ORDER BY 1 DESC LIMIT 3",
    "SELECT k, SUM(SUM(v)) OVER w FROM a GROUP BY k WINDOW w AS (ORDER BY k ROWS 1 PRECEDING)",
    "SELECT k, e FROM a, UNNEST(«ARRAY¦»[k, v]) AS t (e)",
    "SELECT k FROM a INTERSECT ALL SELECT k FROM b EXCEPT SELECT 2",
    "SELECT k, v IN (SELECT w FROM b WHERE b.k = a.k), v NOT IN (SELECT w FROM b WHERE w > 100) FROM a",
    "SELECT k FROM a WHERE v NOT IN (SELECT w FROM b WHERE b.k >= a.k AND w IS NOT NULL)",
    "SELECT k, «(k, v) NOT IN (SELECT k, w FROM b)¦(SELECT NOT CASE WHEN bool_or(b.k = a.k AND w = v) THEN TRUE "
    "WHEN bool_or((b.k = a.k AND w = v) IS NULL) THEN NULL ELSE FALSE END FROM b)» FROM a",
    "SELECT k, (SELECT COUNT(*) + 1 FROM b WHERE b.k = a.k), (SELECT SUM(w) FROM b WHERE b.k < a.k) FROM a",
    "SELECT k, (SELECT COUNT(w) FROM b WHERE b.k = a.k OR a.k IS NULL HAVING COUNT(*) < 2) FROM a",
    "SELECT k, (SELECT w FROM b WHERE b.k = a.k AND w IS NOT NULL) FROM a",
    "SELECT k, (SELECT w FROM b WHERE b.k = a.k ORDER BY w DESC LIMIT 1) FROM a",
    "SELECT k, (SELECT DISTINCT k FROM b WHERE w < 3), (SELECT w FROM b WHERE k = 77) FROM a",
    "SELECT k, EXISTS (SELECT MAX(w) FROM b WHERE b.k = a.k), 0 IN (SELECT COUNT(*) FROM b WHERE b.k = a.k) FROM a",
    "SELECT k FROM a WHERE EXISTS (SELECT 1 FROM b WHERE b.k = a.k GROUP BY b.k HAVING COUNT(*) > 1) OR v > 20",
    "SELECT k FROM a GROUP BY k HAVING COUNT(*) = (SELECT COUNT(*) FROM b WHERE b.k = a.k)",
    "SELECT k FROM a WHERE NOT EXISTS (SELECT 1 FROM b WHERE b.k = a.k AND EXISTS (SELECT 1 FROM b c WHERE c.w = a.v))",
    "SELECT SUM((SELECT COUNT(*) FROM b WHERE b.k = a.k)) FROM a",
    "SELECT a.k, w FROM a JOIN b ON a.k = b.k AND w = (SELECT MAX(w) FROM b c WHERE c.k = b.k)",
]

sql, oracle = SQL(arguments(__doc__)), duckdb.connect()
oracle.execute("SET default_null_order = 'nulls_first_on_asc_last_on_desc';" + TABLES)
failures = []
for query in QUERIES:
    ours, theirs = dialects(query)
    try:
        found = [row.values() for row in sql.rows(TABLES + ours, "--lanes", "2")]
        problem = difference(found, oracle.execute(theirs).fetchall(), ordered=" LIMIT " in ours and ours[-1].isdigit())
    except AssertionError as error:
        problem = str(error)
    if problem:
        failures.append(f"{ours}\n    {problem}")
assert not failures, "\n".join(failures)

several = sql.run(TABLES + "SELECT (SELECT w FROM b WHERE b.k = a.k) FROM a", "--bounded")
assert several.returncode == 1 and "more than one row" in several.stderr, several.stderr
print(f"{len(QUERIES)} queries: ok")
