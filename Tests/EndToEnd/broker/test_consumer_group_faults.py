"""Consumers with group.protocol=consumer lose and repeat no committed offset while members come and go and their
coordinator is killed.

Java and librdkafka members share one group. A partition never has two owners, and no member is fenced. group_members.py
describes the two client races that are tolerated.
"""
import contextlib
import random
import time

import pytest
from broker.group_members import FAST_REBALANCES, Event, Group, Jvm, history, violations
from harness import soak
from harness.marks import core

OFFSETS = "__consumer_offsets"
SETTINGS = [*FAST_REBALANCES, "broker.session.timeout.ms=2000", "broker.heartbeat.interval.ms=300"]

START = [("a", "assigned", -1), ("a", "read", 0)]
HANDOVER = [("a", "revoked", -1), ("b", "assigned", -1), ("b", "read", 0)]
GIVEN = ("java", "assigned", -1)
TAKEN = ("java", "revoked", -1)
# The steps of each history, and its number of violations.
HISTORIES = {
    "uncommitted-record-is-read-again": ([*START, *HANDOVER], 0),
    "committed-record-is-read-again": ([*START, ("a", "committed", 1), *HANDOVER], 1),
    "two-owners": ([*START, ("b", "assigned", -1)], 1),
    "later-java-assignment-is-withdrawn": ([*START, GIVEN, TAKEN], 0),
    "earlier-java-assignment-is-withdrawn": ([GIVEN, *START, TAKEN], 0),
    "two-owners-read": ([*START, GIVEN, ("java", "read", 0), TAKEN], 1),
    "second-owner-keeps-the-partition": ([*START, GIVEN], 1),
    "second-owner-is-not-java": ([*START, ("b", "assigned", -1), ("b", "revoked", -1)], 1),
    "fenced-member": ([*START, ("a", "lost", -1)], 1),
    "lost-record": (START[:1], 1),
}


@pytest.mark.core
@pytest.mark.usefixtures("shared_directory")  # all cases run in one process
@pytest.mark.parametrize("steps, count", HISTORIES.values(), ids=HISTORIES)
def test_checker_counts_and_explains_violations(steps, count):
    events = [Event(at, member, kind, "p", offset) for at, (member, kind, offset) in enumerate(steps)]

    found = violations(events, {"p": 1})

    assert len(found) == count
    for violation in found:
        assert "a assigned" in history(events, violation)


@contextlib.contextmanager
def group_of(nodes, clients):
    """A settled group with two members for each entry of `clients`."""
    jvm = Jvm(nodes) if "java" in clients else None
    group = Group(nodes, jvm, "orders", partitions=12)
    try:
        for client in clients * 2:
            group.join(client)
        # The JVM starts slowly on a loaded machine.
        group.settle(timeout=240)
        yield group
    finally:
        group.feeder.is_stopping = True
        group.leave(*group.members, wait=False)
        if jvm:
            jvm.process.kill()
            jvm.process.wait()


def kill_during_rebalance(cluster, group, leaving_client, joining_client, delay):
    """Replaces a member, kills the coordinator `delay` seconds later, and returns the killed node."""
    coordinator = cluster.partitions(OFFSETS)[0].leader
    leaving = next(member for member in group.members if leaving_client in member.name)
    group.leave(leaving)
    group.join(joining_client)
    time.sleep(delay)
    cluster.local("kill", "--node", coordinator)
    group.join(leaving_client)
    group.settle()
    # The new coordinator must also handle a member that it knows only from the log.
    group.leave(next(member for member in group.members if joining_client in member.name))
    group.settle()
    return coordinator


def check_coordinator_kills(nodes, clients, kills, seed):
    generator = random.Random(seed)
    with group_of(nodes, clients) as group:
        for kill in range(1, kills + 1):
            nodes.wait_until_in_sync(OFFSETS, 3)
            node = kill_during_rebalance(nodes, group, *generator.sample(clients, 2), delay=generator.uniform(0, 0.4))
            if kill < kills:
                nodes.local("start", "--node", node)
                nodes.wait_until_in_sync(group.name, 3)

        assert group.describe()["type"] == "consumer"
        group.finish()


@pytest.mark.parametrize("client", [core("librdkafka"), pytest.param("java", marks=pytest.mark.needs("java"))])
def test_committed_offsets_survive_rebalances_and_a_coordinator_kill(cluster, client):
    check_coordinator_kills(cluster(3, settings=SETTINGS), [client, "librdkafka"], kills=1, seed=1)


@pytest.mark.soak
@pytest.mark.needs("java")
@pytest.mark.timeout(soak.seconds() + 600)
def test_repeated_coordinator_kills(cluster):
    for seed in soak.seeds(1):
        nodes = cluster(3, settings=SETTINGS)
        check_coordinator_kills(nodes, ["java", "librdkafka"], kills=8, seed=seed)
        nodes.local("kill")
        del nodes.admin  # it would reconnect throughout the later rounds
