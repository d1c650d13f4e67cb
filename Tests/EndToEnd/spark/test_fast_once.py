"""Shared expressions, JSON paths, regular expressions, lambda functions and factored ORs, against plain versions.

A path or a pattern that comes from a column takes the general code. pyarrow's regular expressions are RE2's.
"""
import json
import random
import re
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from subprocess import CompletedProcess

import duckdb
import pyarrow as pa
import pyarrow.compute as pc
import pyarrow.parquet as pq
import pytest
from pyspark.errors import PySparkException
from pyspark.sql import DataFrame, SparkSession
from pyspark.sql import functions as F

Columns = Mapping[str, Sequence[object]]
Rows = list[tuple[object, ...]]
Table = Callable[[Columns], DataFrame]
FlinkSelect = Callable[[Columns, list[str]], Rows]

PATHS = ["$.a", "$.b", "$.é", "$.a.b", "$.a[0]", "$.b[1].a", "$[0]", "$['a']['a']", "$.a[*]", "$.a[0][*]", "$.b[*].a"]
SCALARS = ["null", "true", "false", "0", "-0", "0.0", "-0.0", "0.001", "0.0009", "9999999.5", "10000000.0", "1e3", "1E-400",
           "12345678901234567890123", "0.1234567890123456789", "1.500", '"\\ud800"', "NaN", "'single'"]


def numbered(columns: Columns) -> pa.Table:
    table = pa.table(dict(columns))
    return table.append_column("id", pa.array(range(len(table))))


def rows(frame: DataFrame) -> Rows:
    """The rows in the order of their first column, and without it."""
    return [row[1:] for row in sorted(zip(*(column.to_pylist() for column in frame.toArrow().columns), strict=True))]


@pytest.fixture
def table(spark: SparkSession, tmp_path: Path) -> Table:
    def create(columns: Columns) -> DataFrame:
        pq.write_table(numbered(columns), tmp_path / "rows.parquet")
        return spark.read.parquet(str(tmp_path / "rows.parquet"))

    return create


@pytest.fixture
def flink(millrace: Path, run: Callable[..., CompletedProcess[str]], tmp_path: Path) -> FlinkSelect:
    def select(columns: Columns, expressions: list[str]) -> Rows:
        pq.write_table(numbered(columns), tmp_path / "sql.parquet")
        items = ", ".join(f"{expression} AS c{index}" for index, expression in enumerate(expressions))
        script = f"""CREATE TABLE t ({next(iter(columns))} STRING, id BIGINT)
            WITH ('connector' = 'filesystem', 'path' = '{tmp_path}/sql.parquet', 'format' = 'parquet');
            SELECT {items} FROM t ORDER BY id"""
        output = run(millrace, "sql", "--bounded", "-o", "json", script).stdout
        return [tuple(json.loads(line).values()) for line in output.split("\n") if line]

    return select


def random_json(rng: random.Random, depth: int = 0) -> str:
    kind = rng.random() + depth * 0.3
    if kind < 0.65:
        names = rng.sample(["a", "b", "é", "", "ab"], rng.randrange(5)) + rng.choice([[]] * 18 + [["a"], ["\\u0061"]])
        return "{" + rng.choice([",", " ,\n"]).join(f'"{name}": {random_json(rng, depth + 1)}' for name in names) + "}"
    if kind < 0.95:
        return "[" + ",".join(random_json(rng, depth + 1) for _ in range(rng.randrange(4))) + " ]"

    text = "x" * rng.randrange(34) + rng.choice(["", "", "é😀", '"', "\\", "\n"])
    number = f"{rng.uniform(-1, 1) * 10 ** rng.randrange(-4, 9):.{rng.randrange(12)}f}"
    return rng.choice([rng.choice(SCALARS), number, json.dumps(text, ensure_ascii=rng.random() < 0.3)])


def documents(count: int) -> list[str | None]:
    """A fifth of them have an edit that can make them malformed."""
    rng = random.Random(1)
    texts: list[str | None] = [None, "", '{"a":' * 60 + "1" + "}" * 60]
    while len(texts) < count:
        text = random_json(rng)
        if rng.random() < 0.2:
            place = rng.randrange(len(text) + 1)
            text = text[:place] + rng.choice('"\\{}[],:0-e.\t\0 ') + rng.choice(["", text[place:], text[place + 1:]])
        texts.append(text)
    return texts


