"""Grows a single node with TLS or ACLs to three, and checks that the new nodes work without the first.

growth_tls.py --millrace PATH --dir DIR (--tls | --secure)
"""

import argparse
import atexit
import json
import os
import subprocess

parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
options, (mode,) = parser.parse_known_args()


def run(*words, text=""):
    done = subprocess.run([options.millrace, *words], input=text, capture_output=True, text=True, timeout=90, check=False)
    assert done.returncode == 0, f"{words}: {done.returncode}: {done.stderr}"
    return done.stdout


def local(*words):
    return json.loads(run("local", *words, "--dir", os.path.join(options.dir, "cluster"), "-o", "json"))


single = local("up", mode)
atexit.register(local, "kill")
assert [local("add", *flags)["added"] for flags in ([], [], ["--worker"])] == [2, 3, "worker-1"]
grown = local("status")
for listener, address in single["bootstrap"].items():
    assert grown["bootstrap"][listener].split(",")[0] == address, grown
connection = ["-b", grown["bootstrap"].get("mtls") or grown["bootstrap"]["tls"], "--ca", grown["ca"]]
if mode == "--secure":
    connection += ["--cert", grown["admin"]["cert"], "--key", grown["admin"]["key"]]
    assert os.stat(grown["nodes"][2]["config_file"]).st_mode & 0o077 == 0
run("topic", "create", "events", *connection)
run("produce", "events", *connection, text="before\n")
local("kill", "1")
run("produce", "events", *connection, text="after\n")
local("start", "1")
assert run("consume", "events", "-G", "readers", "-e", *connection).split() == ["before", "after"]
settings = json.loads(run("config", "describe", "broker", "default", "-o", "json", *connection))
assert {entry["name"]: entry["value"] for entry in settings}["min.insync.replicas"] == "2", settings
# The offsets topic was created after the growth, from the cluster-wide default.
plan = json.loads(run("cluster", "grow", "--dry-run", "-o", "json", *connection))
assert (plan["voters"], plan["moves"], plan["unreplicated_topics"]) == ([1, 2, 3], [], []), plan
print(f"{mode}: ok")
