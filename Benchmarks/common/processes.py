"""Start a node and job processes, and measure their CPU time and memory."""
import json
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

BENCHMARKS = Path(__file__).resolve().parents[1]
BUILT = Path(os.environ.get("MILLRACE_BIN") or BENCHMARKS.parent / ".build/release").absolute()
MILLRACE = BUILT / "millrace"
TIMEOUT_SECONDS = 600


def run(*arguments: str | Path) -> str:
    """Run a command and return its standard output. Exit if it fails."""
    result = subprocess.run(arguments, capture_output=True, check=False)
    if result.returncode:
        command = " ".join(map(str, arguments))
        sys.exit(f"bench: `{command}` exited with code {result.returncode}: {result.stderr.decode(errors='replace')}")
    return result.stdout.decode(errors="surrogateescape")


def tree_cpu(root: int) -> float:
    """Return the CPU seconds of a process and its descendants, including those that have exited."""
    return sum(cpu_by_process(root).values())


def cpu_by_process(root: int) -> dict[int, float]:
    """A process has also the CPU seconds of the children that it has waited for."""
    ticks: dict[int, int] = {}
    children: dict[int, list[int]] = {}
    for path in Path("/proc").glob("[0-9]*/stat"):
        try:
            fields = path.read_bytes().rsplit(b")", 1)[1].split()
        except (OSError, IndexError):  # The process has just exited.
            continue
        pid = int(path.parent.name)
        ticks[pid] = sum(map(int, fields[11:15]))  # utime, stime, cutime, cstime
        children.setdefault(int(fields[1]), []).append(pid)
    tree = [root]
    for pid in tree:
        tree += children.get(pid, [])
    return {pid: ticks[pid] / os.sysconf("SC_CLK_TCK") for pid in tree}


@dataclass(frozen=True)
class Node:
    """A running one-node cluster."""

    server: str
    pid: int
    work: Path

    def command(self, *arguments: str | Path) -> list[str | Path]:
        return [MILLRACE, *arguments, "-b", self.server]

    def fill(self, topic: str, files: Sequence[Path]) -> None:
        """Create a topic with one partition and one record for each line of the files."""
        run(*self.command("topic", "create", topic, "--partitions", "1"))
        run(*self.command("produce", topic, *files))

    def take(self, topic: str, line_format: str = r"%v\n") -> list[str]:
        """Return the committed records of a topic, and delete the topic."""
        records = run(*self.command("consume", topic, "--committed", "-e", "-f", line_format)).split("\n")[:-1]
        run(*self.command("topic", "delete", topic, "--yes"))
        return records


@contextmanager
def running_node(work: Path) -> Iterator[Node]:
    directory = work / "node"
    description = json.loads(run(MILLRACE, "local", "up", "--dir", directory, "-o", "json"))
    try:
        yield Node(description["bootstrap"]["plaintext"], description["nodes"][0]["pid"], work)
    finally:
        run(MILLRACE, "local", "down", "--dir", directory)
        shutil.rmtree(directory, ignore_errors=True)


class JobProcess:
    """One process of a job. Leaving the `with` block stops it."""

    def __init__(self, program: Path, name: str, node: Node, arguments: Sequence[str] = ("--lanes", "1")) -> None:
        self.name, self.node, self.log = name, node, node.work / f"{name}.log"
        self.started = time.monotonic()
        with self.log.open("wb") as log:
            self.process = subprocess.Popen([program, "-b", node.server, "--name", name, *arguments], stderr=log)

    def __enter__(self) -> "JobProcess":
        return self

    def __exit__(self, *_: object) -> None:
        self.process.terminate()
        self.process.wait()

    def seconds(self) -> float:
        return time.monotonic() - self.started

    def cpu(self) -> float:
        return tree_cpu(self.process.pid)

    def peak_mib(self) -> float:
        status = Path(f"/proc/{self.process.pid}/status").read_text(encoding="utf-8")
        return int(status.split("VmHWM:")[1].split()[0]) / 1024

    def wait_for_input(self, topic: str) -> None:
        """Wait until the job has committed the end offsets of a topic."""
        while self._lag(topic) != 0:
            self.pause()

    def wait_for_output(self, topic: str, count: int) -> None:
        """Wait until an existing topic has `count` committed records."""
        command = self.node.command("consume", topic, "--committed", "--offset", "earliest", "-c", str(count), "-f", r"\n")
        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as consumer:
            try:
                while consumer.poll() is None:
                    self.pause()
            finally:
                consumer.kill()
        if consumer.returncode:
            sys.exit(f"bench: reading {topic} failed with exit code {consumer.returncode}")

    def pause(self, seconds: float = 0.02) -> None:
        """Sleep between two checks. Exit if the job has exited or timed out."""
        if self.process.poll() is not None:
            sys.exit(f"bench: {self.name} exited with code {self.process.returncode}; see {self.log}")
        if self.seconds() > TIMEOUT_SECONDS:
            sys.exit(f"bench: {self.name} did not finish within {TIMEOUT_SECONDS} s; see {self.log}")
        time.sleep(seconds)

    def _lag(self, topic: str) -> int | None:
        command = self.node.command("group", "describe", self.name, "-o", "json")
        result = subprocess.run(command, capture_output=True, text=True, check=False)
        if result.returncode:
            return None
        offsets = json.loads(result.stdout)
        groups = offsets if isinstance(offsets, list) else [offsets]
        lags = [partition["lag"] for group in groups for partition in group["partitions"] if partition["topic"] == topic]
        return sum(lags) if lags and None not in lags else None
