"""Files and flags from Kafka start nodes, and the copy script of docs/moving/from-kafka.md works."""
import json
import os
import re
import subprocess
import sys
import time

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, ConfigResource
from harness import ROOT
from harness.ports import free_port
from harness.waiting import wait_until

pytestmark = pytest.mark.core

PAGE = ROOT / "docs/moving/from-kafka.md"
SECRET = "hunter2-secret"


class Host:
    """A directory with files in Kafka's format, and the nodes that run from them. No command may print the secret."""

    def __init__(self, program, root):
        self.program = program
        self.root = root
        self.environment = {**os.environ, "PW": SECRET, "XDG_CONFIG_HOME": str(root)}
        self.nodes = []
        *self.addresses, self.login = (f"127.0.0.1:{free_port()}" for _ in range(4))
        self.cluster_ids = [self.millrace("storage", "random-uuid").stdout.strip() for _ in range(2)]

    def millrace(self, *arguments, status=0):
        result = subprocess.run([self.program, *arguments], capture_output=True, text=True,
                                cwd=self.root, env=self.environment, timeout=60)
        assert result.returncode == status, result
        assert SECRET not in result.stdout + result.stderr, result
        return result

    def write(self, name, *lines):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text("\r\n".join(lines) + "\r\n", encoding="utf-8-sig")
        return name

    def start(self, node, listeners, cluster, lines=(), flags=()):
        """Starts a node from a ZooKeeper-mode file without its zookeeper.connect."""
        file = self.write(
            f"{node}.properties", f"broker.id={node}", f"listeners={listeners}", f"log.dirs=data-{node}",
            "zookeeper.session.timeout.ms=6000", "log.message.format.version=3.5", "millrace.http.listener=",
            "offsets.topic.replication.factor=1", "offsets.topic.num.partitions=1", "millrace.shards=1",
            "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1",
            "transaction.state.log.num.partitions=1", *lines)

        assert "a cluster of its own" in self.millrace("storage", "format", "-t", cluster, "-c", file, *flags).stderr
        self.millrace("storage", "format", "-g", "-t", cluster, "-c", file)
        assert cluster in self.millrace("storage", "info", "-c", file).stdout

        with open(self.root / f"{node}.log", "wb") as log:
            self.nodes.append(subprocess.Popen(
                [self.program, "server", "-c", file], stderr=log, cwd=self.root, env=self.environment))

    def await_health(self, address):
        command = [self.program, "cluster", "health", "-b", address]
        wait_until("a healthy cluster", lambda: subprocess.run(command, capture_output=True).returncode == 0,
                   details=lambda: [log.read_text() for log in self.root.glob("*.log")])

    def log(self, node):
        return (self.root / f"{node}.log").read_text(encoding="utf-8")

    def stop(self):
        for node in self.nodes:
            node.terminate()
        for node in self.nodes:
            node.wait(30)


@pytest.fixture(scope="module")
def host(millrace, shared_directory):
    """Three nodes, each a cluster of its own."""
    host = Host(millrace, shared_directory)
    first, second = host.cluster_ids
    host.write("values", "partitions=2")

    try:
        host.start(
            1, f"PLAINTEXT://{host.addresses[0]},SASL_PLAINTEXT://{host.login}", first,
            ["config.providers=env,file", "ssl.key.password=${env:PW}", "sasl.oauthbearer.scope=${env:PW}",
             "num.partitions=${file:values:partitions}", "sasl.enabled.mechanisms=SCRAM-SHA-256"],
            ["-S", f"SCRAM-SHA-256=[name=anna,password={SECRET}]", "-r", "3.9", "-f", "transaction.version=2"])
        # Formatting every host with one id, as Kafka requires, does not make them one cluster.
        host.start(2, f"PLAINTEXT://{host.addresses[1]}", first)
        host.start(3, f"PLAINTEXT://{host.addresses[2]}", second)
        for address in host.addresses:
            host.await_health(address)
        yield host
    finally:
        host.stop()

    assert SECRET not in host.log(1)


def problems(host, *arguments, status):
    return re.findall(r"^  - (.*)", host.millrace(*arguments, status=status).stderr, re.MULTILINE)


