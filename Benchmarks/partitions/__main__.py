"""Measure idle CPU, failover time and restart time with many partitions.

    Benchmarks/run partitions [--count 3000] [--times 3] [--sole 5000]

The first phase runs three combined nodes with --count partitions, replication factor 3 and no load.
It reports each node's CPU use. It then kills a node and reports the time from the controller
detecting the failure until a surviving node reports a leader for every partition.

The second phase runs one node with --sole partitions. It reports the time for a clean shutdown and
the time from startup until the node serves requests.
"""
import datetime
import json
import os
import shutil
import socket
import statistics
import struct
import subprocess
import sys
import tempfile
import time

from Benchmarks.common.arguments import suite_parser
from Benchmarks.common.processes import MILLRACE

TOPIC = "many"


def run(*arguments):
    return subprocess.run([MILLRACE, *arguments], check=True, stdout=subprocess.PIPE, text=True).stdout


class Cluster:
    def __init__(self, work, nodes, partitions):
        self.folder = f"{work}/{nodes}"
        told = json.loads(run("local", "up", "--dir", self.folder, "--nodes", str(nodes), "-o", "json"))
        self.nodes = told["nodes"]
        run("topic", "create", TOPIC, "--partitions", str(partitions), "--bootstrap-server", told["bootstrap"]["plaintext"])

    def local(self, verb, node):
        begin = time.monotonic()
        run("local", verb, "--dir", self.folder, "--node", str(node["id"]))
        return time.monotonic() - begin

    def processes(self):
        return json.loads(run("local", "status", "--dir", self.folder, "-o", "json"))["nodes"]

    def gone(self, victim, since):
        """When the controller said that a node is gone; seconds since 1970."""
        for node in self.nodes:
            with open(node["log_file"], encoding="utf-8") as file:
                for line in map(json.loads, file):
                    at = datetime.datetime.fromisoformat(line["ts"].replace("Z", "+00:00")).timestamp()
                    if line.get("code") == "broker.gone" and line["broker"] == victim["id"] and at >= since:
                        return at
        return None


def leaders(node):
    """The leader of each partition of the topic, as a node tells it (Metadata, version 1)."""
    host, port = node["plaintext"].rsplit(":", 1)
    with socket.create_connection((host, int(port)), 5) as connection:
        name = TOPIC.encode()
        body = struct.pack(">hhih", 3, 1, 1, -1) + struct.pack(">ih", 1, len(name)) + name
        connection.sendall(struct.pack(">i", len(body)) + body)
        file = connection.makefile("rb")
        answer = file.read(struct.unpack(">i", file.read(4))[0])
    at = 4

    def take(form):
        nonlocal at
        values = struct.unpack_from(">" + form, answer, at)
        at += struct.calcsize(">" + form)
        return values[0]

    def skip_text():
        nonlocal at
        length = take("h")
        at += max(0, length)

    for _ in range(take("i")):
        take("i"), skip_text(), take("i"), skip_text()
    take("i"), take("i"), take("h"), skip_text(), take("b")
    found = []
    for _ in range(take("i")):
        take("h"), take("i")
        found.append(take("i"))
        for _ in range(2):
            count = take("i")
            at += 4 * count
    return found


def wait_until_led(node, without, count):
    """Until every partition has a leader that is not `without`."""
    end = time.monotonic() + 60
    while time.monotonic() < end:
        found = leaders(node)
        if len(found) == count and -1 not in found and without not in found:
            return time.time()
        time.sleep(0.005)
    sys.exit("some partitions still have no leader after 60 s")


def cpu_seconds(pid):
    with open(f"/proc/{pid}/stat", encoding="utf-8") as file:
        fields = file.read().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def try_cluster(work, count, times):
    cluster = Cluster(work, 3, count)
    try:
        time.sleep(10)
        pids = [node["pid"] for node in cluster.processes()]
        before = [cpu_seconds(pid) for pid in pids]
        time.sleep(20)
        shares = [(cpu_seconds(pid) - then) / 20 * 100 for pid, then in zip(pids, before)]
        print(f"idle, {count} partitions on three nodes: {', '.join(f'{share:.1f}' for share in shares)} % of a core")
        for turn in range(times):
            victim, survivor = cluster.nodes[turn % 3], cluster.nodes[(turn + 1) % 3]
            begin = time.time()
            cluster.local("kill", victim)
            led = wait_until_led(survivor, victim["id"], count)
            found = cluster.gone(victim, begin)
            print(f"killed node {victim['id']}: detected after {(found - begin) * 1000:.0f} ms, "
                  f"all partitions had a leader {(led - found) * 1000:.0f} ms later", flush=True)
            cluster.local("start", victim)
            time.sleep(10)
    finally:
        run("local", "down", "--dir", cluster.folder)


def try_sole(work, count, times):
    cluster = Cluster(work, 1, count)
    try:
        os.sync()
        spans = {"stop": [], "start": []}
        for _ in range(times):
            for verb, found in spans.items():
                found.append(cluster.local(verb, cluster.nodes[0]))
        for verb, found in spans.items():
            print(f"one node, {count} partitions: {verb} median "
                  f"{statistics.median(found):.2f} s, max {max(found):.2f} s")
    finally:
        run("local", "down", "--dir", cluster.folder)


def main():
    parser = suite_parser(__doc__)
    parser.add_argument("--count", type=int, default=3000)
    parser.add_argument("--times", type=int, default=3)
    parser.add_argument("--sole", type=int, default=5000)
    options = parser.parse_args()
    work = tempfile.mkdtemp(prefix="millrace-partitions-")
    try:
        try_cluster(work, options.count, options.times)
        try_sole(work, options.sole, options.times)
    finally:
        shutil.rmtree(work)


if __name__ == "__main__":
    main()
