"""Runs 20 kafka-python 2 consumers with 30,000-character client ids in one group, for large_groups.py.

    long_id_consumers.py BOOTSTRAP GROUP TOPIC

Prints `stable` once each has one partition, or the name of the first error. Exits without leaving the group.
"""
import os
import queue
import sys
import threading
import time

from kafka import KafkaConsumer

MEMBERS = 20
bootstrap, group, topic = sys.argv[1:]
owned = [0] * MEMBERS
errors = queue.Queue()


def consume(index):
    try:
        consumer = KafkaConsumer(topic, bootstrap_servers=bootstrap.split(","), group_id=group, client_id="x" * 30000,
                                 api_version=(2, 5, 0), session_timeout_ms=120_000, heartbeat_interval_ms=300,
                                 enable_auto_commit=False)
        while True:
            consumer.poll(200)
            owned[index] = len(consumer.assignment())
    except Exception as error:
        errors.put(type(error).__name__)


for member in range(MEMBERS):
    threading.Thread(target=consume, args=(member,), daemon=True).start()
while errors.empty() and owned != [1] * MEMBERS:
    time.sleep(0.05)
print("stable" if errors.empty() else errors.get(), flush=True)
os._exit(0)
