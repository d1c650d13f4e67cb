"""Run ClusterPoints and TrainClassifier on two workers, kill workers, and compare the output with learning_reference.py.

Each model, prediction and dead letter must appear exactly once, and numbers must agree to 1e-9. The classifier must be as
accurate as scikit-learn's. With --compare, the jobs also run without kills, and both runs must write the same bytes.
"""
import argparse
import json
import random
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import numpy as np
from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import NewTopic
from sklearn.linear_model import LogisticRegression

from harness.cluster import Cluster
from harness.waiting import wait_until
from learning_reference import EVERY, OUT_OF_ORDERNESS, PARTITIONS, KMeans, Regression, Workload

WORKERS = ("worker-1", "worker-2")
OUTPUTS = ("models", "predictions", "errors")


class Failure(Exception):
    pass


def require(condition, message):
    if not condition:
        raise Failure(message)


class Job:
    """A submitted example, its workload, and the committed records that it has written."""

    def __init__(self, name, learner, seed):
        self.name, self.learner, self.workload = name, learner, Workload(learner, seed)
        self.found = {kind: [] for kind in OUTPUTS}

    def arguments(self):
        parameters = {**self.learner.parameters, "prefix": f"{self.name}.", "every": f"{EVERY}ms",
                      "out-of-orderness": f"{OUT_OF_ORDERNESS}ms"}
        return [word for key, value in parameters.items() for word in ("--param", f"{key}={value}")]

    def expected_counts(self):
        return dict(zip(OUTPUTS, map(len, [*self.workload.expected(), self.workload.bad]), strict=True))

    def check(self):
        require(self.workload.late, f"{self.name}: the input has no late records")
        require(sorted(self.found["errors"]) == sorted(self.workload.bad), f"{self.name}: dead letters: {self.found['errors']}")
        for kind, key, expected in zip(("models", "predictions"), ("version", "id"), self.workload.expected(), strict=True):
            rows = [json.loads(value) for value in self.found[kind]]
            require(expected and sorted(row[key] for row in rows) == sorted(expected),
                    f"{self.name}: {len(rows)} {kind} do not have the {len(expected)} expected {key}s")
            for row in rows:
                reference = expected[row[key]]
                is_equal = row.keys() == reference.keys() and row["version"] == reference["version"] and all(
                    np.allclose(row[field], reference[field], rtol=1e-9, atol=1e-9) for field in row)
                require(is_equal, f"{self.name}: expected {reference}, found {row}")
        if self.learner.parameters.get("model") == "logistic":
            self.check_accuracy()

    def check_accuracy(self):
        """Compare with scikit-learn, which trains on all batches at once, on the queries that had a trained model."""
        training = [row for rows in self.workload.batches.values() for row in rows]
        peer = LogisticRegression(fit_intercept=False)
        peer.fit([row["features"] for row in training], [row["label"] for row in training])
        answers = {row["id"]: row["value"] for row in map(json.loads, self.found["predictions"]) if row["version"]}
        queries = [row for row in self.workload.queries if row["id"] in answers]
        accuracy = np.mean([answers[row["id"]] == row["label"] for row in queries])
        peer_accuracy = peer.score([row["features"] for row in queries], [row["label"] for row in queries])
        print(f"accuracy on {len(queries)} queries: {accuracy:.3f}; scikit-learn: {peer_accuracy:.3f}", flush=True)
        require(accuracy > peer_accuracy - 0.03, f"{self.name} is less accurate than scikit-learn")


