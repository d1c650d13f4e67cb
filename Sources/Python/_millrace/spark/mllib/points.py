"""Encodes a partition's training points in the process of its task. TrainingPoints.swift reads the blocks.

A point is its length, its label, its size, the number of its indices or -1 if it is dense, its values, and its indices.
"""
from __future__ import annotations

import struct
from collections.abc import Iterable, Iterator
from typing import Any

from pyspark.mllib.linalg import DenseVector, SparseVector, _convert_to_vector
from pyspark.mllib.regression import LabeledPoint
from pyspark.mllib.util import MLUtils

HEADER = struct.Struct("<Idii")
BLOCK_BYTES = 1 << 20


def encode(points: Iterable[tuple[float, Any]]) -> Iterator[tuple[bytes]]:
    """Return rows with one block each."""
    block, pack, fixed = bytearray(), HEADER.pack, HEADER.size - 4
    for label, vector in points:
        if type(vector) is not DenseVector:
            vector = _convert_to_vector(vector)
        if isinstance(vector, SparseVector):
            numbers = vector.values.astype("<f8", copy=False).tobytes() + vector.indices.astype("<i4", copy=False).tobytes()
            block += pack(fixed + len(numbers), label, vector.size, len(vector.indices))
        else:
            numbers = vector.array.tobytes()
            block += pack(fixed + len(numbers), label, len(numbers) // 8, -1)
        block += numbers
        if len(block) >= BLOCK_BYTES:
            yield (bytes(block),)
            block.clear()
    if block:
        yield (bytes(block),)


def encode_vectors(vectors: Iterable[Any]) -> Iterator[tuple[bytes]]:
    return encode((0.0, vector) for vector in vectors)


def encode_labeled(points: Iterable[Any], is_binary: bool, has_intercept: bool) -> Iterator[tuple[bytes]]:
    """The intercept is the weight of a last feature that is always 1."""
    def split(point: Any) -> tuple[float, Any]:
        if not isinstance(point, LabeledPoint):
            raise TypeError(f"a regression requires LabeledPoint elements, but one is a {type(point).__name__}")
        if is_binary and point.label not in (0, 1):
            raise ValueError(f"the label of a logistic regression must be 0 or 1, but is {point.label}")
        return point.label, MLUtils.appendBias(point.features) if has_intercept else point.features

    return encode(map(split, points))
