"""Follows docs/cluster/security.md#secure-an-existing-cluster on hosts of deploy/lab, with producers and a job running.

unshare --net secure_migration.py --millrace PATH --dir DIR
"""

import argparse
import json
import pathlib
import time

from hosts import HostedCluster, Hosts
from harness.load import LAB_INTERVAL, Load
from pages import NODES, WORKERS, follow
from harness.waiting import wait_for_value
from harness.words import Words

parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
options = parser.parse_args()
hosts = Hosts(options.millrace, options.dir, NODES, timeout=400, system="machine", whole_package=True)
begin = time.monotonic()


def note(what):
    print(f"{time.monotonic() - begin:.1f} s: {what}", flush=True)


def expect_warnings(*kinds):
    """The first check in which no request timed out must have exactly these warnings."""
    found = wait_for_value("a complete health check",
                           lambda: json.loads(hosts.run("millrace", "cluster", "health", "-o", "json"))["warnings"],
                           lambda warnings: all(each["remedy"] != "run the check again" for each in warnings))
    assert tuple(each["kind"] for each in found) == kinds, found


def start_open_cluster():
    flags = [f"--host={name}={address}" for name, address in NODES.items()]
    flags += [f"--worker={name}={address}" for name, address in list(WORKERS.items())[:1]]
    hosts.run("millrace", "cluster", "init", "--insecure", "--out", "cluster", *flags)
    hosts.run("sh", "-c", "millrace cluster deploy cluster --package millrace_*.deb")
    cluster = HostedCluster(hosts)
    cluster.wait_for_voters([1, 2, 3])
    hosts.environment.update(MILLRACE_BOOTSTRAP_SERVER=cluster.bootstrap, MILLRACE_CA=cluster.ca)
    return cluster


try:
    anonymous = start_open_cluster()
    before = Load(anonymous, "before", "kafka-python", interval=LAB_INTERVAL)
    words = Words(anonymous, hosts.logs, interval=LAB_INTERVAL)
    program = pathlib.Path(options.millrace).with_name("WordCount")
    hosts.run("millrace", "job", "submit", program, "--cert", "cluster/submitter.crt", "--key", "cluster/submitter.key")
    words.counted()
    expect_warnings("open_access")
    note("open")

    follow(hosts, "Prepare the nodes")
    before.progress()
    words.counted()
    expect_warnings("open_access")
    note("prepared")

    follow(hosts, "Move the clients")
    admin = HostedCluster(hosts)
    hosts.run("millrace", "acl", "create", "--principal=User:app", "--operation=Create", "--topic=events")
    hosts.run("millrace", "acl", "create", "--principal=User:app", "--operation=Read", "--group=judge")
    password = pathlib.Path(options.dir, "admin/app.password").read_text(encoding="utf-8").strip()
    after = Load(HostedCluster(hosts, login=("app", password)), "events", interval=LAB_INTERVAL)
    acknowledged = before.finish()
    words.reconnect(admin)
    follow(hosts, "Move the workers and jobs")
    words.counted()
    note("clients and workers moved")

    follow(hosts, "Enforce")
    expect_warnings()
    acknowledged += after.finish()
    refusal = hosts.run("sh", "-c", f"! millrace topic list --timeout 3s -b {anonymous.bootstrap} --ca {anonymous.ca} 2>&1")
    assert "certificate" in refusal, refusal
    print(f"{acknowledged} records acknowledged and {words.finish()} words counted: ok")
finally:
    hosts.lab("down")
