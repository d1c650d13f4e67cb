"""Consumers that read what is committed, one of each client: all records of a topic, as partition and text."""
import asyncio
import subprocess
import time

from aiokafka import AIOKafkaConsumer, TopicPartition as AiokafkaPartition
from confluent_kafka import Consumer, TopicPartition
from kafka import KafkaConsumer, TopicPartition as KafkaPythonPartition

from harness.kafka_python_workarounds import end_offsets

PATIENCE = 60


def with_librdkafka(cluster, topic, partitions):
    consumer = Consumer(cluster.librdkafka(
        group_id="reader", isolation_level="read_committed", enable_auto_commit=False, enable_partition_eof=True,
        auto_offset_reset="earliest"))
    consumer.assign([TopicPartition(topic, partition, 0) for partition in range(partitions)])
    found, ended, end = [], set(), time.monotonic() + PATIENCE
    while len(ended) < partitions:
        if time.monotonic() > end:
            raise SystemExit(f"partitions {set(range(partitions)) - ended} of {topic} are not read to their end\n{cluster.logs()}")
        for message in consumer.consume(500, timeout=0.2):
            if message.error():
                ended.add(message.partition())
            else:
                found.append((message.partition(), message.value().decode()))
    consumer.close()
    return found


def with_kafka_python(cluster, topic, partitions):
    settings = cluster.kafka_python(isolation_level="read_committed", auto_offset_reset="earliest")
    places = [KafkaPythonPartition(topic, partition) for partition in range(partitions)]
    ends = end_offsets(settings, places, PATIENCE)
    consumer = KafkaConsumer(**settings)
    consumer.assign(places)
    found, end = [], time.monotonic() + PATIENCE
    while any(consumer.position(place) < ends[place] for place in places):
        if time.monotonic() > end:
            raise SystemExit(f"kafka-python reads {topic} to {[consumer.position(place) for place in places]} of {ends}")
        for records in consumer.poll(timeout_ms=200).values():
            found += [(record.partition, record.value.decode()) for record in records]
    consumer.close()
    return found


def with_aiokafka(cluster, topic, partitions):
    async def read():
        consumer = AIOKafkaConsumer(**cluster.aiokafka(isolation_level="read_committed", auto_offset_reset="earliest"))
        await consumer.start()
        places = [AiokafkaPartition(topic, partition) for partition in range(partitions)]
        consumer.assign(places)
        found, ends, end = [], await consumer.end_offsets(places), time.monotonic() + PATIENCE
        while any([await consumer.position(place) < ends[place] for place in places]):
            if time.monotonic() > end:
                raise SystemExit(f"aiokafka does not read {topic} to {ends}")
            for records in (await consumer.getmany(timeout_ms=200)).values():
                found += [(record.partition, record.value.decode()) for record in records]
        await consumer.stop()
        return found
    return asyncio.run(read())


def with_java(cluster, topic, partitions):
    program = cluster.java("TransactionReader.java", topic, str(partitions))
    try:
        output, _ = program.communicate(timeout=PATIENCE)
    except subprocess.TimeoutExpired:
        program.kill()
        raise SystemExit(f"Java does not read {topic} to its end\n{cluster.logs()}")
    if program.returncode:
        raise SystemExit(f"Java's consumer failed: {program.returncode}\n{cluster.logs()}")
    records = (line.split(" ", 1) for line in output.splitlines())
    return [(int(partition), text) for partition, text in records]


READERS = {"librdkafka": with_librdkafka, "kafka-python": with_kafka_python, "aiokafka": with_aiokafka, "java": with_java}
