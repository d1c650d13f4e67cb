"""quixstreams for exactly_once.py: passes on each number of a topic with how many its key has had, in transactions.

usage: stream_counts.py BOOTSTRAP FROM TO STATE_FOLDER; a line of output for every 50 numbers
"""
import sys

from quixstreams import Application

bootstrap, source, output, folder = sys.argv[1:]
processed = 0


def count(number, state):
    known = state.get("count", 0) + 1
    state.set("count", known)
    return [number, known]


def tell(*_):
    global processed
    processed += 1
    if processed % 50 == 0:
        print(processed, flush=True)


application = Application(
    broker_address=bootstrap, consumer_group="quixstreams", auto_offset_reset="earliest", commit_interval=0.2,
    processing_guarantee="exactly-once", state_dir=folder, loglevel="CRITICAL", on_message_processed=tell,
    consumer_poll_timeout=0.1, consumer_extra_config={"session.timeout.ms": 6000, "isolation.level": "read_committed"},
    producer_extra_config={"transactional.id": "quixstreams", "transaction.timeout.ms": 10_000})
frame = application.dataframe(application.topic(source, value_deserializer="json", key_deserializer="str"))
frame = frame.apply(count, stateful=True)
frame.to_topic(application.topic(output, value_serializer="json", key_serializer="str"))
application.run()
