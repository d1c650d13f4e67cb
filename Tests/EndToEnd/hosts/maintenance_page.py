"""Runs every section of docs/cluster/maintenance.md as written, on a secure cluster in deploy/lab.

    unshare --net maintenance_page.py --millrace PATH --dir DIR
"""
import argparse
import gc
import time

import pages
from hosts import HostedCluster, Hosts
from harness.load import LAB_INTERVAL, Load

FLIGHT = '{"origin": "JFK", "delay": 75}\n'
parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
options = parser.parse_args()
spare = {"d": "10.77.0.4", "a2": "10.77.0.21", "b2": "10.77.0.22", "c2": "10.77.0.23"}
hosts = Hosts(options.millrace, options.dir, {**pages.NODES, **spare}, {"w3": "10.77.0.11"}, timeout=400, system="machine")


def follow(heading):
    begin = time.monotonic()
    pages.follow(hosts, heading)
    hosts.run("sh", "-c", "until millrace cluster health; do sleep 1; done")
    print(f"{heading}: {time.monotonic() - begin:.1f} s", flush=True)


def brokers_with_replicas(clients):
    topics = clients.admin.list_topics(timeout=10).topics.values()
    return {node for topic in topics for partition in topic.partitions.values() for node in partition.replicas}


def process_ids():
    return [hosts.run("ssh", name, "systemctl show --value --property MainPID millrace") for name in pages.NODES]


def events():
    return hosts.run("millrace", "consume", "flights", "--offset", "earliest", "-e")


try:
    pages.create_nodes(hosts)
    cluster = HostedCluster(hosts)
    cluster.bootstrap = hosts.environment["MILLRACE_BOOTSTRAP_SERVER"]
    cluster.wait_for_voters([1, 2, 3])
    load = Load(cluster, "load", interval=LAB_INTERVAL)
    follow("Add a host")
    assert brokers_with_replicas(cluster) == {1, 2, 3, 4}
    hosts.run("cp", "-r", "cluster/d", "retired")
    as_node = ["millrace", "acl", "list", "-b", f"{pages.NODES['a']}:9093", "--timeout=3s", "--ca=cluster/ca/ca.crt",
               "--cert=retired/node.crt", "--key=retired/node.key"]
    hosts.run(*as_node)
    follow("Retire a host")
    hosts.run(*as_node, status=3)
    assert "the certificate was revoked" in hosts.log("a")
    assert brokers_with_replicas(cluster) == {1, 2, 3}
    # The broker that answers may not have applied the change yet.
    deadline = time.monotonic() + 20
    while spare["d"] in (nodes := hosts.run("millrace", "cluster", "describe")):
        assert time.monotonic() < deadline, f"{nodes}\n{hosts.logs()}"
    for heading in ("Rolling restart", "Rolling upgrade"):
        before = process_ids()
        if heading == "Rolling upgrade":
            hosts.build_newer_package()
        follow(heading)
        assert all(old != new for old, new in zip(before, process_ids(), strict=True)), "a node was not restarted"
    acknowledged = load.finish()
    del load, cluster
    gc.collect()
    follow("Add a worker")
    assert "User:worker/w3" in hosts.run("millrace", "acl", "list")
    hosts.run("ssh", "w3", "systemctl stop millrace-worker")

    follow("Back up the cluster")
    hosts.run("millrace", "produce", "flights", input="after the backup\n")
    follow("Restore a backup")
    assert events() == FLIGHT
    hosts.lab("kill", *pages.NODES)
    follow("Restore at new addresses")
    assert events() == FLIGHT
    print(f"{acknowledged} records acknowledged during maintenance: ok")
finally:
    hosts.lab("down")
