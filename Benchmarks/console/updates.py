"""Write a dashboard topic in transactions, as a job's dashboard sink does, and read it with a plain consumer."""
import json
import random
import time
from multiprocessing.connection import Connection

from kafka import KafkaConsumer, KafkaProducer, TopicPartition

TOPIC = "bench.dashboard"
PAGE = "/dashboard?job=bench&name=Bench"
COMMITS_PER_SECOND = 10
SERIES_POINTS, SCATTER_POINTS, TOP_ROWS = 300, 500, 10
PANELS = {"commit": "number", "top": "top", "table": "table", "series": "series", "scatter": "scatter"}


def encode(value: object) -> bytes:
    return json.dumps(value, separators=(",", ":")).encode()


class Writer:
    """Maintains one panel of each kind. The number panel and the table's first row hold the number of the last commit."""

    def __init__(self, server: str, rows: int) -> None:
        self.rows, self.commits, self.random = rows, 0, random.Random(1)
        self.producer = KafkaProducer(bootstrap_servers=server, transactional_id="bench", linger_ms=5)
        self.producer.init_transactions()
        self.producer.begin_transaction()
        for position, (name, kind) in enumerate(PANELS.items()):
            limit = TOP_ROWS if kind == "top" else 10_000
            self._send([name], {"kind": kind, "title": name, "position": position, "limit": limit})
        for row in range(rows):
            self._send(["table", f"key-{row:05}"], 0)
        for point in range(SERIES_POINTS):
            self._move_series(point - SERIES_POINTS + 1)
        for point in range(SCATTER_POINTS):
            self._move_point(point)
        for row in range(TOP_ROWS):
            self._send(["top", f"key-{row}"], 0)
        self._send(["commit", ""], 0)
        self.producer.commit_transaction()

    def run(self, rate: int, seconds: float) -> dict[int, float]:
        """Update `rate` rows a second. Return the wall-clock time at which each commit was requested."""
        requested, start = {}, time.monotonic()
        for tick in range(max(1, round(seconds * COMMITS_PER_SECOND))):
            time.sleep(max(0, start + tick / COMMITS_PER_SECOND - time.monotonic()))
            self.commits += 1
            self.producer.begin_transaction()
            self._update(rate // COMMITS_PER_SECOND)
            self.producer.flush()
            requested[self.commits] = time.time()
            self.producer.commit_transaction()
        return requested

    def close(self) -> None:
        self.producer.close()

    def _update(self, count: int) -> None:
        self._move_series(self.commits)
        self._move_point(self.commits % SCATTER_POINTS)
        self._send(["top", f"key-{self.random.randrange(TOP_ROWS)}"], self.commits)
        # The other six updates are outside this loop.
        for _ in range(count - 6):
            self._send(["table", f"key-{self.random.randrange(self.rows):05}"], self.commits)
        self._send(["table", "key-00000"], self.commits)
        self._send(["commit", ""], self.commits)

    def _move_series(self, step: int) -> None:
        """Add a point and delete the oldest one, so that the series keeps its length."""
        origin = 1_700_000_000_000
        self._send(["series", str(origin + step * 1000)], self.random.randrange(100))
        self._send(["series", str(origin + (step - SERIES_POINTS) * 1000)], None)

    def _move_point(self, point: int) -> None:
        self._send(["scatter", str(point)], {"x": self.random.random(), "y": self.random.random(), "group": str(point % 3)})

    def _send(self, key: list[str], value: object) -> None:
        self.producer.send(TOPIC, key=encode(["Bench", *key]), value=None if value is None else encode(value))


def consume(server: str, last_commit: int, results: Connection) -> None:
    """Send None after the initial rows, and then the wall-clock time at which each commit was read."""
    consumer = KafkaConsumer(bootstrap_servers=server, isolation_level="read_committed", auto_offset_reset="earliest")
    consumer.assign([TopicPartition(TOPIC, 0)])
    key, seen = encode(["Bench", "commit", ""]), []
    for record in consumer:
        if record.key == key:
            commit = int(record.value)
            seen.append((commit, time.time()))
            if commit == 0:
                results.send(None)
            if commit == last_commit:
                break
    results.send(seen)
    consumer.close()
