"""The part `warehouse`: the tables and views of spark_warehouse.py, and its expected output."""
from pathlib import Path

from broker import upgrade_programs

CATALOG = {
    "databases": [["default"], ["moved"], ["shop"]],
    "views": ["starred", "totals", "ranked", "exploded", "by_path", "first_version"],
    "properties": [["tier", "gold"]],
    "partitions": [["k=a"], ["k=b"]],
    "columns": [["id", "bigint", "the key"], ["code", "varchar(3)", None], ["pad", "char(2)", None],
                ["", "", ""], ["# Column Default Values", "", ""], ["code", "varchar(3)", "'new'"],
                ["letter", "string", "the partition"], ["total", "double", None]],
    "comments": ["the shop", "with defaults"],
    "database": [["Properties", "((team,sales))"]],
    "too long": [True],
}


def output(ids):
    sales = [[n, f"{n}.25", f"2024-02-{10 + n}", "ab"[n % 2]] for n in ids]
    totals = {letter: 2 * sum(n + 0.25 for n in ids[odd::2]) for odd, letter in enumerate("ab")}
    return CATALOG | {
        **{f"shop.in_{name}": sales for name in ("parquet", "csv", "json", "delta", "iceberg")},
        **{f"shop.{name}": [[n] for n in ids] for name in ("outside", "in_jdbc", "by_path")},
        "lines": [[f"line {n}"] for n in ids],
        "moved.nested": [[n, [n], {"n": n}, [n]] for n in ids],
        "shop.described": [[n, "new", "x "] for n in ids],
        "shop.widened": [[n, None] for n in (-1, *ids)],
        "shop.starred": [[n] for n in (-1, *ids)],
        "shop.totals": list(totals.items()),
        "shop.ranked": [[letter, 1 if total == max(totals.values()) else 2, "it's!"] for letter, total in totals.items()],
        "shop.exploded": [[n, day] for n in ids for day in (None, f"2024-02-{11 + n}")],
        "shop.first_version": [[n] for n in range(4)],
    }


def write(writer):
    dropped = {"files": [["shop.outside", True, True], ["moved.nested", True, False]]}
    upgrade_programs.write(writer, Path(__file__).with_name("spark_warehouse.py"),
                           written=output(range(4)), resumed=output(range(7)) | dropped)
