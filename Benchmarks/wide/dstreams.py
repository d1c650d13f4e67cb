"""DStreams in eight batches, each beside a plain Python loop. The result has a row for each batch, or one for all."""
from __future__ import annotations

import json
import operator
import socket
import threading
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Sequence
from typing import TYPE_CHECKING

from Benchmarks.wide.workload import TRIGGERS, Group, Input, Rows, Run

if TYPE_CHECKING:
    from pyspark import RDD
    from pyspark.streaming import DStream, StreamingContext

workload = Group("DStreams")
INTERVAL = 0.5
WINDOW = 5
Row = Sequence[object]


# The output of the running context. Spark's checkpoint could not store it with its variables.
outputs: list[Callable[[RDD[object]], None]] = []


def call_output(rdd: RDD[object]) -> None:
    outputs[0](rdd)


class Batches:
    """A context that runs until its output has seen enough."""

    def __init__(self, run: Run, has_state: bool = False) -> None:
        from pyspark.streaming import StreamingContext

        self.run = run
        self.context: StreamingContext = StreamingContext(run.spark.sparkContext, INTERVAL)
        if has_state:
            self.context.checkpoint(str(run.target / "checkpoint"))

    def queue(self, table: str) -> DStream[str]:
        files = self.run.input.files(table)
        return self.context.queueStream([self.run.spark.sparkContext.textFile(str(file), 2) for file in files])

    def collect(self, stream: DStream[object], summarize: Callable[[RDD[object]], Row],
                is_complete: Callable[[list[Row]], bool] = lambda rows: len(rows) == TRIGGERS) -> list[Row]:
        rows: list[Row] = []
        has_ended = threading.Event()

        def add(rdd: RDD[object]) -> None:
            if not has_ended.is_set():
                rows.append(summarize(rdd))
            if is_complete(rows):
                has_ended.set()

        outputs[:] = [add]
        stream.foreachRDD(call_output)
        self.context.start()
        while not has_ended.wait(1):
            self.context.awaitTerminationOrTimeout(0.001)
        self.context.stop(stopSparkContext=False)
        return rows

    def count_all_words(self, lines: DStream[str]) -> None:
        """The batches of a socket or a topic depend on the time, so only their total is compared."""
        def total(rows: list[Row]) -> int:
            return sum(int(str(row[1])) for row in rows)

        expected = self.run.input.records // 4 * 10
        rows = self.collect(ones(lines).reduceByKey(operator.add), totals, lambda rows: total(rows) >= expected)
        self.run.save([(total(rows),)])


def ones(lines: DStream[str]) -> DStream[tuple[str, int]]:
    return lines.flatMap(lambda line: line.split(" ")).map(lambda word: (word, 1))


def totals(counts: RDD[tuple[str, int]]) -> Row:
    """The number of keys, and the sum of their values."""
    return tuple(counts.map(lambda pair: (1, pair[1])).fold((0, 0), lambda left, right: (left[0] + right[0], left[1] + right[1])))


def counted(lines: Iterable[str]) -> Counter[str]:
    counts: Counter[str] = Counter()
    for word, one in ((word, 1) for line in lines for word in line.split(" ")):
        counts[word] += one
    return counts


def plain_words(source: Input) -> Rows:
    return [(sum(counted(batch).total() for batch in source.batches("lines")),)]


@workload(plain=plain_words)
def socket_words(run: Run) -> None:
    def serve() -> None:
        connections.append(server.accept()[0])
        for path in run.input.files("lines"):
            with path.open("rb") as file:
                connections[0].sendfile(file)

    connections: list[socket.socket] = []
    with socket.create_server(("127.0.0.1", 0)) as server:
        threading.Thread(target=serve, daemon=True).start()
        batches = Batches(run)
        batches.count_all_words(batches.context.socketTextStream(*server.getsockname()))
    connections[0].close()


@workload(plain=plain_words)
def topic_words(run: Run) -> None:
    batches = Batches(run)
    if not run.is_millrace:
        return batches.count_all_words(batches.queue("lines"))
    from pyspark.streaming.kafka import KafkaUtils

    records = KafkaUtils.createDirectStream(batches.context, [run.input.topic("lines")], {"auto.offset.reset": "smallest"})
    batches.count_all_words(records.map(operator.itemgetter(1)))


def plain_windows(source: Input) -> Rows:
    batches = list(source.batches("lines"))
    windows = (counted(line for batch in batches[max(end - 3, 0):end] for line in batch) for end in range(1, TRIGGERS + 1))
    return [(len(counts), counts.total()) for counts in windows]


@workload(plain=plain_windows)
def window_then_reduce(run: Run) -> None:
    batches = Batches(run)
    run.save(batches.collect(ones(batches.queue("lines")).window(3 * INTERVAL).reduceByKey(operator.add), totals))


