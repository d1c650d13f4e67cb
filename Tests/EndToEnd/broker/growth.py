"""Grows and shrinks a cluster under a transactional load and a running job. Nothing may be lost or duplicated.

    growth.py --millrace PATH --dir DIR [--full]

One node grows to three, then four. The cluster is rebalanced, the target of a move is killed, and a live node is
decommissioned. --full also kills a source and the controller, and decommissions a dead node.
"""

import argparse
import json
import os
import subprocess
import threading
import time

from confluent_kafka import Producer
from confluent_kafka.admin import NewTopic

from harness.cluster import Cluster
from transaction_checks import all_commit, judge
from transaction_readers import READERS
from transaction_senders import SENDERS
from harness.words import Words
from harness.waiting import wait_until

PARTITIONS = 3
RATE = "millrace.reassignment.rate"
# Several fetches' worth of records, so that a throttled move is still running when a node is killed.
BALLAST = [f"{number:06} {'x' * 4000}" for number in range(2000)]

parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
parser.add_argument("--full", action="store_true")
options = parser.parse_args()
started = time.monotonic()
cluster = Cluster(
    options.millrace,
    os.path.join(options.dir, "cluster"),
    1,
    settings=["offsets.topic.num.partitions=4", "transaction.state.log.num.partitions=4"],
)


def run(*words):
    servers = cluster.description["bootstrap"]["plaintext"]
    command = [options.millrace, *map(str, words[:2]), "-b", servers, *map(str, words[2:])]
    return subprocess.run(command, capture_output=True, text=True, timeout=180, check=False)


def cli(*words):
    """Runs a command that must succeed, and returns its JSON document."""
    done = run(*words, "-o", "json")
    assert done.returncode == 0, f"{words}: {done.returncode}: {done.stderr}{done.stdout}\n{cluster.logs(8)}"
    return json.loads(done.stdout)


def wait(what, condition):
    wait_until(what, condition, details=lambda: cluster.logs(8))


def progress(step):
    """Requires that the producers and the job work after a step."""
    all_commit(cluster, senders)
    words.counted()
    print(f"{time.monotonic() - started:5.1f} s  {step}", flush=True)


def replicas():
    """The replicas of each partition, by topic."""
    topics = cluster.admin.list_topics(timeout=30).topics
    return {name: [p.replicas for p in topic.partitions.values()] for name, topic in topics.items()}


def voters():
    return [node["id"] for node in cli("quorum", "describe")["nodes"] if node["role"] != "observer"]


def node_status(node):
    command = [options.millrace, "local", "status", "--dir", cluster.folder, "-o", "json"]
    done = subprocess.run(command, capture_output=True, timeout=60, check=False)  # exits with 2 while a node is down
    return next(found for found in json.loads(done.stdout)["nodes"] if found["id"] == node)


def add(*flags):
    cluster.description = json.loads(cluster.local("add", *flags, "-o", "json"))
    cluster.bootstrap = cluster.description["bootstrap"]["plaintext"]
    return cluster.description["added"]


def grow_to_three():
    for node in (2, 3):
        assert add() == node
        progress(f"added node {node}")
    assert voters() == [1, 2, 3]
    cluster.admin.create_topics([NewTopic("ballast", 1, -1)])["ballast"].result(30)
    cluster.wait_until_in_sync("ballast", 3)
    topics = replicas()
    assert {"__consumer_offsets", "__transaction_state", "__millrace_jobs"} <= set(topics), topics
    for name, partitions in topics.items():
        assert not name.startswith("__") or all(len(found) == 3 for found in partitions), (name, partitions)
    settings = {entry["name"]: entry["value"] for entry in cli("config", "describe", "topic", "__transaction_state")}
    assert settings["min.insync.replicas"] == "2", settings
    plan = cli("cluster", "grow", "--dry-run")
    assert (plan["moves"], plan["added_voters"], plan["settings"]) == ([], [], {}), plan
    assert {"money", "lines", "words"} <= set(plan["unreplicated_topics"]), plan
    for name in plan["unreplicated_topics"]:
        cli("topic", "alter", name, "--replication-factor", 3, "-y")
    producer = Producer(cluster.librdkafka(enable_idempotence=True))
    for value in BALLAST:
        producer.produce("ballast", value)
    assert producer.flush(60) == 0
    progress("replicated all topics")


