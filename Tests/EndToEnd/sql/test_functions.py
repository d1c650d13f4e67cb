"""Compares scalar expressions with DuckDB, with Python's decimal and zoneinfo, and with fixed results."""
import decimal
import json
import operator
import random
import re
import sys
from datetime import datetime, timedelta, timezone
from decimal import ROUND_DOWN, ROUND_HALF_UP, Decimal
from zoneinfo import ZoneInfo

import duckdb
import pytest

from sql.sql_support import comparable

pytestmark = pytest.mark.core


def table(columns, rows):
    """A subquery over VALUES. `columns` maps names to types, and the first column numbers the rows."""
    def literal(value):
        return "NULL" if value is None else "'" + str(value).replace("'", "''") + "'"
    values = ", ".join(f"({n}, {', '.join(map(literal, row))})" for n, row in enumerate(rows))
    casts = ", ".join(f"CAST({name} AS {kind}) AS {name}" for name, kind in columns.items())
    return f"(SELECT id, {casts} FROM (VALUES {values}) AS v (id, {', '.join(columns)})) AS source"


def select(expressions, source):
    return f"SELECT id, {', '.join(f'{text} AS c{n}' for n, text in enumerate(expressions))} FROM {source}"


def evaluate(sql, expressions, source, prefix=""):
    rows = sorted(sql.rows(prefix + select(expressions, source)), key=lambda row: row["id"])
    return [list(row.values())[1:] for row in rows]


