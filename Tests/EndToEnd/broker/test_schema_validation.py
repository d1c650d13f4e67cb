"""Brokers reject records whose schema is not registered for their topic."""
import json
import struct
import subprocess
import uuid
from pathlib import Path

from confluent_kafka import KafkaError, Producer
from confluent_kafka.admin import NewTopic
from harness.cluster import Clients
from harness.waiting import wait_until

INVALID = KafkaError.INVALID_RECORD
VALUES = {"confluent.value.schema.validation": "true"}


def framed(number):
    return struct.pack(">bi", 0, number) + bytes(200)


def create(clients, *topics):
    for future in clients.admin.create_topics(list(topics)).values():
        future.result(60)
    for topic in topics:
        clients.wait_until_in_sync(topic.topic, 1)


class Registry:
    """Writes `_schemas` as a registry does. A schema's version and GUID equal its ID."""

    def __init__(self, clients):
        self.producer = Producer(clients.librdkafka(transactional_id="registry"))
        self.producer.init_transactions(60)

    def write(self, subject, number, *, commit=True, deleted=False, tombstone=False, kind="SCHEMA"):
        key = {"keytype": kind, "subject": subject, "version": number, "magic": 1}
        value = {"subject": subject, "version": number, "id": number, "guid": str(uuid.UUID(int=number)), "deleted": deleted}
        self.producer.begin_transaction()
        self.producer.produce("_schemas", b"not JSON", b"{")
        self.producer.produce("_schemas", None if tombstone else json.dumps(value), json.dumps(key))
        assert self.producer.flush(60) == 0
        (self.producer.commit_transaction if commit else self.producer.abort_transaction)(60)


def send(producer, value, topic="orders", **more):
    """Return the set of error codes from three partitions; None stands for success."""
    codes = set()
    for partition in range(3):
        producer.produce(topic, value, partition=partition,
                         on_delivery=lambda error, _: codes.add(error and error.code()), **more)
    assert producer.flush(60) == 0
    return codes


def test_validation_follows_the_registry(millrace, directory):
    up = [millrace, "local", "up", "--dir", directory, "--nodes", "3", "--secure", "--tls",
          "--config", "millrace.shards=2", "-o", "json"]
    try:
        local = json.loads(subprocess.check_output(up, timeout=120))
        login = "admin", Path(local["users"]["admin"]["password_file"]).read_text().strip()
        clients = Clients(local["bootstrap"]["sasl_ssl"], local["ca"], login=login)
        clients.logs = str
        check_validation(clients)
    finally:
        subprocess.run([millrace, "local", "kill", "--dir", directory], timeout=120, check=False)


def check_validation(clients):
    create(clients, NewTopic("_schemas", 1, 3, config={"cleanup.policy": "compact"}), NewTopic("orders", 3, 1, config=VALUES),
           NewTopic("keyed", 3, 1, config={"confluent.key.schema.validation": "true"}))
    registry = Registry(clients)
    for number, codec in enumerate(["gzip", "snappy", "lz4", "zstd", "none"], 1):
        producer = Producer(clients.librdkafka(compression_type=codec))
        assert send(producer, framed(number)) == {INVALID}
        registry.write("orders-value", number)
        assert send(producer, framed(number)) == {None}
    registry.write("orders-value", 6, commit=False)
    registry.write("keyed-key", 7)
    for value in (framed(6), framed(7), b"", b"\0\0\0", b"plain text"):
        assert send(producer, value) == {INVALID}
    assert send(producer, None) == send(producer, b"text", "keyed", key=framed(7)) == {None}
    assert send(producer, framed(7), "keyed", key=framed(1)) == {INVALID}
    for number, expected in ((1, None), (7, INVALID)):
        assert send(producer, b"payload", headers={"__value_schema_id": b"\1" + uuid.UUID(int=number).bytes}) == {expected}
    registry.write("orders-value", 1, kind="DELETE_SUBJECT")
    registry.write("orders-value", 2, deleted=True)
    registry.write("orders-value", 3, tombstone=True)
    wait_until("the deletions to apply", lambda: send(producer, framed(3)) == {INVALID})
    assert [send(producer, framed(number)) for number in (1, 2, 4)] == [{INVALID}, {INVALID}, {None}]


def test_producers_retry_in_order_while_schemas_are_unavailable(cluster):
    local = cluster(3)
    create(local, NewTopic("_schemas", 1, replica_assignment=[[3]]),
           NewTopic("orders", 1, replica_assignment=[[1]], config=VALUES))
    Registry(local).write("orders-value", 1)
    local.local("kill", 3)
    producer, reports = Producer(local.librdkafka(enable_idempotence=True, batch_num_messages=1)), []
    for number in range(10):
        producer.produce("orders", None if number % 2 else framed(1), str(number),
                         on_delivery=lambda error, record: reports.append((error, int(record.key()), record.offset())))
    wait_until("a retriable rejection", lambda: any("schemas.unavailable" in line for line in local.lines()))
    local.local("start", 3)
    assert producer.flush(60) == 0
    assert reports == [(None, number, number) for number in range(10)]
