"""Measure the CPU time of SQL on Avro and Protobuf records, and on the same rows as JSON."""
import json
import os
import random
import resource
import sys
import tempfile
from collections.abc import Callable
from functools import partial
from pathlib import Path

from Benchmarks.common.arguments import positive, suite_parser
from Benchmarks.common.paired import PAIRS, Spread, run_in_turn
from Benchmarks.common.processes import MILLRACE, Node, run, running_node

FORMATS = ("json", "avro-confluent", "proto-registry")
COLUMNS = ("id BIGINT, customer BIGINT, country STRING, product STRING, quantity INT, price DOUBLE, paid BOOLEAN,"
           " placed TIMESTAMP_LTZ(3)")
QUERIES = {
    "all 8 columns": "SELECT country, MAX(id), MAX(customer), COUNT(product), SUM(quantity), MAX(price), COUNT(paid), MAX(placed)"
                     " FROM t GROUP BY country ORDER BY country",
    "2 columns": "SELECT country, SUM(quantity) FROM t GROUP BY country ORDER BY country",
}


def table(name: str, topic: str, kind: str) -> str:
    return f"CREATE TABLE {name} ({COLUMNS}) WITH ('connector' = 'kafka', 'topic' = '{topic}', 'format' = '{kind}');"


def order(number: int, source: random.Random) -> str:
    return json.dumps({
        "id": number, "customer": source.randrange(10**6), "country": source.choice(["DE", "FR", "JP", "US"]),
        "product": f"product-{source.randrange(10**5)}", "quantity": source.randrange(10), "price": source.randrange(10**5) / 100,
        "paid": number % 3 > 0, "placed": f"2026-03-01T12:{number % 60:02}:00.{number % 1000:03}Z"})


def measure(node: Node, script: str) -> tuple[float, str]:
    before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    rows = run(*node.command("sql", "--bounded", "--lanes=1", script))
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before, rows


def report(title: str, work: Callable[[str], tuple[float, str]]) -> None:
    results = run_in_turn({kind: partial(work, kind) for kind in FORMATS}, PAIRS)
    if len({rows for runs in results.values() for _, rows in runs}) > 1:
        sys.exit(f"bench: {title}: the formats give different rows")
    times = {kind: [seconds for seconds, _ in runs] for kind, runs in results.items()}
    print(f"{title}: json {Spread.of(times['json'])} s, "
          + ", ".join(f"{kind} {Spread.of_ratios(times[kind], times['json'])} x json" for kind in FORMATS[1:]), flush=True)


def main() -> None:
    parser = suite_parser(__doc__)
    parser.add_argument("--records", type=positive, default=2_000_000)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as work, running_node(Path(work)) as node:
        started = json.loads(run(MILLRACE, "local", "up", "--dir", node.work / "node", "--registry", "-o", "json"))
        os.environ["MILLRACE_SCHEMA_REGISTRY"] = started["registry"]["url"]
        source = random.Random(1)
        with (node.work / "orders").open("w") as file:
            file.writelines(order(number, source) + "\n" for number in range(options.records))
        node.fill("orders", [node.work / "orders"])
        copy = table("orders", "orders", "json") + "INSERT INTO t SELECT * FROM orders"
        copies = dict.fromkeys(FORMATS, 0)

        def on_last_copy(query: str, kind: str) -> tuple[float, str]:
            return measure(node, table("t", f"{kind}-{copies[kind]}", kind) + query)

        def make_copy(kind: str) -> tuple[float, str]:
            copies[kind] += 1
            return on_last_copy(copy, kind)

        report("copying from JSON", make_copy)
        for title, query in QUERIES.items():
            report(title, partial(on_last_copy, query))


if __name__ == "__main__":
    main()
