"""Adds a broker to a secure three-node cluster, backs the cluster up and restores it at other ports."""
import json
import random
import re
import shutil
import subprocess

import pytest
from confluent_kafka import Consumer, TopicPartition
from harness.cluster import Clients
from harness.ports import free_port
from harness.waiting import wait_for_value, wait_until

pytestmark = pytest.mark.core

OLD, NEW = 19092, 19192
RECORDS = [f"record {number}" for number in range(100)]


class LoopbackHosts:
    """Four hosts on this machine. `voters` has the addresses of the controllers after the restore."""

    def __init__(self, program, root):
        self.program = program
        self.root = root
        self.files = root / "cluster"
        self.running = {}

        # A loopback network of its own keeps the fixed ports free.
        self.network = f"127.{random.randint(1, 254)}.{random.randint(1, 254)}"
        self.addresses = {name: f"{self.network}.{index}" for index, name in enumerate("abcd", start=1)}
        self.voters = {node: f"{self.network}.{node}:{port}" for node, port in {1: NEW + 2, 2: NEW + 2, 3: free_port("")}.items()}
        self.voter_list = ",".join(f"{node}@{address}" for node, address in self.voters.items())

    def logs(self):
        return "".join(f"--- {log.name}\n{log.read_text()[-1500:]}" for log in sorted(self.root.glob("*.log")))

    def millrace(self, *words, status=0, **more):
        result = subprocess.run([self.program, *map(str, words)], stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                                text=True, timeout=60, check=False, **more)
        assert status in (None, result.returncode), f"{result}\n{self.logs()}"
        return result.stderr if status else result.stdout

    def admin(self, port, *words, **more):
        return self.millrace(*words, "-b", f"{self.addresses['a']}:{port}", "--ca", self.files / "ca/ca.crt",
                             "--cert", self.files / "admin.crt", "--key", self.files / "admin.key", **more)

    def wait_for(self, what, condition):
        wait_until(what, condition, interval=0.1, details=self.logs)

    def configure(self, name, port):
        """Writes a host's settings with this machine's paths, and returns the flag that names them."""
        text = (self.files / name / "server.properties").read_text()
        text = text.replace("/etc/millrace", str(self.files / name)).replace("://:", f"://{self.addresses[name]}:")
        text = re.sub(r":(1909\d)\b", lambda found: f":{int(found[1]) - OLD + port}", text)
        text += f"log.dirs={self.root}/{port}/{name}\nmillrace.http.listener=\noffsets.topic.num.partitions=1\n"
        if port == NEW:
            text = text.replace(f"{self.addresses['c']}:{NEW + 2}", self.voters[3])
        if port == NEW and name == "c":
            # This controller listens on all interfaces and advertises no address, so it has to guess one.
            text = re.sub(r"(?m)^(listeners=.*CONTROLLER://)[\d.]+", r"\1", text)
            text = re.sub(r"(?m)^(advertised.listeners=.*),CONTROLLER://[\d.:]+", r"\1", text)
        (self.root / f"{name}.properties").write_text(text)
        return ["--config", self.root / f"{name}.properties"]

    def start(self, port):
        for name in self.addresses:
            with open(self.root / f"{name}.log", "a", encoding="utf-8") as log:
                command = [self.program, "server", *self.configure(name, port)]
                self.running[name] = subprocess.Popen(command, stdout=log, stderr=log)

        wait_for_value("four brokers", lambda: self.admin(port, "cluster", "describe", status=None),
                       lambda found: all(host in found for host in self.addresses.values()), interval=0.1, details=self.logs)

    def stop(self):
        for node in self.running.values():
            node.terminate()
        assert [node.wait(60) for node in self.running.values()] == [0] * 4, self.logs()

    def voters_are(self, port, addresses):
        found = self.admin(port, "quorum", "describe", "-o", "json", status=None)
        nodes = json.loads(found)["nodes"] if found else []
        return {node["id"]: node["address"] for node in nodes if node["role"] != "observer"} == addresses

    def consumer(self, port):
        identity = (str(self.files / "admin.crt"), str(self.files / "admin.key"))
        clients = Clients(f"{self.addresses['a']}:{port}", str(self.files / "ca/ca.crt"), identity)
        return Consumer(clients.librdkafka(group_id="readers", enable_auto_commit=False))

    def metadata_files(self, name):
        return {path.name: path.read_bytes() for path in (self.root / f"{NEW}/{name}/__cluster_metadata-0").iterdir()}

    def kill(self):
        for process in self.running.values():
            process.kill()
            process.wait()


