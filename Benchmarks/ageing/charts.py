"""Shorten the hour of chart points that a job keeps in its status topic, for which there is no setting."""
import time

from Benchmarks.ageing.deployment import Deployment

# As in LaneSample.swift.
INTERVAL_MS = 15_000
SLOTS = 240


class ChartHistory:
    def __init__(self, deployment: Deployment, keep_ms: int) -> None:
        self.deployment = deployment
        self.keep_ms = keep_ms
        self.oldest = self._first_kept()

    def expire(self) -> None:
        """Delete the points that have become too old. Every job has one lane."""
        if self.keep_ms >= INTERVAL_MS * (SLOTS - 1):
            return

        while self.oldest < self._first_kept():
            for job in self.deployment.jobs:
                self.deployment.feed.producer.produce(f"{job}.status", None, key=f"sample/0/{self.oldest % SLOTS}")
            self.oldest += 1

    def _first_kept(self) -> int:
        return (int(time.time() * 1000) - self.keep_ms) // INTERVAL_MS
