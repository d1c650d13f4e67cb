"""The functions that pyspark.mllib calls in Spark's JVM. ModelUpdate.swift does the training, and describes its request."""
from __future__ import annotations

import functools
import math
from collections.abc import Callable
from typing import Any

import grpc
import numpy
from pyspark.errors import IllegalArgumentException
from pyspark.mllib.linalg import DenseVector
from pyspark.sql.types import BinaryType, StructField, StructType

from _millrace.spark.classic.binding import field
from _millrace.spark.classic.refusals import refuse
from _millrace.spark.mllib.points import encode_labeled, encode_vectors

BLOCKS = StructType([StructField("block", BinaryType())])
# The model must fit in one message of the client, which has at most 128 MiB.
MAX_NUMBERS = 16_000_000


def require(is_valid: bool, name: str, rule: str, value: Any) -> None:
    if not is_valid:
        raise IllegalArgumentException(f"{name} must be {rule}, but is {value}")


def train(learner: str, blocks: Any, model: Any, cluster_weights: Any = (), **parameters: float) -> Any:
    """Run the RDD of blocks and train on it in the server. Only the model passes through this process."""
    size = model.size + len(cluster_weights)
    require(size <= MAX_NUMBERS, "the model's size", f"at most {MAX_NUMBERS} numbers", size)
    frame = blocks.toDF(BLOCKS)
    client = frame.sparkSession.client
    parts = [learner.encode(), frame._plan.plan(client).SerializeToString(),
             *(numpy.asarray(numbers, "<f8").tobytes() for numbers in (model, cluster_weights))]
    entries = [field(1, name.encode()) + field(2, repr(float(value)).encode()) for name, value in parameters.items()]
    message = client._execute_plan_request_with_metadata()
    message.plan.command.extension.type_url = "millrace/train"
    message.plan.command.extension.value = b"".join([*(field(number, part) for number, part in enumerate(parts, 1)),
                                                     *(field(5, entry) for entry in entries)])
    try:
        responses = client._stub.ExecutePlan(message, metadata=client._builder.metadata())
        return numpy.frombuffer(b"".join(response.extension.value for response in responses), "<f8").copy()
    except grpc.RpcError as error:
        client._handle_error(error)
        raise


def update_clusters(centers: list[Any], weights: list[float], points: Any, decay: float, unit: str) -> tuple[Any, Any]:
    sizes = sorted({len(center) for center in centers})
    require(len(centers) > 0, "the number of centers", "at least 1", 0)
    require(len(sizes) == 1 and sizes[0] > 0, "the size of the centers", "the same for all, and at least 1", sizes)
    require(len(weights) == len(centers), "the number of cluster weights", f"{len(centers)}, one for each center", len(weights))
    require(0 <= decay <= 1, "decayFactor", "from 0 to 1", decay)
    matrix = numpy.array([center.toArray() for center in centers])
    require(numpy.isfinite(matrix).all(), "each center", "finite", matrix[~numpy.isfinite(matrix).all(axis=1)][:1])
    numbers = train("kmeans", points.mapPartitions(encode_vectors), matrix, weights, decay=decay, decaysPerPoint=unit == "points")
    return numbers[:-len(centers)].reshape(len(centers), -1), numbers[-len(centers):]


def clustering_cost(points: Any, centers: list[Any]) -> float:
    return float(points.map(lambda point: min(point.squared_distance(center) for center in centers)).sum())


def descend(learner: str, points: Any, iterations: int, step: float, fraction: float, initial: Any, penalty: float,
            penalty_kind: str | None, has_intercept: bool, validates: bool, tolerance: float) -> tuple[Any, ...]:
    if penalty_kind == "l1":
        refuse("regType='l1'", "use 'l2', or scikit-learn's SGDRegressor or SGDClassifier")
    require(penalty_kind in (None, "none", "l2"), "regType", "'l2' or None", repr(penalty_kind))
    require(0 < step < math.inf, "stepSize", "finite and above 0", step)
    require(0 <= iterations < 1 << 31, "numIterations", "from 0 to 2147483647", iterations)
    require(0 < fraction <= 1, "miniBatchFraction", "above 0 and at most 1", fraction)
    require(0 <= penalty < math.inf, "regParam", "finite and at least 0", penalty)
    require(0 <= tolerance <= 1, "convergenceTol", "from 0 to 1", tolerance)
    size, is_logistic = len(initial), learner == "logistic"
    require(size > 0, "the number of initial weights", "at least 1", size)
    weights = numpy.append(initial.toArray(), [1.0] * has_intercept)
    if iterations:
        encode = functools.partial(encode_labeled, is_binary=is_logistic and validates, has_intercept=has_intercept)
        weights = train(learner, points.mapPartitions(encode), weights, iterations=iterations, stepSize=step, fraction=fraction,
                        l2=penalty if penalty_kind == "l2" else 0, tolerance=tolerance)
    model = DenseVector(weights[:size]), float(weights[size]) if has_intercept else 0.0
    return (*model, size, 2) if is_logistic else model


FUNCTIONS: dict[str, Callable[..., Any]] = {
    "updateStreamingKMeansModel": update_clusters,
    "computeCostKmeansModel": clustering_cost,
    "trainLinearRegressionModelWithSGD": functools.partial(descend, "linear"),
    "trainLogisticRegressionModelWithSGD": functools.partial(descend, "logistic"),
}
