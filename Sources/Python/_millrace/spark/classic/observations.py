"""Fills an `Observation` from any action. The client misses those of checkpoints, RDDs and queries of views."""
from __future__ import annotations

import weakref
from collections.abc import Callable

from pyspark.sql.connect.client import SparkConnectClient
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.connect.expressions import LiteralExpression
from pyspark.sql.connect.observation import Observation

from _millrace.spark.classic.patching import wraps

# The observations without a result, by the plan id of their DataFrame.
waiting: weakref.WeakValueDictionary[int, Observation] = weakref.WeakValueDictionary()


def install_observations() -> None:
    @wraps(Observation, "_on")
    def attach(original: Callable[..., DataFrame], observation: Observation, *values: object) -> DataFrame:
        frame = original(observation, *values)
        waiting[frame._plan._plan_id] = observation
        return frame

    @wraps(SparkConnectClient, "_verify_response_integrity")
    def receive(original: Callable[..., None], client: SparkConnectClient, response: object) -> None:
        original(client, response)
        for metrics in getattr(response, "observed_metrics", ()):
            if observation := waiting.pop(metrics.plan_id, None):
                values = [LiteralExpression._to_value(value) for value in metrics.values]
                observation._result.update({key: values[index] for index, key in enumerate(metrics.keys)})
