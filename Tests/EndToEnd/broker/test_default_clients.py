"""Clients and nodes that keep their default settings get every record once."""
import re
import shutil
import socket
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest
from confluent_kafka import Consumer, KafkaError, Producer, ShareConsumer, TopicPartition
from confluent_kafka.admin import AdminClient, ConfigResource, NewTopic
from harness import ROOT
from harness.ports import free_port
from harness.waiting import wait_until

TIMEOUT = 60
SMALL = ["offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
         "share.coordinator.state.topic.num.partitions=1", "group.share.heartbeat.interval.ms=500"]
KAFKA_PYTHON_2 = ROOT / ".venv/kafka-python-2/bin/python"
# Prints the values of a topic. It keeps polling at the end, where a response has no records.
READER = """
import sys, kafka
consumer = kafka.KafkaConsumer(bootstrap_servers=sys.argv[1])
partition = kafka.TopicPartition(sys.argv[2], 0)
consumer.assign([partition])
consumer.seek(partition, 0)
values = []
while b"last" not in values:
    values += [record.value for records in consumer.poll(500).values() for record in records]
for _ in range(3):
    values += [record.value for records in consumer.poll(300).values() for record in records]
print(b" ".join(values).decode())
"""


def command(nodes, words):
    result = subprocess.run([nodes.program, *words.split(), "-b", nodes.bootstrap], capture_output=True, text=True, timeout=90)
    assert result.returncode == 0, result.stderr
    return result.stdout


def write_transactions(nodes, topic):
    """Leaves committed, aborted and open records. The open transaction lasts as long as the returned producer."""
    producer = Producer(nodes.librdkafka(transactional_id=topic))
    producer.init_transactions(TIMEOUT)
    for value in ("aborted", "first", "aborted", "aborted", "last", "aborted", "open"):
        producer.begin_transaction()
        producer.produce(topic, value, partition=0)
        assert producer.flush(TIMEOUT) == 0
        if value != "open":
            (producer.abort_transaction if value == "aborted" else producer.commit_transaction)(TIMEOUT)
    return producer


def setting(nodes, topic, name):
    resource = ConfigResource("topic", topic)
    return nodes.admin.describe_configs([resource])[resource].result(TIMEOUT)[name].value


def remove_replication_settings(nodes):
    """Starts the cluster again, empty, because its metadata also stores the minimum ISR."""
    nodes.local("stop")
    for node in nodes.description["nodes"]:
        shutil.rmtree(node["data_dir"])
        file = Path(node["config_file"])
        text = re.sub(r"(?m)^.*(replication\.factor|min\.isr|min\.insync).*\n", "", file.read_text())
        # Only static voters form a quorum from empty directories.
        file.write_text(re.sub(r"bootstrap\.servers=(.*),(.*),(.*)", r"voters=1@\1,2@\2,3@\3", text))
    nodes.local("start")
    nodes.admin = AdminClient(nodes.librdkafka())


@pytest.fixture(scope="module")
def node(shared_cluster):
    return shared_cluster(settings=SMALL)


@pytest.mark.parametrize("is_leader_only", [False, True])
def test_acks_1_waits_for_the_followers(cluster, is_leader_only):
    nodes = cluster(3, settings=["broker.session.timeout.ms=60000", "controller.quorum.fetch.timeout.ms=60000",
                                 "replica.lag.time.max.ms=60000", *["millrace.acks.leader.only=true"] * is_leader_only])
    nodes.admin.create_topics([NewTopic("one", 1)])["one"].result(TIMEOUT)
    nodes.wait_until_in_sync("one", 3)
    follower = next(each for each in nodes.ids if each != nodes.partitions("one")[0].leader)
    producer = Producer(nodes.librdkafka(acks=1, retries=0, request_timeout_ms=1000))
    errors = []

    def send():
        producer.produce("one", "value", on_delivery=lambda error, _: errors.append(error and error.code()))
        assert producer.flush(TIMEOUT) == 0

    send()
    nodes.local("pause", follower)
    send()
    assert errors == [None, None if is_leader_only else KafkaError.REQUEST_TIMED_OUT]


def test_unset_replication_follows_the_cluster(cluster):
    nodes = cluster(3, settings=SMALL)
    remove_replication_settings(nodes)

    command(nodes, "topic create default")
    command(nodes, "topic create pair --replication-factor 2")
    command(nodes, "topic create chosen --config min.insync.replicas=1")
    nodes.wait_until_in_sync("default", 3)
    assert [setting(nodes, topic, "min.insync.replicas") for topic in ("default", "pair", "chosen")] == ["2", "1", "1"]