# Each is the same in both dialects, or a pair of Millrace's and DuckDB's.
SHARED = [
    "a + b", "a - b * 3", "-a", "ABS(a)", "SIGN(a)", ("a / NULLIF(b, 0)", "a // NULLIF(b, 0)"), "MOD(a, NULLIF(b, 0))",
    "CASE WHEN b <> 0 THEN a % b ELSE -1 END", "b <> 0 AND a % b = 1", "b = 0 OR a % b = 1", "ROUND(a, -1)", "a < b", "a <= d",
    "d > x", "a <> b", "s >= t", "a IS DISTINCT FROM b", "(a > 0) IS NOT TRUE", "NOT (a > 0 OR b > 0)",
    "a > 0 AND b > 0 AND x > 0", "a BETWEEN b AND 20", "(a + b + a + b + a) NOT BETWEEN -9 AND 9", "b IN (1, 2, -3)",
    "b NOT IN (1, NULL)", "b IN (a, 2)", "s IN ('', 'abc', 'é')", "d IN (0, 1.5, 2.25)", "NULLIF(a + b + a + b + a, 0)",
    "CASE b WHEN 1 THEN 'one' WHEN 2 THEN s END", "CASE b + b + b + b + b WHEN 5 THEN a WHEN 10 THEN d ELSE 0.5 END",
    "COALESCE(a, b, 7)", "IF(a > b, s, t)", "IFNULL(s, 'none')", "COALESCE(d, x)",
    ("GREATEST(a, b, d)", "IF(a + b + d IS NULL, NULL, GREATEST(a, b, d))"),
    ("LEAST(s, t)", "IF(s || t IS NULL, NULL, LEAST(s, t))"), "d * 0.908", "d - a", "ROUND(d, 1)", "ROUND(d)", "FLOOR(d)",
    "CEIL(d)", "d % 0.7", "FLOOR(x)", "CEIL(x)", "x * d", "SQRT(ABS(x))", "POWER(x, 2)", "EXP(b)", "LN(ABS(x) + 1)",
    "LOG10(ABS(a) + 1)", ("CAST(d AS INT)", "CAST(TRUNC(d) AS INT)"), "CAST(a AS STRING)", "CAST(d AS STRING)",
    "CAST(d AS DOUBLE)", "TRY_CAST(a * 9 AS TINYINT)", "TRY_CAST(s AS BIGINT)", "UPPER(s)", "LOWER(s)",
    ("CHAR_LENGTH(s)", "LENGTH(s)"), "s || t", ("CONCAT(s, '-', t)", "s || '-' || t"), "CONCAT_WS('|', s, t)",
    "SUBSTRING(s FROM 2 FOR 3)", "SUBSTRING(s, ABS(b) + 1)", "LEFT(s, ABS(b))", "RIGHT(s, ABS(b))", "POSITION(t IN s)",
    "REPLACE(s, 'a', t)", "TRIM(s)", "TRIM(LEADING 'aé' FROM s)", "RTRIM(s, 'c😀')", "LTRIM(s)", "LPAD(s, 7, 'xé')",
    "RPAD(s, 2, '*')", "s LIKE 'a%'", "s LIKE '%b%c'", "s LIKE '_b%'", "s LIKE 'a%a'", "s NOT LIKE t",
    "s LIKE '%!%%' ESCAPE '!'", "s LIKE '%._'", ("REGEXP(s, '^[a-c]+$')", "REGEXP_MATCHES(s, '^[a-c]+$')"),
    ("REGEXP_REPLACE(s, '[ab]+', '_')", "REGEXP_REPLACE(s, '[ab]+', '_', 'g')"),
    ("REGEXP_EXTRACT(s, 'a(.)', 1)", "NULLIF(REGEXP_EXTRACT(s, 'a(.)', 1), '')"),
    ("SPLIT(s || 'z', ',')", "STRING_SPLIT(s || 'z', ',')"), ("SPLIT_INDEX(s, ',', 1)", "STRING_SPLIT(s, ',')[2]"),
    "REVERSE(s)", "REPEAT(s, b)", "INSTR(s, t)", "ASCII(s)", "TRANSLATE(s, 'aé', 'X')", "STARTS_WITH(s, t)", "ENDS_WITH(s, t)",
    "CONTAINS(s, t)", "s ILIKE '%É_%'", "MD5(s)", "SHA1(s)", "SHA256(s)", "HEX(s)", ("TO_BASE64(s)", "TO_BASE64(ENCODE(s))"),
    ("SPLIT_PART(s, ',', -2)", "IF(s IS NULL, NULL, SPLIT_PART(s, ',', -2))"), "REGEXP_EXTRACT_ALL(s, '[ab]+', 0)",
    ("s SIMILAR TO '(a|b)%c_'", "REGEXP_FULL_MATCH(s, '(a|b).*c.', 's')"), ("JSON_UNQUOTE(JSON_STRING(s))", "s"),
    ("ARRAY_SORT(ARRAY[a, b, 3])", "LIST_SORT([a, b, 3], 'ASC', 'NULLS FIRST')"), "TRUNC(d, 1)", "SIN(b)", "ATAN2(a, b)",
    "LAST_DAY(ts)", "DATE_TRUNC('week', ts)::DATE", "EXTRACT(CENTURY FROM ts)", "EXTRACT(DECADE FROM ts)",
    "ARRAY[a, b, 3][ABS(b) + 1]", ("CARDINALITY(ARRAY[s, t])", "2"), ("MAP['p', a, 'q', b]['q']", "b"), "YEAR(ts)",
    "QUARTER(ts)", "MONTH(ts)", "WEEK(ts)", "DAYOFMONTH(ts)", "DAYOFYEAR(ts)", "HOUR(ts)", "MINUTE(ts)", "SECOND(ts)",
    ("DAYOFWEEK(ts)", "DAYOFWEEK(ts) + 1"), "EXTRACT(ISODOW FROM ts)", "EXTRACT(ISOYEAR FROM ts)", "CAST(ts AS DATE)",
    ("EXTRACT(EPOCH FROM ts)", "FLOOR(EPOCH(ts))::BIGINT"), "ts + INTERVAL '90' MINUTE", "ts - INTERVAL '13' MONTH",
    ("TIMESTAMPADD(MONTH, b, ts)", "ts + TO_MONTHS(b)"), ("TIMESTAMPADD(DAY, b, CAST(ts AS DATE))", "ts::DATE + b"),
    ("TIMESTAMPDIFF(HOUR, ts, TIMESTAMP '2000-02-29 00:00:00')", "DATE_SUB('hour', ts, TIMESTAMP '2000-02-29 00:00:00')"),
    ("TIMESTAMPDIFF(YEAR, ts, DATE '2000-02-15')", "DATE_SUB('year', ts, TIMESTAMP '2000-02-15')"),
    ("FLOOR(ts TO QUARTER)", "DATE_TRUNC('quarter', ts)::TIMESTAMP"), ("FLOOR(ts TO MINUTE)", "DATE_TRUNC('minute', ts)"),
    ("CEIL(ts TO MONTH)", "DATE_TRUNC('month', ts - INTERVAL 1 MICROSECOND) + INTERVAL 1 MONTH"), "ts > '1999-12-31 12:00:00'",
    "ts >= DATE '2000-01-01'", "CAST(ts AS DATE) IN ('2000-02-29', '1969-12-31')",
    ("DATE_FORMAT(ts, 'EEE, dd MMMM yyyy ''at'' hh:mm:ss.SSS a')", "STRFTIME(ts, '%a, %d %B %Y at %I:%M:%S.%g %p')"),
    ("TO_TIMESTAMP(DATE_FORMAT(ts, 'yyyyMMMdd hh a mmss.SSS'), 'yyyyMMMdd hh a mmss.SSS')", "ts"),
]