def test_json_paths_across_filters(table: Table) -> None:
    frame = table({"j": documents(2200)})
    shared = frame
    for index, path in enumerate(PATHS):
        shared = shared.withColumn(f"c{index}", F.get_json_object("j", path)).where(f"c{index} = '?' OR id % 50 <> {index}")

    general = [f'get_json_object(j, if(id < 0, "", "{path}"))' for path in PATHS]
    expected = rows(frame.where(f"id % 50 >= {len(PATHS)}").selectExpr("id", *general))
    assert rows(shared.drop("j")) == expected
    assert all(any(column) for column in zip(*expected, strict=True))

    tuples = [rows(frame.selectExpr("id", f"json_tuple(j, {name}, 'é', '', 'a')")) for name in ("'a'", "if(id < 0, '', 'a')")]
    assert tuples[0] == tuples[1]


def test_json_paths_in_sql(flink: FlinkSelect) -> None:
    names = ["JSON_VALUE", "JSON_QUERY", "JSON_EXISTS", "GET_JSON_OBJECT"]
    calls = [f"{name}(j, {form})" for name in names for path in ("$.a", "$.é.b", "$[0]")
             for form in (f"'{path}'", f"IF(id < 0, '', '{path}')")]
    found = flink({"j": documents(1100)}, calls)
    assert [row[::2] for row in found] == [row[1::2] for row in found]
    assert all(any(column) for column in zip(*found, strict=True))


def random_pattern(rng: random.Random, depth: int = 0) -> str:
    """A pattern that cannot match an empty text, so Java, Python and RE2 agree on it."""
    parts = []
    for index in range(rng.randint(1, 3)):
        atom = rng.choice(["a", "b", "é", "😀", ".", r"\d", r"\S", r"\W", "[ab]", "[^aé]", "[b-é]", " "])
        if depth < 1 and rng.random() < 0.25:
            atom = f"(?:{random_pattern(rng, 1)}|{random_pattern(rng, 1)})"
        parts.append(atom + rng.choice(["", "", "+", "+?", "{2}", "{1,3}"] + ["*", "?", "*?", "??"] * index))
    return "".join(parts)


def patterns_and_texts(count: int) -> tuple[list[str], list[str]]:
    rng = random.Random(2)
    patterns = [rng.choice(["", "", "^"]) + f"({random_pattern(rng)})({random_pattern(rng)})" + rng.choice(["", "?", "$"])
                for _ in range(count)]
    return patterns, ["".join(rng.choices("aaabb1 é😀", k=rng.randrange(14))) for _ in range(100)]


def test_regular_expressions_against_python(table: Table) -> None:
    patterns, texts = patterns_and_texts(30)
    calls = [F.array(*(F.regexp_extract("s", pattern, group) for group in (2, 0, 1)), F.regexp_replace("s", pattern, "-"),
                     F.regexp_replace("s", pattern, "<$1>"), F.array_join(F.split("s", pattern), "-"),
                     F.col("s").rlike(pattern).cast("string")) for pattern in patterns]

    for text, row in zip(texts, rows(table({"s": texts}).select("id", *calls)), strict=True):
        for pattern, found in zip(patterns, row, strict=True):
            plain = re.compile(pattern, re.ASCII)
            match = plain.search(text)
            groups = [match and match[group] or "" for group in (2, 0, 1)]
            replaced = [plain.sub(template, text) for template in ("-", r"<\1>", "-")]
            assert found == [*groups, *replaced, json.dumps(bool(match))], (pattern, text)


def test_patterns_of_one_class_against_python(table: Table) -> None:
    chance = random.Random(5)
    texts = ["".join(chance.choices("ab, 1K\t.é😀"[:chance.choice([8, 10])], k=chance.randrange(12))) for _ in range(400)]
    patterns = [r"[ ,]+", r"\s+", r"[^a-z]", r"[^a]+", r"(?i)k", r"[aé]+", r"\d+?", r"b{2,}"]
    calls = [F.array(F.regexp_replace("s", pattern, "<$0>"), F.array_join(F.split("s", pattern), "|")) for pattern in patterns]

    for text, row in zip(texts, rows(table({"s": texts}).select("id", *calls)), strict=True):
        for pattern, found in zip(patterns, row, strict=True):
            plain = re.compile(pattern, re.ASCII)
            assert found == [plain.sub(r"<\g<0>>", text), plain.sub("|", text)], (pattern, text)


