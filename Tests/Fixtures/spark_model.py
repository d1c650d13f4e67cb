"""The input and the expected results of spark_queries.py, in plain Python.

A run reads one part of the input in one trigger, and then runs a trigger without data for its new watermark. Each function
takes the numbers of the runs. Given only the last one, it returns what a query that lost its state would write.
"""
import collections
import functools
import itertools
import math
import operator
import statistics

FIRST_SECOND = 1_700_000_160  # A multiple of every window's length.
DELAY = 22
Event = collections.namedtuple("Event", "id k visit n t")


def event(number, seconds):
    return Event(number, "abc"[number % 3], "xy"[number // 7 % 2], (7 * number**2 + number // 4) % 23, FIRST_SECOND + seconds)


def part(run):
    """The new records of each topic. The event with the id 1000 is late only by the stored watermark."""
    numbers, late = range(40 * run, 40 * run + 40), [event(1000, 10)] * (run == 2)
    # A reply follows its click after 15 or 50 seconds, or never. A repeat follows after 10 seconds.
    delays = {number: [3, 10, 3, 1000, 3][number % 5] for number in range(numbers.stop)}
    return {"clicks": [event(number, 5 * number) for number in numbers] + late,
            "replies": [event(number, 5 * (number + delay)) for number, delay in delays.items() if number + delay in numbers],
            "repeats": [event(each, 5 * each) for number in numbers for each in (number - 2, number) if each >= 0] + late}


def read(runs, topic="clicks", with_late=False):
    return [row for run in runs for row in part(run)[topic] if with_late or row.id < 1000]


def watermark(runs, *topics):
    return min(max(row.t for row in read(runs, topic)) for topic in topics or ["clicks"]) - DELAY


def grouped(rows, key):
    groups = collections.defaultdict(list)
    for row in rows:
        groups[key(row)].append(row)
    return groups


def prefixes(runs):
    return [runs[:end + 1] for end in range(len(runs))]


def updates(runs, key, values):
    """The output of an aggregation in the update mode."""
    return [[name, *values(rows)] for some in prefixes(runs) for name, rows in grouped(read(some, with_late=True), key).items()
            if rows[-1] in read(some[-1:], with_late=True)]


def counts(runs, column):
    return updates(runs, operator.attrgetter(column), lambda rows: [len(rows)])


def sums(rows):
    n = [row.n for row in rows]
    return [len(n), sum(n), sum(n) / 4, statistics.mean(n), sum(n) / 8, sum(value > 10 for value in n),
            functools.reduce(operator.xor, n), any(row.id == 4 for row in rows), math.prod(1 + value / 1000 for value in n)]


def choices(rows):
    first = rows[0]
    return [first.id, max(f"{row.visit}{row.n}" for row in rows), [first.id, first.n], first.id,
            max((row.id for row in rows if row.id < 50), default=None), first.n, first.n,
            statistics.mode(min(row.id, 5) // 5 + row.id // 70 + row.id // 90 + row.id // 105 for row in rows)]


def collected(rows):
    ids = [row.id for row in rows]
    return [[row.n for row in rows], sorted({number // 10 for number in ids}), "".join(row.visit for row in rows),
            len({number // 25 for number in ids}), statistics.median(ids), statistics.quantiles(ids, method="inclusive")[0],
            ids[math.ceil(0.3 * len(ids)) - 1]]


def moments(rows):
    ids, n = [row.id for row in rows], [row.n for row in rows]
    second, third, fourth = (statistics.mean((value - statistics.mean(n))**power for value in n) for power in (2, 3, 4))
    return [statistics.stdev(n), second, third / second**1.5, fourth / second**2 - 3, statistics.correlation(ids, n),
            statistics.covariance(ids, n)]


def aggregations(runs):
    results = {name: updates(runs, operator.attrgetter("k"), values)
               for name, values in {"sums": sums, "choices": choices, "collections": collected, "moments": moments}.items()}
    totals, names = [read(some, with_late=True) for some in prefixes(runs)], {"a": "first", "b": "second"}
    return results | {
        "global": [[len(rows), sum(row.n for row in rows)] for rows in totals],
        "top": [list(pair) for rows in totals
                for pair in sorted(collections.Counter(row.n for row in rows).items(), key=lambda pair: (-pair[1], pair[0]))[:3]],
        "limit": [[row.id] for row in totals[-1] if row.k == "a"][:30],
        "static-join": [[names[key], count] for key, count in counts(runs, "k") if key in names],
        **{name: counts(runs, "n") for name in ("url", "named", "rescaled-before", "rescaled-after")}}


def sessions(rows):
    found = []
    for visit, group in grouped(sorted(rows, key=lambda row: row.t), lambda row: row.visit).items():
        for index, row in enumerate(group):
            if index == 0 or row.t > found[-1][2]:
                found.append([visit, row.t, None, 0])
            found[-1][2:] = row.t + 20, found[-1][3] + 1
    return found


def windows(runs):
    rows, closed = read(runs), watermark(runs)
    results = {
        "tumbling": [[*key, sum(row.n for row in group)]
                     for key, group in grouped(rows, lambda row: (row.t // 60 * 60, row.k)).items() if key[0] + 60 <= closed],
        "chained": [[start, sum(row.n for row in group)]
                    for start, group in grouped(rows, lambda row: row.t // 240 * 240).items() if start + 240 <= closed],
        "sessions-append": [session for session in sessions(rows) if session[2] <= closed],
        "sliding": [], "sessions-complete": [], "sessions-update": []}
    for some in prefixes(runs):
        starts = {row.t // 60 * 60 - shift for row in read(some[-1:]) for shift in (0, 60)}
        results["sliding"] += [[start, sum(start <= row.t < start + 120 for row in read(some))] for start in starts]
        for visit, start, end, count in sessions(read(some, with_late=True)):
            results["sessions-complete"].append([visit, start, end, count])
            if any(row.visit == visit and start <= row.t < end for row in read(some[-1:], with_late=True)):
                results["sessions-update"].append([visit, start, end, count])
    return results


def deduplication(runs):
    ids = [[number] for number in {row.id for row in read(runs, "repeats")}]
    return {"distinct": [list(pair) for pair in {(row.k, row.n) for row in read(runs, with_late=True)}],
            "deduplicate": ids, "deduplicate-within": ids}


def joins(runs):
    clicks, replies = read(runs), {row.id: row.t for row in read(runs, "replies")}
    closed = watermark(runs, "clicks", "replies")
    prompt = {row.id for row in clicks if replies.get(row.id, math.inf) <= row.t + 40}
    inner = [[number, number] for number in prompt]
    left = [[row.id, None] for row in clicks if row.id not in prompt and row.t + 40 < closed]
    right = [[None, number] for number, second in replies.items() if number not in prompt and second < closed]
    same_minute = {row.id for row in clicks if replies.get(row.id, 0) // 60 == row.t // 60}
    return {"join": [[row.id, row.n] for row in clicks if row.id in replies], "join-inner": inner,
            "join-left_outer": inner + left, "join-right_outer": inner + right, "join-full_outer": inner + left + right,
            "join-left_semi": [[number] for number in prompt],
            "join-windows": [[row.id, row.id if row.id in same_minute else None] for row in clicks
                             if row.id in same_minute or row.t // 60 * 60 + 60 <= closed]}


def pandas_state(runs):
    def total(rows):
        return [len(rows), [group[0].id for group in grouped(rows, lambda row: row.id // 40 if row.id < 1000 else 2).values()]]

    return {"pandas": updates(runs, operator.attrgetter("k"), total),
            "pandas-event-time": [[minute, len(rows)] for minute, rows in grouped(read(runs), lambda row: row.t // 60).items()
                                  if minute * 60 + 60 < watermark(runs)],
            "pandas-processing-time": [[str(part), len(rows)] for part, rows
                                       in grouped(read(runs[:-1], with_late=True), lambda row: row.id // 40).items()]}


def features(row):
    return [row.n / 23, row.id % 5 / 5]


def nearest(centers, row):
    return min(range(len(centers)), key=lambda index: math.dist(centers[index], features(row)))


def linear(weights, intercept, row):
    return sum(map(operator.mul, weights, features(row))) + intercept


def kmeans_step(rows, centers, weights):
    clusters = grouped(rows, lambda row: nearest(centers, row))
    totals = [weight / 2 + len(clusters[index]) for index, weight in enumerate(weights)]
    return [[[(center[axis] * weights[index] / 2 + sum(features(row)[axis] for row in clusters[index])) / totals[index]
              for axis in (0, 1)] for index, center in enumerate(centers)], totals]


def descend(link, rows, weights, intercept):
    for step in (1, 2, 3):
        rate = 0.1 / math.sqrt(step) / len(rows)
        errors = {row: link(linear(weights, intercept, row)) - (row.n > 11) for row in rows}
        weights = [weight - rate * sum(error * features(row)[axis] for row, error in errors.items())
                   for axis, weight in enumerate(weights)]
        intercept -= rate * sum(errors.values())
    return [weights, intercept]


def learning(runs):
    closed = watermark(runs) // 60 * 60
    versions = {}
    for name, step, model in [("kmeans", kmeans_step, [[[0.1, 0.2], [0.8, 0.7]], [1, 1]]),
                              ("linear", functools.partial(descend, lambda x: x), [[0, 0], 0]),
                              ("logistic", functools.partial(descend, lambda x: 1 / (1 + math.exp(-x))), [[0, 0], 0])]:
        versions[name] = [[0, *model]]
        for end, rows in grouped(read(runs), lambda row: row.t // 60 * 60 + 60).items():
            if end <= closed:
                versions[name].append([1000 * end, *step(rows, *versions[name][-1][1:])])

    def latest(name, second):
        return [version for version in versions[name] if version[0] <= 1000 * second][-1]

    results = {name: found[1:] for name, found in versions.items()} | {"predict": [], "predict-event-time": []}
    for some in prefixes(runs):
        version, centers, _ = latest("kmeans", watermark(some[:-1]) if some[:-1] else 0)
        results["predict"] += [[row.id, nearest(centers, row), version] for row in read(some[-1:])]
    for row in read(runs):
        if row.t < closed + 60:
            version, *model = latest("linear", row.t)
            results["predict-event-time"].append([row.id, linear(*model, row), version])
    return results


def graphs(runs):
    closed = watermark(runs) // 60 * 60
    rows = [row for row in read(runs) if row.t < closed]
    edges = {(row.id % 13, (row.id**2 + row.id // 13) % 19): row.n for row in rows}
    vertices, degrees = set(itertools.chain(*edges)), collections.Counter(source for source, _ in edges)
    ranks = dict.fromkeys(vertices, 1 / len(vertices))
    for _ in range(5):
        base = (0.15 + 0.85 * sum(ranks[vertex] for vertex in vertices if not degrees[vertex])) / len(vertices)
        ranks = {vertex: base + 0.85 * sum(ranks[a] / degrees[a] for a, b in edges if b == vertex) for vertex in vertices}
    triangles = [three for three in itertools.combinations(vertices, 3)
                 if all((a, b) in edges or (b, a) in edges for a, b in itertools.combinations(three, 2))]
    distances = {1: 0}
    for _, ((a, b), weight) in itertools.product(vertices, edges.items()):
        if a in distances:
            distances[b] = min(distances.get(b, math.inf), distances[a] + weight)
    recent = [(row.id, row.n) for row in rows if row.t >= closed - 240]
    labels = {vertex: vertex for vertex in itertools.chain(*recent)}
    for _, (a, b) in itertools.product(recent, recent):
        labels[a] = labels[b] = min(labels[a], labels[b])
    values = {"page_rank": ranks, "shortest_paths": distances, "connected_components": labels,
              "triangle_count": {vertex: sum(vertex in three for three in triangles) for vertex in vertices}}
    return {f"graph-{name}": list(map(list, found.items())) for name, found in values.items()}


def sources_and_sinks(runs):
    rows = read(runs, with_late=True)
    copies = [[row.id, row.k] for row in rows]
    totals = [[key, len(group)] for key, group in grouped(rows, lambda row: row.k).items()]
    # The batch of run 1 fails, and run 2 repeats it.
    saved = [[index, key, len(group), some[-1] == 1] for index, some in enumerate(prefixes(runs))
             for key, group in grouped(read(some, with_late=True), lambda row: row.k).items()]
    return {
        "file-source": [[run] for run in runs], "rate": [[value, value // 2] for value in range(2 * len(runs))],
        **dict.fromkeys(["json", "parquet", "csv", "text", "jdbc-append", "iceberg-append"], copies),
        **dict.fromkeys(["jdbc-complete", "iceberg-complete", "iceberg-update"], totals),
        "foreachBatch": [row for row in saved if not (row[3] and runs[-1] == 1)], "foreach": [row[:3] for row in saved],
        "memory": counts(runs, "k"), "noop": [[index, len(part(run)["clicks"])] for index, run in enumerate(runs)],
        "console": [[index, len(read(some, with_late=True))] for index, some in enumerate(prefixes(runs))]}


def dashboard(runs):
    rows = read(runs, with_late=True)
    tens = {ten: sum(1000 * row.n + row.id for row in group)
            for ten, group in grouped(rows, lambda row: row.id // 10).items()}
    minutes = collections.Counter(row.t // 60 * 60_000 for row in rows)
    return {"panel-number": [["", sum(tens.values())]],
            "panel-top": [[str(ten), tens[ten]] for ten in sorted(tens, key=tens.get)[-4:]],
            "panel-series": [[str(start), minutes[start]] for start in sorted(minutes)[-5:]],
            "panel-complete": [[str(ten), {"ten": ten, "total": tens[ten]}] for ten in sorted(tens.keys() & range(9))[-2:]],
            "panel-append": [[f"{index:012}", {"id": 40 * run}] for index, run in enumerate(runs, 1)][-2:]}


def results(runs):
    """The rows of each query's sink, in any order."""
    groups = (aggregations, windows, deduplication, joins, pandas_state, learning, graphs, sources_and_sinks, dashboard)
    return {name: rows for group in groups for name, rows in group(runs).items()}
