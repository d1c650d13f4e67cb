"""Adds a broker to a secure three-node cluster, backs the cluster up and restores it at other ports.

    restore.py --millrace PATH --dir DIR
"""
import argparse
import json
import pathlib
import random
import re
import shutil
import subprocess

from confluent_kafka import Consumer, TopicPartition

from harness.cluster import Clients
from harness.waiting import wait_until
from harness.ports import free_port

parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
options = parser.parse_args()
root = pathlib.Path(options.dir)
files = root / "cluster"
# A loopback network of its own keeps the fixed ports free.
network = f"127.{random.randint(1, 254)}.{random.randint(1, 254)}"
ADDRESSES = {name: f"{network}.{index}" for index, name in enumerate("abcd", start=1)}
OLD, NEW = 19092, 19192
running = {}


def logs():
    return "".join(f"--- {log.name}\n{log.read_text()[-1500:]}" for log in sorted(root.glob("*.log")))


def millrace(*words, status=0, **more):
    result = subprocess.run([options.millrace, *map(str, words)], stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                            text=True, timeout=60, check=False, **more)
    assert status in (None, result.returncode), f"{result}\n{logs()}"
    return result.stderr if status else result.stdout


def admin(port, *words, **more):
    return millrace(*words, "-b", f"{ADDRESSES['a']}:{port}", "--ca", files / "ca/ca.crt",
                    "--cert", files / "admin.crt", "--key", files / "admin.key", **more)


def wait_for(what, condition):
    wait_until(what, condition, interval=0.1, details=logs)


def configure(name, port):
    """Writes a host's settings with this machine's paths, and returns the flag that names them."""
    text = (files / name / "server.properties").read_text()
    text = text.replace("/etc/millrace", str(files / name)).replace("://:", f"://{ADDRESSES[name]}:")
    text = re.sub(r":(1909\d)\b", lambda found: f":{int(found[1]) - OLD + port}", text)
    text += f"log.dirs={root}/{port}/{name}\nmillrace.http.listener=\noffsets.topic.num.partitions=1\n"
    if port == NEW:
        text = text.replace(f"{ADDRESSES['c']}:{NEW + 2}", VOTERS[3])
    if port == NEW and name == "c":
        # This controller listens on all interfaces and advertises no address, so it has to guess one.
        text = re.sub(r"(?m)^(listeners=.*CONTROLLER://)[\d.]+", r"\1", text)
        text = re.sub(r"(?m)^(advertised.listeners=.*),CONTROLLER://[\d.:]+", r"\1", text)
    (root / f"{name}.properties").write_text(text)
    return ["--config", root / f"{name}.properties"]


def start(port):
    for name in ADDRESSES:
        with open(root / f"{name}.log", "a", encoding="utf-8") as log:
            running[name] = subprocess.Popen([options.millrace, "server", *configure(name, port)], stdout=log, stderr=log)
    wait_for("four brokers", lambda: all(
        host in found for found in [admin(port, "cluster", "describe", status=None)] for host in ADDRESSES.values()))


def stop():
    for node in running.values():
        node.terminate()
    assert [node.wait(60) for node in running.values()] == [0] * 4, logs()


def voters_are(port, addresses):
    found = admin(port, "quorum", "describe", "-o", "json", status=None)
    nodes = json.loads(found)["nodes"] if found else []
    return {node["id"]: node["address"] for node in nodes if node["role"] != "observer"} == addresses


def consumer(port):
    clients = Clients(f"{ADDRESSES['a']}:{port}", str(files / "ca/ca.crt"), (str(files / "admin.crt"), str(files / "admin.key")))
    return Consumer(clients.librdkafka(group_id="readers", enable_auto_commit=False))


def metadata_files(name):
    return {path.name: path.read_bytes() for path in (root / f"{NEW}/{name}/__cluster_metadata-0").iterdir()}


VOTERS = {1: f"{ADDRESSES['a']}:{NEW + 2}", 2: f"{ADDRESSES['b']}:{NEW + 2}", 3: f"{ADDRESSES['c']}:{free_port('')}"}
LIST = ",".join(f"{node}@{address}" for node, address in VOTERS.items())
RECORDS = [f"record {number}" for number in range(100)]

try:
    millrace("cluster", "init", "--secure", "--out", files, "--port", OLD,
             *(f"--host={name}={ADDRESSES[name]}" for name in "abc"))
    millrace("cluster", "add", "--dir", files, "--host", f"d={ADDRESSES['d']}")
    cluster_id = re.search(r"millrace.cluster.id=(.*)", (files / "a/server.properties").read_text())[1]
    millrace("storage", "format", *configure("a", OLD), f"--cluster-id={cluster_id}", "--standalone", "--joining", "2,3")
    start(OLD)
    wait_for("three voters", lambda: voters_are(OLD, {node: f"{network}.{node}:{OLD + 2}" for node in (1, 2, 3)}))
    admin(OLD, "topic", "create", "events", "-p", 4)
    admin(OLD, "produce", "events", input="\n".join(RECORDS) + "\n")
    reader = consumer(OLD)
    reader.commit(offsets=[TopicPartition("events", 0, 7)], asynchronous=False)
    reader.close()
    assert "stop the node first" in millrace("storage", "set-voters", LIST, *configure("a", OLD), status=1)
    stop()

    shutil.copytree(root / str(OLD), root / str(NEW))
    for bad, status, message in [
        (f"{LIST},4@{network}.4:1", 1, "node 4 is not a voter"), (f"1@{network}.9:1", 1, "advertises"),
        ("2@h:1,2@i:1", 64, "more than once"), ("2@h:1,3@h:1", 64, "more than once"),
        ("2@h", 64, "not a valid voter"), ("2@0.0.0.0:1", 64, "not a valid voter"), ("", 64, "not a valid voter"),
    ]:
        assert message in millrace("storage", "set-voters", bad, *configure("a", NEW), status=status), bad
    assert "voter-addresses" not in metadata_files("a")
    for name in ADDRESSES:
        before = metadata_files(name)
        millrace("storage", "set-voters", LIST, *configure(name, NEW))
        after = metadata_files(name)
        assert after.pop("voter-addresses") and after == before, "set-voters changed the metadata log"
    start(NEW)
    wait_for("the new addresses", lambda: voters_are(NEW, VOTERS))
    wait_for("the overrides to end", lambda: not list(root.glob(f"{NEW}/*/*/voter-addresses")))
    assert sorted(admin(NEW, "consume", "events", "--offset", "earliest", "-e").splitlines()) == sorted(RECORDS)
    reader = consumer(NEW)
    assert reader.committed([TopicPartition("events", 0)], timeout=30)[0].offset == 7
    reader.close()
    admin(NEW, "produce", "events", input="after the restore\n")
    assert "listener.advertised" in (root / "c.log").read_text(), "node 3 did not have to guess its address"
    assert voters_are(NEW, VOTERS), "a guessed address replaced the stored one"
    print("restore at new addresses: ok")
finally:
    for process in running.values():
        process.kill()
        process.wait()
