"""RDDs, each beside a plain Python loop. A sale is a line with an id, a user, a product, a country and a quantity."""
from __future__ import annotations

import json
import operator
import tempfile
from collections import Counter, defaultdict
from collections.abc import Iterable
from typing import TYPE_CHECKING

from Benchmarks.wide.workload import Group, Input, Rows, Run

if TYPE_CHECKING:
    from pyspark import RDD

workload = Group("RDDs")
ROUNDS = 3


def lines(run: Run, table: str = "sales") -> RDD[str]:
    return run.spark.sparkContext.textFile(str(run.source / table))


def by_user(line: str) -> tuple[str, str]:
    return line.split(" ")[1], line


def link(line: str) -> tuple[str, str]:
    """Connects two users."""
    fields = line.split(" ")
    return fields[1], f"user{fields[2]}"


def plain_groups(source: Input) -> Rows:
    groups = defaultdict(list)
    for user, line in map(by_user, source.lines("sales")):
        groups[user].append(line)
    return [(user, max(group)) for user, group in groups.items()]


@workload(plain=plain_groups)
def group_by_key(run: Run) -> None:
    run.save(lines(run).map(by_user).groupByKey().mapValues(max).collect())


def plain_sort(source: Input) -> Rows:
    pairs = sorted(map(by_user, source.lines("sales")), key=operator.itemgetter(0))
    with tempfile.TemporaryFile("w") as file:
        file.writelines(f"{pair}\n" for pair in pairs)
        return [(file.tell(), pairs[0][0])]


@workload(plain=plain_sort)
def sort_by_key(run: Run) -> None:
    lines(run).map(by_user).sortByKey().saveAsTextFile(str(run.target / "sorted"))
    files = sorted((run.target / "sorted").glob("part-*"))
    with files[0].open(encoding="utf-8") as first:
        run.save([(sum(file.stat().st_size for file in files), first.readline().split("'")[1])])


def shares(links: tuple[Iterable[str], int]) -> list[tuple[str, int]]:
    targets = list(links[0])
    return [(target, links[1] // len(targets)) for target in targets]


def plain_ranks(source: Input) -> Rows:
    links = defaultdict(list)
    for user, other in map(link, source.lines("sales")):
        links[user].append(other)
    ranks = Counter(dict.fromkeys(links, 10_000))
    for _ in range(ROUNDS):
        earlier, ranks = ranks, Counter()
        for user in links.keys() & earlier.keys():
            for target, share in shares((links[user], earlier[user])):
                ranks[target] += share
    return ranks.items()


@workload(plain=plain_ranks)
def joins_in_a_loop(run: Run) -> None:
    links = lines(run).map(link).groupByKey().cache()
    ranks = links.mapValues(lambda _: 10_000)
    for _ in range(ROUNDS):
        ranks = links.join(ranks).values().flatMap(shares).reduceByKey(operator.add)
    run.save(ranks.collect())
    links.unpersist()


@workload(plain=lambda source: Counter(word for line in source.lines("lines") for word in line.split(" ")).items(),
          is_untuned=True)
def word_count(run: Run) -> None:
    words = lines(run, "lines").flatMap(lambda line: line.split(" "))
    run.save(words.map(lambda word: (word, 1)).reduceByKey(operator.add).collect())


@workload(plain=lambda source: [(len(set(map(link, source.lines("sales")))),)], is_untuned=True)
def distinct_pairs(run: Run) -> None:
    run.save([(lines(run).map(link).distinct().count(),)])


def plain_totals(source: Input) -> Rows:
    totals: dict[str, tuple[int, int]] = defaultdict(lambda: (0, 0))
    for event in map(json.loads, source.lines("events")):
        count, total = totals[event["user_id"]]
        totals[event["user_id"]] = count + 1, total + event["quantity"]
    return [(user, *total) for user, total in totals.items()]


@workload(plain=plain_totals, is_untuned=True)
def aggregate_json(run: Run) -> None:
    quantities = lines(run, "events").map(json.loads).map(lambda event: (event["user_id"], event["quantity"]))
    totals = quantities.aggregateByKey((0, 0), lambda total, quantity: (total[0] + 1, total[1] + quantity),
                                       lambda first, second: (first[0] + second[0], first[1] + second[1]))
    run.save((user, *total) for user, total in totals.collect())


def categories() -> dict[str, str]:
    return {str(product): f"category{product % 40}" for product in range(5000)}


def plain_lookup(source: Input) -> Rows:
    known = categories()
    return Counter(known[line.split(" ")[2]] for line in source.lines("sales")).items()


@workload(plain=plain_lookup, is_untuned=True)
def broadcast_lookup(run: Run) -> None:
    known = run.spark.sparkContext.broadcast(categories())
    run.save(lines(run).map(lambda line: known.value[line.split(" ")[2]]).countByValue().items())


def plain_actions(source: Input) -> Rows:
    quantities = [int(line.split(" ")[4]) for line in source.lines("sales")]
    return [(least, sum(quantity for quantity in quantities if quantity > least)) for least in range(5)]


@workload(plain=plain_actions, is_untuned=True)
def cached_actions(run: Run) -> None:
    quantities = lines(run).map(lambda line: int(line.split(" ")[4])).cache()
    run.save([(least, quantities.filter(least.__lt__).sum()) for least in range(5)])
    quantities.unpersist()
