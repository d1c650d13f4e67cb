"""Runs the examples of docs/operations/ on hosts of deploy/lab: installation, a job, host replacement and a rolling
restart under a checked load, certificate rotation, backup and restore, and client certificates.
hosts_faults.py covers the other failures.

    unshare --net operations_page.py --millrace PATH --dir DIR
"""
import argparse
import gc
import os
import pathlib
import re
import subprocess
import sys
import time

from hosts import ROOT, HostedCluster, Hosts
from load import Load

parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
options = parser.parse_args()
page = "\n".join(path.read_text(encoding="utf-8") for path in sorted((ROOT / "docs/operations").glob("*.md")))


def follow(heading, host="b"):
    """Runs the code blocks below a heading and returns their output. `host` replaces the example's host b."""
    section = re.search(rf"^#+ {re.escape(heading)}\n(.*?)(?=^#+ |\Z)", page, re.M | re.S)
    blocks = re.findall(r"^```(sh|python)\n(.*?)^```", section[1], re.M | re.S)
    assert blocks, f"there is nothing to run under {heading}"
    output = ""
    for language, code in blocks:
        program = {"sh": ["sh", "-e"], "python": [sys.executable, "-"]}[language]
        code = code.replace("cluster/b", f"cluster/{host}").replace(f"@{addresses['b']}", f"@{addresses[host]}")
        try:
            output += hosts.run(*program, input=code)
        except subprocess.TimeoutExpired as error:
            raise SystemExit(f"the example under '{heading}' timed out: {error.output}\n{hosts.logs()}") from error
    return output


addresses = dict(re.findall(r"--host (\w+)=([\d.]+)", page)[:3])
workers = dict(re.findall(r"--worker (\w+)=([\d.]+)", page))
begin = time.monotonic()
hosts = Hosts(options.millrace, options.dir, addresses, workers)
os.symlink(pathlib.Path(options.millrace).with_name("WordCount"), f"{options.dir}/admin/WordCount")
story = []


def note(what):
    global begin
    story.append(f"{what} {time.monotonic() - begin:.1f} s")
    print(story[-1], flush=True)
    begin = time.monotonic()


def wait_until_healthy(*flags):
    hosts.run("sh", "-c", 'until millrace cluster health "$@"; do sleep 0.2; done', "sh", *flags)


try:
    note("hosts")
    follow("Create a three-host cluster")
    note("install")
    cluster = HostedCluster(hosts)
    cluster.wait_for_voters([1, 2, 3])
    note("voters")
    reach = ["-b", cluster.bootstrap, "--ca", cluster.ca]
    counts = follow("Install the worker and submit a job")
    assert "to 2\n" in counts, counts
    hosts.run("millrace", "job", "cancel", "WordCount", *reach)
    note("job")
    load = Load(cluster, "load")

    again = subprocess.run(["ssh", "a", "sh millrace-init/install.sh --new-cluster"], env=hosts.environment,
                           stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    assert again.returncode == 1 and "The cluster already exists" in again.stdout, again

    # It leads the quorum, and some of the partitions.
    victim = cluster.controller()
    load.progress()
    hosts.lab("replace", victim)
    note(f"replace {victim}: {load.progress():.1f} s;")
    follow("Replace a dead host", victim)
    cluster.wait_until_in_sync("load", 3)
    cluster.wait_until_in_sync("events", 3)
    cluster.wait_for_voters([1, 2, 3])
    note("in sync, and votes")
    # By hand, for the one who leads.
    leader = cluster.quorum()[0]
    hosts.run("millrace", "quorum", "remove-voter", str(leader), *reach)
    cluster.wait_for_voters([node for node in (1, 2, 3) if node != leader])
    address = addresses[cluster.names[leader]]
    # It may have a vote once it follows the next leader.
    add = " ".join(["millrace quorum add-voter", str(leader), "--address", f"{address}:9094", *reach])
    hosts.run("sh", "-c", f"until {add}; do sleep 0.2; done")
    cluster.wait_for_voters([1, 2, 3])
    log = hosts.log(cluster.names[leader]).read_text()
    assert "broker.duplicate" not in log, "it takes itself for another process"
    follow("Rolling restart")
    acknowledged = load.finish()
    note("rolling restart")
    # These clients trust only the first CA, and would log handshake failures from here on.
    del load, cluster
    gc.collect()

    follow("Replace the CA")
    time.sleep(2)
    follow("Renew certificates")
    time.sleep(2)
    # The restarts make every node connect to the others with the new certificates.
    follow("Rolling upgrade")
    HostedCluster(hosts).wait_until_in_sync("load", 3)
    # The renewed certificates keep the loopback address that `cluster init` included.
    hosts.run("ssh", "a", "millrace cluster describe -b 127.0.0.1:9092 --ca /etc/millrace/ca.crt")
    note("new certificates, upgrade")

    hosts.run("ssh", "w1", "systemctl stop millrace-worker")
    follow("Back up the cluster")
    wait_until_healthy(*reach)
    hosts.run("millrace", "produce", "events", *reach, input="after the backup\n")
    follow("Restore a backup")
    wait_until_healthy(*reach)
    events = hosts.run("millrace", "consume", "events", "-e", *reach)
    assert "hello\n" in events and "after the backup" not in events, events
    note("backup and restore")

    follow("Require client certificates")
    hosts.run("sh", "-c", '! millrace topic list --timeout 2s "$@"', "sh", *reach)
    certificate = ["--cert", "cluster/ca/admin.crt", "--key", "cluster/ca/admin.key"]
    assert "events" in hosts.run("millrace", "topic", "list", *reach, *certificate)
    note("client certificates")
    print(f"{acknowledged} records acknowledged over {' '.join(story)}: ok")
finally:
    hosts.lab("down")