def test_patterns_in_sql_against_pyarrow(flink: FlinkSelect) -> None:
    patterns, texts = patterns_and_texts(80)
    patterns += [r"(\b\w+)(\B.)", r"([]a-])([\d-b]*)", r"(?i)(A+)(É)", r"(\pL)(a*)*", r"(a{01}|b)([[:digit:]])"]
    texts += ["a" * 3000, "ab é" * 700, "a\nb\n"]
    expected = {}
    for pattern in patterns:
        named = re.sub(r"\((?!\?)", lambda opening: f"(?P<g{opening.start()}>", pattern)
        for group, values in enumerate(pc.extract_regex(pa.array(texts), named).flatten(), 1):
            expected[f"COALESCE(REGEXP_EXTRACT(s, '{pattern}', {group}), '')"] = values.fill_null("")
    for pattern in ["", "%", "a", "a%", "%é", "a%a", "%ab%", "%aab%1%", "a%b%%a", "_é%", "%a_b%"]:
        expected[f"s LIKE '{pattern}'"] = pc.match_like(pa.array(texts), pattern)

    columns = zip(*flink({"s": texts}, list(expected)), strict=True)
    for (call, values), found in zip(expected.items(), columns, strict=True):
        assert list(found) == values.to_pylist(), call


def test_backtracking_stays_linear(table: Table) -> None:
    calls = [F.regexp_extract("s", pattern, 1) for pattern in ["(a+)+b", "(a|aa)+b", "a(a*)b", "(.*)a.*a.*?b"]]
    assert rows(table({"s": ["a" * 300_000]}).select("id", *calls)) == [("",) * 4]


def test_groups_across_filters(table: Table) -> None:
    texts = [None if n % 7 == 0 else b"\xff" * (n % 5 == 0) + f"{n}é={n * n}".encode() for n in range(2500)]
    parts = [F.regexp_extract(F.col("s").cast("string"), r"(\d+)é=(\d+)", group) for group in range(4)]
    frame = table({"s": texts}).withColumn("n", parts[1]).where("int(n) % 3 = 0")
    expected = [(str(n), str(n * n)) for n in range(0, 2500, 3) if n % 7]
    assert rows(frame.select("id", "n", parts[2])) == expected
    assert rows(frame.select("id", "n", F.when(F.col("id") < 0, parts[3]).otherwise(parts[2]))) == expected

    with pytest.raises(PySparkException, match="REGEX_GROUP_INDEX"):
        frame.select(parts[3]).collect()


