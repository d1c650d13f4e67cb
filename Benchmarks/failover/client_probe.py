"""client_probe: how long partitions stand still for a producer of other people's, with its back-off and its patience.

    client_probe.py HOST:PORT[,HOST:PORT…] TOPIC kafka-python|librdkafka

It sends a record to each partition of TOPIC every 20 ms, acks=all, and understands what probe.c does: "mark" begins a window,
"tell" prints what was seen since. Settings are the client's own, but for the time after which a silent node is given up: 5 s.
"""
import json
import sys
import threading
import time

from confluent_kafka import KafkaException, Producer
from confluent_kafka.admin import AdminClient
from kafka import KafkaProducer

TICK, PATIENCE_MS = 0.02, 5000
bootstrap, topic, client = sys.argv[1:]


class Window:
    """The longest time without an acknowledgement, of each partition. One that is open still counts."""

    def __init__(self, partitions):
        self.lock, self.partitions = threading.Lock(), partitions
        self.acknowledged = dict.fromkeys(partitions, time.monotonic())
        self.mark()

    def mark(self):
        with self.lock:
            self.gaps, self.acks, self.errors = dict.fromkeys(self.partitions, 0.0), 0, {}

    def answered(self, partition, error=None):
        with self.lock:
            if error:
                self.errors[error] = self.errors.get(error, 0) + 1
                return
            now = time.monotonic()
            self.gaps[partition] = max(self.gaps[partition], now - self.acknowledged[partition])
            self.acknowledged[partition] = now
            self.acks += 1

    def tell(self):
        with self.lock:
            now = time.monotonic()
            gaps = [1000 * max(gap, now - self.acknowledged[partition]) for partition, gap in self.gaps.items()]
            return {"gap_ms": gaps, "acks": self.acks, "errors": self.errors}


def kafka_python():
    producer = KafkaProducer(bootstrap_servers=bootstrap.split(","), acks="all", request_timeout_ms=PATIENCE_MS)

    def send(partition):
        future = producer.send(topic, b"x" * 100, partition=partition)
        future.add_callback(lambda found: window.answered(found.partition))
        future.add_errback(lambda error: window.answered(partition, type(error).__name__))
    return send


def librdkafka():
    producer = Producer({"bootstrap.servers": bootstrap, "acks": "all", "socket.timeout.ms": PATIENCE_MS, "log_level": 0})

    def poll():
        while True:
            producer.poll(1)

    def send(partition):
        producer.produce(topic, b"x" * 100, partition=partition, on_delivery=lambda error, found: window.answered(
            found.partition(), error and error.name()))
    threading.Thread(target=poll, daemon=True).start()
    return send


def load():
    send = {"kafka-python": kafka_python, "librdkafka": librdkafka}[client]()
    while True:
        for partition in window.partitions:
            send(partition)
        time.sleep(TICK)


def replication() -> dict[str, int | list[int]]:
    try:
        found = admin.list_topics(topic, 10).topics[topic].partitions.values()
    except KafkaException:  # The request can go to the frozen node.
        return {"in_sync": 0, "leaders": [-1]}
    return {"in_sync": min(len(p.isrs) for p in found), "leaders": [p.leader for p in found]}


admin = AdminClient({"bootstrap.servers": bootstrap, "socket.timeout.ms": PATIENCE_MS, "log_level": 0})
window = Window(sorted(admin.list_topics(topic, 10).topics[topic].partitions))
threading.Thread(target=load, daemon=True).start()
for line in sys.stdin:
    if line.strip() == "mark":
        window.mark()
        continue
    print(json.dumps(window.tell() | replication()), flush=True)
