"""Runs many batches, or shuffles more data than fits into memory. The arguments are the name of the check and a directory."""
import operator
import os
import statistics
import sys
import time
from pathlib import Path

from pyspark import SparkContext
from pyspark.streaming import StreamingContext

BATCHES = int(os.environ.get("BATCHES", 1000))
sc = SparkContext("local[2]")


def resident_bytes():
    """Of the program, its server and the processes of tasks."""
    total, processes = 0, [os.getpid()]
    for process in processes:
        total += int(Path(f"/proc/{process}/statm").read_text().split()[1]) * os.sysconf("SC_PAGESIZE")
        for file in Path(f"/proc/{process}/task").glob("*/children"):
            try:
                processes += map(int, file.read_text().split())
            except OSError:
                pass
    return total


def batches():
    ends, sizes, times = [], {}, []

    def check(batch_time, rdd):
        # The batches cannot keep up with this interval, so the context skips times after ten minutes.
        times[:] = [past for past in [*times, batch_time] if (batch_time - past).total_seconds() < 0.0095]
        assert rdd.values().sum() == 200 * (len(ends) + 1) + 200 * len(times) * 2
        # The process time of the program grows with a leaking graph, and is less noisy than the elapsed time.
        ends.append((time.monotonic(), time.process_time()))
        if len(ends) in (BATCHES // 5, BATCHES):
            sizes[len(ends)] = resident_bytes()

    def create():
        ssc = StreamingContext(sc, 0.001)
        pairs = ssc.queueStream([], default=list(range(200))).transform(
            lambda time, rdd: rdd.map(lambda number: ((number + time.microsecond) % 1000, 1)))
        ssc.union(pairs.updateStateByKey(lambda new, old: sum(new) + (old or 0)),
                  pairs.window(0.01).transform(lambda rdd: rdd.coalesce(1)),
                  pairs.reduceByKeyAndWindow(operator.add, operator.sub, 0.01, 0.001)).foreachRDD(check)
        return ssc

    ssc = StreamingContext.getOrCreate(sys.argv[2], create)
    ssc.start()
    while BATCHES not in sizes:
        assert not ssc.awaitTerminationOrTimeout(0.2)
    ssc.stop()

    def median(first, clock):
        return statistics.median(ends[index + 1][clock] - ends[index][clock] for index in range(first, first + BATCHES // 10))

    early, late = BATCHES // 10, BATCHES * 9 // 10 - 1
    print("resident bytes", sizes, "seconds", [(median(early, clock), median(late, clock)) for clock in (0, 1)])
    assert sizes[BATCHES] < sizes[BATCHES // 5] + (16 << 20) * BATCHES // 10_000
    assert median(late, 1) < 1.5 * median(early, 1)


def shuffle():
    # Each shuffle has 750 MB.
    count, keys = 375_000, 125_000
    # The keys cannot be compared with each other.
    pairs = sc.range(count, numSlices=2).map(lambda n: (n % keys if n % keys % 2 else f"k{n % keys}", f"{n:<2000}"))
    groups = pairs.groupByKey().map(lambda pair: [int(value) // keys for value in pair[1]] == [0, 1, 2])
    assert groups.countByValue() == {True: keys}
    ordered = sc.range(count, numSlices=2).map(lambda n: f"{n * 7919 % count:<2000}").sortBy(int, ascending=False).cache()
    assert ordered.zipWithIndex().filter(lambda pair: int(pair[0]) != count - 1 - pair[1]).isEmpty()
    assert ordered.map(lambda text: (text,)).toDF(["text"]).rdd.map(lambda row: int(row.text)).sum() == count * (count - 1) // 2


{"batches": batches, "shuffle": shuffle}[sys.argv[1]]()
print("dstream_scale: ok")