def test_shared_expressions_keep_their_guards(spark: SparkSession) -> None:
    quotient = "60 div (id % 4)"
    frame = spark.range(2500).selectExpr("id", f"if(id % 4 = 1, {quotient}, NULL) a", f"if(id % 4 > 0, {quotient}, -1) b")
    frame = frame.where("b > 0").selectExpr("id", "a", "b", quotient, "if(id < 0, 1 div 0, size(array(1, 2)))")
    assert rows(frame) == [(60 if n % 4 == 1 else None, 60 // (n % 4), 60 // (n % 4), 2) for n in range(2500) if n % 4]

    for failing in (quotient, "if(id = 7, 1 div 0, 1)"):
        with pytest.raises(PySparkException, match="DIVIDE_BY_ZERO"):
            spark.range(9).selectExpr(f"if(id = 1, {quotient}, 0)", failing).collect()


def test_similar_expressions_are_not_shared(spark: SparkSession) -> None:
    texts = [(F.col("id") * zero).cast("string") for zero in (0.0, 0.0, -0.0)]
    assert rows(spark.range(1, 2).select("id", *texts)) == [("0.0", "0.0", "-0.0")]
    assert spark.range(100).where("upper(uuid()) = upper(uuid())").count() == 0

    chain = spark.range(3).selectExpr("id", "string(id) s")
    for _ in range(3):
        chain = chain.selectExpr("id", "concat(s, s) s").where("s <> ''")
    assert rows(chain) == [(str(n) * 8,) for n in range(3)]


def test_shared_strings_survive_a_divided_batch(spark: SparkSession) -> None:
    name = "concat('row ', id)"
    large = f"octet_length(concat({name}, repeat(repeat('x', 1000), 8000)))"
    frame = spark.range(0, 40, 1, 1).selectExpr("id", f"{name} AS name").where(f"{large} > length(name)")
    assert rows(frame.selectExpr("id", "name", name)) == [(f"row {n}",) * 2 for n in range(40)]


def test_lambda_functions_and_explode(table: Table) -> None:
    rng = random.Random(3)
    sizes = [rng.randrange(5) for _ in range(1100)] + [1024, 1025, 0, 3]
    arrays = [None if rng.random() < 0.05 else rng.choices([None, 0, 1, 2, 300], k=size) for size in sizes]
    frame = table({"a": arrays})
    found = rows(frame.selectExpr(
        "id", "transform(a, (x, i) -> concat('é', x + i + id))", "filter(a, x -> x > id % 3)", "exists(a, x -> x = 2)",
        "aggregate(a, id, (s, x) -> (s * 3 + nvl(x, id)) % 1001, s -> -s)",
        "transform(slice(a, 1, 2), x -> size(filter(a, y -> y <=> x)))",
        "exists(array(id % 2 + 1, id % 500), x -> 2 div x > 0)"))

    for n, (array, row) in enumerate(zip(arrays, found, strict=True)):
        if array is None:
            assert row == (None,) * 5 + (True,)
            continue

        state = n
        for x in array:
            state = (state * 3 + (n if x is None else x)) % 1001
        assert row == ([None if x is None else f"é{x + i + n}" for i, x in enumerate(array)],
                       [x for x in array if x is not None and x > n % 3], 2 in array or (None if None in array else False),
                       -state, [array.count(x) for x in array[:2]], True)

    exploded = [pair for array in arrays for pair in (enumerate(array) if array else [(None, None)])]
    assert rows(frame.selectExpr("id", "posexplode_outer(a)")) == exploded
    for failing in ("transform(a, x -> 1 div x)", "aggregate(a, 0L, (s, x) -> 1 div x)"):
        with pytest.raises(PySparkException, match="DIVIDE_BY_ZERO"):
            frame.selectExpr(failing).collect()


@pytest.mark.parametrize("condition, has_key", [
    ("(a.k = b.k AND a.x = 1) OR (b.x = 2 AND b.k = a.k) OR (a.x < b.x AND a.k = b.k)", True),
    ("a.k = b.k OR (a.k = b.k AND a.x = 1)", True),
    ("(a.k + 1 = b.k AND a.x = 1) OR (a.k + 1 = b.k AND b.x = 1)", True),
    ("(a.x > b.x AND 7 % a.x = b.k) OR (a.x = 2 AND 7 % a.x = b.k)", False),
    ("(a.x + b.x = 6 AND 7 % a.x = b.k AND a.k = 1) OR (a.x + b.x = 6 AND 7 % a.x = b.k AND a.k > 2)", False),
    ("(a.k = b.k AND a.x = 1) OR (a.k = b.k AND b.x = 1) OR a.x = b.x", False),
])
def test_a_join_keeps_a_repeated_key(spark: SparkSession, table: Table, condition: str, has_key: bool) -> None:
    rng = random.Random(4)
    columns = {"k": rng.choices([None, *range(6)], k=30), "x": rng.choices([*range(4)] + [None] * has_key, k=30)}
    table(columns).createOrReplaceTempView("t")
    oracle = duckdb.connect()
    oracle.register("t", numbered(columns))

    for join in (", t b WHERE", "JOIN t b ON", "FULL JOIN t b ON", "LEFT JOIN t b ON true WHERE"):
        query = f"SELECT a.id, b.id FROM t a {join} {condition}"
        expected = oracle.sql(query.replace("% a.x", "% nullif(a.x, 0)")).fetchall()
        assert Counter(map(tuple, spark.sql(query).collect())) == Counter(expected), query

    plan = spark.sql(f"EXPLAIN SELECT * FROM t a, t b WHERE {condition}").collect()[0][0]
    assert bool(re.search(r"keys=\[[^]]", plan)) == has_key, plan


def test_a_repeated_key_of_another_join_keeps_its_protection(spark: SparkSession) -> None:
    common = "a.id = c.id AND 7 % a.id = b.id"
    query = f"""SELECT a.id, b.id FROM range(4) a, range(4) b, range(1, 4) c
        WHERE ({common} AND a.id = 1) OR ({common} AND c.id = 3)"""
    assert sorted(map(tuple, spark.sql(query).collect())) == [(1, 0), (3, 1)]


def test_a_repeated_time_range_keeps_late_rows(millrace: Path, run: Callable[..., CompletedProcess[str]], tmp_path: Path) -> None:
    events = tmp_path / "events.csv"
    events.write_text("1,2026-01-01 10:00:00\n2,2026-01-01 08:00:00\n")
    common = "a.id = b.id AND a.ts BETWEEN b.ts AND b.ts + INTERVAL '1' MINUTE"
    script = f"""CREATE TABLE e (id INT, ts TIMESTAMP(3), WATERMARK FOR ts AS ts)
        WITH ('connector' = 'filesystem', 'path' = '{events}', 'format' = 'csv');
        SELECT a.id FROM e a JOIN e b ON ({common} AND a.id = 1) OR ({common} AND b.id = 2)"""

    output = run(millrace, "sql", "--bounded", "-o", "json", script).stdout
    assert sorted(json.loads(line)["id"] for line in output.splitlines()) == [1, 2]
