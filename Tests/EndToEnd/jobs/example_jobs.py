"""Run example jobs on three nodes and two workers, and compare their output with the references in example_models.py.

kafka-python writes input during the whole run. After each step, every job must produce new results. The steps are:

    worker    Kill a worker, and start it again once the jobs have continued without it.
    broker    The same for a broker.
    rescale   Change the number of lanes of every job.
    upgrade   Replace the executable of every job.

Results, late records and dead letters must each appear exactly once.
"""
import argparse
import collections
import itertools
import json
import random
import shutil
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from confluent_kafka.admin import NewTopic
from kafka import KafkaConsumer, KafkaProducer, TopicPartition

from harness.cluster import Cluster
from example_models import MODELS, OUT_OF_ORDERNESS, PARTITIONS, TICK, canonical
from harness.kafka_python_workarounds import end_offsets
from harness.waiting import wait_until

STEPS = ("worker", "broker", "rescale", "upgrade")
WORKERS = ("worker-1", "worker-2")
TICK_SECONDS = 0.2


class Failure(Exception):
    pass


class Job:
    """A submitted example, its model, and the committed records that it has written."""

    def __init__(self, name, state, model):
        self.name, self.state, self.model = name, state, model
        self.prefix = f"{name.lower()}-"
        self.inputs = [self.prefix + topic for topic in model.streams + model.tables]
        self.outputs = {self.prefix + model.output: "results", f"{self.prefix}late": "late", f"{name}.errors": "errors"}
        self.found = {kind: collections.Counter() for kind in self.outputs.values()}

    def arguments(self):
        parameters = {**self.model.parameters, "state": self.state, "prefix": self.prefix,
                      "out-of-orderness": f"{OUT_OF_ORDERNESS}ms"}
        return [word for key, value in parameters.items() for word in ("--param", f"{key}={value}")]

    def receive(self, message):
        kind = self.outputs[message.topic]
        self.found[kind][canonical(json.loads(message.value)) if kind == "results" else message.value] += 1

    def differences(self, model):
        for kind, expected in model.expected().items():
            missing, extra = expected - self.found[kind], self.found[kind] - expected
            if missing or extra or not expected:
                yield (f"{self.name} {' '.join(self.arguments())}: of {expected.total()} {kind}, {missing.total()} are "
                       f"missing, such as {list(missing)[:3]}; {extra.total()} are unexpected, such as {list(extra)[:3]}")


class Feeder(threading.Thread):
    """Sends the models' records until `finish`. Read a model through `snapshot`."""

    def __init__(self, cluster, jobs):
        super().__init__(daemon=True)
        self.jobs, self.lock, self.stopping = jobs, threading.Lock(), threading.Event()
        self.producer = KafkaProducer(**cluster.kafka_python(enable_idempotence=True, acks="all", linger_ms=20))
        self.sent = []
        self.acknowledged, self.longest_pause = {}, 0

    def run(self):
        while not self.stopping.wait(TICK_SECONDS):
            self.send(lambda model: model.tick())

    def snapshot(self, job):
        """Copy a job's model, so that input continues while the reference is computed.

        After a pause of 30 s, the job treats a partition as idle, and can report other records as late than the reference does.
        """
        with self.lock:
            return job.model.snapshot()

    def send(self, generate):
        for job in self.jobs:
            with self.lock:
                first = len(job.model.records)
                generate(job.model)
            for record in job.model.records[first:]:
                future = self.producer.send(job.prefix + record.topic, record.value, record.key,
                                            partition=record.partition, timestamp_ms=record.timestamp)
                self.sent.append((record, future.add_callback(self.measure_pause)))

    def measure_pause(self, written):
        now, partition = time.monotonic(), (written.topic, written.partition)
        self.longest_pause = max(self.longest_pause, now - self.acknowledged.get(partition, now))
        self.acknowledged[partition] = now

    def finish(self, timeout):
        self.stopping.set()
        self.join()
        self.send(lambda model: model.finish())
        self.producer.flush(timeout)
        # The references depend on the order of the records in each partition.
        for record, future in self.sent:
            if future.get(timeout).offset != record.offset:
                raise Failure(f"{record} was written at offset {future.get(timeout).offset}")
        self.producer.close()


