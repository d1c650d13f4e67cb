"""Produce the jobs' input, and remember it for the check of their results."""
import json
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import asdict, dataclass

from confluent_kafka import Producer

from Benchmarks.ageing.jobs import INPUT

RATE = 10
KEYS = 100


@dataclass(frozen=True)
class Event:
    id: int
    key: str
    ms: int


class Feed:
    def __init__(self, producer: Producer) -> None:
        self.producer = producer
        self.events: list[Event] = []
        self.errors: list[str] = []

    def send(self, ahead_ms: int = 0) -> None:
        number = len(self.events)
        event = Event(number, f"k{number % KEYS}", int(time.time() * 1000) + ahead_ms)
        self.events.append(event)

        self.producer.produce(INPUT, json.dumps(asdict(event)), key=event.key, on_delivery=self._note_delivery)
        self.producer.poll(0)

    def flush(self) -> None:
        if self.producer.flush(120) or self.errors:
            sys.exit(f"ageing: input records were not acknowledged: {self.errors[0] if self.errors else 'timed out'}")

    @contextmanager
    def flowing(self) -> Iterator[None]:
        """Send RATE records a second, on a fixed schedule."""
        stopped = threading.Event()
        thread = threading.Thread(target=self._send_until, args=[stopped])
        thread.start()

        try:
            yield
        finally:
            stopped.set()
            thread.join()

        self.flush()

    def _send_until(self, stopped: threading.Event) -> None:
        due = time.monotonic()
        while not stopped.wait(max(due - time.monotonic(), 0)):
            self.send()
            due += 1 / RATE

    def _note_delivery(self, error: object, _message: object) -> None:
        if error:
            self.errors.append(str(error))
