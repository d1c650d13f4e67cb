"""Compares the measured CPU seconds with the targets."""
import statistics
from collections.abc import Iterator

from Benchmarks.common.paired import Spread, show
from Benchmarks.common.targets import Row, print_columns, print_table
from Benchmarks.wide.batches import TPCH
from Benchmarks.wide.catalog import WORKLOADS
from Benchmarks.wide.systems import OTHERS

# Each system's CPU seconds in each repetition, by workload.
Results = dict[str, dict[str, list[float]]]
MEAN_GOAL = 8
WORST_GOALS = {False: 3, True: 2}
TPCH_GOALS = (0.7, 1.5)
# The most CPU time, as a multiple of the peer's.
PEER_GOALS = {"boosting": ("Python", 1), "k_means": ("Python", 0.7), "produce": ("kcat", 1), "produce_zstd": ("kcat", 1)}


def is_query(name: str) -> bool:
    return name in WORKLOADS and WORKLOADS[name].group == TPCH


def with_tpch_total(results: Results) -> Results:
    """TPC-H counts as one workload."""
    queries = [seconds for name, seconds in results.items() if is_query(name)]
    others = {name: seconds for name, seconds in results.items() if not is_query(name)}
    systems = [system for system in queries[0] if all(system in query for query in queries)] if queries else []
    total = {system: [sum(times) for times in zip(*(query[system] for query in queries), strict=True)] for system in systems}
    return others | ({TPCH: total} if total else {})


def print_workloads(results: Results) -> None:
    table = [["Workload", "Part", "CPU-s", "Times Spark's work", "Times the baseline's work", "Times the best peer's CPU"]]
    for name, seconds in results.items():
        own = seconds["Millrace"]
        gains = [str(Spread.of_ratios(seconds[system], own)) if system in seconds else "" for system in ("Spark", "baseline")]
        best = min(seconds.keys() & OTHERS, key=lambda system: statistics.median(seconds[system]), default=None)
        part = "untuned" if name in WORKLOADS and WORKLOADS[name].is_untuned else "tuned"
        table.append([name, part, show(statistics.median(own)), *gains,
                      f"{Spread.of_ratios(own, seconds[best])}, {best}" if best else ""])
    print_columns(table)


def spark_rows(results: Results, has_goals: bool) -> Iterator[Row]:
    gains = {name: [theirs / own for theirs, own in zip(seconds["Spark"], seconds["Millrace"], strict=True)]
             for name, seconds in results.items() if "Spark" in seconds}
    untuned = {name for name in gains if name != TPCH and WORKLOADS[name].is_untuned}
    for title, names in {"all": set(gains), "tuned": gains.keys() - untuned, "untuned": untuned}.items():
        if names:
            mean = Spread.of(map(statistics.geometric_mean, zip(*(gains[name] for name in names), strict=True)))
            goal = MEAN_GOAL if has_goals and title != "tuned" else None
            yield Row(1, f"geometric mean, {title}", mean, goal, "x Spark", f"{len(names)} workloads", at_least=True)

    for is_python, least in WORST_GOALS.items():
        names = {name for name in gains if (name != TPCH and WORKLOADS[name].group in ("RDDs", "DStreams")) == is_python}
        if worst := min(names, key=lambda name: statistics.median(gains[name]), default=None):
            title = f"the worst {'of' if is_python else 'outside'} RDDs and DStreams"
            yield Row(2, title, Spread.of(gains[worst]), least if has_goals else None, "x Spark", worst, at_least=True)


def peer_rows(results: Results, totals: Results) -> Iterator[Row]:
    def ratio(seconds: dict[str, list[float]], peer: str) -> Spread:
        return Spread.of_ratios(seconds["Millrace"], seconds[peer])

    if "Sail" in totals.get(TPCH, {}):
        yield Row(3, TPCH, ratio(totals[TPCH], "Sail"), TPCH_GOALS[0], "x CPU", "Sail")
        worst = max(filter(is_query, results), key=lambda name: ratio(results[name], "Sail").median)
        yield Row(3, f"the worst query, {worst}", ratio(results[worst], "Sail"), TPCH_GOALS[1], "x CPU", "Sail")
    for name, (peer, goal) in PEER_GOALS.items():
        if peer in results.get(name, {}):
            yield Row(4, name, ratio(results[name], peer), goal, "x CPU", "scikit-learn" if peer == "Python" else peer)


def print_report(results: Results, has_goals: bool) -> None:
    totals = with_tpch_total(results)
    print_workloads(results | totals)
    if rows := [*spark_rows(totals, has_goals), *(peer_rows(results, totals) if has_goals else ())]:
        print()
        print_table(rows)
