"""Runs the example of docs/cluster/deploy.md#create-a-cluster-on-google-cloud on hosts of deploy/lab, with a stand-in for gcloud.

    unshare --net google_cloud.py --millrace PATH --dir DIR
"""
import argparse
import pathlib
import shutil

import fake_gcloud
import pages
from hosts import Hosts

parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
options = parser.parse_args()
cloud = pathlib.Path(options.dir, "cloud")
nodes = {"a": "10.78.0.11", "b": "10.78.0.12", "c": "10.78.0.13", "d": "10.78.0.14"}
hosts = Hosts(options.millrace, options.dir, nodes, {"w1": "10.78.0.21"}, timeout=600, whole_package=True)


def run_again():
    """Returns the kinds of resources that the script created."""
    hosts.run("sh", "-c", "sh cluster/gcp.sh my-project millrace_*.deb")
    hosts.run("sh", "-c", "until millrace cluster health; do sleep 1; done")
    assert hosts.run("millrace", "consume", "events", "--offset", "earliest", "-c", "1") == "hello\n"
    return [call["call"].split()[0] for call in fake_gcloud.calls(cloud) if call["call"].endswith("create")]


try:
    hosts.environment.update(
        fake_gcloud.install(cloud), PATH=f"{cloud}/bin:{hosts.environment['PATH']}",
        MILLRACE_BOOTSTRAP_SERVER="10.78.0.11:9092,10.78.0.12:9092", MILLRACE_CA="cluster/ca/ca.crt",
        SERVICE_ACCOUNTS="false",  # The lab has no metadata server.
        MILLRACE_CERT="cluster/admin.crt", MILLRACE_KEY="cluster/admin.key")
    assert shutil.which("gcloud", path=hosts.environment["PATH"]) == f"{cloud}/bin/gcloud"
    pages.follow(hosts, "Create a cluster on Google Cloud")
    fake_gcloud.calls(cloud)
    for name in "abc":
        hosts.run("ssh", name, "mountpoint /var/lib/millrace && test -e /var/lib/millrace/meta.properties")
    hosts.run("millrace", "topic", "create", "events")
    hosts.run("millrace", "produce", "events", input="hello\n")
    print("created", flush=True)

    # The first node's VM is deleted. Its disk remains, and it must not create a second cluster.
    identity = hosts.run("ssh", "a", "cat /var/lib/millrace/meta.properties")
    hosts.replace("a")
    next(cloud.glob("instances *-a")).unlink()
    hosts.run("millrace", "cluster", "add", "--dir", "cluster", "--host", f"d={nodes['d']}")
    assert run_again() == ["instances", "addresses", "disks", "instances"]
    assert hosts.run("ssh", "a", "cat /var/lib/millrace/meta.properties") == identity
    assert nodes["d"] in hosts.run("millrace", "cluster", "describe")
    assert not run_again()
    print("gcp.sh creates, repairs and extends a cluster: ok")
finally:
    hosts.lab("down")
