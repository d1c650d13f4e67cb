"""Compare the learning and graph functions with NumPy and networkx.

One script runs as a job with three lanes that loses a worker, and as a bounded query on one lane and on three.
The input has late and bad records, empty batches, removals and expiry.
"""
import json
import random
import subprocess

import networkx as nx
import numpy as np
import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import NewTopic

from harness.waiting import wait_until
from jobs import graph_reference as graphs
from jobs import learning_reference as learning

pytestmark = pytest.mark.core

TIMEOUT = 120
BATCH = f"INTERVAL '{learning.EVERY}' MILLISECOND"
SNAPSHOT = (f"INTERVAL '{graphs.EVERY}' MILLISECOND, keeping => INTERVAL '{graphs.KEEP}' MILLISECOND, "
            "removed => DESCRIPTOR(removed)")


def table(topic, columns, delay):
    return f"""CREATE TABLE {topic} ({columns}, `time` BIGINT, ts AS TO_TIMESTAMP_LTZ(`time`, 3),
        WATERMARK FOR ts AS ts - INTERVAL '{delay}' MILLISECOND)
        WITH ('connector' = 'kafka', 'topic' = '{topic}', 'format' = 'json', 'scan.startup.mode' = 'earliest-offset');\n"""


LEARNING_TOPICS = [f"{name}_{kind}" for name in ("kmeans", "logistic") for kind in ("training", "queries")]
VIEWS = "".join(table(topic, "id BIGINT, features ARRAY<DOUBLE>, label INT", learning.OUT_OF_ORDERNESS)
                for topic in LEARNING_TOPICS)
VIEWS += table("edges", "`from` BIGINT, `to` BIGINT, weight DOUBLE, removed BOOLEAN", graphs.OUT_OF_ORDERNESS) + f"""
SET 'pipeline.bad-records' = 'dead-letter';
SET 'table.exec.source.idle-timeout' = '0 s';
CREATE VIEW kmeans AS SELECT * FROM KMEANS(TABLE kmeans_training, DESCRIPTOR(ts), DESCRIPTOR(features), {BATCH},
    centers => ARRAY[ARRAY[0, 0, 0], ARRAY[1, 1, 1], ARRAY[-1, 2, 0]], decay => 0.8);
CREATE VIEW logistic AS SELECT * FROM LOGISTIC_REGRESSION(TABLE logistic_training, DESCRIPTOR(ts),
    DESCRIPTOR(features, label), {BATCH}, dimensions => 4, stepSize => 1, iterations => 8, l2 => 0.01);
CREATE VIEW linear AS SELECT * FROM LINEAR_REGRESSION(TABLE (SELECT * FROM logistic_training WHERE id > 0), DESCRIPTOR(ts),
    DESCRIPTOR(features, label), {BATCH});
CREATE VIEW weighted AS SELECT ts, `from` AS a, `to` AS b, COALESCE(weight, 1) AS w, removed FROM edges;
CREATE VIEW valid AS SELECT *, CAST(a AS STRING) AS x, CAST(b AS STRING) AS y FROM weighted WHERE w >= 0;
CREATE VIEW pagerank AS SELECT * FROM PAGE_RANK(TABLE valid, DESCRIPTOR(ts), DESCRIPTOR(a, b), {SNAPSHOT},
    iterations => {graphs.ITERATIONS});
"""
APPENDED = {
    "kmeans": "SELECT * FROM kmeans",
    "logistic": "SELECT version, weights FROM logistic",
    "linear": "SELECT version, weights FROM linear",
    "clusters": """SELECT id, version, prediction AS cluster
        FROM ML_PREDICT(TABLE kmeans_queries, TABLE kmeans, DESCRIPTOR(features), asOf => 'eventTime')""",
    "classes": """SELECT id, version, prediction AS value, probability
        FROM ML_PREDICT(TABLE logistic_queries, TABLE logistic, DESCRIPTOR(features), asOf => 'eventTime')""",
}
UPDATED = {
    "pagerank": "pagerank",
    "components": f"CONNECTED_COMPONENTS(TABLE valid, DESCRIPTOR(ts), DESCRIPTOR(x, y), {SNAPSHOT})",
    "triangles": f"TRIANGLE_COUNT(TABLE valid, DESCRIPTOR(ts), DESCRIPTOR(a, b), {SNAPSHOT})",
    "paths": f"SHORTEST_PATHS(TABLE weighted, DESCRIPTOR(ts), DESCRIPTOR(a, b, w), {SNAPSHOT}, source => {graphs.SOURCE})",
    # A repeated or lost change would make this count wrong.
    "size": "(SELECT 0 AS vertex, COUNT(*) AS value FROM pagerank)",
}


