"""The dashboard of Examples/RoutesByWeek equals a Python count while workers are killed.

librdkafka writes the flights and reads the dashboard topic.
"""
import collections
import contextlib
import json
import random
import subprocess
from pathlib import Path

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import ConfigResource, NewTopic

from harness.waiting import wait_until

pytestmark = [pytest.mark.core, pytest.mark.needs("RoutesByWeek")]

PARTITIONS, ROUNDS, FLIGHTS_PER_ROUND = 4, 4, 1500
WEEK = 7 * 24 * 3_600_000
START = 2000 * WEEK
PANELS = [("flights", "number"), ("busiest", "top"), ("routes", "table"), ("weekly", "series")]


def execute(cluster, program, *arguments, code=0):
    result = subprocess.run([Path(cluster.program).with_name(program), *arguments, "-b", cluster.bootstrap],
                            capture_output=True, text=True, timeout=120, check=False)
    output = result.stdout + result.stderr
    assert result.returncode == code, output
    return output


def create_topic(cluster, name, partitions=1):
    cluster.admin.create_topics([NewTopic(name, partitions, 1)])[name].result(30)


def cleanup_policy(cluster, topic):
    resource = ConfigResource("topic", topic)
    return cluster.admin.describe_configs([resource])[resource].result(30)["cleanup.policy"].value