class Run:
    """One run of all jobs. The same seed gives the same input."""

    def __init__(self, cluster, options, name):
        self.cluster, self.options = cluster, options
        learners = {
            "kmeans": KMeans("batches", 0.8) if options.seed % 2 else KMeans("points", 0.999),
            "logistic": Regression("logistic", step=2, iterations=6, l2=0.001, parallelism=options.lanes),
            "linear": Regression("linear", step=0.3, iterations=50, l2=0, parallelism=1),
        }
        self.jobs = [Job(f"{name}-{kind}", learner, options.seed) for kind, learner in learners.items()]
        self.outputs = {f"{job.name}.{kind}": job.found[kind] for job in self.jobs for kind in OUTPUTS}
        self.dashboard = self.outputs[f"{self.jobs[0].name}.dashboard"] = []
        self.producer = Producer(cluster.librdkafka(enable_idempotence=True))
        self.consumer = Consumer(cluster.librdkafka(group_id=name, enable_auto_commit=False, enable_partition_eof=True,
                                                    isolation_level="read_committed", fetch_wait_max_ms=50))
        self.at_end = set()

    def command(self, verb, *arguments, check=True):
        words = [self.options.millrace, "job", verb, "-b", self.cluster.bootstrap, *map(str, arguments)]
        result = subprocess.run(words, capture_output=True, text=True, timeout=2 * self.options.timeout, check=False)
        require(not check or result.returncode == 0, f"{' '.join(words)} exited with code {result.returncode}: {result.stderr}")
        return result.stdout

    def for_each_job(self, action):
        with ThreadPoolExecutor() as pool:
            return list(pool.map(action, self.jobs))

    def wait(self, description, condition):
        def receive():
            for message in self.consumer.consume(10_000, 0.1):
                if not message.error():
                    self.outputs[message.topic()].append(message.value())
                elif message.error().code() == KafkaError._PARTITION_EOF:
                    self.at_end.add(message.topic())

        wait_until(description, condition, self.options.timeout, step=receive)

    def read_from_start(self):
        for values in self.outputs.values():
            values.clear()
        self.at_end.clear()
        self.consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING) for topic in self.outputs])

    def start(self):
        topics = [NewTopic(f"{job.name}.{kind}", PARTITIONS, 1) for job in self.jobs for kind in ("training", "queries")]
        # The outputs carry old event times, by which retention would delete them.
        topics += [NewTopic(topic, 1, 1, config={"retention.ms": "-1"}) for topic in self.outputs]
        for future in self.cluster.admin.create_topics(topics).values():
            future.result(self.options.timeout)
        directory = Path(self.options.examples_dir or Path(self.options.millrace).parent)
        self.for_each_job(lambda job: self.command(
            "submit", directory / job.learner.executable, "--name", job.name, "--processes", len(WORKERS), "--",
            "--lanes", self.options.lanes, *job.arguments()))
        self.read_from_start()

    def send_round(self):
        for job in self.jobs:
            for record in job.workload.next_round():
                self.producer.produce(f"{job.name}.{record.topic}", record.value, partition=record.partition)
        require(self.producer.flush(self.options.timeout) == 0, "the input was not written")

    def wait_for_output(self):
        goals = [(job.found[kind], count) for job in self.jobs for kind, count in job.expected_counts().items()]
        self.wait("the output", lambda: all(len(found) >= count for found, count in goals))

    def runs_on_every_worker(self, job):
        # The exit code is 2 while a process starts.
        description = json.loads(self.command("describe", job.name, "-o", "json", check=False))
        return [worker["running"] for worker in description.get("workers", [])] == [1] * len(WORKERS)

    def check_dashboard(self):
        points = [point for point in map(json.loads, filter(None, self.dashboard)) if "x" in point]
        centers = {point["group"]: [point["x"], point["y"]] for point in points if point.get("center")}
        model = json.loads(self.jobs[0].found["models"][-1])
        expected = {str(index): center[:2] for index, center in enumerate(model["centers"])}
        require(centers == expected, f"the dashboard has the centers {centers}, not {expected}")
        require({point["group"] for point in points if not point.get("center")} == expected.keys(), "a cluster has no points")

    def run(self, kills):
        chance = random.Random(self.options.seed)
        self.start()
        self.send_round()
        self.wait_for_output()
        for _ in range(self.options.kills):
            self.wait("a process on each worker", lambda: all(self.for_each_job(self.runs_on_every_worker)))
            victim = chance.choice(WORKERS)
            self.send_round()
            if kills:
                time.sleep(chance.uniform(0, 0.3))
                self.cluster.local("kill", victim)
            self.send_round()
            self.wait_for_output()
            if kills:
                self.cluster.local("start", victim)
        # Read the topics again once the jobs have stopped, to find any surplus records.
        self.for_each_job(lambda job: self.command("cancel", job.name))
        self.read_from_start()
        self.wait("the end of the output", lambda: self.at_end == self.outputs.keys())
        for job in self.jobs:
            job.check()
        self.check_dashboard()
        return [{kind: sorted(values) for kind, values in job.found.items()} for job in self.jobs]

    def diagnosis(self):
        lines = [f"{job.name}: found {list(map(len, job.found.values()))} of {job.expected_counts()}" for job in self.jobs]
        lines += [self.command(verb, job.name, check=False) for job in self.jobs for verb in ("describe", "logs")]
        return "\n".join(lines)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--millrace", required=True)
    parser.add_argument("--dir", type=Path, required=True)
    parser.add_argument("--examples-dir", help="the directory of the executables (default: that of --millrace)")
    parser.add_argument("--lanes", type=int, default=2)
    parser.add_argument("--kills", type=int, default=1)
    parser.add_argument("--compare", action="store_true", help="compare with a run without kills")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--timeout", type=int, default=90, help="seconds to wait for each condition")
    options = parser.parse_args()
    started, results = time.monotonic(), []
    cluster = Cluster(options.millrace, str(options.dir / "cluster"), 1, workers=len(WORKERS))
    for name in ["killed", "undisturbed"][:1 + options.compare]:
        run = Run(cluster, options, name)
        try:
            results.append(run.run(kills=name == "killed"))
        except Failure as failure:
            raise SystemExit(f"seed {options.seed}: {failure}\n{run.diagnosis()}") from None
        finally:
            run.consumer.close()
    if results[0] != results[-1]:
        raise SystemExit(f"seed {options.seed}: the results with and without kills differ")
    counts = ", ".join(f"{sum(len(found[kind]) for found in results[0])} {kind}" for kind in OUTPUTS)
    print(f"{options.lanes} lanes, {options.kills} kills, {counts} in {time.monotonic() - started:.0f} s: ok")


if __name__ == "__main__":
    main()
