"""Accepts the records of the topic "tasks", and prints each delivery and confirmation with its monotonic time."""
import json
import sys
import time

from confluent_kafka import ShareConsumer

consumer = ShareConsumer(json.loads(sys.argv[1]))
consumer.subscribe(["tasks"])
while True:
    messages = list(consumer.poll(0.2))
    for message in messages:
        assert message.error() is None, message.error()
        print("delivered", int(message.value()), time.monotonic_ns(), flush=True)
        consumer.acknowledge(message)
    confirmed = {key.partition for key, error in consumer.commit_sync(10).items() if error is None}
    for message in messages:
        if message.partition() in confirmed:
            print("confirmed", int(message.value()), time.monotonic_ns(), flush=True)