def run_original_cluster(hosts):
    hosts.millrace("cluster", "init", "--secure", "--out", hosts.files, "--port", OLD,
                   *(f"--host={name}={hosts.addresses[name]}" for name in "abc"))
    hosts.millrace("cluster", "add", "--dir", hosts.files, "--host", f"d={hosts.addresses['d']}")
    cluster_id = re.search(r"millrace.cluster.id=(.*)", (hosts.files / "a/server.properties").read_text())[1]
    hosts.millrace("storage", "format", *hosts.configure("a", OLD), f"--cluster-id={cluster_id}",
                   "--standalone", "--joining", "2,3")

    hosts.start(OLD)
    voters = {node: f"{hosts.network}.{node}:{OLD + 2}" for node in (1, 2, 3)}
    hosts.wait_for("three voters", lambda: hosts.voters_are(OLD, voters))

    hosts.admin(OLD, "topic", "create", "events", "-p", 4)
    hosts.admin(OLD, "produce", "events", input="\n".join(RECORDS) + "\n")
    reader = hosts.consumer(OLD)
    reader.commit(offsets=[TopicPartition("events", 0, 7)], asynchronous=False)
    reader.close()

    refusal = hosts.millrace("storage", "set-voters", hosts.voter_list, *hosts.configure("a", OLD), status=1)
    assert "stop the node first" in refusal
    hosts.stop()


@pytest.fixture(scope="module")
def original(millrace, shared_directory):
    """A stopped cluster with records and a committed offset."""
    hosts = LoopbackHosts(millrace, shared_directory)
    try:
        run_original_cluster(hosts)
    finally:
        hosts.kill()
    return hosts


@pytest.fixture
def hosts(original):
    """The same hosts with a new copy of their data."""
    copy = shutil.copytree(original.root / str(OLD), original.root / str(NEW))
    yield original
    original.kill()
    shutil.rmtree(copy)


@pytest.mark.parametrize("voters, status, message", [
    pytest.param("{valid},4@{network}.4:1", 1, "node 4 is not a voter", id="observer"),
    pytest.param("1@{network}.9:1", 1, "advertises", id="not-advertised"),
    pytest.param("2@h:1,2@i:1", 64, "more than once", id="repeated-node"),
    pytest.param("2@h:1,3@h:1", 64, "more than once", id="repeated-address"),
    pytest.param("2@h", 64, "not a valid voter", id="no-port"),
    pytest.param("2@0.0.0.0:1", 64, "not a valid voter", id="wildcard"),
    pytest.param("", 64, "not a valid voter", id="empty"),
])
def test_bad_voters_are_refused(hosts, voters, status, message):
    voters = voters.format(valid=hosts.voter_list, network=hosts.network)
    assert message in hosts.millrace("storage", "set-voters", voters, *hosts.configure("a", NEW), status=status)
    assert "voter-addresses" not in hosts.metadata_files("a")


def test_backup_with_an_added_host_is_restored_at_new_addresses(hosts):
    for name in hosts.addresses:
        before = hosts.metadata_files(name)
        hosts.millrace("storage", "set-voters", hosts.voter_list, *hosts.configure(name, NEW))
        after = hosts.metadata_files(name)
        assert after.pop("voter-addresses")
        assert after == before, "set-voters changed the metadata log"

    hosts.start(NEW)
    hosts.wait_for("the new addresses", lambda: hosts.voters_are(NEW, hosts.voters))
    hosts.wait_for("the overrides to end", lambda: not list(hosts.root.glob(f"{NEW}/*/*/voter-addresses")))

    assert sorted(hosts.admin(NEW, "consume", "events", "--offset", "earliest", "-e").splitlines()) == sorted(RECORDS)
    reader = hosts.consumer(NEW)
    assert reader.committed([TopicPartition("events", 0)], timeout=30)[0].offset == 7
    reader.close()

    hosts.admin(NEW, "produce", "events", input="after the restore\n")
    assert "listener.advertised" in (hosts.root / "c.log").read_text(), "node 3 did not have to guess its address"
    assert hosts.voters_are(NEW, hosts.voters), "a guessed address replaced the stored one"
