"""Unmodified clients over TLS: topics, every codec, a group of three through rebalances, commits and seeks by time."""
import re
from pathlib import Path

import pytest
from harness import ROOT
from harness.java import java_command
from harness.marks import slow

HERE = Path(__file__).parent
# The records' timestamps are in the past.
SETTINGS = ["group.initial.rebalance.delay.ms=500", "log.retention.ms=-1"]
CLIENTS = {
    "kafka-python-2": ("kafka-python-2", "kafka_python_client.py"),
    "kafka-python-3": ("test", "kafka_python_client.py"),
    "confluent-kafka": ("test", "confluent_client.py"),
    "aiokafka": ("test", "aiokafka_client.py"),
    "kcat": ("test", "kcat_client.py"),
}


@pytest.mark.core
@pytest.mark.parametrize("client, shards", [*((name, 1) for name in CLIENTS), ("confluent-kafka", 3), slow("kafka-python-3", 3)])
def test_client(cluster, run, client, shards):
    """With three shards, a connection and its partitions are seldom on the same one."""
    node = cluster(tls=True, settings=[*SETTINGS, f"millrace.shards={shards}"])
    environment, name = CLIENTS[client]
    python = ROOT / f".venv/{environment}/bin/python"
    assert ": ok" in run(python, HERE / name, "--bootstrap", node.bootstrap, "--ca", node.ca, timeout=240).stdout


def java(run, program, *arguments):
    result = run(*java_command(HERE / program), *arguments, timeout=240)
    assert ": ok" in result.stdout


@pytest.mark.needs("java")
def test_java_client(cluster, run):
    node = cluster(tls=True, settings=SETTINGS)
    java(run, "JavaClient.java", node.bootstrap, node.ca)


@pytest.mark.needs("java")
def test_java_admin_reaches_controllers_and_followers(cluster, millrace, run):
    nodes = cluster(3, settings=["transaction.state.log.num.partitions=1", "millrace.shards=2"])
    files = [Path(node["config_file"]).read_text() for node in nodes.description["nodes"]]
    controllers = [re.search(r"^listeners=.*CONTROLLER://([^,\s]+)", text, re.MULTILINE)[1] for text in files]
    java(run, "OperatorTools.java", nodes.bootstrap, *controllers)
    refused = run(millrace, "cluster", "describe", "-b", controllers[0], status=None)
    assert refused.returncode and "it is a controller listener" in refused.stderr, refused.stderr
