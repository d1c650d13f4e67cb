"""Runs gcp.sh with a stand-in for gcloud, and checks its service accounts. It must run in its own network namespace."""
import argparse
import os
import subprocess
from pathlib import Path

import fake_gcloud
from harness.google_metadata import MetadataServer

parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True, type=Path)
options, metadata = parser.parse_args(), MetadataServer()
cloud, package = options.dir / "cloud", options.dir / "millrace.deb"
environment = {**{key: value for key, value in os.environ.items() if key != "LAB" and not key.startswith("REMOTE_")},
               **fake_gcloud.install(cloud, replaces_millrace=True), "IMAGE_FAMILY": "debian-12"}
package.touch()


def run(*command, status=0, **variables):
    result = subprocess.run([*map(str, command)], env=environment | variables, capture_output=True, text=True, check=False)
    assert result.returncode == status, result
    return result.stderr


def create(name, *flags):
    """Creates a cluster and adds a node. Returns its calls, and each host's account and number of settings."""
    out = options.dir / name
    run(options.millrace, "cluster", "init", "--insecure", "--gcp", "--out", out, "--host", "a=10.77.0.2",
        "--worker", "w=10.77.0.9", *flags)
    run("sh", out / "gcp.sh", "project", package)
    run(options.millrace, "cluster", "add", "--dir", out, "--host", "b=10.77.0.3")
    run("sh", out / "gcp.sh", "project", package)
    calls, hosts = fake_gcloud.calls(cloud), {}
    for call in calls:
        if call["call"] == "instances create":
            host = call["words"][0][-1]
            text = next((out / host).glob("*er.properties")).read_text()
            assert "access.key" not in text and call.get("scopes") == ("storage-rw" if "service-account" in call else None)
            hosts[host] = call.get("service-account"), text.count("\nmillrace.gcp.service.account=true\n")
    return calls, hosts


calls, hosts = create("tiered", "--remote", "gs://logs/tiered")
node, worker = hosts["a"][0], hosts["w"][0]
assert hosts == {"a": (node, 1), "b": (node, 1), "w": (worker, 1)} and "-node@" in node and "-worker@" in worker, hosts
assert [call["call"] for call in calls].count("storage buckets create") == 1
assert {call["member"] for call in calls if "member" in call} == {f"serviceAccount:{node}"}
assert "requires SERVICE_ACCOUNTS=true" in run("sh", options.dir / "tiered/gcp.sh", "project", package, status=64,
                                               SERVICE_ACCOUNTS="false")
calls, hosts = create("plain")
assert hosts["a"] == hosts["b"] == (None, 0) and "-worker@" in hosts["w"][0] and hosts["w"][1] == 1, hosts
assert not metadata.issued
print("service accounts of gcp.sh: ok")
