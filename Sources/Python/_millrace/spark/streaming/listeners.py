"""The events of a `StreamingListener`."""
from __future__ import annotations

import time
import traceback
from typing import Any

from _millrace.spark.classic.java import JavaObject
from _millrace.spark.streaming.nodes import Time


class Info(JavaObject):
    """An object of Spark whose fields are methods."""

    def __init__(self, **fields: Any) -> None:
        vars(self).update({name: (lambda value=value: value) for name, value in fields.items()})


def now() -> int:
    return int(time.time() * 1000)


class BatchEvents:
    """Notifies the listeners of the steps of one batch. As in Spark, a time that is not known yet is -1."""

    def __init__(self, listeners: list[Any], batch_time: int, records: dict[int, int]) -> None:
        self.listeners, self.time, self.records = listeners, Time(batch_time), records
        self.submitted, self.started, self.output_started = now(), -1, -1
        self.outputs: dict[int, Info] = {}

    def post(self, method: str, **fields: Any) -> None:
        post(self.listeners, method, **fields)

    def batch(self, method: str, ended: int = -1) -> None:
        if not self.listeners:
            return
        inputs = {number: Info(inputStreamId=number, numRecords=count, metadata={}, metadataDescription=None)
                  for number, count in self.records.items()}
        # A batch that is late has waited since its time.
        waited = self.started - self.time if self.started >= 0 else -1
        self.post(method, batchInfo=Info(
            batchTime=self.time, streamIdToInputInfo=inputs, numRecords=sum(self.records.values()), submissionTime=self.submitted,
            processingStartTime=self.started, processingEndTime=ended, schedulingDelay=waited,
            processingDelay=ended - self.started if ended >= 0 else -1, totalDelay=ended - self.time if ended >= 0 else -1,
            outputOperationInfos=dict(self.outputs)))

    def output(self, number: int, is_finished: bool, failure: str | None = None) -> None:
        if not self.listeners:
            return
        self.output_started = self.output_started if is_finished else now()
        self.outputs[number] = Info(batchTime=self.time, id=number, name="foreachRDD", description="", failureReason=failure,
                                    startTime=self.output_started, endTime=now() if is_finished else -1)
        self.post(f"onOutputOperation{'Completed' if is_finished else 'Started'}", outputOperationInfo=self.outputs[number])


def post(listeners: list[Any], method: str, **fields: Any) -> None:
    """The failure of a listener does not stop the context."""
    for listener in list(listeners):
        try:
            getattr(listener, method)(Info(**fields))
        except Exception:
            traceback.print_exc()
