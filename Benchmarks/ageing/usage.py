"""Measure the CPU time, memory, open files and commit times of a deployment's processes."""
import os
import re
import urllib.request
from collections import defaultdict
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from Benchmarks.ageing.deployment import Deployment
from Benchmarks.common.processes import tree_cpu


def children(pid: int) -> list[int]:
    found: list[int] = []
    for thread in Path(f"/proc/{pid}/task").iterdir():
        with suppress(FileNotFoundError, ProcessLookupError):  # The thread has just ended.
            found += map(int, (thread / "children").read_text().split())
    return found


def tree_total(pid: int, measure: Callable[[Path], float]) -> float:
    try:
        return measure(Path(f"/proc/{pid}")) + sum(tree_total(child, measure) for child in children(pid))
    except (FileNotFoundError, ProcessLookupError):  # The process has just exited.
        return 0


def memory_mib(pid: int) -> float:
    def pss_kib(process: Path) -> int:
        return sum(map(int, re.findall(r"^Pss: +(\d+)", (process / "smaps_rollup").read_text(), re.M)))

    return tree_total(pid, pss_kib) / 1024


def open_files(pid: int) -> float:
    return tree_total(pid, lambda process: len(os.listdir(process / "fd")))


def job_name(pid: int) -> str | None:
    """A job's working directory is at or below the worker's run/JOB-NUMBER."""
    found = re.search(r".*/run/([^/]+)-\d+(/|$)", os.readlink(f"/proc/{pid}/cwd"))
    return found[1] if found else None


class Processes:
    """The process trees of the nodes, of the worker and of each job, until the next restart."""

    def __init__(self, deployment: Deployment) -> None:
        worker = deployment.worker_pid()
        jobs = {job_name(pid): pid for pid in children(worker)}

        self.roots = {"nodes": deployment.node_pids(), "worker and jobs": [worker]}
        self.roots |= {f"job {job}": [jobs[job]] for job in deployment.jobs}

    def measure(self, of_tree: Callable[[int], float]) -> dict[str, float]:
        totals = {name: sum(map(of_tree, pids)) for name, pids in self.roots.items()}
        jobs = sum(total for name, total in totals.items() if name.startswith("job "))
        return totals | {"worker alone": max(totals["worker and jobs"] - jobs, 0)}

    def cores_since(self, before: dict[str, float], seconds: float) -> dict[str, float]:
        """`before` is a result of `measure(tree_cpu)`."""
        return {name: (cpu - before[name]) / seconds for name, cpu in self.measure(tree_cpu).items()}


def commit_milliseconds(deployment: Deployment) -> dict[str, float]:
    """Return the duration of each job's last batch. It includes processing, because a table's commit is reported there."""
    config = (deployment.worker_home / "worker.properties").read_text()
    address = re.findall(r"^millrace.http.listener=(.+)$", config, re.M)[0]

    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f"http://{address}/metrics", timeout=30) as response:
        metrics = response.read().decode()

    durations: dict[str, float] = defaultdict(float)
    for job, seconds in re.findall(r'^millrace_lane_(?:process|commit)_seconds\{job="([^"]+)".* (\S+)$', metrics, re.M):
        durations[f"job {job}"] += float(seconds) * 1000
    return durations
