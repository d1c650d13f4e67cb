"""Runs the examples of docs/cluster/ on hosts of deploy/lab: deployment, host replacement and a rolling restart under a
checked load, and certificate rotation. The cluster is secure, and has no workers.
deploy_guide.py covers the workers, maintenance_page.py backups, and hosts_faults.py the other failures.

    unshare --net operations_page.py --millrace PATH --dir DIR
"""
import argparse
import gc
import pathlib
import re
import sys
import time

import pages
from hosts import ROOT, HostedCluster, Hosts
from harness.load import Load

parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
options = parser.parse_args()
addresses = pages.NODES
begin = time.monotonic()
hosts = Hosts(options.millrace, options.dir, addresses, timeout=240, system="machine")
story = []


def follow(heading):
    return pages.follow(hosts, heading)


def deploy(*flags, status=0):
    return hosts.run("sh", "-c", 'millrace cluster deploy cluster --package millrace_*.deb "$@"', "sh", *flags, status=status)


def note(what):
    global begin
    story.append(f"{what} {time.monotonic() - begin:.1f} s")
    print(story[-1], flush=True)
    begin = time.monotonic()


def wait_until_healthy():
    hosts.run("sh", "-c", "until millrace cluster health; do sleep 0.2; done")


try:
    note("hosts")
    example = re.search(r"^from kafka import.*?^print\(.*?$", pages.create_nodes(hosts), re.M | re.S)[0]
    assert "RecordMetadata(topic='hello'" in hosts.run(sys.executable, "-c", example)
    assert deploy("--dry-run").count(": nothing to change\n") == 3
    admin = pathlib.Path(options.dir, "admin")
    login = re.search(r"```properties\n(.*?)```", (ROOT / "docs/moving/from-kafka.md").read_text(), re.S)[1]
    (admin / "client.properties").write_text(login.replace("PASSWORD", (admin / "app.password").read_text().strip()))
    assert hosts.run(ROOT / "deploy/kafka/bin/kafka-topics.sh", "--bootstrap-server", f"{addresses['a']}:9095",
                     "--command-config", "client.properties", "--list") == "flights\n"
    assert "cannot use sudo" in deploy("--user", "guest", status=4)
    note("install")
    cluster = HostedCluster(hosts)
    cluster.wait_for_voters([1, 2, 3])
    note("voters")
    hosts.run("millrace", "cluster", "health", "--strict")
    refusal = hosts.run("sh", "-c", f"! millrace topic list --timeout 2s -b {cluster.bootstrap} --ca {cluster.ca}")
    assert "certificate" in refusal, refusal
    # The console's certificate opens no port, including those between nodes.
    for port in (9092, 9093):
        hosts.run("sh", "-c", f"! millrace topic list --timeout 1s -b {addresses['a']}:{port} --ca {cluster.ca} "
                  "--cert cluster/a/web.crt --key cluster/a/web.key")
    hosts.wait_for_line("a", "a web certificate cannot log in")
    load = Load(cluster, "load")

    again = hosts.run("ssh", "a", "sh /var/lib/millrace-deploy/a.d/install.sh --new-cluster", status=1)
    assert "The cluster already exists" in again, again

    # It leads the quorum, and some of the partitions.
    victim = cluster.controller()
    load.progress()
    hosts.lab("replace", victim)
    assert f"host key of {addresses[victim]} has changed" in deploy(status=4)
    hosts.lab("trust", victim)
    note(f"replace {victim}: {load.progress():.1f} s;")
    follow("Replace a dead host")
    cluster.wait_until_in_sync("load", 3)
    cluster.wait_until_in_sync("flights", 3)
    cluster.wait_for_voters([1, 2, 3])
    note("in sync, and votes")
    # By hand, for the one who leads.
    leader = cluster.quorum()[0]
    hosts.run("millrace", "quorum", "remove-voter", str(leader))
    cluster.wait_for_voters([node for node in (1, 2, 3) if node != leader])
    address = addresses[cluster.names[leader]]
    # It may have a vote once it follows the next leader.
    add = " ".join(["millrace quorum add-voter", str(leader), "--address", f"{address}:9094"])
    hosts.run("sh", "-c", f"until {add}; do sleep 0.2; done")
    cluster.wait_for_voters([1, 2, 3])
    log = hosts.log(cluster.names[leader])
    assert "broker.duplicate" not in log, "it takes itself for another process"
    wait_until_healthy()
    follow("Change a host's settings")
    settings = admin / "cluster/c/server.properties"
    settings.write_text((correct := settings.read_text()).replace("3:9095", "3:9059"))
    assert "listens on port 9095 but advertises 9059" in deploy("--dry-run")
    settings.write_text(correct)
    assert "72" in hosts.run("sh", "-c", "millrace config describe broker 2 | grep log.retention.hours")
    acknowledged = load.finish()
    note("rolling restart")
    # These clients trust only the first CA, and would log handshake failures from here on.
    del load, cluster
    gc.collect()

    follow("Replace the CA")
    follow("Renew certificates")
    # The restarts make every node connect to the others with the new certificates.
    follow("Rolling restart")
    HostedCluster(hosts).wait_until_in_sync("load", 3)
    # The renewed certificates keep the loopback address that `cluster init` included.
    hosts.run("ssh", "a", "millrace cluster describe -b 127.0.0.1:9092 --ca /etc/millrace/ca.crt "
              "--cert /etc/millrace/node.crt --key /etc/millrace/node.key")
    note("new certificates")
    print(f"{acknowledged} records acknowledged over {' '.join(story)}: ok")
finally:
    hosts.lab("down")