def script(run):
    """A statement set that writes each result to the topic RUN_RESULT."""
    sinks = "".join(f"""CREATE TABLE {run}_{name} (vertex STRING, value STRING, PRIMARY KEY (vertex) NOT ENFORCED) WITH (
        'connector' = 'upsert-kafka', 'topic' = '{run}_{name}', 'key.format' = 'raw', 'value.format' = 'json');\n"""
                    for name in UPDATED)
    inserts = [f"INSERT INTO {run}_{name} {query};\n" for name, query in APPENDED.items()]
    inserts += [f"INSERT INTO {run}_{name} SELECT CAST(vertex AS STRING), CAST(value AS STRING) FROM {source};\n"
                for name, source in UPDATED.items()]
    return f"{VIEWS}{sinks}EXECUTE STATEMENT SET BEGIN\n{''.join(inserts)}END;\n"


def differences(name, found, expected):
    """Compare two dictionaries of rows. Versions are compared exactly, and other numbers to 1e-9."""
    if not expected or found.keys() != expected.keys():
        yield f"{name}: {len(found)} rows instead of {len(expected)}; keys: {list(found.keys() ^ expected.keys())[:5]}"
        return
    for key, row in expected.items():
        if not all(found[key][field] == value if field == "version" or isinstance(value, str)
                   else np.allclose(np.array(found[key][field], float), value, rtol=1e-9, atol=1e-12)
                   for field, value in row.items()):
            yield f"{name}: {key} is {found[key]} instead of {row}"
            return


