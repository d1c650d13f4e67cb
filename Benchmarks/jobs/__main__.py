"""Check that time and memory grow no faster than the number of jobs on one worker.

For each count, a new node and worker run that many idle WordCount jobs with one lane (parallel task) each. Every job has an
executable of its own, as different jobs do. The worker starts after the last submission, so the idle cost of earlier jobs is not
charged to later ones. `growth` is the last figure divided by the first, per job: 1.0 is linear.
Memory is anonymous resident memory, so it omits the page cache. 100 jobs need about 8 GB of disk space.
"""
import json
import os
import shutil
import statistics
import sys
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path

from harness.waiting import wait_until

from Benchmarks.common.arguments import positive, suite_parser
from Benchmarks.common.processes import BUILT, MILLRACE, TIMEOUT_SECONDS, Node, run

Figures = dict[str, float]


def cpu_seconds(pids: Sequence[int]) -> float:
    """Return the CPU time of processes, including their threads that have exited."""
    # The clock ID is what clock_getcpuclockid(3) returns. /proc counts in ticks, too coarse for an idle process.
    return sum(time.clock_gettime((~pid << 3) | 2) for pid in pids)


def command_cpu() -> float:
    """Return the CPU time of the commands that have exited."""
    times = os.times()
    return times.children_user + times.children_system


def status_total(pids: Sequence[int], field: str) -> int:
    return sum(int(Path(f"/proc/{pid}/status").read_text(encoding="utf-8").split(f"{field}:")[1].split()[0]) for pid in pids)


def children(parent: int) -> list[int]:
    found = []
    for path in Path("/proc").glob("[0-9]*/stat"):
        try:
            if int(path.read_bytes().rsplit(b")", 1)[1].split()[1]) == parent:
                found.append(int(path.parent.name))
        except (OSError, IndexError):  # The process has just exited.
            continue
    return found


def submit(node: Node, count: int) -> float:
    """Submit the jobs one after the other, and return the seconds spent in `job submit`."""
    program = Path(shutil.copy(BUILT / "WordCount", node.work))
    seconds = 0.0
    for number in range(count):
        with program.open("ab") as file:  # A trailing byte changes the hash, but not the program.
            file.write(b"\0")
        start = time.monotonic()
        run(*node.command("job", "submit", program, "--name", f"job-{number}", "--no-wait"))
        seconds += time.monotonic() - start
    return seconds


def wait_until_running(node: Node, worker: int, count: int) -> None:
    """Wait until each job has a process with a lane thread, and has counted the one input line."""
    def has_lane(pid: int) -> bool:
        try:
            return any(path.read_bytes().startswith(b"lane-") for path in Path(f"/proc/{pid}/task").glob("*/comm"))
        except OSError:  # A thread has just exited.
            return False

    def results() -> list[str]:
        output: str = run(*node.command("consume", "words", "--committed", "-e"))
        return output.split()

    wait_until("all jobs run", lambda: sum(map(has_lane, children(worker))) >= count and len(results()) >= count,
               TIMEOUT_SECONDS, interval=0.2, details=lambda: run(*node.command("job", "list")))
    if results() != ["1"] * count:
        sys.exit(f"jobs: expected each of {count} jobs to count one word, but got {results()}")


def idle_figures(groups: dict[str, list[int]], seconds: int) -> Figures:
    before = {name: cpu_seconds(pids) for name, pids in groups.items()}
    time.sleep(seconds)
    figures = {f"{name}: idle CPU, % of a core": (cpu_seconds(pids) - before[name]) / seconds * 100
               for name, pids in groups.items()}
    for name, pids in groups.items():
        figures[f"{name}: memory, MiB"] = status_total(pids, "RssAnon") / 1024
        figures[f"{name}: threads"] = status_total(pids, "Threads")
        figures[f"{name}: descriptors"] = sum(len(list(Path(f"/proc/{pid}/fd").iterdir())) for pid in pids)
    return figures


def list_seconds(node: Node, count: int) -> float:
    start = time.monotonic()
    listing = json.loads(run(*node.command("job", "list", "-o", "json")))
    seconds = time.monotonic() - start
    if [(job["running"], job["restarts"]) for job in listing] != [(1, 0)] * count:
        sys.exit(f"jobs: expected {count} running jobs without restarts:\n{run(*node.command('job', 'list'))}")
    return seconds


def measure(count: int, idle_seconds: int, work: Path) -> Figures:
    directory = work / f"cluster-{count}"
    cluster = json.loads(run(MILLRACE, "local", "up", "--dir", directory, "--workers", "1", "-o", "json"))
    try:
        node = Node(cluster["bootstrap"]["plaintext"], cluster["nodes"][0]["pid"], work)
        run(MILLRACE, "local", "stop", "worker-1", "--dir", directory)
        (work / "line").write_text("word\n", encoding="utf-8")
        node.fill("lines", [work / "line"])
        run(*node.command("topic", "create", "words", "--partitions", "1"))
        before = command_cpu()
        figures = {"submit all, s": submit(node, count)}
        figures["CLI: CPU to submit all, s"] = command_cpu() - before
        figures["broker: CPU to submit all, s"] = before = cpu_seconds([node.pid])
        start = time.monotonic()
        run(MILLRACE, "local", "start", "worker-1", "--dir", directory)
        worker = json.loads(run(MILLRACE, "local", "status", "--dir", directory, "-o", "json"))["workers"][0]["pid"]
        wait_until_running(node, worker, count)
        figures["until all run, s"] = time.monotonic() - start
        figures["worker: CPU until all run, s"] = cpu_seconds([worker])
        figures["broker: CPU until all run, s"] = cpu_seconds([node.pid]) - before
        figures["worker: peak resident memory, MiB"] = status_total([worker], "VmHWM") / 1024
        time.sleep(3)  # The worker opens each job's status topic after the job has started.
        figures |= idle_figures({"worker": [worker], "jobs": children(worker), "broker": [node.pid]}, idle_seconds)
        figures["job list, s"] = statistics.median(list_seconds(node, count) for _ in range(3))
    finally:
        run(MILLRACE, "local", "down", "--dir", directory)
    shutil.rmtree(directory)
    return figures


def main() -> None:
    parser = suite_parser(__doc__)
    parser.add_argument("--jobs", type=positive, nargs="+", default=[10, 100], metavar="N",
                        help="run this many jobs (default: 10 100)")
    parser.add_argument("--idle", type=positive, default=10, metavar="SECONDS",
                        help="measure idle CPU this long (default: 10)")
    options = parser.parse_args()
    # After a failure, the directory is kept for its logs.
    work = Path(tempfile.mkdtemp(prefix="millrace-jobs-"))
    work.chmod(0o755)  # Jobs may run as another user.
    columns = [measure(count, options.idle, work) for count in options.jobs]
    shutil.rmtree(work)
    print(f"{'jobs':36}" + "".join(f"{count:>10}" for count in options.jobs) + f"{'growth':>10}")
    for name, first in columns[0].items():
        growth = columns[-1][name] / first * options.jobs[0] / options.jobs[-1]
        print(f"{name:36}" + "".join(f"{column[name]:>10,.2f}" for column in columns) + f"{growth:>10.2f}")


if __name__ == "__main__":
    main()