class Flights:
    """Writes the job's input and counts it."""

    def __init__(self, cluster):
        create_topic(cluster, "flights", PARTITIONS)
        self.cluster, self.chance = cluster, random.Random(1)
        self.producer = Producer(cluster.librdkafka(enable_idempotence=True))
        self.routes, self.weeks = collections.Counter(), collections.Counter()

    def send(self, partition, origin, dest, at):
        self.producer.produce("flights", json.dumps({"origin": origin, "dest": dest, "time": at}), partition=partition)

    def send_round(self, turn):
        """Sends three weeks of flights. Each round has other busy routes, so the top list changes."""
        for number in range(turn * FLIGHTS_PER_ROUND, (turn + 1) * FLIGHTS_PER_ROUND):
            at = START + number * 3 * WEEK // FLIGHTS_PER_ROUND
            origin, dest = self.chance.choice(("EWR", "JFK")), f"D{turn * 5 + int(self.chance.expovariate(0.2))}"
            self.routes[f"{origin}-{dest}"] += 1
            self.weeks[str(at // WEEK * WEEK)] += 1
            self.send(number % PARTITIONS, origin, dest, at)
        assert self.producer.flush(60) == 0

    def close_windows(self):
        for partition in range(PARTITIONS):
            self.send(partition, "", "", START + 100 * WEEK)
        assert self.producer.flush(60) == 0


class Dashboard:
    """Follows the committed records of a job's dashboard topic."""

    def __init__(self, flights, job):
        self.flights, cluster = flights, flights.cluster
        self.job, self.definitions, self.rows = job, {}, {}
        # The last value of each key, which is what compaction keeps.
        self.compacted = {}
        self.consumer = Consumer(cluster.librdkafka(group_id="checker", isolation_level="read_committed",
                                                    fetch_wait_max_ms=20))
        self.wait_until("the topic", lambda: f"{job}.dashboard" in cluster.admin.list_topics(timeout=30).topics)
        self.consumer.assign([TopicPartition(f"{job}.dashboard", 0, 0)])

    def close(self):
        self.consumer.close()

    def apply(self, message):
        name, panel, *row = json.loads(message.key())
        assert name == "Routes", message.key()
        value = message.value() and json.loads(message.value())
        previous = self.compacted.get(message.key())
        self.compacted[message.key()] = value
        if not row:
            self.definitions[panel], self.rows[panel] = value, {}
        elif value is None:
            self.rows[panel].pop(row[0], None)
        else:
            self.rows[panel][row[0]] = value
            assert value >= (previous or 0), f"{message.key()} fell from {previous} to {value}"
            assert panel != "weekly" or value == self.flights.weeks[row[0]], f"week {row[0]} is incomplete: {value}"
            assert len(self.rows[panel]) <= self.definitions[panel]["limit"], self.rows[panel]

    def wait_until(self, what, condition):
        def receive():
            for message in self.consumer.consume(10_000, 0.05):
                if not message.error():
                    self.apply(message)

        wait_until(f"job {self.job}: {what}", condition, 90, step=receive, details=lambda: self.rows)

    def expect_counts(self):
        routes, weeks = self.flights.routes, self.flights.weeks
        expected = {"flights": {"": sum(routes.values())}, "routes": dict(routes), "weekly": dict(weeks),
                    "busiest": dict(sorted(routes.items(), key=lambda item: (-item[1], item[0]))[:10])}
        self.wait_until(expected, lambda: self.rows == expected)
        ordered = sorted(self.definitions.items(), key=lambda item: item[1]["position"])
        assert [(name, definition["kind"]) for name, definition in ordered] == PANELS, ordered


@pytest.fixture(scope="module")
def flights(shared_node):
    """The complete input, on the shared node."""
    flights = Flights(shared_node)
    for turn in range(ROUNDS):
        flights.send_round(turn)
    flights.close_windows()
    return flights


def test_dashboard_topic_is_exact_through_worker_kills(millrace, shared_cluster):
    cluster = shared_cluster(workers=2)
    flights = Flights(cluster)
    execute(cluster, "millrace", "job", "submit", millrace.with_name("RoutesByWeek"), "--processes", "2")

    with contextlib.closing(Dashboard(flights, "RoutesByWeek")) as live:
        for turn in range(ROUNDS):
            flights.send_round(turn)
            # One of the two workers has the lane that owns the panels.
            if turn in (1, 2):
                cluster.local("kill", f"worker-{turn}")
                cluster.local("start", f"worker-{turn}")
            live.wait_until("all flights so far", lambda: live.rows.get("flights") == {"": flights.routes.total()})

        flights.close_windows()
        live.expect_counts()
    assert cleanup_policy(cluster, "RoutesByWeek.dashboard") == "compact"

    execute(cluster, "millrace", "job", "cancel", "RoutesByWeek")
    with contextlib.closing(Dashboard(flights, "RoutesByWeek")) as late:
        late.expect_counts()


@pytest.mark.needs("WordCount")
def test_finished_run_keeps_its_dashboard_until_an_upgrade_removes_it(shared_node, flights):
    execute(shared_node, "RoutesByWeek", "--name", "batch", "--lanes", "2", "--until-end")

    with contextlib.closing(Dashboard(flights, "batch")) as batch:
        batch.expect_counts()
        assert "end of input" in execute(shared_node, "millrace", "job", "progress", "batch")

        create_topic(shared_node, "lines")
        states = ["flights.countByKeyAndWindow", "flights.countByKey", "flights.reduceByWindow"]
        states += [f"dashboard.Routes.{name}" for name, _ in PANELS]
        drops = [word for state in states for word in ("--drop-state", state)]
        execute(shared_node, "WordCount", "upgrade", "--name", "batch", *drops)
        batch.wait_until("only tombstones", lambda: not any(batch.compacted.values()))


@pytest.mark.usefixtures("flights")
def test_topic_with_two_partitions_is_refused(shared_node):
    create_topic(shared_node, "split.dashboard", 2)

    assert "must have one" in execute(shared_node, "RoutesByWeek", "--name", "split", "--until-end", code=1)


def test_topic_of_another_application_keeps_its_cleanup_policy(shared_node, flights):
    create_topic(shared_node, "taken.dashboard")
    flights.producer.produce("taken.dashboard", "value", "key")
    assert flights.producer.flush(60) == 0

    assert "not dashboard records" in execute(shared_node, "RoutesByWeek", "--name", "taken", "--until-end", code=1)
    assert cleanup_policy(shared_node, "taken.dashboard") == "delete"