@pytest.fixture(scope="module")
def shared_results(sql):
    """For each expression of SHARED: the input rows, each with the values of Millrace and DuckDB. One query computes all."""
    rng = random.Random(1)
    texts = ["", "a", "abc", " a b ", "é", "aéb😀c", "a,b,,c", "ABCé", "50%", "a.c", "%b_", "-12", "aba"]
    edges = ["2000-02-29 00:00:00", "1969-12-31 23:59:59.999", "2021-01-03 12:00:00", "2024-12-30 00:00:00",
             "1900-01-31 01:02:03"]

    def time():
        moment = datetime(1950, 1, 1) + timedelta(milliseconds=rng.randrange(4 * 10**12))
        return rng.choice(edges + [moment.isoformat(" ", "milliseconds")] * 9)
    rows = [[rng.randint(-40, 40), rng.randint(-3, 3), Decimal(rng.randint(-40, 40)) / 4, rng.uniform(-9, 9), rng.choice(texts),
             rng.choice(texts), time()] for _ in range(150)]
    rows = [[None if rng.random() < 0.12 else value for value in row] for row in rows]
    types = {"a": "BIGINT", "b": "INT", "d": "DECIMAL(6, 2)", "x": "DOUBLE", "s": "STRING", "t": "STRING", "ts": "TIMESTAMP(3)"}
    source = table(types, rows)
    ours, theirs = zip(*[(item, item) if isinstance(item, str) else item for item in SHARED], strict=True)
    # DuckDB evaluates both operands of AND and OR, and gives NULL for a division by zero.
    expected = duckdb.connect().execute(select(theirs, source) + " ORDER BY id").fetchall()

    results = {text: [] for text in ours}
    for found, wanted, row in zip(evaluate(sql, ours, source), expected, rows, strict=True):
        for text, one, other in zip(ours, found, wanted[1:], strict=True):
            results[text].append((row, comparable(one), comparable(other)))
    return results


def case_name(text):
    return re.sub(r"[^A-Za-z0-9]+", "_", text).strip("_")[:60]


@pytest.mark.parametrize("text", [item if isinstance(item, str) else item[0] for item in SHARED], ids=case_name)
def test_expression_matches_duckdb(shared_results, text):
    for row, found, expected in shared_results[text]:
        assert found == expected, f"{text} for {row}"


@pytest.fixture
def exact_decimals():
    with decimal.localcontext(prec=200):
        yield


