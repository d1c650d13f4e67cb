"""Workers on hosts of deploy/lab, installed without `cluster deploy`. A signed job counts words over TLS, each once,
though workers lose their power, their network and their disk.

    unshare --net hosts_workers.py --millrace PATH --dir DIR

The job is Examples/WordCount.
"""
import argparse
import json
import os
import pathlib
import re
import time

from hosts import HostedCluster, Hosts
from harness.load import LAB_INTERVAL
from harness.words import Words

parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
options = parser.parse_args()
hosts = Hosts(options.millrace, options.dir, {name: f"10.77.0.{i}" for i, name in enumerate("abc", start=1)},
              workers={"w1": "10.77.0.11", "w2": "10.77.0.12"}, timeout=400, system="machine")
begin = time.monotonic()


def note(what):
    print(f"{time.monotonic() - begin:.1f} s: {what}", flush=True)


def follow(commands):
    """Of README.txt, on the administrator's machine."""
    return hosts.run("sh", "-ec", f"cd cluster\n{commands}")


def job(verb, *more):
    """What is told of it; code 2 says that not all of it runs."""
    return hosts.run("sh", "-c", 'millrace job "$@" || [ $? = 2 ]', "sh", verb, "WordCount", "-b", cluster.bootstrap,
                     "--ca", cluster.ca, *more)


def wait_for_processes(**wanted):
    """Until each worker runs so many, and no other lives."""
    end, found = time.monotonic() + 60, None
    while found != wanted:
        if time.monotonic() > end:
            raise SystemExit(f"the workers run {found}, not {wanted}\n{hosts.logs()}")
        time.sleep(1)
        found = {worker["name"]: worker["running"] for worker in json.loads(job("describe", "-o", "json"))["workers"]}


def look_at_rights(name):
    """Of the job's process there, which is the only one in the group of jobs."""
    text = hosts.run("ssh", name, "cat /proc/$(pgrep -G millrace-job)/status")
    status = {key: value.strip() for key, value in re.findall(r"^(\w+):(.*)$", text, re.M)}
    none = {"Groups": "", "NoNewPrivs": "1", "Seccomp": "2", **{f"Cap{kind}": "0" * 16 for kind in ("Inh", "Prm", "Eff", "Amb")}}
    if (shown := {key: status[key] for key in none}) != none:
        raise SystemExit(f"the job has rights on {name}: {shown}")


try:
    hosts.run("millrace", "cluster", "init", "--insecure", "--out", "cluster",
              *(word for host in hosts.addresses.items() for word in ("--host", "=".join(host))),
              *(word for host in hosts.workers.items() for word in ("--worker", "=".join(host))))
    readme = pathlib.Path(f"{options.dir}/admin/cluster/README.txt").read_text(encoding="utf-8")
    _, look, submit = re.findall(r"(?:^ {4}.*\n)+", readme, re.M)
    hosts.install("a", "--new-cluster")
    for name in ["b", "c", *hosts.workers]:
        hosts.install(name)
    follow(look)
    hosts.run("ssh", "w1", "runuser -u millrace-job -- /opt/millrace/python/bin/python3 -c 'import pyspark.sql'")
    note("installed")
    cluster = HostedCluster(hosts)
    words = Words(cluster, lambda: f"{job('describe')}\n{job('logs')}\n{hosts.logs()}", interval=LAB_INTERVAL)
    program = os.path.join(os.path.dirname(options.millrace), "WordCount")
    note(follow(submit.replace("FILE", f"{program} --processes 2")).strip())
    wait_for_processes(w1=1, w2=1)
    words.counted()
    for name in hosts.workers:
        look_at_rights(name)

    hosts.lab("kill", "w1")
    note(f"w1 has no power: {words.counted():.1f} s")
    wait_for_processes(w2=2)
    hosts.lab("start", "w1")
    wait_for_processes(w1=1, w2=1)

    # What runs there goes on, and must not be heard when it comes back.
    hosts.lab("cut", "w2")
    note(f"w2 has no network: {words.counted():.1f} s")
    wait_for_processes(w1=2)
    hosts.lab("heal")
    wait_for_processes(w1=1, w2=1)

    hosts.run("ssh", "w1", "systemctl stop millrace-worker")
    hosts.lab("on", "w1", "journalctl --sync")
    last = hosts.lab("log", "w1", "--identifier=millrace", "--output=cat", "--lines=2").splitlines()
    if "exited with code 0" not in last[0] or "worker stopped" not in last[1]:
        raise SystemExit(f"w1 has not handed over before it stopped: {last}")
    note(f"w1 has stopped: {words.counted():.1f} s")
    wait_for_processes(w2=2)
    hosts.replace("w1")
    hosts.install("w1")
    wait_for_processes(w1=1, w2=1)
    note(f"w1 is a new host: {words.counted():.1f} s")
    print(f"{words.finish()} words: ok")
finally:
    hosts.lab("down")
