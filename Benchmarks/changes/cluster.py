"""Start a local cluster of three nodes in one rack."""
import json
import re
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

from harness import waiting

from Benchmarks.common.processes import run
from Benchmarks.common.wire import Address

# The transfer is timed by polling, so the interval is short.
wait_until = partial(waiting.wait_until, timeout=120, interval=0.002)


@dataclass(frozen=True)
class Cluster:
    millrace: Path
    directory: Path
    bootstrap: str
    configs: dict[int, Path]

    def command(self, *arguments: str) -> Any:
        """Run a millrace command against the cluster and return its JSON output."""
        return json.loads(run(self.millrace, *arguments, "--bootstrap-server", self.bootstrap, "-o", "json"))

    def address(self, node: int) -> Address:
        host, port = self.bootstrap.split(",")[node - 1].rsplit(":", 1)
        return host, int(port)

    def replica(self, topic: str, node: int) -> Path:
        """Return the directory of the topic's first partition on a node."""
        return Path(re.findall(r"^log.dirs=(.*)$", self.configs[node].read_text(), re.M)[-1]) / f"{topic}-0"

    def create_topic(self, topic: str, replicas: str) -> None:
        """Create a topic with one partition. Its first replica is the leader."""
        self.command("topic", "create", topic, "--partitions", "1", "--replication-factor", "1",
                     "--config", "file.delete.delay.ms=0")
        self.command("partition", "reassign", f"{topic}:0", "--replicas", replicas.split(",")[0], "-y")
        self.command("partition", "reassign", f"{topic}:0", "--replicas", replicas, "-y")


@contextmanager
def running(millrace: Path, directory: Path) -> Iterator[Cluster]:
    description = json.loads(run(millrace, "local", "up", "--dir", directory, "--nodes", "3", "-o", "json",
                                 "--config", "broker.rack=one"))
    try:
        configs = {node["id"]: Path(node["config_file"]) for node in description["nodes"]}
        yield Cluster(millrace, directory, description["bootstrap"]["plaintext"], configs)
    finally:
        # The data is discarded, so a clean stop would only spend time on syncs.
        run(millrace, "local", "kill", "--dir", directory)
        run(millrace, "local", "down", "--dir", directory)
    shutil.rmtree(directory)
