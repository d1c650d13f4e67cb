"""Compare every job's output with a plain Python reference. No reader uses Millrace's code."""
import json
import sys
import time
from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict

import pyarrow.parquet
from confluent_kafka import Consumer, TopicPartition
from deltalake import DeltaTable
from harness.iceberg import Lake

from Benchmarks.ageing.deployment import QUIET, TIMEOUT_SECONDS, Deployment
from Benchmarks.ageing.feed import Event
from Benchmarks.ageing.jobs import OUTPUT_TOPICS, WINDOW_MS

Row = Mapping[str, object]
COUNTING_JOBS = ("count", "complete", "dstream", "sql-count")


def expected_rows(job: str, events: Sequence[Event]) -> list[Row]:
    """The last event must close all windows but its own."""
    if job in COUNTING_JOBS:
        return [{"key": key, "n": count} for key, count in Counter(event.key for event in events).items()]

    if job.endswith("window"):
        windows: dict[tuple[str, int], list[int]] = defaultdict(list)
        for event in events[:-1]:
            windows[event.key, event.ms // WINDOW_MS].append(event.id)
        return [{"key": key, "n": len(ids), "id": min(ids)} for (key, _), ids in windows.items()]

    return [asdict(event) for event in events if event.id % 2 == 0 or not job.endswith("filter")]


def multiset(rows: Iterable[Row]) -> Counter[str]:
    return Counter(json.dumps(row, sort_keys=True) for row in rows)


class Results:
    """Reads the output topics during the run, before retention deletes their records."""

    def __init__(self, deployment: Deployment) -> None:
        self.deployment = deployment
        # The rows of each job, by key if a row replaces earlier ones, and otherwise by offset.
        self.consumed: dict[str, dict[object, Row]] = defaultdict(dict)

        # Rare, large fetches add little to the nodes' CPU time.
        self.consumer = Consumer(deployment.cluster.librdkafka(
            group_id="results", enable_auto_commit=False, isolation_level="read_committed", auto_offset_reset="error",
            fetch_min_bytes=1_000_000, fetch_wait_max_ms=2000) | QUIET)
        self.consumer.assign([TopicPartition(topic, 0, 0) for topic in OUTPUT_TOPICS.values()])

    def close(self) -> None:
        self.consumer.close()

    def consume(self) -> None:
        while (message := self.consumer.poll(0)) is not None:
            if message.error():
                sys.exit(f"ageing: reading {message.topic()} failed: {message.error()}")

            job = message.topic().removesuffix("-out")
            row = json.loads(message.value())
            self.consumed[job][row["key"] if job in COUNTING_JOBS else message.offset()] = row

    def require_exact(self) -> None:
        """Close the windows, and wait for the last commits. Exit if a row is missing or surplus."""
        self.deployment.feed.send(ahead_ms=2 * WINDOW_MS)
        self.deployment.feed.flush()

        deadline = time.monotonic() + TIMEOUT_SECONDS
        while differences := [text for job in self.deployment.jobs if (text := self._difference(job))]:
            if time.monotonic() > deadline:
                sys.exit("\n  ".join([f"ageing: results are wrong {TIMEOUT_SECONDS} s after the last record:", *differences]))

            time.sleep(5)
            self.consume()

    def _difference(self, job: str) -> str | None:
        try:
            found = multiset(self._rows(job))
        except (OSError, json.JSONDecodeError) as error:  # The job may be writing or replacing the file.
            return f"{job}: {error}"

        expected = multiset(expected_rows(job, self.deployment.feed.events))
        if found == expected:
            return None

        missing = expected - found
        surplus = found - expected
        return f"{job}: {missing.total()} missing rows {list(missing)[:2]}, {surplus.total()} surplus rows {list(surplus)[:2]}"

    def _rows(self, job: str) -> list[Row]:
        path = self.deployment.outputs / job

        match job:
            case "parquet":
                return list(pyarrow.parquet.read_table(path).to_pylist())
            case "delta":
                return list(pyarrow.parquet.read_table(DeltaTable(path).file_uris()).to_pylist())
            case "iceberg":
                return list(Lake().table(path).scan().to_arrow().to_pylist())
            case "dstream":
                return list(json.loads(path.read_text()))
            case "foreach":
                # A batch can run again after a restart, and must then have the same number and rows.
                batches = map(json.loads, set(path.read_text().splitlines()))
                return [row for batch in batches for row in batch["rows"]]
            case _:
                return list(self.consumed[job].values())