def test_server_lists_all_problems(host):
    file = host.write("bad", "broker.id=1", "zookeeper.connect=127.0.0.1:2181", "port=9092")
    found = problems(host, "server", "-c", file, status=1)
    assert len(found) == 3
    assert "log.dirs" in found[2]
    assert "cluster init" in found[0]
    assert "listeners" in found[1]


def test_worker_lists_all_problems(host):
    file = host.write("bad", "config.providers=env", "sasl.username=${env:UNSET}", "key.converter=a.B", "millrace.log.level=loud")
    assert len(problems(host, "worker", "-c", file, status=1)) == 3


def test_client_lists_all_problems_of_its_file(host):
    file = host.write("bad", "config.providers=vault", "sasl.password=${vault:a:b}", "ssl.crl.location=/crl")
    assert len(problems(host, "topic", "list", "-b", host.addresses[0], "--command-config", file, status=64)) == 2


def test_client_lists_all_problems_of_its_profile(host):
    host.write("millrace/profiles.properties", f"p.bootstrap.servers={host.addresses[0]}", "p.security.protocol=SSL")
    assert len(problems(host, "topic", "list", "--profile", "p", status=64)) == 2


@pytest.mark.parametrize("text", ["a cluster of its own", "zookeeper.session.timeout.ms", "log.message.format.version"])
def test_node_logs_what_differs_from_kafka(host, text):
    assert text in host.log(1)


def test_providers_supply_secrets(host):
    host.write("secrets/password", SECRET)
    file = host.write(
        "client.properties", "config.providers=dir", "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-256",
        "sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required "
        'username="anna" password="${dir:secrets:password}";')
    host.millrace("topic", "list", "-b", host.login, "--command-config", file)

    admin = AdminClient({"bootstrap.servers": host.addresses[0]})
    (future,) = admin.describe_configs([ConfigResource("broker", "1")]).values()
    entries = future.result(30)
    assert entries["sasl.oauthbearer.scope"].is_sensitive
    assert entries["num.partitions"].value == "2"
    assert SECRET not in repr([(entry.value, [each.value for each in entry.synonyms.values()]) for entry in entries.values()])


def test_separate_clusters_are_reported(host):
    result = host.millrace("cluster", "health", "-o", "json", "-b", ",".join(host.addresses), status=2)
    problem = json.loads(result.stdout)["problems"][0]
    assert problem["kind"] == "separate_clusters"
    assert "3 separate clusters" in problem["what"]
    assert problem["what"].count(host.cluster_ids[0]) == 2

    host.millrace("cluster", "health", "-b", f"{host.addresses[0]},{host.addresses[0]}")


def test_script_of_the_manual_copies_records_and_offsets(host):
    old, _, new = host.addresses
    for address in (old, new):
        host.millrace("topic", "create", "orders", "-p", "2", "-b", address)

    producer = Producer({"bootstrap.servers": old, "transactional.id": "t", "retry.backoff.ms": 10})
    producer.init_transactions(30)
    now = int(time.time() * 1000)
    for number in range(4):
        producer.begin_transaction()
        producer.produce("orders", [b"\xff", b"a", None, b""][number], b"k", 1, timestamp=now + number, headers={"h": b"v"})
        producer.flush(30)
        (producer.abort_transaction if number == 1 else producer.commit_transaction)(30)

    source, target = (Consumer({"bootstrap.servers": address, "group.id": "g"}) for address in (old, new))
    # Markers take the odd offsets, so the group has consumed two committed records.
    source.commit(offsets=[TopicPartition("orders", 1, 5)], asynchronous=False)

    script = re.search(r"```python\n(.*?)```", PAGE.read_text(encoding="utf-8"), re.DOTALL).group(1)
    subprocess.run([sys.executable, "-c", script, old, new, "orders", "g"], check=True, timeout=90)

    assert [each.offset for each in target.committed([TopicPartition("orders", 1)], 30)] == [2]
    target.assign([TopicPartition("orders", 1, 0)])
    copied = [(each.value(), each.key(), each.timestamp()[1] - now, each.headers()) for each in target.consume(3, 30)]
    assert copied == [(value, b"k", at, [("h", b"v")]) for value, at in [(b"\xff", 0), (None, 2), (b"", 3)]]

    source.close()
    target.close()
