"""The producer. Each record starts with the monotonic time at which it was sent."""
import time

from confluent_kafka import Producer

RATE = 5000


def produce(server: str, topic: str, count: int, paced: bool) -> None:
    producer = Producer({"bootstrap.servers": server, "batch.num.messages": 100, "linger.ms": 0 if paced else 100})
    producer.list_topics(topic, 30)
    start = time.monotonic()
    for number in range(1, count + 1):
        if paced:
            time.sleep(max(0, start + number / RATE - time.monotonic()))
        elif number % 10_000 == 0:
            producer.flush(60)
        producer.produce(topic, time.monotonic_ns().to_bytes(8).ljust(1024))
    producer.flush(60)