def plain_inverse(source: Input) -> Rows:
    window: Counter[str] = Counter()
    history = []
    for batch in source.batches("lines"):
        history.append(counted(batch))
        window += history[-1]
        if len(history) > WINDOW:
            window -= history.pop(0)
        yield len(window), window.total()


@workload(plain=plain_inverse)
def inverse_window(run: Run) -> None:
    batches = Batches(run, has_state=True)
    counts = ones(batches.queue("lines")).reduceByKeyAndWindow(operator.add, operator.sub, WINDOW * INTERVAL, INTERVAL,
                                                              filterFunc=lambda pair: pair[1] > 0)
    run.save(batches.collect(counts, totals))


def sale(line: str) -> tuple[str, int]:
    """The user with the country, and the quantity."""
    fields = line.split(" ")
    return fields[1] + fields[3], int(fields[4])


def add_to_state(new: list[int], old: int | None) -> int:
    return sum(new) + (old or 0)


def plain_state(source: Input) -> Rows:
    state: dict[str, int] = {}
    for batch in source.batches("sales"):
        new = defaultdict(list)
        for key, quantity in map(sale, batch):
            new[key].append(quantity)
        state = {key: add_to_state(new.get(key, []), state.get(key)) for key in state.keys() | new.keys()}
        yield len(state), sum(state.values())


@workload(plain=plain_state)
def update_state(run: Run) -> None:
    batches = Batches(run, has_state=True)
    run.save(batches.collect(batches.queue("sales").map(sale).updateStateByKey(add_to_state), totals))


def plain_sums(source: Input) -> Rows:
    for batch in source.batches("sales"):
        sums: Counter[str] = Counter()
        for key, quantity in map(sale, batch):
            sums[key] += quantity
        yield len(sums), sums.total()


@workload(plain=plain_sums)
def frames_of_batches(run: Run) -> None:
    def summarize(sales: RDD[object]) -> Row:
        sums = run.spark.createDataFrame(sales, "key string, quantity int").groupBy("key").sum().toDF("key", "total")
        return tuple(sums.selectExpr("count(*)", "sum(total)").collect()[0])

    batches = Batches(run)
    run.save(batches.collect(batches.queue("sales").map(sale), summarize))


@workload(plain=lambda source: [(sum(json.loads(line)["action"] == "purchase" for line in batch),)
                                for batch in source.batches("events")], is_untuned=True)
def count_purchases(run: Run) -> None:
    batches = Batches(run)
    purchases = batches.queue("events").map(json.loads).filter(lambda event: event["action"] == "purchase")
    run.save(batches.collect(purchases, lambda events: (events.count(),)))


@workload(plain=lambda source: [min(counted(batch).items(), key=lambda pair: (-pair[1], pair[0]))
                                for batch in source.batches("lines")], is_untuned=True)
def top_words(run: Run) -> None:
    batches = Batches(run)
    counts = ones(batches.queue("lines")).reduceByKey(operator.add)
    ranked = counts.transform(lambda rdd: rdd.sortBy(lambda pair: (-pair[1], pair[0])))
    run.save(batches.collect(ranked, lambda pairs: pairs.take(10)[0]))


def product_sale(line: str) -> tuple[int, int]:
    fields = line.split(" ")
    return int(fields[2]), int(fields[4])


def plain_join(source: Input) -> Rows:
    prices = {product: product % 90 for product in range(0, 5000, 2)}
    for batch in source.batches("sales"):
        amounts = [quantity * prices[product] for product, quantity in map(product_sale, batch) if product in prices]
        yield len(amounts), sum(amounts)


@workload(plain=plain_join, is_untuned=True)
def join_with_table(run: Run) -> None:
    batches = Batches(run)
    prices = run.spark.sparkContext.parallelize([(product, product % 90) for product in range(0, 5000, 2)])
    joined = batches.queue("sales").map(product_sale).transform(lambda sales: sales.join(prices))
    run.save(batches.collect(joined.mapValues(lambda pair: pair[0] * pair[1]), totals))


def plain_groups(source: Input) -> Rows:
    batches = [list(map(product_sale, batch)) for batch in source.batches("sales")]
    for end in range(1, TRIGGERS + 1):
        groups = defaultdict(list)
        for product, quantity in (pair for batch in batches[max(end - 2, 0):end] for pair in batch):
            groups[product].append(quantity)
        yield len(groups), sum(map(max, groups.values()))


@workload(plain=plain_groups, is_untuned=True)
def grouped_window(run: Run) -> None:
    batches = Batches(run)
    groups = batches.queue("sales").map(product_sale).groupByKeyAndWindow(2 * INTERVAL, INTERVAL)
    run.save(batches.collect(groups.mapValues(max), totals))