class Scenario:
    def __init__(self, cluster, directory):
        self.cluster, self.directory = cluster, directory
        self.producer = Producer(self.cluster.librdkafka(**{"enable.idempotence": True}))
        self.workloads = {"kmeans": learning.Workload(learning.KMeans("batches", 0.8), 1),
                          "logistic": learning.Workload(learning.Regression("logistic", 1, 8, 0.01, 1), 2)}
        self.edges = graphs.Input(random.Random(1), learning.START // graphs.EVERY * graphs.EVERY, 60)
        topics = [NewTopic(topic, learning.PARTITIONS, 1) for topic in LEARNING_TOPICS]
        for future in self.cluster.admin.create_topics([*topics, NewTopic("edges", graphs.PARTITIONS, 1)]).values():
            future.result(TIMEOUT)

    def millrace(self, *words, check=True):
        command = [self.cluster.program, *map(str, words)]
        position = 3 if words[0] == "job" else 2
        command[position:position] = ["-b", self.cluster.bootstrap]
        result = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT, check=False)
        assert not check or result.returncode == 0, result.stderr
        return result.stdout

    def write_script(self, run):
        path = self.directory / f"{run}.sql"
        path.write_text(script(run))
        return path

    def send_round(self):
        for name, workload in self.workloads.items():
            for record in workload.next_round():
                self.producer.produce(f"{name}_{record.topic}", record.value, partition=record.partition)
        for partition, value in self.edges.batch() + self.edges.batch() + self.edges.pause(0):
            self.producer.produce("edges", value, partition=partition)
        assert self.producer.flush(TIMEOUT) == 0

    def read(self, names):
        """The keys and values of the committed records of each topic."""
        topics = self.cluster.admin.list_topics(timeout=TIMEOUT).topics
        unread = {(name, partition) for name in names if name in topics for partition in topics[name].partitions}
        records = {name: [] for name in names}
        consumer = Consumer(self.cluster.librdkafka(
            group_id="check", isolation_level="read_committed", enable_partition_eof=True, fetch_wait_max_ms=10))
        consumer.assign([TopicPartition(*partition, 0) for partition in unread])
        while unread:
            message = consumer.poll(TIMEOUT)
            assert message is not None, f"timed out reading {unread}"
            if message.error():
                unread.discard((message.topic(), message.partition()))
            else:
                records[message.topic()].append((message.key(), message.value()))
        consumer.close()
        return records

    def expected(self):
        rows = {}
        rows["kmeans"], rows["clusters"] = self.workloads["kmeans"].expected()
        workload = self.workloads["logistic"]
        rows["logistic"], rows["classes"] = workload.expected()
        logistic, workload.learner = workload.learner, learning.Regression("linear", 0.1, 50, 0, 1)
        rows["linear"], workload.learner = workload.expected()[0], logistic
        *_, graph = self.edges.snapshots(weighted=True).values()
        values = {"pagerank": graphs.pagerank(graph), "components": graphs.components(nx.relabel_nodes(graph, str)),
                  "triangles": graphs.triangles(graph), "paths": graphs.paths(graph), "size": {0: len(graph)}}
        return rows | {name: {str(key): {"value": value} for key, value in values[name].items()} for name in UPDATED}

    def problems(self, run, expected):
        records, found = self.read([f"{run}_{name}" for name in expected]), []
        for name, rows in expected.items():
            written = records[f"{run}_{name}"]
            if name in UPDATED:
                table = {key.decode(): json.loads(value) for key, value in dict(written).items() if value}
            else:
                table = {row.get("id", row["version"]): row for row in (json.loads(value) for _, value in written)}
                assert len(table) == len(written), f"{run}_{name} has a row twice"
            found += differences(f"{run}_{name}", table, rows)
        return found

    def wait_for_job(self, what):
        expected = self.expected()
        wait_until(what, lambda: not self.problems("job", expected), TIMEOUT, interval=0.5,
                   details=lambda: "\n".join([*self.problems("job", expected), self.millrace("job", "logs", "job", check=False)]))

    def is_on_both_workers(self):
        description = json.loads(self.millrace("job", "describe", "job", "-o", "json", check=False) or "{}")
        return [worker["running"] for worker in description.get("workers", [])] == [1, 1]


def test_job_gives_the_reference_results_through_a_kill(cluster, shared_directory):
    scenario = Scenario(cluster(workers=2), shared_directory)
    scenario.send_round()
    scenario.millrace("job", "submit", scenario.write_script("job"), "--processes", 2, "--", "--lanes", 3)
    scenario.wait_for_job("the first results")
    wait_until("a process on each worker", scenario.is_on_both_workers, TIMEOUT, interval=0.3)

    scenario.send_round()
    scenario.cluster.local("kill", "worker-1")
    scenario.send_round()
    scenario.wait_for_job("the results after the kill")

    # Once the job has stopped, its topics are final.
    scenario.millrace("job", "cancel", "job")
    assert scenario.problems("job", scenario.expected()) == []

    inputs = [scenario.edges, *scenario.workloads.values()]
    assert len(scenario.read(["job.errors"])["job.errors"]) == sum(len(each.bad) for each in inputs)
    assert all(each.late for each in inputs)


@pytest.fixture(scope="module")
def bounded(shared_node, shared_directory):
    """A scenario whose input is complete."""
    scenario = Scenario(shared_node, shared_directory)
    for _ in range(3):
        scenario.send_round()

    # A bounded query also closes the batches that hold the last records.
    scenario.edges.end += graphs.EVERY
    for workload in scenario.workloads.values():
        workload.time += 2 * learning.EVERY
    return scenario


@pytest.mark.parametrize("lanes", [1, 3])
def test_bounded_query_gives_the_reference_results(bounded, lanes):
    bounded.millrace("sql", "--bounded", "--lanes", lanes, "-f", bounded.write_script(f"lanes{lanes}"))
    assert bounded.problems(f"lanes{lanes}", bounded.expected()) == []