def kill_during_move(role):
    """Moves the ballast away from its leader and kills a node while the copy runs."""
    cluster.wait_until_in_sync("ballast", 3)
    before = cluster.partitions("ballast")[0]
    (target,) = {1, 2, 3, 4} - set(before.replicas)
    after = [node for node in before.replicas if node != before.leader] + [target]
    move = ["partition", "reassign", "ballast:0", "--replicas", ",".join(map(str, after)), "-y"]
    cli("config", "set", "broker", "default", f"{RATE}=200000")
    cli(*move, "--no-wait")
    progress(f"moving from {before.leader} to {target}")
    victim = {"source": before.leader, "target": target, "controller": cluster.controller()}[role]
    assert [found["topic"] for found in cli("partition", "reassignments")["moves"]] == ["ballast"]
    cluster.local("kill", victim)
    progress(f"killed the {role}, node {victim}")
    cluster.local("start", victim)
    cli("config", "set", "broker", "default", f"{RATE}={64 << 20}")
    cli(*move)
    wait("the new replicas", lambda: replicas()["ballast"] == [after])
    wait("full ISRs", lambda: run("cluster", "health").returncode == 0)


def decommission(node, is_dead):
    if is_dead:
        cluster.local("kill", node)
    cli("broker", "decommission", node, "-y")
    config = next(found["config_file"] for found in cluster.description["nodes"] if found["id"] == node)
    server = [options.millrace, "server", "--config", config]
    if is_dead:
        returned = subprocess.run(server, capture_output=True, text=True, timeout=60, check=False)
        assert returned.returncode == 0 and "was decommissioned" in returned.stderr, returned
    wait(f"node {node} to exit", lambda: has_exited(node))
    refused = subprocess.run(server, capture_output=True, text=True, timeout=60, check=False)
    assert refused.returncode == 1 and "was decommissioned" in refused.stderr, refused
    assert node not in voters()
    assert not any(node in found for partitions in replicas().values() for found in partitions)
    progress(f"decommissioned the {'dead' if is_dead else 'live'} node {node}")


def has_exited(node):
    status = node_status(node)
    return status["state"] == "decommissioned" and status["pid"] is None


assert add("--worker") == "worker-1"
cluster.admin.create_topics([NewTopic("money", PARTITIONS, 1)])["money"].result(30)
words = Words(cluster, lambda: run("job", "logs", "WordCount").stdout[-3000:] + cluster.logs(8), replicas=1)
cli("job", "submit", os.path.join(os.path.dirname(options.millrace), "WordCount"))
stop = threading.Event()
clients = ["librdkafka"]
senders = [SENDERS[name](cluster, "money", PARTITIONS, stop) for name in clients]
progress("started one node")
grow_to_three()

assert add("--controller") == 4 and voters() == [1, 2, 3, 4]
assert any(4 in move["to"] for move in cli("cluster", "rebalance", "-y")["moves"])
assert cli("cluster", "rebalance", "--dry-run")["moves"] == []
progress("added node 4 and rebalanced")
for killed in ["target", "source", "controller"] if options.full else ["target"]:
    kill_during_move(killed)
decommission(2, is_dead=False)
if options.full:
    assert add("--controller") == 5
    decommission(3, is_dead=True)

stop.set()
for sender in senders:
    sender.thread.join(60)
    assert not sender.problems and not sender.thread.is_alive(), f"{sender.name}: {sender.problems}"
counts = [judge(cluster, senders, READERS[name](cluster, "money", PARTITIONS), name) for name in clients]
assert [text for _, text in READERS["librdkafka"](cluster, "ballast", 1)] == BALLAST
print(f"{counts[0]} transactions, {words.finish()} words: ok")
