"""Lanes, threads and spills do not change results.

Each case runs on one lane in memory, and then with other settings.
The slow tests have more settings, and each case reads two more sources.
"""
import json
import statistics
from collections import Counter
from pathlib import Path

import pytest
from harness.marks import core, slow
from pyspark.sql import Observation, SparkSession, Window
from pyspark.sql import functions as F

REFERENCE = "lanes=1 threads=1 state=memory memory=1g splitBytes=2m"
SPILLING = "lanes=4 threads=3 state=auto memory=1k splitBytes=2k"
SETUPS = {"quick": [SPILLING],
          "all": [SPILLING, "lanes=3 threads=2 state=auto memory=1g splitBytes=64b",
                  "lanes=7 threads=1 state=rocksdb memory=64k splitBytes=9k"]}
SOURCES = ["range", "local", "json", "csv", "parquet"]
COUNT, FILES, WORD_STEP = 2100, 3, 41
SCHEMA = "id LONG, k LONG, v LONG, s STRING"
ROWS = [(n, n * 7 % 101 if n % 50 else None, n * 37 % 1000, f"s{n * 13 % 257}") for n in range(COUNT)]
# The right side of the joins has keys that are repeated, missing on the left, and NULL.
NAMES = [(key, f"n{key}.{copy}") for key in [None, *range(60, 130)] for copy in range(1 + (key == 70))]


@pytest.fixture(scope="module")
def spark_flags():
    return ["--conf=spark.sql.session.timeZone=UTC"]


def named():
    return SparkSession.active().createDataFrame(NAMES, "k LONG, name STRING")


def configure(setup):
    for setting in setup.split():
        SparkSession.active().conf.set(*f"spark.millrace.{setting}".split("="))


@pytest.fixture(scope="module")
def sources(spark):
    configure(REFERENCE)
    for kind, line in [("json", lambda row: json.dumps(dict(zip(["id", "k", "v", "s"], row, strict=True)))),
                       ("csv", lambda row: ",".join("" if value is None else str(value) for value in row))]:
        Path(kind).mkdir()
        for number in range(FILES):
            Path(f"{kind}/{number}.{kind}").write_text("".join(f"{line(row)}\n" for row in file_rows(number)))
    spark.read.schema(SCHEMA).json("json").write.parquet("parquet")
    return {"range": spark.range(COUNT).selectExpr("id", "IF(id % 50 = 0, NULL, id * 7 % 101) AS k", "id * 37 % 1000 AS v",
                                                   "concat('s', id * 13 % 257) AS s"),
            "local": spark.createDataFrame(ROWS, SCHEMA),
            **{kind: spark.read.schema(SCHEMA).format(kind).load(kind) for kind in ("json", "csv", "parquet")}}


