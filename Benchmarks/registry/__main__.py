"""Measure a schema registry's time from start to serving, compared with `millrace consume` of its topic."""
import json
import statistics
import subprocess
import tempfile
import time
import urllib.request
import uuid
from pathlib import Path

from confluent_kafka import Producer

from Benchmarks.common.arguments import positive, suite_parser
from Benchmarks.common.processes import Node, run, running_node


def fill(node: Node, count: int) -> None:
    """Write ten versions of each subject. As in a real registry, each has its own batch."""
    run(*node.command("topic", "create", "_schemas", "--partitions", "1", "--config", "cleanup.policy=compact"))
    producer = Producer({"bootstrap.servers": node.server, "batch.num.messages": 1, "queue.buffering.max.messages": 0})
    for number in range(count):
        fields = [{"name": f"field_{index}", "type": "long", "default": 0} for index in range(3 + number % 10)]
        schema = json.dumps({"type": "record", "name": f"Event{number // 10}", "fields": fields}, separators=(",", ":"))
        place = {"subject": f"topic-{number // 10}-value", "version": number % 10 + 1}
        value = {**place, "id": number + 1, "guid": str(uuid.UUID(int=number)), "schema": schema, "deleted": False}
        producer.produce("_schemas", json.dumps(value), json.dumps({"keytype": "SCHEMA", **place, "magic": 1}))
    producer.flush()


def load(node: Node, count: int) -> float:
    start = time.perf_counter()
    with subprocess.Popen(node.command("registry", "--listen", "127.0.0.1:0"), stdout=subprocess.PIPE, text=True) as registry:
        try:
            assert registry.stdout
            opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            opener.open(f"{registry.stdout.readline().strip()}/schemas/ids/{count}", timeout=60).close()
            return time.perf_counter() - start
        finally:
            registry.kill()


def consume(node: Node) -> float:
    start = time.perf_counter()
    subprocess.run(node.command("consume", "_schemas", "-e", "--offset", "earliest"), stdout=subprocess.DEVNULL, check=True)
    return time.perf_counter() - start


def main() -> None:
    parser = suite_parser(__doc__)
    parser.add_argument("--schemas", type=positive, default=100_000)
    parser.add_argument("--rounds", type=positive, default=5)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as work, running_node(Path(work)) as node:
        fill(node, options.schemas)
        loads, reads = zip(*[(load(node, options.schemas), consume(node)) for _ in range(options.rounds)], strict=True)
    for name, values in (("registry", loads), ("consume", reads)):
        print(f"{name}: median {statistics.median(values):.3f} s ({min(values):.3f} to {max(values):.3f})")
    print(f"ratio: {statistics.median(loads) / statistics.median(reads):.2f}")


if __name__ == "__main__":
    main()
