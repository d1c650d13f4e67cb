"""Seeded tables and joins that Spark and DuckDB both accept. Keys have NULLs, and a third of each table has the same one."""
import datetime
import random
from decimal import Decimal

import pyarrow as pa
import pyarrow.parquet as pq

SIZES = {"tiny": 6, "small": 40, "middle": 300, "large": 2500}
# The ranges of `k` and `day` get a bitmap, and the other types a Bloom filter.
KEYS = ["k", "k", "k", "far", "text", "price", "day"]


def table(name):
    draw, count = random.Random(name), SIZES[name]
    frequent, others = list(SIZES).index(name), range(max(count // 2, 8))
    keys = draw.choices([None, frequent, *others], [count // 20 + 1, count // 4 + 3] + [1] * len(others), k=count)

    def derived(make, kind):
        return pa.array([None if key is None else make(key) for key in keys], kind)

    return pa.table({
        "id": range(count),
        "k": derived(int, pa.int32() if name == "small" else pa.int64()),
        "far": derived(lambda key: (key - 9) * 2**50, pa.int64()),
        "text": derived(lambda key: "é" * (key % 20) + str(key), pa.string()),
        "price": derived(lambda key: Decimal(key - 9).scaleb(-2), pa.decimal128(9, 2)),
        "day": derived(lambda key: datetime.date(2026, 1, 1) + datetime.timedelta(key), pa.date32()),
        "n": [None if draw.random() < 0.1 else draw.randrange(5) for _ in keys],
    })


def write_tables(directory):
    for name in SIZES:
        pq.write_table(table(name), directory / f"{name}.parquet", row_group_size=400)


def source(draw, name):
    """A table, or an operator that the keys of a join may or may not pass."""
    columns = "id, k, far, text, price, day, n"
    return draw.choice([name] * 5 + [
        f"(SELECT * FROM {name} WHERE n < 3)",
        f"(SELECT min(id) AS id, k, far, text, price, day, count(n) AS n FROM {name} GROUP BY ALL)",
        f"(SELECT {columns} FROM (SELECT *, rank() OVER (PARTITION BY k ORDER BY id) AS r FROM {name}) WHERE r < 3)",
        f"(SELECT id, k, far, text, price, day, count(*) OVER (PARTITION BY n) % 5 AS n FROM {name})",
        f"(SELECT * FROM {name} ORDER BY id DESC LIMIT 30)",
        f"(SELECT {columns} FROM {name} UNION ALL SELECT {columns} FROM tiny)",
        f"(SELECT id, k + 1 AS k, far, upper(text) AS text, price, day, n FROM {name})",
    ])


def condition(draw, new, earlier):
    other, key = draw.choice(earlier), draw.choice(KEYS)
    equal = "IS NOT DISTINCT FROM" if draw.random() < 0.15 else "="
    parts = [f"{other}.{key} {equal} {new}.{draw.choice(['k', 'id']) if key == 'k' else key}"]
    return " AND ".join(parts + draw.choice([[]] * 3 + [
        [f"{other}.n = {new}.n"], [f"{other}.n < {new}.n"], [f"{new}.id % 3 = 0"],
        [f"({other}.n = 1 AND {new}.n > 2 OR {other}.n = 2 AND {new}.n IS NULL)"], [f"({other}.n = 1 OR {new}.n = 2)"]]))


def query(seed, database):
    """A few sums of the joined rows. DuckDB rejects each drawn step that would leave very few rows or too many."""
    def has_usual_size(rows):
        return 5 <= database.sql(f"SELECT count(*) FROM (SELECT 1 FROM {rows} LIMIT 5001)").fetchone()[0] <= 5000

    draw = random.Random(seed)
    joins, visible, count = f"{source(draw, draw.choice(list(SIZES)))} t0", ["t0"], 1
    kinds = ["INNER"] if seed % 3 == 0 else ["INNER", "INNER", "LEFT", "LEFT", "RIGHT", "FULL", "SEMI", "ANTI"]
    while count < 2 + seed % 4:
        kind, alias = draw.choice(kinds), f"t{count}"
        longer = f"{joins} {kind} JOIN {source(draw, draw.choice(list(SIZES)))} {alias} ON {condition(draw, alias, visible)}"
        if has_usual_size(longer):
            joins, count = longer, count + 1
            visible += [] if kind in ("SEMI", "ANTI") else [alias]

    first, last = draw.choice(visible), visible[-1]
    filters = [f"{first}.n = 1 AND {last}.n < 3 OR {first}.n = 4 AND {last}.n = 0", f"{first}.n IS NULL OR {last}.id < 20",
               f"{first}.k IN (SELECT k FROM small WHERE n > 0) OR {last}.n = 1", f"{first}.id NOT IN (SELECT id FROM tiny)",
               f"{first}.n < (SELECT avg(n) FROM middle m WHERE m.k = {first}.k)"]
    if has_usual_size(filtered := f"{joins} WHERE {draw.choice(['true', *filters])}"):
        joins = filtered
    sums = ", ".join(f"count({name}.id), sum({name}.id * (coalesce({last}.id, 0) % 7 + 1)), max({name}.text)" for name in visible)
    return f"SELECT {last}.n, count(*), {sums} FROM {joins} GROUP BY 1"
