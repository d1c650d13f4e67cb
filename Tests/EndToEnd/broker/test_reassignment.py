"""kafka-python reassigns partitions under load, cancels a move and cordons a stopped broker.

Self-repair then replaces the stopped broker's replica. No acknowledged record or offset is lost.
"""
import contextlib
import socket
import threading

import pytest
from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer, OffsetAndMetadata, TopicPartition
from kafka.admin import NewTopic
from kafka.errors import KafkaConnectionError, NodeNotReadyError

from harness.golden import kwire
from harness.waiting import wait_until

ORDERS = TopicPartition("orders", 0)
SPARE = TopicPartition("spare", 0)
OFFSETS = TopicPartition("__consumer_offsets", 0)


class Scenario:
    def __init__(self, cluster):
        self.cluster = cluster
        self.admin = KafkaAdminClient(**cluster.kafka_python())
        self.sent, self.acknowledged, self.failures = 0, [], []
        self.stopping = threading.Event()

    def wait(self, what, condition):
        wait_until(what, condition, details=self.cluster.logs)

    def wait_for_replicas(self, partition, replicas):
        def is_complete():
            found = self.cluster.partitions(partition.topic).get(partition.partition)
            return found and found.replicas == replicas and sorted(found.isrs) == sorted(replicas)
        self.wait(f"{partition} on {replicas}", is_complete)

    def wait_for_writes(self):
        count = self.sent
        self.wait("acknowledgements", lambda: len(self.acknowledged) > count + 50)

    def call(self, method, *arguments):
        """Metadata lists a stopped broker for ten seconds, and kafka-python fails if it picks that broker."""
        for _ in range(30):
            try:
                return method(self.admin, *arguments)
            except (KafkaConnectionError, NodeNotReadyError):
                self.admin.close()
                self.admin = KafkaAdminClient(bootstrap_servers=self.cluster.bootstrap.split(",")[:2])
        raise AssertionError(f"{method.__name__} reached no broker\n{self.cluster.logs()}")

    def reassign(self, partition, replicas):
        """Returns the error code."""
        error = self.call(KafkaAdminClient.alter_partition_reassignments, {partition: replicas})[partition]
        return error.errno if error else 0

    def move(self, partition, replicas):
        assert self.reassign(partition, replicas) == 0
        self.wait_for_replicas(partition, replicas)

    def produce(self):
        producer = KafkaProducer(**self.cluster.kafka_python(acks="all", enable_idempotence=True))
        while not self.stopping.wait(0.002):
            future = producer.send(ORDERS.topic, b"%d" % self.sent, partition=0)
            future.add_callback(lambda result, number=self.sent: self.acknowledged.append((result.offset, number)))
            future.add_errback(self.failures.append)
            self.sent += 1
        producer.close(timeout=60)

    @contextlib.contextmanager
    def load(self):
        thread = threading.Thread(target=self.produce, daemon=True)
        thread.start()
        try:
            yield
        finally:
            self.stopping.set()
            thread.join()

    def consumer(self):
        return KafkaConsumer(**self.cluster.kafka_python(group_id="readers", enable_auto_commit=False))

    def move_under_load(self):
        for replicas in ([2], [3, 1], [1, 2, 3], [2]):
            self.move(ORDERS, replicas)
            self.wait_for_writes()

    def move_coordinator(self):
        consumer = self.consumer()
        consumer.commit({ORDERS: OffsetAndMetadata(7, "", -1)})
        consumer.close()
        leader = self.cluster.partitions(OFFSETS.topic)[0].leader
        self.move(OFFSETS, [2 if leader == 1 else 1])
        self.move(OFFSETS, [1, 2])

    def cancel_and_repair(self):
        self.move(SPARE, [1, 3])
        self.cluster.local("stop", "--node", 3)

        # The adding replica never joins the ISR, and must not count for min.insync.replicas=2.
        assert self.reassign(ORDERS, [2, 3]) == 0
        self.wait_for_writes()
        expected = {ORDERS: {"replicas": [2, 3], "adding_replicas": [3], "removing_replicas": []}}
        assert self.call(KafkaAdminClient.list_partition_reassignments) == expected

        self.move(ORDERS, [2])
        assert self.reassign(ORDERS, [3]) == 0
        assert self.reassign(ORDERS, None) == 0
        assert self.call(KafkaAdminClient.list_partition_reassignments) == {}

        self.set_config("3", "cordoned.log.dirs", "*")
        assert self.reassign(ORDERS, [3]) == 39

        self.set_config("", "millrace.repair.after.ms", "100")
        self.wait_for_replicas(SPARE, [1, 2])
        assert any("repair.started" in line for line in self.cluster.lines())

        self.cluster.local("start", "--node", 3)
        self.set_config("3", "cordoned.log.dirs", "")
        self.move(ORDERS, [3])
        self.wait_for_writes()

    def set_config(self, broker, name, value):
        """Sends the request to node 1. Admin clients would send it to the named broker, which is stopped."""
        body = {"Resources": [{"ResourceType": 4, "ResourceName": broker,
                               "Configs": [{"Name": name, "ConfigOperation": 0, "Value": value}]}]}
        host, port = self.cluster.bootstrap.split(",")[0].rsplit(":", 1)
        wire = kwire.Wire(None)
        with socket.create_connection((host, int(port)), timeout=30) as connection, connection.makefile("rb") as stream:
            connection.sendall(wire.request("IncrementalAlterConfigs", 1, body))
            size = stream.read(4)
            response = wire.parse_response("IncrementalAlterConfigs", 1, stream.read(int.from_bytes(size, "big")))[1]
        assert response["Responses"][0]["ErrorCode"] == 0, response

    def verify(self):
        assert not self.failures, self.failures[:3]
        assert sorted(self.acknowledged) == [(number, number) for number in range(self.sent)]

        consumer, values = self.consumer(), []
        assert consumer.committed(ORDERS) == 7
        consumer.assign([ORDERS])
        consumer.seek(ORDERS, 0)

        def has_read_all():
            values.extend(int(record.value) for record in consumer.poll(100).get(ORDERS, []))
            return len(values) >= self.sent
        self.wait("all records", has_read_all)
        consumer.close()
        assert values == list(range(self.sent))


@pytest.fixture
def scenario(cluster):
    scenario = Scenario(cluster(3, settings=["offsets.topic.num.partitions=1"]))
    yield scenario
    scenario.admin.close()


@pytest.mark.core
def test_reassignment_under_load_loses_nothing(scenario):
    scenario.admin.create_topics([NewTopic(one.topic, -1, -1, replica_assignments={0: [1]}) for one in (ORDERS, SPARE)])
    scenario.wait_for_replicas(ORDERS, [1])

    with scenario.load():
        scenario.wait_for_writes()
        scenario.move_under_load()
        scenario.move_coordinator()
        scenario.cancel_and_repair()

    scenario.verify()
