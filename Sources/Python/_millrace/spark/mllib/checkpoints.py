"""Stores the model of `trainOn` with each batch, so that a context that resumes continues it."""
from __future__ import annotations

from collections.abc import Callable
from typing import Any

from _millrace.spark.classic.patching import wraps


class Clusters:
    """The model of a StreamingKMeans."""

    @staticmethod
    def shape(model: Any) -> str:
        return f"{len(model.centers)} centers of size {len(model.centers[0]) if len(model.centers) else 0}"

    @staticmethod
    def save(model: Any) -> list[Any]:
        from pyspark.mllib.linalg import _convert_to_vector

        return [[_convert_to_vector(center).toArray() for center in model.centers], list(map(float, model.clusterWeights))]

    @staticmethod
    def load(algorithm: Any, numbers: list[Any]) -> None:
        import numpy

        # Training also changes this model in place, so a program can keep the result of latestModel().
        model = algorithm.latestModel()
        model.centers, model._clusterWeights = numpy.array(numbers[0]), list(numpy.array(numbers[1]))


class Weights:
    """The model of a streaming regression, which has no intercept."""

    @staticmethod
    def shape(model: Any) -> str:
        return f"{len(model.weights)} weights"

    @staticmethod
    def save(model: Any) -> Any:
        return model.weights.toArray()

    @staticmethod
    def load(algorithm: Any, numbers: Any) -> None:
        # A model that has not been trained keeps the threshold that the program has set.
        if numbers.tolist() != algorithm.latestModel().weights.toArray().tolist():
            algorithm.setInitialWeights(numbers)


def store_with_batches(algorithm_class: type) -> None:
    name = algorithm_class.__name__
    kind = Clusters if name == "StreamingKMeans" else Weights

    @wraps(algorithm_class, "trainOn")
    def train_on(original: Callable[..., None], algorithm: Any, dstream: Any) -> None:
        original(algorithm, dstream)
        shape = kind.shape(algorithm.latestModel())

        def load(value: dict[str, Any]) -> None:
            if value["shape"] != shape:
                raise ValueError(f"the checkpoint has a {name} with {value['shape']}, but the program starts it with {shape}; "
                                 "restore the earlier size, or start with a new checkpoint")
            kind.load(algorithm, value["numbers"])

        dstream.context()._graph.keep_value(name, lambda: {"shape": shape, "numbers": kind.save(algorithm.latestModel())}, load)