def file_rows(number):
    return ROWS[number * COUNT // FILES:(number + 1) * COUNT // FILES]


def rows(frame):
    """Arrow converts faster than `collect`."""
    return list(zip(*(column.to_pylist() for column in frame.toArrow().columns), strict=True))


def bag(frame):
    return unordered(rows(frame))


def unordered(found):
    return sorted(found, key=repr)


def groups(column, source=ROWS):
    """The rows of each value, in the order of their first rows."""
    found = {}
    for row in source:
        found.setdefault(row[column], []).append(row)
    return found


def seeded(frame):
    return rows(frame.select("*", F.rand(1), F.randn(2), F.monotonically_increasing_id()).sample(fraction=0.3, seed=3))


def cached(frame, action):
    frame.cache().count()
    try:
        return action(frame)
    finally:
        frame.unpersist()


def pandas_calls(frame):
    def describe(batches):
        import pandas
        yield pandas.DataFrame({"call": [str([(len(batch), int(batch.id.iloc[0])) for batch in batches])]})

    return rows(frame.mapInPandas(describe, "call STRING"))


def output_files(frame):
    frame.write.mode("overwrite").json("plain")
    frame.groupBy("s").count().write.mode("overwrite").parquet("grouped")
    frame.withColumn("p", frame.id % 3).write.mode("overwrite").partitionBy("p").csv("divided")
    return [len(list(Path(name).rglob("part-*"))) for name in ("plain", "grouped", "divided")]


def observed(frame):
    observation = Observation()
    count = frame.observe(observation, F.count("k").alias("n"), F.sum("v").alias("v"), F.max("s").alias("s")).groupBy("k").count()
    return [len(rows(count)), observation.get]


def join_case(how):
    pairs = [(row[0], name) for row in ROWS for key, name in NAMES if key is not None and key == row[1]]
    ids, names = {pair[0] for pair in pairs}, {pair[1] for pair in pairs}
    left = [(row[0], None) for row in ROWS if row[0] not in ids]
    right = [(None, name) for _, name in NAMES if name not in names]
    expected = {"inner": pairs, "left": pairs + left, "right": pairs + right, "full": pairs + left + right,
                "semi": [(number,) for number in ids], "anti": [row[:1] for row in left]}[how]
    columns = ["id"] if how in ("semi", "anti") else ["id", "name"]
    return lambda f: bag(f.join(named(), "k", how).select(columns)), unordered(expected)


def large_groups(frame):
    """Each group has several kilobytes, and values that are counted outside its state."""
    return frame.groupBy(frame.id % 3).agg(F.collect_list(F.repeat("s", 10)), F.size(F.collect_set("s")), F.median("v"))


def large_results(source):
    parts = [source[start::3] for start in range(3)]
    return [(key, [row[3] * 10 for row in part], len({row[3] for row in part}), float(statistics.median(r[2] for r in part)))
            for key, part in enumerate(parts)]


def word_counts(frame):
    """The words are NULL, empty, and of every length around the limits of short keys and short strings."""
    line = "concat_ws(' ', repeat('x', id % 140), s, repeat('é', v % 70), repeat('x', id % 131))"
    words = F.explode_outer(F.split(F.expr(f"IF(k IS NULL, NULL, {line})"), " "))
    return bag(frame.select("id", words.alias("word")).groupBy("word").agg(F.count("*"), F.sum("id")))


def word_results():
    words = [(word, n) for n, k, v, s in ROWS
             for word in ([None] if k is None else ["x" * (n % 140), s, "é" * (v % 70), "x" * (n % 131)])]
    return unordered((word, len(group), sum(n for _, n in group)) for word, group in groups(0, words).items())


def batch_cases():
    """A function of the source, and its result if that is simple to compute."""
    by_value, by_id = Window.partitionBy("k").orderBy(F.desc("v"), "id"), Window.partitionBy("k").orderBy("id")
    keys, ranked = groups(1), sorted(ROWS, key=lambda row: (-row[2], row[0]))
    return {
        "seeded": (seeded, None),
        "seeded_join": (lambda f: seeded(f.join(named(), "k")), None),
        "cached_join_follows_the_left_side": (
            lambda f: cached(f.join(named().filter("k > 70"), "k").select("id"), rows),
            [r[:1] for r in ROWS if (r[1] or 0) > 70]),
        "seeded_self_join": (lambda f: seeded(f.join(f.select("id", F.col("v").alias("w")), "id")), None),
        "seeded_groups": (lambda f: seeded(f.groupBy("s").count()), None),
        "seeded_distinct": (lambda f: seeded(f.dropDuplicates(["v"])), None),
        "seeded_union": (lambda f: seeded(f.filter("v < 300").union(f.filter("v > 600"))), None),
        "seeded_sort": (lambda f: seeded(f.orderBy("v")), None),
        "seeded_cache": (lambda f: cached(f.filter("v > 5"), seeded), None),
        "seeded_cached_groups": (lambda f: cached(f.groupBy("s").count(), seeded), None),
        "seeded_then_grouped": (lambda f: rows(f.groupBy("k").agg(F.max(F.rand(4)))), None),
        "random_split": (lambda f: [rows(part.select("id")) for part in f.randomSplit([1.0, 2.0], seed=5)], None),
        "select": (lambda f: rows(f.filter("v % 3 = 0").select("s", "id")), [(r[3], r[0]) for r in ROWS if r[2] % 3 == 0]),
        "limit": (lambda f: rows(f.filter("v > 500").limit(700)), [row for row in ROWS if row[2] > 500][:700]),
        "union": (lambda f: rows(f.filter("v > 600").union(f.filter("v < 300")).union(f.limit(3))),
                  [row for row in ROWS if row[2] > 600] + [row for row in ROWS if row[2] < 300] + ROWS[:3]),
        "drop_duplicates": (lambda f: rows(f.dropDuplicates(["v"])), [group[0] for group in groups(2).values()]),
        "group_order": (lambda f: rows(f.groupBy("s").count()), [(s, len(group)) for s, group in groups(3).items()]),
        "first_last_list": (lambda f: bag(f.groupBy("k").agg(F.first("id"), F.last("id"), F.collect_list("v"))),
                            unordered((k, g[0][0], g[-1][0], [row[2] for row in g]) for k, g in keys.items())),
        "global_list": (lambda f: rows(f.agg(F.first("s"), F.last("s"), F.collect_list("id"))),
                        [(ROWS[0][3], ROWS[-1][3], list(range(COUNT)))]),
        "large_groups": (lambda f: rows(large_groups(f)), large_results(ROWS)),
        "pandas_calls": (pandas_calls, None),
        "output_files": (output_files, [1, 1, 3]),
        **{f"{how}_join": join_case(how) for how in ("inner", "left", "right", "full", "semi", "anti")},
        "cross_join": (lambda f: rows(f.crossJoin(named()).agg(F.count("*"), F.sum("v"))),
                       [(COUNT * len(NAMES), sum(row[2] for row in ROWS) * len(NAMES))]),
        "range_join": (lambda f: bag(f.join(right := named(), f.v + 120 < right.k).select("id", "name")),
                       unordered((row[0], name) for row in ROWS for key, name in NAMES if row[2] + 120 < (key or 0))),
        "count_distinct": (lambda f: bag(f.groupBy("k").agg(F.countDistinct("s"), F.countDistinct(f.v % 7))),
                           unordered((k, len({r[3] for r in g}), len({r[2] % 7 for r in g})) for k, g in keys.items())),
        "percentiles": (lambda f: bag(f.rollup("k").agg(F.median("v"), F.percentile("v", 0.9), F.percentile_approx("v", 0.3))),
                        None),
        "top": (lambda f: rows(f.orderBy(F.desc("v"), "id").limit(25)), ranked[:25]),
        "top_of_groups": (lambda f: bag(f.withColumn("n", F.row_number().over(by_value)).filter("n <= 2").drop("n")),
                          unordered(row for group in groups(1, ranked).values() for row in group[:2])),
        "windows": (lambda f: bag(f.select("id", F.lag("v").over(by_id), F.sum("v").over(by_id), F.rank().over(by_id))),
                    unordered((row[0], g[n - 1][2] if n else None, sum(r[2] for r in g[:n + 1]), n + 1)
                              for g in keys.values() for n, row in enumerate(g))),
        "pivot": (lambda f: bag(f.withColumn("p", f.id % 2).groupBy("k").pivot("p").sum("v")),
                  unordered((k, *(sum(v) if (v := [r[2] for r in g if r[0] % 2 == p]) else None for p in (0, 1)))
                            for k, g in keys.items())),
        "sort": (lambda f: rows(f.orderBy(F.desc("v"), "id")), ranked),
        "sort_with_ties": (lambda f: rows(f.orderBy("s")), None),
        "observe": (observed, [len(keys), {"n": sum(row[1] is not None for row in ROWS), "v": sum(row[2] for row in ROWS),
                                           "s": max(row[3] for row in ROWS)}]),
        "word_counts": (word_counts, word_results),
    }


def events():
    """One file in each trigger. The rows are a second apart."""
    frame = SparkSession.active().readStream.schema(SCHEMA).option("maxFilesPerTrigger", 1).json("json")
    return frame.withColumn("ts", F.timestamp_seconds(frame.id + 1000))


def triggers(frame, mode="append", read=bag, checkpoint=None):
    """Return the query, and the rows of each batch that has any."""
    batches = []
    writer = frame.writeStream.outputMode(mode).foreachBatch(lambda batch, _: batches.append(read(batch)))
    query = writer.options(**{"checkpointLocation": checkpoint} if checkpoint else {}).trigger(availableNow=True).start()
    query.awaitTermination()
    return query, [batch for batch in batches if batch]


def streamed(frame, mode="append", read=bag):
    """The batches, and then the rows in each operator's state after each trigger."""
    query, batches = triggers(frame, mode, read)
    states = [state for progress in query.recentProgress for state in progress["stateOperators"]]
    # State that is entirely on disk reports no memory.
    if SparkSession.active().conf.get("spark.millrace.memory") in ("1g", "1024m"):
        assert all(state["memoryUsedBytes"] > 0 for state in states if state["numRowsTotal"]), "memoryUsedBytes is 0"
    return [*batches, [state["numRowsTotal"] for state in states]]


def stream_join(how):
    left = events().withWatermark("ts", "10 seconds").alias("a")
    right = events().filter("v % 2 = 0").withWatermark("ts", "10 seconds").alias("b")
    condition = F.expr("a.k = b.k AND b.ts BETWEEN a.ts AND a.ts + INTERVAL 150 SECONDS")
    return streamed(left.join(right, condition, how).select("a.id", F.col("b.id").alias("other")))


def many_groups(*aggregates):
    """Even a few rows have so many groups that a combiner would keep them for the next round."""
    exploded = events().select("id", F.explode(F.sequence("v", F.col("v") + 2000, F.lit(WORD_STEP))).alias("word"))
    return streamed(exploded.groupBy("word").agg(*aggregates), "update")


def many_results(seen, describe):
    exploded = [[(row[0], word) for row in part for word in range(row[2], row[2] + 2001, WORD_STEP)] for part in seen]
    words = [{word: [row[0] for row in group] for word, group in groups(1, part).items()} for part in exploded]
    return [*(unordered((word, *describe(ids)) for word, ids in found.items() if ids[-1] >= number * COUNT // FILES)
              for number, found in enumerate(words)), list(map(len, words))]


def stream_cases():
    files = [file_rows(number) for number in range(FILES)]
    seen = [ROWS[:file[-1][0] + 1] for file in files]
    firsts = [group[0] for group in groups(2).values()]
    return {
        "stream_order": (lambda: streamed(events().drop("ts"), read=rows), [*files, []]),
        "stream_seeded_batches": (lambda: streamed(events().drop("ts"), read=seeded), None),
        "stream_static_join": (lambda: streamed(events().join(named(), "k").select("id", "name")),
                               [*(unordered((r[0], name) for r in file for key, name in NAMES if key and key == r[1])
                                  for file in files), []]),
        "stream_duplicates": (lambda: streamed(events().dropDuplicates(["v"]).drop("ts")),
                              [*filter(None, (unordered(set(firsts) & set(file)) for file in files)),
                               [len(groups(2, part)) for part in seen]]),
        "stream_updates": (lambda: streamed(events().groupBy("s").agg(F.collect_list("id")), "update"),
                           [*(unordered((s, [row[0] for row in g]) for s, g in groups(3, part).items()) for part in seen),
                            [257] * FILES]),
        "stream_large_groups": (lambda: streamed(large_groups(events()), "update", lambda f: sorted(rows(f))),
                                [*map(large_results, seen), [3] * FILES]),
        "stream_many_groups": (lambda: many_groups(F.count("*"), F.sum("id"), F.max("id"), F.min("id")),
                               lambda: many_results(seen, lambda ids: (len(ids), sum(ids), max(ids), min(ids)))),
        "stream_many_ordered_groups": (lambda: many_groups(F.count("*"), F.first("id"), F.last("id")),
                                       lambda: many_results(seen, lambda ids: (len(ids), ids[0], ids[-1]))),
        "stream_inner_join": (lambda: stream_join("inner"), None),
        "stream_full_join": (lambda: stream_join("full"), None),
        "stream_sessions": (lambda: streamed(events().withWatermark("ts", "10 seconds")
                                             .groupBy("k", F.session_window("ts", "120 seconds")).agg(F.count("*"), F.min("id"))
                                             .drop("session_window")), None),
        "stream_complete": (lambda: streamed(events().groupBy("s").count().orderBy(F.desc("count"), "s"), "complete", rows),
                            [*(sorted(Counter(row[3] for row in part).items(), key=lambda pair: (-pair[1], pair[0]))
                               for part in seen), [257] * FILES]),
    }


def difference(found, expected, path=""):
    if isinstance(found, list) and isinstance(expected, list):
        for index, (one, other) in enumerate(zip(found, expected, strict=False)):
            if one != other:
                return difference(one, other, f"{path}[{index} of {len(found)} and {len(expected)}]")
        return f"{path} {len(found)} items instead of {len(expected)}"
    return f"{path} {str(found)[:300]} instead of {str(expected)[:300]}"


def compare(action, expected, extent):
    """`expected` is the result, a function if that takes long to compute, or None for the result of one lane."""
    expected = expected() if callable(expected) else expected
    for setup in [REFERENCE, *SETUPS[extent]]:
        configure(setup)
        found = action()
        if expected is None:
            assert found
            expected = found
        elif found != expected:
            # The results have thousands of rows, so show only the first difference.
            pytest.fail(f"with {setup}:{difference(found, expected)}")


BATCH_CASES, STREAM_CASES = batch_cases(), stream_cases()


@pytest.mark.parametrize("case, source, extent", [
    *(core(case, SOURCES[position % len(SOURCES)], "quick") for position, case in enumerate(BATCH_CASES)),
    *(slow(case, SOURCES[(position + 1) % len(SOURCES)], "all") for position, case in enumerate(BATCH_CASES))])
def test_batch(sources, case, source, extent):
    function, expected = BATCH_CASES[case]
    compare(lambda: function(sources[source]), expected, extent)


@pytest.mark.usefixtures("sources")
@pytest.mark.parametrize("extent", [core("quick"), slow("all")])
@pytest.mark.parametrize("case", list(STREAM_CASES))
def test_stream(case, extent):
    compare(*STREAM_CASES[case], extent)


@pytest.mark.parametrize("extent", [core("quick"), slow("all")])
def test_a_checkpoint_keeps_its_lanes_unless_the_setting_is_given(spark, directory, extent):
    configure(SETUPS[extent][-1])
    growing = directory / "growing"
    growing.mkdir()
    total = spark.readStream.text(str(growing)).groupBy("value").count()
    for number, (setting, lanes) in enumerate([(3, 3), (None, 3), (2, 2)], 1):
        (growing / str(number)).write_text("a\nb\nc\n")
        spark.conf.set("spark.millrace.lanes", setting) if setting else spark.conf.unset("spark.millrace.lanes")
        query, batches = triggers(total, "complete", checkpoint=str(directory / "counts"))
        assert batches == [[(letter, number) for letter in "abc"]]
        assert query.lastProgress["stateOperators"][0]["numShufflePartitions"] == lanes, query.lastProgress
