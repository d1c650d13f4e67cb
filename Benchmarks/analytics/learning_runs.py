"""The learning workloads of Benchmarks/analytics: LearningBench compared with scikit-learn and SciPy."""
import json
from pathlib import Path
from typing import Any

import numpy as np
from scipy import sparse, special
from scipy.spatial.distance import cdist
from sklearn.cluster import MiniBatchKMeans
from sklearn.linear_model import SGDClassifier

from Benchmarks.analytics.peer_report import print_row, require_same, run_program
from Benchmarks.common.peers import fastest

CENTERS, DIMENSIONS = 100, 64
BATCHES = 10
FEATURES, ENTRIES = 1000, 20


def write_points(rows: int, work: Path) -> tuple[Any, Path]:
    """Write points around random centers as JSON lines, with all their digits."""
    random = np.random.default_rng(1)
    points = random.normal(size=(CENTERS, DIMENSIONS))[random.integers(CENTERS, size=rows)]
    points += random.normal(size=points.shape)
    path = work / "points.jsonl"
    path.write_text("".join(json.dumps({"features": point}, separators=(",", ":")) + "\n" for point in points.tolist()))
    return points, path


def new_kmeans(points: Any) -> Any:
    return MiniBatchKMeans(CENTERS, init=points[:CENTERS], n_init=1, compute_labels=False, reassignment_ratio=0)


def kmeans(program: Path, rows: int, work: Path) -> None:
    points, path = write_points(rows, work)
    [own] = run_program(program, "kmeans", path, CENTERS)
    require_same("kmeans", own["check"], cdist(points, points[:CENTERS], "sqeuclidean").min(axis=1).sum())
    model = new_kmeans(points)
    seconds, _ = fastest(50, lambda: model.partial_fit(points))
    print_row("k-means, per point", own["cpu"], "scikit-learn MiniBatchKMeans", seconds / rows, goal=1)


def streaming_centers(points: Any) -> Any:
    """Return the centers after BATCHES updates with the same points, without decay."""
    centers, weights = points[:CENTERS].copy(), np.ones(CENTERS)
    for _ in range(BATCHES):
        nearest = cdist(points, centers, "sqeuclidean").argmin(axis=1)
        sums = centers * weights[:, None]
        np.add.at(sums, nearest, points)
        weights += np.bincount(nearest, minlength=CENTERS)
        centers = sums / weights[:, None]
    return centers


def job(program: Path, rows: int, work: Path) -> None:
    points, path = write_points(rows, work)
    [one], [four] = (run_program(program, "job", path, CENTERS, BATCHES, lanes) for lanes in (1, 4))
    expected = np.square(streaming_centers(points)).sum()
    require_same("job", one["check"], expected)
    require_same("job on four lanes", four["check"], expected)
    lines, model = path.read_bytes().splitlines(), new_kmeans(points)
    parsing, _ = fastest(5, lambda: [json.loads(line) for line in lines])
    whole, _ = fastest(5, lambda: model.partial_fit(np.array([json.loads(line)["features"] for line in lines])))
    print_row("k-means job, per point", one["cpu"], "json.loads alone", parsing / rows, goal=5)
    print_row("", one["cpu"], "json.loads and MiniBatchKMeans", whole / rows)
    print_row("  on four lanes", four["cpu"], "one lane", one["cpu"], goal=1 / 3)


def gradient(program: Path, rows: int, work: Path) -> None:
    random = np.random.default_rng(2)
    indices = np.array([np.sort(random.choice(FEATURES, ENTRIES, replace=False)) for _ in range(rows)], dtype=np.int32)
    values, labels = random.normal(size=indices.shape), random.integers(2, size=rows).astype(float)
    path = work / "sparse.jsonl"
    with path.open("w") as file:
        for columns, numbers, label in zip(indices.tolist(), values.tolist(), labels.tolist(), strict=True):
            print(json.dumps({"features": {"size": FEATURES, "indices": columns, "values": numbers}, "label": label}), file=file)
    [own] = run_program(program, "gradient", path)

    offsets = np.arange(0, values.size + 1, ENTRIES, dtype=np.int32)
    matrix = sparse.csr_array((values.ravel(), indices.ravel(), offsets), shape=(rows, FEATURES))
    transposed, weights = matrix.T, np.cos(np.arange(FEATURES))
    seconds, result = fastest(200, lambda: transposed @ (special.expit(matrix @ weights) - labels))
    require_same("gradient", own["check"], np.square(result).sum())
    print_row("gradient, per row", own["cpu"], "SciPy sparse products", seconds / rows, goal=1)
    model = SGDClassifier(loss="log_loss")
    seconds, _ = fastest(20, lambda: model.partial_fit(matrix, labels, classes=[0, 1]))
    print_row("", own["cpu"], "scikit-learn SGDClassifier", seconds / rows)
