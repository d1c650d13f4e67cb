"""A local cluster, and the CPU time and memory of its processes."""
import json
import shutil
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from harness import waiting

from Benchmarks.common.processes import run
from Benchmarks.common.wire import Connection, ResponseError

WAIT_SECONDS = 600
TIMEOUT = ["--timeout", f"{WAIT_SECONDS}s"]


class Cluster:
    def __init__(self, millrace: Path, directory: Path, nodes: int) -> None:
        self.millrace, self.directory = millrace, directory
        described = json.loads(self.local("up", "--nodes", str(nodes), "-o", "json"))["nodes"]
        self.addresses: dict[int, str] = {node["id"]: node["plaintext"] for node in described}
        self.pids: dict[int, int] = {node["id"]: node["pid"] for node in described}

    def local(self, verb: str, *arguments: str) -> str:
        return run(self.millrace, "local", verb, "--dir", self.directory, *arguments)

    def connect(self, node: int) -> Connection:
        host, port = self.addresses[node].rsplit(":", 1)
        return Connection((host, int(port)))

    def stop(self, node: int, verb: str) -> None:
        """`verb` is "stop" for a clean shutdown or "kill" for SIGKILL."""
        self.local(verb, "--node", str(node), *TIMEOUT)
        del self.pids[node]

    def start(self, node: int) -> None:
        self.local("start", "--node", str(node), *TIMEOUT)
        described = json.loads(self.local("status", "-o", "json"))["nodes"]
        self.pids[node] = next(entry["pid"] for entry in described if entry["id"] == node)

    def cpu_seconds(self) -> float:
        """Return the CPU time of the running nodes together."""
        # This is the clock id that clock_getcpuclockid(3) returns. It includes threads that have exited.
        return sum(time.clock_gettime(~pid << 3 | 2) for pid in self.pids.values())

    def resident_mib(self) -> float:
        """Return the resident memory of the largest node."""
        return max(int(Path(f"/proc/{pid}/status").read_text().split("VmRSS:")[1].split()[0])
                   for pid in self.pids.values()) / 1024


@contextmanager
def running(millrace: Path, directory: Path, nodes: int) -> Iterator[Cluster]:
    cluster = Cluster(millrace, directory, nodes)
    try:
        yield cluster
    finally:
        cluster.local("down", *TIMEOUT)
    shutil.rmtree(directory)


def wait_until(goal: str, is_reached: Callable[[], bool], pause: float = 0.2) -> None:
    """An error response counts as "not yet"."""
    errors: list[ResponseError] = []

    def attempt() -> bool:
        try:
            return is_reached()
        except ResponseError as error:
            errors.append(error)
            return False

    waiting.wait_until(goal, attempt, WAIT_SECONDS, interval=pause, details=lambda: "".join(map(str, errors[-1:])))