@pytest.mark.usefixtures("exact_decimals")
@pytest.mark.parametrize("left, right, scales", [
    ((10, 2), (5, 3), (3, 5, 8)),
    ((38, 18), (38, 10), (9, 6, 8)),
    ((38, 38), (38, 38), (37, 37, 6)),
    ((38, 0), (20, 10), (6, 6, 6)),
], ids=["narrow", "wide", "fractions", "whole"])
def test_decimals_match_python(sql, left, right, scales):
    """Each case has the operands' types and the scales that Flink gives +, * and /."""
    rng = random.Random(1)

    def number(precision, scale, whole):
        digits = rng.randint(1, min(precision, scale + whole))
        return Decimal(rng.choice([-1, 1]) * rng.randrange(1, 10**digits)).scaleb(-scale)

    def rounded(value, scale, mode=ROUND_HALF_UP):
        return value.quantize(Decimal(1).scaleb(-scale), mode)

    rows = [(number(*left, 18), number(*right, 12)) for _ in range(100)]
    rows = [(a, b) for a, b in rows if abs(a / b) < 10**30]
    source = table({"a": f"DECIMAL{left}", "b": f"DECIMAL{right}"}, [(f"{a:f}", f"{b:f}") for a, b in rows])
    expressions = ["a + b", "a - b", "a * b", "a / b", "a % b", "a < b", "CAST(a AS DOUBLE)", "CAST(b AS BIGINT)"]

    found = evaluate(sql, expressions, source)
    for (a, b), values in zip(rows, found, strict=True):
        operations = zip((operator.add, operator.sub, operator.mul, operator.truediv), scales[:1] + scales, strict=True)
        expected = [rounded(apply(a, b), scale) for apply, scale in operations]
        values[6] = float(values[6])
        assert values == [*expected, a % b, a < b, float(a), rounded(b, 0, ROUND_DOWN)], (a, b)


def test_time_zones_match_zoneinfo(sql):
    zone = ZoneInfo("America/New_York")
    starts = [datetime(2024, 3, 10, tzinfo=timezone.utc), datetime(2024, 11, 3, tzinfo=timezone.utc)]
    instants = [start + timedelta(minutes=35 * step) for start in starts for step in range(20)]
    source = table({"n": "BIGINT", "s": "STRING"}, [(int(time.timestamp()), f"{time:%F %T}") for time in instants])
    found = evaluate(sql, ["FROM_UNIXTIME(n, 'yyyy-MM-dd HH:mm Z')", "HOUR(TO_TIMESTAMP_LTZ(n * 1000, 3))", "UNIX_TIMESTAMP(s)",
                      "EXTRACT(EPOCH FROM FLOOR(TO_TIMESTAMP_LTZ(n, 0) TO DAY))",
                      "EXTRACT(EPOCH FROM FLOOR(TO_TIMESTAMP_LTZ(n, 0) TO HOUR))"],
                     source, "SET 'table.local-time-zone' = 'America/New_York'; ")
    for time, values in zip(instants, found, strict=True):
        local = time.astimezone(zone)
        assert values == [f"{local:%F %H:%M %z}", local.hour, time.replace(tzinfo=zone).timestamp(),
                          local.replace(hour=0, minute=0).timestamp(), time.replace(minute=0).timestamp()], time