class Scenario:
    def __init__(self, options):
        self.options, self.chance, self.lanes = options, random.Random(options.seed), options.lanes
        self.cluster = Cluster(options.millrace, str(options.dir / "cluster"), 3, workers=len(WORKERS))
        start = (int(time.time()) - 24 * 3600) * 1000 // TICK * TICK
        states = itertools.cycle(options.states)
        self.jobs = [Job(name, next(states), MODELS[name](random.Random(f"{options.seed} {name}"), start, options.rate))
                     for name in options.examples]
        self.writers = {topic: job for job in self.jobs for topic in job.outputs}
        self.settings = self.cluster.kafka_python(isolation_level="read_committed", auto_offset_reset="earliest")
        self.consumer = KafkaConsumer(**self.settings)
        self.feeder = Feeder(self.cluster, self.jobs)
        self.builds = itertools.count(1)

    def command(self, verb, *arguments, check=True):
        words = [self.options.millrace, "job", verb, "-b", self.cluster.bootstrap, *map(str, arguments)]
        result = subprocess.run(words, capture_output=True, text=True, timeout=2 * self.options.timeout, check=False)
        if check and result.returncode:
            raise Failure(f"{' '.join(words)} exited with code {result.returncode}: {result.stderr}")
        return result.stdout

    def for_each_job(self, action):
        with ThreadPoolExecutor() as pool:
            list(pool.map(action, self.jobs))

    def describe(self, job):
        return json.loads(self.command("describe", job.name, "-o", "json", check=False) or "{}")

    def executable(self, job):
        return Path(self.options.examples_dir or Path(self.options.millrace).parent, job.name)

    def wait(self, description, condition, jobs=None):
        """Read output until the condition has held for every job."""
        pending = list(jobs or self.jobs)

        def all_done():
            pending[:] = [job for job in pending if not condition(job)]
            return not pending

        def receive():
            time.sleep(0.2)
            if self.consumer.assignment():
                for message in itertools.chain(*self.consumer.poll(100, max_records=100_000).values()):
                    self.writers[message.topic].receive(message)

        def fail():
            raise Failure(f"timed out waiting for {description}: {', '.join(job.name for job in pending)}")

        wait_until(description, all_done, self.options.timeout, step=receive, details=fail)

    def wait_for_output(self, description):
        """Wait for as many records of each kind as the input up to now yields."""
        models = {job: self.feeder.snapshot(job) for job in self.jobs}
        goals = {job: {kind: records.total() for kind, records in model.expected().items()} for job, model in models.items()}
        # Before the end, at least one record of each kind is required, so that no comparison is empty.
        least = 0 if self.feeder.stopping.is_set() else 1
        self.wait(description, lambda job: all(job.found[kind].total() >= max(goal, least) for kind, goal in goals[job].items()))

    def wait_for_workers(self):
        def is_on_every_worker(job):
            return [worker["running"] for worker in self.describe(job).get("workers", [])] == [1] * len(WORKERS)

        self.wait("a process on each worker", is_on_every_worker)

    def start(self):
        topics = [NewTopic(topic, PARTITIONS, 3) for job in self.jobs for topic in job.inputs]
        for future in self.cluster.admin.create_topics(topics).values():
            future.result(self.options.timeout)
        self.feeder.start()
        self.for_each_job(lambda job: self.command("submit", self.executable(job), "--processes", len(WORKERS), "--",
                                                   "--lanes", self.lanes, *job.arguments()))

        def all_topics():
            return self.cluster.admin.list_topics(timeout=self.options.timeout).topics

        self.wait("the output topics", lambda job: job.outputs.keys() <= all_topics().keys())
        self.consumer.assign([TopicPartition(name, partition) for name, topic in all_topics().items()
                              if name in self.writers for partition in topic.partitions])
        self.wait_for_workers()

    def worker(self):
        self.wait_for_workers()
        victim = self.chance.choice(WORKERS)
        self.cluster.local("kill", victim)
        self.wait_for_output(f"output without {victim}")
        self.cluster.local("start", victim)

    def broker(self):
        victim = self.chance.choice(self.cluster.ids)
        self.cluster.local("kill", victim)
        self.wait_for_output(f"output without broker {victim}")
        self.cluster.local("start", victim)

        def is_in_sync(_):
            topics = self.cluster.admin.list_topics(timeout=self.options.timeout).topics.values()
            return all(len(partition.isrs) == len(partition.replicas)
                       for topic in topics for partition in topic.partitions.values())

        self.wait(f"broker {victim} to rejoin every ISR", is_in_sync, self.jobs[:1])

    def rescale(self):
        self.lanes = self.chance.choice([lanes for lanes in (1, 2, 3, 5) if lanes != self.lanes])
        self.for_each_job(lambda job: self.command("rescale", job.name, "--lanes", self.lanes))
        self.wait(f"{self.lanes} lanes", lambda job: len(self.describe(job).get("lanes", [])) == self.lanes)

    def upgrade(self):
        build = next(self.builds)

        def upgrade_job(job):
            # Trailing bytes give the executable a new checksum and leave its behavior unchanged.
            copy = Path(shutil.copy(self.executable(job), self.options.dir))
            with copy.open("ab") as file:
                file.write(bytes(build))
            before = self.describe(job)["executable"]
            self.command("upgrade", job.name, copy)
            if self.describe(job)["executable"] == before:
                raise Failure(f"{job.name} has the same executable after `job upgrade`")

        self.for_each_job(upgrade_job)

    def finish(self):
        self.feeder.finish(self.options.timeout)
        self.wait_for_output("the last output")
        # Once the jobs have stopped, read to the end of their topics to find any surplus records.
        self.for_each_job(lambda job: self.command("cancel", job.name))
        ends = end_offsets(self.settings, list(self.consumer.assignment()), self.options.timeout)
        self.wait("the end of the output", lambda job: all(
            self.consumer.position(partition) >= end for partition, end in ends.items() if partition.topic in job.outputs))
        self.consumer.close()
        if any(any(job.differences(job.model)) for job in self.jobs):
            raise Failure("the output differs from the reference")

    def run(self):
        started = time.monotonic()
        for step in ["start", *self.options.steps]:
            getattr(self, step)()
            self.wait_for_output(f"output after the step '{step}'")
            print(f"{time.monotonic() - started:.0f} s: {step}, {self.lanes} lanes, "
                  f"longest pause of the input {self.feeder.longest_pause:.0f} s", flush=True)
        self.finish()
        results = ", ".join(f"{job.found['results'].total()} of {job.name} ({job.state})" for job in self.jobs)
        print(f"{len(self.feeder.sent)} records in {time.monotonic() - started:.0f} s; results: {results}: ok")

    def diagnosis(self):
        lines = [line for job in self.jobs for line in job.differences(self.feeder.snapshot(job))]
        lines.append(f"The longest pause in the input of a partition was {self.feeder.longest_pause:.0f} s.")
        lines += [self.command(verb, job.name, check=False) for job in self.jobs for verb in ("describe", "progress", "logs")]
        return "\n".join([*lines, self.cluster.logs(5)])


def names_from(choices):
    def parse(text):
        names = text.split(",") if text else []
        if not set(names) <= set(choices):
            raise argparse.ArgumentTypeError(f"choose from {', '.join(choices)}")
        return names

    return parse


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--millrace", required=True)
    parser.add_argument("--dir", type=Path, required=True)
    parser.add_argument("--examples", type=names_from(MODELS), default=list(MODELS))
    parser.add_argument("--examples-dir", help="the directory of the executables (default: that of --millrace)")
    parser.add_argument("--states", type=names_from(("memory", "rocksdb")), default=["memory", "rocksdb"],
                        help="the state stores, assigned to the examples in turn")
    parser.add_argument("--steps", type=names_from(STEPS), default=list(STEPS))
    parser.add_argument("--lanes", type=int, default=2, help="the number of lanes at the start")
    parser.add_argument("--rate", type=int, default=2, help="records per partition and second of event time")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--timeout", type=int, default=60, help="seconds to wait for each condition")
    scenario = Scenario(parser.parse_args())
    try:
        scenario.run()
    except Failure as failure:
        raise SystemExit(f"seed {scenario.options.seed}: {failure}\n{scenario.diagnosis()}") from None


if __name__ == "__main__":
    main()
