"""One node of three has a disk whose syncs fail or become very slow."""
import errno
import subprocess

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import NewTopic
from harness import FAULTS_SOURCE
from harness.cluster import Clients
from harness.waiting import wait_until


@pytest.fixture
def faults(directory, monkeypatch):
    """The file that lists the faults of all processes that start afterwards."""
    subprocess.run(["gcc", "-O1", "-shared", "-fPIC", "-o", directory / "faults.so", FAULTS_SOURCE], check=True)
    monkeypatch.setenv("LD_PRELOAD", str(directory / "faults.so"))
    monkeypatch.setenv("FAULTS", str(directory / "faults"))
    return directory / "faults"


@pytest.mark.parametrize("is_controller", [False, True], ids=["broker", "controller"])
@pytest.mark.parametrize("fault, code", [("delay 40000", "storage.slow"), (f"fail {errno.EIO}", "storage.offline")],
                         ids=["slow", "failing"])
def test_node_hands_over_its_partitions(faults, cluster, fault, code, is_controller):
    """The node leads one partition and follows two. No record waits for its disk, and none is lost."""
    nodes = cluster(3)
    nodes.admin.create_topics([NewTopic("t", 3, replica_assignment=[[1, 2, 3], [2, 3, 1], [3, 1, 2]])])["t"].result(30)
    nodes.wait_until_in_sync("t", 3)
    sick = next(node for node in nodes.description["nodes"] if (node["id"] == nodes.controller()) == is_controller)

    errors = []
    producer = Producer(nodes.librdkafka(enable_idempotence=True))
    faults.write_text(f"fdatasync {sick['data_dir']}/ {fault}\n")
    for number in range(30):
        producer.produce("t", str(number), partition=number % 3, on_delivery=lambda error, _: errors.append(error))
    assert producer.flush(25) == 0 and not any(errors), nodes.logs()
    # The node cannot store new metadata, so only the others report the change. A new client asks its bootstrap server.
    healthy = nodes.bootstrap.split(",")[sick["id"] % 3]
    wait_until("the node is in no ISR",
               lambda: [sick["id"] in part.isrs for part in Clients(healthy, None).partitions("t").values()] == [False] * 3)
    assert any(code in line for line in nodes.lines())

    nodes.local("kill", sick["id"])
    faults.unlink()
    nodes.local("start", sick["id"])
    nodes.wait_until_in_sync("t", 3)
    consumer = Consumer(nodes.librdkafka(group_id="reader"))
    consumer.assign([TopicPartition("t", partition, 0) for partition in range(3)])
    assert sorted(int(message.value()) for message in consumer.consume(30, 30)) == list(range(30))
    consumer.close()