# Cases in which DuckDB differs or has no equivalent. The results are cast to STRING.
FIXED = {
    "1.0 / 3": "0.333333333333", "-7 / 2": "-3", "ROUND(-125, -1)": "-130", "ROUND(1.005e0, 2)": "1.01",
    "ROUND(1e300, 2)": "1.0E300", "1e0 / 0": "Infinity", "1e7": "1.0E7", "0.001e0": "0.001", "1.5e-4": "1.5E-4",
    "0.1e0 + 0.2e0": "0.30000000000000004", "CAST(0.1 AS FLOAT)": "0.1", "CAST(' 1.9 ' AS INT)": "1",
    "CAST(-1.9e0 AS INT)": "-1", "CAST(2.5e0 AS DECIMAL(3, 0))": "3", "-9223372036854775808 % -1": "0",
    "TRY_CAST('9223372036854775808' AS BIGINT)": None, "TRY_CAST('1e-999999999' AS DECIMAL(3, 1))": "0.0",
    "CAST('Yes' AS BOOLEAN)": "TRUE", "NULL + 1": None, "NULL = NULL": None, "(1, NULL) = (2, 3)": "FALSE",
    "(1, 2) IN ((0, 0), (1, 2))": "TRUE", "SUBSTRING('hello', 0, 2)": "he", "SUBSTRING('hello', -2, 5)": "lo",
    "SUBSTRING('hello', -9, 5)": "", "SUBSTRING('a', 1, -1)": None,
    "SUBSTRING('a', 9223372036854775807, 9223372036854775807)": "", "LEFT('abc', -1)": "", "LPAD('a', 3, '')": None,
    "REPLACE('ab', '', '-')": "-a-b-", r"'a_' LIKE 'a\_'": "FALSE", "REGEXP_REPLACE('abc', '(b)', '[$1]')": "a[$1]c",
    "REGEXP_REPLACE('aé', 'x*', '-')": "-a-é-", "REGEXP('a', LOWER('('))": "FALSE", "SPLIT_INDEX('', ',', 0)": None,
    "SPLIT('aé', '')": "[a, é]", "ARRAY[1, NULL, 2.5]": "[1.0, NULL, 2.5]", "MAP['a', TRUE, 'a', FALSE]": "{a=FALSE}",
    "ROW(1, ARRAY['a'])": "(1, [a])", "CAST(ARRAY['1', '2'] AS ARRAY<INT>)[2] + 1": "3",
    "CAST(ROW(1, '2') AS ROW<p INT, q INT>).q": "2", "ARRAY[1, 2] = ARRAY[1, 2.0]": "TRUE",
    r"""JSON_VALUE('{"a":[1,{"b c":"\u00e9\ud83d\ude00\n"}]}', '$.a[1]["b c"]')""": "é😀\n",
    """JSON_VALUE('{"a":1.50}', 'lax $.a')""": "1.50", """JSON_VALUE('{"a":{}}', '$.a')""": None,
    """JSON_VALUE('{"a":1', '$.a')""": None, "JSON_VALUE(LPAD('', 100000, '['), '$')": None,
    """JSON_VALUE('[true, 7]', '$[1]' RETURNING INT) + 1""": "8",
    "EXTRACT(MILLISECOND FROM TIMESTAMP '2020-02-29 01:56:59.987654')": "987",
    "FLOOR(DATE '2020-03-04' TO WEEK)": "2020-03-01", "TIMESTAMPDIFF(MONTH, DATE '2020-01-31', DATE '2020-02-29')": "1",
    "TO_TIMESTAMP('2020-01-01 00:00:00.123456')": "2020-01-01 00:00:00.123", "TO_TIMESTAMP('2021-02-29 00:00:00')": None,
    "TO_DATE('31/01/2024', 'dd/MM/yyyy')": "2024-01-31", "TO_TIMESTAMP_LTZ(1e30, 0)": None,
    "CAST('2024-01-01T00:00:00+02:00' AS TIMESTAMP_LTZ(0))": "2023-12-31 22:00:00",
    "-INTERVAL '26' HOUR * 1.5": "-1 15:00:00.000",
    "NOW() > TIMESTAMP '2024-01-01 00:00:00' AND CURRENT_DATE = CAST(CURRENT_TIMESTAMP AS DATE)": "TRUE",
    "CASE 299 " + " ".join(f"WHEN {n} THEN 'v{n}'" for n in range(300)) + " END": "v299",
}
ERRORS = {
    "UPER('a')": "1:8: unknown function 'UPER'; did you mean 'UPPER'?", "UPPER(1)": "must be STRING, not INT",
    "1 = 'a'": "cannot compare INT with STRING", "REGEXP('a', '(')": "1:8: invalid regular expression",
    "DATE '2023-02-29'": "is not a valid DATE", "JSON_VALUE('1', 'a')": "invalid JSON path",
    "DATE_FORMAT(NOW(), 'QQ')": "'QQ' is not supported", "'a' LIKE 'a!' ESCAPE '!'": "invalid LIKE pattern",
    "ARRAY[1][0]": "indices start at 1", "2147483647 + 1": "overflow", "-9223372036854775808 / -1": "overflow",
    "1 / 0": "division by zero", "1.0 % 0": "division by zero", "CAST(99.95 AS DECIMAL(3, 1))": "overflow",
    "CAST('x' AS INT)": "cannot convert 'x' to INT", "DATE '9999-12-31' + INTERVAL '1' DAY": "overflow",
    "LPAD('', 9223372036854775807, 'x')": "256 MiB",
}


