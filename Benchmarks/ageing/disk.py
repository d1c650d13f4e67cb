"""Measure the files that a deployment keeps, and the bytes that its nodes append."""
import os
from collections import defaultdict
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from Benchmarks.ageing.deployment import NODES, Deployment
from Benchmarks.ageing.jobs import topic_kind

OWN_DATA = "own data"
TABLE_METADATA = {"_delta_log", "_spark_metadata", "metadata"}


def files(directory: Path) -> Iterator[tuple[Path, int]]:
    """Yield each file and its size, without the holes of a sparse file."""
    for parent, _, names in os.walk(directory):
        for name in names:
            path = Path(parent, name)
            with suppress(FileNotFoundError):
                status = path.lstat()
                yield path, min(status.st_size, status.st_blocks * 512)


def kinds_of(topic: str) -> list[str]:
    kind = topic_kind(topic)
    if kind in ("input", "outputs"):
        return [f"{OWN_DATA}: topics"]

    return ["metadata log"] if topic == "__cluster_metadata" else ["bookkeeping topics", f"bookkeeping topics: {kind}"]


def file_sizes(deployment: Deployment) -> dict[str, list[int]]:
    """Return the sizes of the files of each kind. Topics count with all their replicas."""
    sizes: dict[str, list[int]] = defaultdict(list)
    sizes["worker directory"] = [size for _, size in files(deployment.worker_home / "work")]

    for topic, directory in deployment.partitions():
        replica = [size for _, size in files(directory)]
        for kind in kinds_of(topic):
            sizes[kind] += replica

    for path, size in files(deployment.outputs):
        parts = path.relative_to(deployment.outputs).parts
        kind = "table logs and metadata" if TABLE_METADATA.intersection(parts) else OWN_DATA
        sizes[f"{kind}: {Path(parts[0]).stem}"].append(size)

    return dict(sorted(sizes.items()))


class AppendedBytes:
    """Keeps each segment's greatest size, so that compaction and retention subtract nothing."""

    def __init__(self, deployment: Deployment) -> None:
        self.deployment = deployment
        self.sizes: dict[tuple[str, Path], int] = {}

        self.sample()
        self.initial = dict(self.sizes)

    def sample(self) -> None:
        for topic, directory in self.deployment.partitions():
            for segment in directory.glob("*.log"):
                with suppress(FileNotFoundError):
                    self.sizes[topic, segment] = max(self.sizes.get((topic, segment), 0), segment.stat().st_size)

    def per_node(self) -> dict[str, float]:
        """Return the bytes of each topic, as the mean of the nodes."""
        topics: dict[str, float] = defaultdict(float)
        for (topic, segment), size in self.sizes.items():
            topics[topic] += (size - self.initial.get((topic, segment), 0)) / NODES
        return topics
