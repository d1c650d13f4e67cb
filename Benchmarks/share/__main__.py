"""Compares a share group with a consumer group, with confluent-kafka on one node and one partition.

CPU: records of 1 KiB in batches of 100, 500 a fetch. Both consumers commit after each fetch.
Latency: from produce to poll, at 5,000 records a second. Both consumers use their default acknowledgements.
Scaling: consumers that take 10 ms a record and poll 10 records at a time.
"""
import multiprocessing
import statistics
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from typing import Any
from uuid import uuid4

from confluent_kafka import Consumer, ShareConsumer

from Benchmarks.common.arguments import positive, suite_parser
from Benchmarks.common.processes import Node, run, running_node
from Benchmarks.share.sender import RATE, produce


def new_group(node: Node) -> str:
    name = uuid4().hex
    run(*node.command("config", "set", "group", name, "share.auto.offset.reset=earliest"))
    return name


def open_consumer(node: Node, topic: str, group: str, share: bool, records: int = 500) -> Any:
    settings = {"bootstrap.servers": node.server, "group.id": group, "log_level": 3}
    if share:
        consumer = ShareConsumer({**settings, "max.poll.records": records})
    else:
        consumer = Consumer({**settings, "auto.offset.reset": "earliest", "group.protocol": "consumer",
                             "max.partition.fetch.bytes": records * 1040, "fetch.queue.backoff.ms": 5})
    consumer.subscribe([topic])
    return consumer


def polls(consumer: Any, count: int, size: int) -> Iterator[Any]:
    """Yield the non-empty polls until `count` records were read."""
    deadline = time.monotonic() + 120
    while count > 0:
        if time.monotonic() > deadline:
            raise SystemExit(f"bench: {count} records did not arrive")
        messages = consumer.poll(1) if isinstance(consumer, ShareConsumer) else consumer.consume(min(size, count), 1)
        count -= len(messages)
        if len(messages):
            yield messages


def cpu_per_record(node: Node, share: bool, count: int) -> float:
    """Return the broker's microseconds, from the first poll on."""
    def used() -> int:
        return sum(int(path.read_text().split()[0]) for path in Path(f"/proc/{node.pid}/task").glob("*/schedstat"))

    with closing(open_consumer(node, "backlog", new_group(node), share)) as consumer:
        start = 0
        for _ in polls(consumer, count, 500):
            start = start or used()
            if share:
                consumer.commit_sync()
            else:
                consumer.commit(asynchronous=False)
        return (used() - start) / count / 1000


def p99(node: Node, share: bool, seconds: int) -> float:
    """Return milliseconds. The first second is not measured."""
    topic, count = new_group(node), RATE * (seconds + 1)
    run(*node.command("topic", "create", topic, "--partitions", "1"))
    sender = multiprocessing.get_context("spawn").Process(target=produce, args=(node.server, topic, count, True))
    with closing(open_consumer(node, topic, topic, share)) as consumer:
        sender.start()
        delays = [time.monotonic_ns() - int.from_bytes(message.value()[:8])
                  for messages in polls(consumer, count, 1) for message in messages]
    sender.join()
    return statistics.quantiles(delays[RATE:], n=100)[98] / 1e6


def throughput(node: Node, consumers: int, seconds: int) -> float:
    group, start = new_group(node), time.monotonic() + 2

    def work(_: int) -> int:
        done = 0
        with closing(open_consumer(node, "backlog", group, True, records=10)) as consumer:
            while time.monotonic() < start + seconds:
                for _ in consumer.poll(0.5):
                    time.sleep(0.01)
                    done += start <= time.monotonic() < start + seconds
        return done

    with ThreadPoolExecutor(consumers) as pool:
        return sum(pool.map(work, range(consumers))) / seconds


def main() -> None:
    parser = suite_parser(__doc__)
    parser.add_argument("--records", type=positive, default=400_000, help="records of the CPU and scaling runs")
    parser.add_argument("--seconds", type=positive, default=4, help="length of each latency and scaling run")
    parser.add_argument("--reps", type=positive, default=3, help="repetitions; the table shows medians")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="millrace-share-") as work, running_node(Path(work)) as node:
        run(*node.command("topic", "create", "backlog", "--partitions", "1"))
        produce(node.server, "backlog", options.records, paced=False)
        print("| Measure | Share group | Baseline | Ratio |\n| --- | --- | --- | --- |")
        for name, measure, size in (("Broker CPU per record, µs", cpu_per_record, options.records),
                                    ("End-to-end p99, ms", p99, options.seconds)):
            runs = [[measure(node, share, size) for share in (True, False)] for _ in range(options.reps)]
            shared, owned = (statistics.median(values) for values in zip(*runs, strict=True))
            print(f"| {name} | {shared:.2f} | {owned:.2f} (consumer group) | {shared / owned:.2f} |", flush=True)
        many, one = (throughput(node, count, options.seconds) for count in (16, 1))
        print(f"| Records a second, 16 consumers | {many:.0f} | {one:.0f} (one consumer) | {many / one:.1f} |")


if __name__ == "__main__":
    main()