@pytest.fixture(scope="module")
def fixed_results(sql):
    [found] = evaluate(sql, [f"CAST({text} AS STRING)" for text in FIXED], "(VALUES (0)) AS v (id)")
    return dict(zip(FIXED, found, strict=True))


@pytest.mark.parametrize("text", FIXED, ids=case_name)
def test_expression_has_a_fixed_result(fixed_results, text):
    assert fixed_results[text] == FIXED[text], text


@pytest.mark.parametrize("text", ERRORS, ids=case_name)
def test_invalid_expression_is_explained(sql, text):
    result = sql.run(f"SELECT {text}", "--bounded")
    assert ERRORS[text] in result.stderr
    assert result.returncode == 1


def test_three_lanes_read_values_once(sql):
    assert sql.rows("SELECT * FROM (VALUES (1 + 1)) AS v (n)", "--lanes", "3") == [{"n": 2}]


def test_left_join_with_unnest(sql):
    rows = sql.rows("SELECT s, p FROM (VALUES ('a,b'), ('')) AS v (s) LEFT JOIN UNNEST(SPLIT(s, ',')) AS u (p) ON TRUE")
    assert sorted((row["s"], row["p"]) for row in rows) == [("", None), ("a,b", "a"), ("a,b", "b")]


def test_values_that_together_exceed_the_memory_limit_of_a_batch(sql):
    rows = sql.rows(f"SELECT COUNT(*) AS n FROM {table({'s': 'STRING'}, [['x']] * 40)} "
                    "WHERE LPAD(s, 4000000, LPAD('', 1000, 'y')) LIKE '%yx'")
    assert rows == [{"n": 40}]


@pytest.fixture(scope="module")
def live_values(sql):
    """Creates the module `noise` and the topic `changes`. Returns the last value of each key that is not deleted."""
    with open(sql.dir / "noise.py", "w") as file:
        file.write("import random\nfrom typing import Iterator\n\n"
                   "def noise(v: int) -> int:\n    return random.getrandbits(60)\n\n"
                   "def noises(v: int) -> Iterator[int]:\n    yield from (noise(v), noise(v))\n")

    rng = random.Random(1)
    changes = [(key, None if rng.random() < 0.2 else {"k": key, "v": rng.randrange(3)}) for key in rng.choices(range(6), k=40)]
    sql.topic("changes", [(json.dumps({"k": key}), row) for key, row in changes], 3, batch=5)
    return [row["v"] for row in dict(changes).values() if row]


@pytest.mark.parametrize("query, copies", [
    ("SELECT k, v, noise(v) AS r, NOW() AS t FROM changes", 1),
    ("SELECT v, r FROM changes, LATERAL TABLE(noises(v)) AS n (r)", 2),
    ("SELECT v FROM changes JOIN (VALUES (0), (1), (2)) AS once (n) ON v = n", 1),
], ids=["scalar", "table", "join"])
def test_retraction_carries_the_result_of_the_earlier_call(sql, live_values, query, copies):
    """Otherwise old rows would remain."""
    declarations = f"""SET 'python.executable' = '{sys.executable}';
        CREATE TABLE changes (k BIGINT, v BIGINT, PRIMARY KEY (k) NOT ENFORCED)
        WITH ('connector' = 'upsert-kafka', 'topic' = 'changes', 'key.format' = 'json', 'value.format' = 'json');
        CREATE FUNCTION noise AS 'noise.noise' LANGUAGE PYTHON; CREATE FUNCTION noises AS 'noise.noises' LANGUAGE PYTHON;"""

    # Small commits with restarts between them, so that updates are not netted out before the call.
    rows = sql.rows(declarations + query, "--lanes", "2", env={"MILLRACE_SQL_REPLAY": "5,6"})
    assert sorted(row["v"] for row in rows) == sorted(live_values * copies)
