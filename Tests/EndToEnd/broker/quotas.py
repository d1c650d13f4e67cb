"""Each kind of quota throttles an unpatched client, and the metrics name that client.

usage: quotas.py --millrace PROGRAM --dir DIRECTORY

The window has three samples instead of eleven, so that the delays are short.
"""
import argparse
import json
import pathlib
import re
import socket
import subprocess
import urllib.request

from harness.cluster import Cluster
from harness.waiting import wait_until
from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import NewTopic
from kafka import KafkaAdminClient, KafkaProducer

TIMEOUT = 60
parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True, type=pathlib.Path)
options = parser.parse_args()
cluster = Cluster(options.millrace, str(options.dir / "cluster"), 1, settings=["millrace.shards=2", "quota.window.num=3"])
properties = pathlib.Path(cluster.description["nodes"][0]["config_file"]).read_text()
http = re.search(r"^millrace.http.listener=(.*)$", properties, re.M).group(1)


def quota(*arguments, status=0):
    result = subprocess.run([options.millrace, "quota", *arguments, "-b", cluster.bootstrap],
                            capture_output=True, text=True, timeout=TIMEOUT, check=False)
    assert result.returncode == status, (arguments, result)
    return result.stderr if status else result.stdout


def throttled():
    """The label sets of millrace_quota_throttled_total."""
    with urllib.request.urlopen(f"http://{http}/metrics", timeout=TIMEOUT) as response:
        return set(re.findall(r"^millrace_quota_throttled_total\{(.*)\} [1-9]", response.read().decode(), re.M))


def labels(key, client_id):
    return f'quota="{key}",user="ANONYMOUS",client_id="{client_id}"'


def until(what, condition):
    wait_until(what, condition, TIMEOUT, interval=0.01, details=cluster.logs)


class Throttles(list):
    """A `throttle_cb` that collects the throttle times in seconds."""

    def __call__(self, event):
        if event.throttle_time:
            self.append(event.throttle_time)


def produce(producer, size):
    failures = []
    producer.produce("t", b"x" * size, partition=0, on_delivery=lambda error, _: error and failures.append(error))
    assert producer.flush(TIMEOUT) == 0 and not failures, failures
    producer.poll(0)


def check_commands():
    quota("set", "--user", "<default>", "--client-id", "writer", "producer_byte_rate=100KB")
    quota("set", "--client-id", "<default>", "consumer_byte_rate=1MiB", "controller_mutation_rate=0.5", "--dry-run")
    assert json.loads(quota("list", "-o", "json")) == [
        {"user": "<default>", "client_id": "writer", "ip": None, "key": "producer_byte_rate", "value": 100_000}]
    assert json.loads(quota("list", "--client-id", "other", "-o", "json")) == []
    for arguments, message in [
        (["--user", "a", "producer_bytes_rate=1"], 'did you mean "producer_byte_rate"'),
        (["--user", "a", "producer_byte_rate=fast"], "is not a valid producer_byte_rate"),
        (["--user", "a", "connection_creation_rate=1"], "requires --ip"),
        (["--user", "a", "--ip", "::1", "connection_creation_rate=1"], "cannot be combined"),
        (["producer_byte_rate=1"], "add --user"),
    ]:
        assert message in quota("set", *arguments, status=64), arguments


def check_producers():
    times, others = Throttles(), Throttles()
    producer = Producer(cluster.librdkafka(client_id="writer"), throttle_cb=times)
    produce(producer, 250_000)
    # 250 kB at 100 kB/s take 2.5 s, and the window has 2 s.
    assert len(times) == 1 and 0.5 <= times[0] < 0.51, times
    quota("unset", "--user", "<default>", "--client-id", "writer", "producer_byte_rate")
    produce(producer, 250_000)
    assert len(times) == 1, times

    quota("set", "--client-id", 'no "acks"', "producer_byte_rate=100KB")
    silent = KafkaProducer(**cluster.kafka_python(client_id='no "acks"', acks=0, enable_idempotence=False))
    silent.send("t", b"x" * 250_000, partition=0).get(TIMEOUT)
    until("throttling with acks=0", lambda: labels("producer_byte_rate", r"no \"acks\"") in throttled())
    silent.close()
    produce(Producer(cluster.librdkafka(client_id="other"), throttle_cb=others), 250_000)
    assert not others, others


def check_consumer():
    """Two batches fit the window. The consumer reads the others after a throttled fetch."""
    quota("set", "--client-id", "reader", "consumer_byte_rate=300KB")
    times, offsets = Throttles(), []
    consumer = Consumer(cluster.librdkafka(client_id="reader", group_id="g", enable_auto_commit=False), throttle_cb=times)
    consumer.assign([TopicPartition("t", 0, 0)])
    until("four records", lambda: offsets.extend(record.offset() for record in consumer.consume(4, 0.05)) or len(offsets) == 4)
    consumer.close()
    assert offsets == [0, 1, 2, 3], offsets
    # A capped fetch of 600 kB and the remaining 500 kB take 3.67 s, and the window has at least 2 s.
    assert times and max(times) < 1.7, times


def check_request_time():
    quota("set", "--client-id", "busy", "request_percentage=0.00001")
    times = Throttles()
    producer = Producer(cluster.librdkafka(client_id="busy"), throttle_cb=times)
    produce(producer, 1)
    assert times and set(times) == {1.0}, times


def check_mutations():
    quota("set", "--client-id", "creator", "controller_mutation_rate=0.1")
    admin = KafkaAdminClient(**cluster.kafka_python(client_id="creator"))
    # The bucket holds 1.1 partitions, so the first topic leaves it in debt.
    topics = {name: {"num_partitions": 2, "replication_factor": 1} for name in ("first", "second")}
    results = admin.create_topics(topics, raise_errors=False)["topics"]
    admin.close()
    assert {result["name"]: result["error_code"] for result in results} == {
        "first": 0, "second": KafkaError.THROTTLING_QUOTA_EXCEEDED}, results


def check_connection_rate():
    host, port = cluster.bootstrap.rsplit(":", 1)
    quota("set", "--ip", "127.0.0.2", "connection_creation_rate=1")
    connections = [socket.create_connection((host, int(port)), TIMEOUT, ("127.0.0.2", 0)) for _ in range(5)]
    api_versions = bytes.fromhex("0000000a 0012 0000 00000001 ffff")
    served = 0
    for connection in connections:
        with connection:
            try:
                connection.sendall(api_versions)
                served += bool(connection.recv(1))
            except ConnectionError:
                pass
    assert served == 2, served


cluster.admin.create_topics([NewTopic("t", 1, 1)])["t"].result(TIMEOUT)
check_commands()
check_producers()
check_consumer()
check_request_time()
check_mutations()
check_connection_rate()
assert throttled() == {
    labels("producer_byte_rate", "writer"), labels("producer_byte_rate", r"no \"acks\""),
    labels("consumer_byte_rate", "reader"), labels("request_percentage", "busy"),
    labels("controller_mutation_rate", "creator"), 'quota="connection_creation_rate",address="127.0.0.2"',
}, throttled()
print("quotas: ok")
