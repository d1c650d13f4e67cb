"""Workarounds for three bugs of kafka-python 3.0.13. They use only its public API, as an application would."""
import threading
import time

from kafka import KafkaConsumer
from kafka.errors import KafkaTimeoutError

# A producer for `abandon` needs these settings, so that its pending records expire soon.
TRANSACTIONAL_TIMEOUTS = {"transaction_timeout_ms": 10_000, "request_timeout_ms": 5000, "delivery_timeout_ms": 10_000}

# A consumer without a group can miss the metadata of its subscription. It then has no partitions until the next refresh.
WITHOUT_GROUP = {"metadata_max_age_ms": 5000}


def abandon(producer):
    """Close a producer without waiting for its pending records.

    While records are pending, `close` raises and leaves the sender thread running. It succeeds once they have expired.
    """
    def try_close(timeout):
        try:
            producer.close(timeout=timeout)
            return True
        except KafkaTimeoutError:
            return False

    def keep_trying():
        while not try_close(1):
            pass

    if not try_close(0):
        threading.Thread(target=keep_trying, daemon=True).start()


def end_offsets(settings, partitions, timeout):
    """Return the end offsets of the partitions, even if a leader has just moved.

    `KafkaConsumer.end_offsets` retries at the former leader without refreshing metadata, so each attempt uses a new consumer.
    """
    deadline = time.monotonic() + timeout
    while True:
        consumer = KafkaConsumer(**settings)
        try:
            return consumer.end_offsets(partitions, timeout_ms=5000)
        except KafkaTimeoutError:
            if time.monotonic() > deadline:
                raise
        finally:
            consumer.close()
