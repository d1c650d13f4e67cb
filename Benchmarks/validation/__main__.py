"""Measure a broker's CPU time for uncompressed 1 KiB records, with and without schema validation."""
import json
import sys
import tempfile
from pathlib import Path

from confluent_kafka import Producer

from Benchmarks.common.arguments import positive, suite_parser
from Benchmarks.common.paired import PAIRS, Spread
from Benchmarks.common.processes import Node, run, running_node, tree_cpu

VALUE = b"\0\0\0\0\1".ljust(1024, b"x")


def measure(node: Node, topic: str, records: int, validates: bool) -> float:
    run(*node.command("topic", "create", topic, "--partitions", "1", "--config", "file.delete.delay.ms=0",
                      "--config", f"confluent.value.schema.validation={str(validates).lower()}"))
    producer = Producer({"bootstrap.servers": node.server, "delivery.report.only.error": True,
                         "on_delivery": lambda error, _: sys.exit(f"bench: {error}")})
    key = {"keytype": "SCHEMA", "subject": f"{topic}-value", "version": 1, "magic": 1}
    producer.produce("_schemas", json.dumps({"id": 1}), json.dumps(key))
    producer.flush()
    start = tree_cpu(node.pid)
    for number in range(records):
        producer.produce(topic, VALUE)
        if number % 50_000 == 0:
            producer.flush()
    producer.flush()
    seconds = tree_cpu(node.pid) - start
    run(*node.command("topic", "delete", topic, "--yes"))
    return seconds


def main() -> None:
    parser = suite_parser(__doc__)
    parser.add_argument("--records", type=positive, default=800_000)
    parser.add_argument("--rounds", type=positive, default=PAIRS)
    options = parser.parse_args()
    seconds: dict[bool, list[float]] = {False: [], True: []}
    with tempfile.TemporaryDirectory() as work, running_node(Path(work)) as node:
        run(*node.command("topic", "create", "_schemas", "--partitions", "1"))
        for number in range(2 * options.rounds):
            validates = number % 4 in (1, 2)
            seconds[validates].append(measure(node, f"records-{number}", options.records, validates))
    for validates, values in seconds.items():
        print(f"validation {'on' if validates else 'off'}: {Spread.of(values)} s of broker CPU")
    print(f"ratio: {Spread.of_ratios(seconds[True], (max(value, 0.01) for value in seconds[False]))}")


if __name__ == "__main__":
    main()
