"""A process of pipeline.py: reads its share of a topic and writes what it makes of it, both in one transaction.

    pipeline_stage.py BOOTSTRAP NAME

Prints how many records each transaction had. Ends where something fails: who starts it does so again. As a static member it gets its
partitions back without a rebalance.
"""
import sys

from confluent_kafka import Consumer, Producer

bootstrap, name = sys.argv[1:]
common = {"bootstrap.servers": bootstrap, "reconnect.backoff.ms": 20, "reconnect.backoff.max.ms": 200}
revoked = []
consumer = Consumer({**common, "group.id": "pipeline", "group.instance.id": name, "isolation.level": "read_committed",
                     "enable.auto.commit": False, "auto.offset.reset": "earliest", "session.timeout.ms": 10_000})
producer = Producer({**common, "transactional.id": name, "transaction.timeout.ms": 10_000, "linger.ms": 5})
producer.init_transactions(30)
consumer.subscribe(["in"], on_revoke=lambda *_: revoked.append(True))
while True:
    messages = [message for message in consumer.consume(2000, 0.1) if not message.error()]
    if revoked:
        # They may be another's now; what is still this one's is read again.
        revoked.clear()
        continue
    if not messages:
        continue
    producer.begin_transaction()
    for message in messages:
        producer.produce("out", b"%d" % (int(message.value()) * 3 + 1), partition=message.partition())
    producer.send_offsets_to_transaction(consumer.position(consumer.assignment()), consumer.consumer_group_metadata(), 30)
    producer.commit_transaction(30)
    print(len(messages), flush=True)
