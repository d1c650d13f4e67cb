"""Run GraphRanks with each algorithm on two workers, kill a worker while they compute, and compare with networkx.

The input has removals, expiry, late records and bad records. Every snapshot, changed value, tombstone and dead letter
must be written exactly once.
"""
import argparse
import collections
import json
import math
import random
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition
from confluent_kafka.admin import NewTopic

from harness.cluster import Cluster
from harness.waiting import wait_until
from graph_reference import ALGORITHMS, EVERY, ITERATIONS, KEEP, OUT_OF_ORDERNESS, PARTITIONS, SOURCE, Input

WORKERS = ("worker-1", "worker-2")
OUTPUTS = [name + suffix for name in ALGORITHMS for suffix in ("-vertices", "-snapshots", ".errors")]


class Failure(Exception):
    pass


def require(condition, problem):
    if not condition:
        raise Failure(problem)


class Scenario:
    def __init__(self, options):
        self.options, self.chance = options, random.Random(options.seed)
        self.cluster = Cluster(options.millrace, str(options.dir / "cluster"), 3, workers=len(WORKERS))
        self.input = Input(self.chance, (int(time.time()) - 24 * 3600) * 1000 // EVERY * EVERY, options.vertices)
        self.producer = Producer(self.cluster.librdkafka(**{"enable.idempotence": True}))
        self.consumer = Consumer(self.cluster.librdkafka(**{
            "group.id": "checker", "enable.auto.commit": False, "isolation.level": "read_committed",
            "enable.partition.eof": True, "fetch.wait.max.ms": 50}))
        self.partitions, self.ended = [], set()
        self.found = collections.defaultdict(list)

    def command(self, verb, *arguments, check=True):
        words = [self.options.millrace, "job", verb, "-b", self.cluster.bootstrap, *map(str, arguments)]
        result = subprocess.run(words, capture_output=True, text=True, timeout=2 * self.options.timeout, check=False)
        require(not check or result.returncode == 0, f"{' '.join(words)} failed: {result.stderr}")
        return result.stdout

    def for_each_job(self, action):
        with ThreadPoolExecutor(len(ALGORITHMS)) as pool:
            return list(pool.map(action, ALGORITHMS))

    def wait(self, description, condition):
        """Read output until the condition holds."""
        def receive():
            for message in self.consumer.consume(10_000, 0.05):
                if not message.error():
                    self.found[message.topic()].append(message)
                elif message.error().name() == "_PARTITION_EOF":
                    self.ended.add((message.topic(), message.partition()))

        wait_until(description, condition, self.options.timeout, step=receive)

    def read_from_beginning(self):
        self.consumer.unassign()
        self.found.clear()
        self.ended.clear()
        self.consumer.assign([TopicPartition(*partition, OFFSET_BEGINNING) for partition in self.partitions])

    def submit(self, name):
        parameters = {"algorithm": name, "prefix": f"{name}-", "every": f"{EVERY}ms", "keep": f"{KEEP}ms",
                      "out-of-orderness": f"{OUT_OF_ORDERNESS}ms", "iterations": ITERATIONS, "source": SOURCE}
        executable = Path(self.options.examples_dir or Path(self.options.millrace).parent, "GraphRanks")
        self.command("submit", executable, "--name", name, "--processes", len(WORKERS), "--", "--lanes", self.options.lanes,
                     *(word for key, value in parameters.items() for word in ("--param", f"{key}={value}")))

    def start(self):
        inputs = [NewTopic(f"{name}-edges", PARTITIONS, 3) for name in ALGORITHMS]
        for future in self.cluster.admin.create_topics(inputs).values():
            future.result(self.options.timeout)
        self.for_each_job(self.submit)

        def topics():
            return self.cluster.admin.list_topics(timeout=self.options.timeout).topics

        self.wait("the output topics", lambda: topics().keys() >= set(OUTPUTS))
        self.partitions = [(name, number) for name, topic in topics().items() if name in OUTPUTS for number in topic.partitions]
        self.read_from_beginning()

    def send(self, records):
        for name in ALGORITHMS:
            for partition, value in records:
                self.producer.produce(f"{name}-edges", value, partition=partition)
        require(self.producer.flush(self.options.timeout) == 0, "timed out sending the input")

    def snapshot_counts(self):
        return [len(self.found[f"{name}-snapshots"]) for name in ALGORITHMS]

    def advance(self, batches, pause, kill=None):
        """Send batches and wait for their snapshots. Kill a worker as soon as the first of them is written."""
        before = self.snapshot_counts()
        self.send([record for _ in range(batches) for record in self.input.batch()] + self.input.pause(pause))
        if kill:
            self.wait("a snapshot before the kill", lambda: self.snapshot_counts() != before)
            self.cluster.local("kill", kill)
        goals = [len(self.input.snapshots(name == "paths")) for name in ALGORITHMS]
        self.wait(f"{goals} snapshots", lambda: all(
            count >= goal for count, goal in zip(self.snapshot_counts(), goals, strict=True)))

    def is_on_every_worker(self, name):
        workers = json.loads(self.command("describe", name, "-o", "json", check=False) or "{}").get("workers", [])
        return [worker["running"] for worker in workers] == [1] * len(WORKERS)

    def check(self, name):
        graphs = self.input.snapshots(name == "paths")
        expected = [{"end": end, "vertices": len(graph), "edges": graph.size()} for end, graph in graphs.items()]
        found = sorted((json.loads(message.value()) for message in self.found[f"{name}-snapshots"]), key=lambda row: row["end"])
        require(found == expected, f"{name}: the snapshots are {found}, not {expected}")
        letters = sorted(message.value() for message in self.found[f"{name}.errors"])
        require(letters == sorted(self.input.bad), f"{name}: the dead letters are {letters}")

        updates, latest, table = collections.defaultdict(dict), {}, {}
        for message in self.found[f"{name}-vertices"]:
            vertex, end = int(message.key()), message.timestamp()[1] + 1
            require(end in graphs and end > latest.get(vertex, 0), f"{name}: unexpected record of vertex {vertex} at {end}")
            latest[vertex] = end
            updates[end][vertex] = None if message.value() is None else json.loads(message.value())
        for end, graph in graphs.items():
            unchanged = [vertex for vertex, value in updates[end].items() if table.get(vertex) == value]
            require(not unchanged, f"{name}: unchanged values of {unchanged} were written at {end}")
            table = {vertex: value for vertex, value in (table | updates[end]).items() if value is not None}
            values = ALGORITHMS[name](graph) if graph else {}
            require(table.keys() == values.keys(), f"{name}: wrong vertices at {end}: {table.keys() ^ values.keys()}")
            wrong = {vertex: (table[vertex], value) for vertex, value in values.items()
                     if not (math.isclose(table[vertex], value, rel_tol=1e-9) if name == "pagerank" else table[vertex] == value)}
            require(not wrong, f"{name}: (found, expected) at {end}: {wrong}")
        require(any(any(values.values()) for values in updates.values()), f"{name}: the input produced no value above zero")

    def run(self):
        started = time.monotonic()
        self.start()
        self.advance(2, pause=0)
        for remaining in reversed(range(self.options.kills)):
            self.wait("a process on each worker", lambda: all(self.for_each_job(self.is_on_every_worker)))
            victim = self.chance.choice(WORKERS)
            # The last pause lets all edges expire.
            self.advance(5, pause=1 if remaining else 5, kill=victim)
            if remaining:
                self.cluster.local("start", victim)
        # Once the jobs have stopped, the end of each partition is final, so surplus records are found.
        self.for_each_job(lambda name: self.command("cancel", name))
        self.read_from_beginning()
        self.wait("the end of the output", lambda: self.ended >= set(self.partitions))
        require(self.input.late > 0, "the input has no late record")
        for name in ALGORITHMS:
            self.check(name)
        values = sum(len(self.found[f"{name}-vertices"]) for name in ALGORITHMS)
        print(f"{sum(self.snapshot_counts())} snapshots and {values} values in {time.monotonic() - started:.0f} s: ok")

    def diagnosis(self):
        lines = [self.command(verb, name, check=False) for name in ALGORITHMS for verb in ("describe", "progress", "logs")]
        return "\n".join([f"snapshots: {self.snapshot_counts()}", *lines, self.cluster.logs(5)])


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--millrace", required=True)
    parser.add_argument("--dir", type=Path, required=True)
    parser.add_argument("--examples-dir", help="the directory of GraphRanks (default: that of --millrace)")
    parser.add_argument("--lanes", type=int, default=2)
    parser.add_argument("--kills", type=int, default=1)
    parser.add_argument("--vertices", type=int, default=90, help="the number of vertex IDs, and of changes per batch")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--timeout", type=int, default=60, help="seconds to wait for each condition")
    scenario = Scenario(parser.parse_args())
    try:
        scenario.run()
    except Failure as failure:
        raise SystemExit(f"seed {scenario.options.seed}: {failure}\n{scenario.diagnosis()}") from None
    finally:
        scenario.consumer.close()


if __name__ == "__main__":
    main()