def test_grow_raises_only_topics_with_default_replicas(cluster):
    nodes = cluster(settings=SMALL)
    remove_replication_settings(nodes)
    command(nodes, "topic create default")
    command(nodes, "topic create single --replication-factor 1")
    write_transactions(nodes, "default").commit_transaction(TIMEOUT)

    nodes.local("add")
    nodes.local("add")
    command(nodes, "cluster grow -y")

    nodes.wait_until_in_sync("default", 3)
    wait_until("a minimum ISR of two", lambda: setting(nodes, "default", "min.insync.replicas") == "2")
    assert len(nodes.partitions("single")[0].replicas) == 1
    assert command(nodes, "consume default --offset earliest --exit").split() == ["first", "last", "open"]


@pytest.mark.core
def test_node_requires_a_data_directory(millrace, directory, run):
    file = directory / "server.properties"
    file.write_text(f"process.roles=broker,controller\nnode.id=1\nlisteners=PLAINTEXT://127.0.0.1:{free_port()}\n")
    result = run(millrace, "server", "--config", file, status=None, timeout=20)
    assert result.returncode != 0 and "log.dirs" in result.stderr


@pytest.mark.core
def test_any_consumer_reads_only_committed_records_of_a_marked_topic(node, run):
    command(node, "topic create output --config millrace.committed.only=true")
    producer = write_transactions(node, "output")

    for python in (KAFKA_PYTHON_2, sys.executable):
        assert run(python, "-c", READER, node.bootstrap, "output").stdout == "first last\n"
    assert command(node, "consume output --offset earliest --exit --uncommitted").split() == ["first", "last"]

    settings = node.librdkafka(group_id="eof", isolation_level="read_uncommitted", enable_partition_eof=True)
    with closing(Consumer(settings)) as consumer:
        consumer.assign([TopicPartition("output", 0, 0)])
        messages = [consumer.poll(TIMEOUT) for _ in range(3)]
        assert [message.value() for message in messages[:2]] == [b"first", b"last"]
        assert messages[2].error().code() == KafkaError._PARTITION_EOF

        producer.commit_transaction(TIMEOUT)
        assert wait_until("the record", lambda: (found := consumer.poll(1)) and not found.error() and found.value()) == b"open"


def test_consume_reads_committed_records_by_default(node):
    command(node, "topic create plain")
    producer = write_transactions(node, "plain")

    assert command(node, "consume plain --offset earliest --exit").split() == ["first", "last"]
    assert len(command(node, "consume plain --offset earliest --exit --uncommitted").split()) == 7
    producer.abort_transaction(TIMEOUT)


def test_share_group_reads_committed_records_and_new_partitions(node):
    command(node, "topic create tasks --partitions 1")
    values = []

    with ShareConsumer(node.librdkafka(group_id="workers")) as consumer:
        def receives(value):
            values.extend(message.value() for message in consumer.poll(0.1))
            return value in values

        def send(value, partition):
            producer = Producer(node.librdkafka())
            producer.produce("tasks", value, partition=partition)
            assert producer.flush(TIMEOUT) == 0

        consumer.subscribe(["tasks"])
        wait_until("the group's start", lambda: receives(b"start"), step=lambda: send("start", 0))
        write_transactions(node, "tasks").abort_transaction(TIMEOUT)
        wait_until("the committed records", lambda: receives(b"last"))

        command(node, "topic alter tasks --partitions 2 --yes")
        send("new", 1)
        wait_until("the record of the new partition", lambda: receives(b"new"))
    assert [value for value in values if value != b"start"] == [b"first", b"last", b"new"]


@pytest.mark.needs("namespaces")
def test_host_name_with_a_final_dot(millrace, directory, run):
    (directory / "hosts").write_text(f"127.0.0.1 localhost {socket.gethostname()} n1.example.test n1.example.test.\n")
    run(millrace, "cert", "ca", "--dir", directory)
    run(millrace, "cert", "node", "n1", "--dir", directory, "--host", "n1.example.test.")
    (directory / "n1.pem").write_text((directory / "n1.key").read_text() + (directory / "n1.crt").read_text())
    (directory / "server.properties").write_text(
        "process.roles=broker,controller\nnode.id=1\nlisteners=SSL://127.0.0.1:9092\ninter.broker.listener.name=SSL\n"
        f"advertised.listeners=SSL://n1.example.test.:9092\nlog.dirs={directory}/data\nmillrace.storage.format=true\n"
        f"ssl.keystore.type=PEM\nssl.keystore.location={directory}/n1.pem\n")

    result = run("unshare", "--map-root-user", "--mount", "--net", "bash", "-euc", f"""
        ip link set lo up
        mount --bind hosts /etc/hosts
        {millrace} server --config server.properties >node.log 2>&1 &
        trap "kill $!" EXIT
        at=(-b n1.example.test.:9092 --ca ca.crt)
        {millrace} cluster wait "${{at[@]}}" >&2
        {millrace} topic create one "${{at[@]}}" >&2
        echo value | {millrace} produce one "${{at[@]}}" >&2
        {millrace} consume one --offset earliest --exit "${{at[@]}}"
        """, cwd=directory)
    assert result.stdout == "value\n"
    assert "n1.example.test." not in run(millrace, "cert", "show", directory / "n1.crt").stdout
