"""A producer or a group consumer with kafka-python's default settings: produce|consume TOPIC BOOTSTRAP CA.

The producer sends each line of its input to all partitions, and prints each acknowledged record. The consumer prints each record.
"""
import logging
import sys

import kafka

role, topic, bootstrap, ca = sys.argv[1:]
logging.basicConfig(format="%(asctime)s %(name)s %(message)s")

config = {"bootstrap_servers": bootstrap.split(","), "security_protocol": "SSL", "ssl_cafile": ca}


def report(value, record):
    print(record.partition, record.offset, value.decode(), flush=True)


if role == "produce":
    producer = kafka.KafkaProducer(**config)
    partitions = producer.partitions_for(topic)
    for line in sys.stdin.buffer:
        for partition in partitions:
            producer.send(topic, line.strip(), partition=partition).add_callback(report, line.strip())
    producer.flush()
    producer.close()
else:
    for record in kafka.KafkaConsumer(topic, **config, group_id=topic, auto_offset_reset="earliest"):
        report(record.value, record)
