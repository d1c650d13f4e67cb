"""A load goes on while nodes of a cluster are killed, stopped or frozen; at the end every record is judged.

    cluster_faults.py --millrace PATH --dir DIR [--nodes 3] [--tls] [--client kafka-python|librdkafka|java]
                      [--faults kill:leader,pause:follower,…] [--seed S] [--session MS]

A fault is `verb:victim`: kill, stop, pause, or mix (each in another way); leader or follower of partition 0, controller, random,
two, majority, all, or each (one after the other: a rolling restart). `random:N` are N faults of the seed's choice.
With a session of 10 s or more, nodes that are killed or stopped must be noticed long before it ends: by their closed sockets.
"""
import argparse
import os
import random
import threading
import time

from harness.cluster import Cluster
from harness.load import CLIENTS, Load

parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
parser.add_argument("--nodes", type=int, default=3)
parser.add_argument("--tls", action="store_true")
parser.add_argument("--client", choices=CLIENTS, default="kafka-python")
parser.add_argument("--faults", default="kill:leader")
parser.add_argument("--seed", type=int, default=1)
parser.add_argument("--session", type=int, default=2000)
options = parser.parse_args()
chance = random.Random(options.seed)
settings = [f"broker.session.timeout.ms={options.session}", "broker.heartbeat.interval.ms=300"]
cluster = Cluster(options.millrace, os.path.join(options.dir, "cluster"), options.nodes, options.tls, settings)
load = Load(cluster, "faults", options.client, seed=options.seed)
replicas = {index: set(partition.replicas) for index, partition in cluster.partitions(load.topic).items()}


def victims(whom):
    if whom in ("all", "each"):
        return cluster.ids
    if whom == "two":
        return chance.sample(cluster.ids, 2)
    if whom == "majority":
        return chance.sample(cluster.ids, len(cluster.ids) // 2 + 1)
    if whom == "controller":
        return [cluster.controller()]
    if whom == "random":
        return [chance.choice(cluster.ids)]
    partition = cluster.partitions(load.topic)[0]
    return [partition.leader if whom == "leader" else next(r for r in partition.replicas if r != partition.leader)]


def faults():
    for fault in options.faults.split(","):
        verb, whom = fault.split(":")
        if verb != "random":
            yield verb, whom
            continue
        for _ in range(int(whom)):
            yield (chance.choice(("kill", "kill", "stop", "pause", "mix")),
                   chance.choice(("leader", "follower", "controller", "random", "two", "two", "majority", "all")))


def start(nodes):
    """Starts those that do not run, in any order: one alone of several does not serve, and its start waits."""
    starts = [threading.Thread(target=cluster.local, args=("start", "--node", node))
              for node in chance.sample(nodes, len(nodes))]
    for one in starts:
        one.start()
        time.sleep(chance.choice((0, 0.1, 0.5)))
    for one in starts:
        one.join()


def suffer(verb, whom, chosen):
    """Nodes go, each in its way if they are mixed, and come back; in between the others serve if they are a majority."""
    ways = {node: chance.choice(("kill", "stop", "pause")) if verb == "mix" else verb for node in chosen}
    for node, way in ways.items():
        cluster.local(way, "--node", node)
    left = len(cluster.ids) - len(chosen)
    if len(chosen) == 1:
        gap = load.progress()
        story.append(f"{verb}:{whom} {chosen[0]}: {gap:.2f} s")
        if options.session >= 10_000 and gap > options.session / 2000:
            raise SystemExit(f"a closed socket is not noticed: {story}\n{cluster.logs()}")
    elif left < len(cluster.ids) // 2 + 1:
        # Two that are in sync go on without a controller.
        load.silence([p for p, nodes in replicas.items() if len(nodes.difference(chosen)) < 2])
    else:  # partitions that have two of them go on, others wait
        time.sleep(chance.choice((0.3, 1, 3)))
    frozen = [node for node in chosen if ways[node] == "pause"]
    dead = [node for node in chosen if ways[node] != "pause"]
    for node in frozen:
        cluster.local("resume", "--node", node)
    if left == 1 and not frozen:  # two are a majority again
        cluster.local("start", "--node", dead[0])
        story.append(f"start {dead[0]}: {load.progress():.2f} s")
    start(dead)
    if len(chosen) > 1:
        story.append(f"{verb}:{whom} {chosen}: {load.progress():.2f} s")
    cluster.wait_until_in_sync(load.topic, 3)


story = []
for how, victim in faults():
    load.progress()
    for group in [[node] for node in cluster.ids] if victim == "each" else [victims(victim)]:
        suffer(how, victim, group)
print(f"{load.finish()} records acknowledged over {'; '.join(story)}: ok")
