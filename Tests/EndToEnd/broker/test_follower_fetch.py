"""Consumers read from a follower in their rack (KIP-392), and a low disk takes no new replicas."""
import json
import shutil
import time

import kafka
import pytest
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic
from harness.waiting import wait_until

pytestmark = pytest.mark.core

SELECTOR = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
# Fetches wait this long, so a record that arrives sooner shows that they were woken.
WAIT_MS = 6000


class Reader:
    """A consumer of partition 0 that knows which broker it fetches from."""

    def __init__(self, nodes, topic, rack, isolation):
        self.topic, self.broker, self.values = topic, None, []
        self.consumer = Consumer(nodes.librdkafka(
            group_id="unused", client_rack=rack, isolation_level=isolation,
            enable_auto_commit=False, auto_offset_reset="error", fetch_wait_max_ms=WAIT_MS,
            socket_timeout_ms=2 * WAIT_MS, statistics_interval_ms=100), stats_cb=self.note)
        self.consumer.assign([TopicPartition(topic, 0, 0)])

    def note(self, text):
        partitions = json.loads(text)["topics"].get(self.topic, {}).get("partitions", {})
        self.broker = partitions.get("0", {}).get("broker")

    def poll(self, timeout=0.02):
        for message in self.consumer.consume(100, timeout):
            assert not message.error(), message.error()
            self.values.append(message.value().decode())

    def expect(self, values, broker, timeout=30):
        end = time.monotonic() + timeout
        while (self.values, self.broker) != (values, broker):
            assert time.monotonic() < end, f"read {self.values} from {self.broker}, not {values} from {broker}"
            self.poll()


@pytest.fixture(scope="module")
def nodes(shared_cluster):
    return shared_cluster(3, settings=[
        f"replica.selector.class={SELECTOR}", f"replica.fetch.wait.max.ms={WAIT_MS}", "millrace.shards=2",
        "transaction.state.log.num.partitions=1", "offsets.topic.num.partitions=1"])


@pytest.fixture
def reader(nodes):
    started = []

    def start(topic, rack, isolation):
        started.append(Reader(nodes, topic, rack, isolation))
        return started[-1]

    yield start
    for each in started:
        each.consumer.close()


def create(nodes, name, **placement):
    nodes.admin.create_topics([NewTopic(name, **placement)])[name].result()


def set_minimum(nodes, broker, value):
    entry = ConfigEntry("millrace.disk.min.free.bytes", str(value), incremental_operation=AlterConfigOpType.SET)
    resource = ConfigResource("broker", str(broker), incremental_configs=[entry])
    nodes.admin.incremental_alter_configs([resource])[resource].result()


def test_low_disk_takes_no_replicas(nodes):
    def refusal():
        try:
            nodes.admin.create_topics([NewTopic("wide", 1, 3)], validate_only=True)["wide"].result()
        except KafkaException as error:
            return str(error)
        return ""

    set_minimum(nodes, 3, 3 * shutil.disk_usage(nodes.folder).free)
    wait_until("the controller knows of the low disk", lambda: "Broker(s) 3 have less free disk" in refusal())
    create(nodes, "narrow", num_partitions=3, replication_factor=2)
    nodes.wait_until_in_sync("narrow", 2)
    assert [p.replicas for p in nodes.partitions("narrow").values() if sorted(p.replicas) != [1, 2]] == []

    create(nodes, "moved", num_partitions=1, replica_assignment=[[1, 2]])
    producer = Producer(nodes.librdkafka())
    producer.produce("moved", "record", partition=0)
    assert producer.flush(30) == 0

    # `millrace partition reassign` would refuse this move.
    admin = kafka.KafkaAdminClient(**nodes.kafka_python())
    assert not any(admin.alter_partition_reassignments({kafka.TopicPartition("moved", 0): [1, 2, 3]}).values())
    admin.close()
    time.sleep(0.7)
    assert 3 not in nodes.partitions("moved")[0].isrs, "a replica was copied to a low disk"

    set_minimum(nodes, 3, -1)
    nodes.wait_until_in_sync("moved", 3)
    wait_until("the broker takes replicas again", lambda: not refusal())


def test_consumers_read_in_their_rack_until_the_follower_dies(nodes, reader):
    create(nodes, "near", num_partitions=1, replica_assignment=[[1, 2, 3]])
    nodes.wait_until_in_sync("near", 3)
    producer = Producer(nodes.librdkafka(transactional_id="writer", linger_ms=0))
    producer.init_transactions(30)

    def begin(value):
        producer.begin_transaction()
        producer.produce("near", value, partition=0)
        assert producer.flush(30) == 0

    begin("a")
    producer.commit_transaction(30)
    begin("aborted")
    producer.abort_transaction(30)
    begin("b")

    stable = reader("near", "r2", "read_committed")
    dirty = reader("near", "r3", "read_uncommitted")
    remote = reader("near", "elsewhere", "read_committed")
    dirty.expect(["a", "aborted", "b"], broker=3)
    remote.expect(["a"], broker=1)
    stable.expect(["a"], broker=2)
    stable.poll(0.3)
    assert stable.values == ["a"], "a follower served an open transaction"

    producer.commit_transaction(30)
    stable.expect(["a", "b"], broker=2, timeout=WAIT_MS / 2000)

    begin("c")
    dirty.expect(["a", "aborted", "b", "c"], broker=3, timeout=WAIT_MS / 2000)
    producer.commit_transaction(30)
    stable.expect(["a", "b", "c"], broker=2)

    nodes.local("kill", "--node", 2)
    try:
        idempotent = Producer(nodes.librdkafka(enable_idempotence=True))
        idempotent.produce("near", "d", partition=0)
        assert idempotent.flush(30) == 0
        stable.expect(["a", "b", "c", "d"], broker=1, timeout=60)
    finally:
        nodes.local("start", "--node", 2)
