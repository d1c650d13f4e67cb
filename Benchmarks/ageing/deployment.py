"""Run the jobs on three nodes and one worker of one build."""
import atexit
import json
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient
from harness.cluster import Cluster
from harness.waiting import wait_until

from Benchmarks.ageing.feed import KEYS, Feed
from Benchmarks.ageing.jobs import INPUT, OUTPUT_TOPICS, submit_arguments
from Benchmarks.common.processes import run

NODES = 3
WORKER = "worker-1"
TIMEOUT_SECONDS = 180  # Three commit intervals of the slowest sink.
QUIET = {"log_level": 0}  # librdkafka would log every connection that a restart closes.


class Deployment:
    def __init__(self, build: Path, work: Path, settings: Sequence[str]) -> None:
        self.millrace = build / "millrace"
        self.work = work
        self.jobs: list[str] = []

        self.outputs = work / "outputs"
        self.outputs.mkdir()
        self.outputs.chmod(0o777)  # A worker that is root runs its jobs as another user.

        self.cluster = Cluster(self.millrace, work / "cluster", NODES, settings=settings, workers=1)
        self.worker_home = work / "cluster" / WORKER

        self.cluster.admin = AdminClient(self.cluster.librdkafka() | QUIET)
        self.feed = Feed(Producer(self.cluster.librdkafka(enable_idempotence=True) | QUIET))

    def command(self, noun: str, verb: str, *arguments: str | Path) -> list[str | Path]:
        return [self.millrace, noun, verb, "-b", self.cluster.bootstrap, *arguments]

    def node_pids(self) -> list[int]:
        return [int(Path(node["pid_file"]).read_text().split()[0]) for node in self.cluster.description["nodes"]]

    def worker_pid(self) -> int:
        return int((self.worker_home / "worker.pid").read_text().split()[0])

    def partitions(self) -> Iterator[tuple[str, Path]]:
        """Yield the topic and the directory of every replica."""
        for node in self.cluster.description["nodes"]:
            for directory in Path(node["data_dir"]).glob("*-[0-9]*/"):
                yield directory.name.rpartition("-")[0], directory

    def create_topics(self) -> None:
        """The input starts with one record for each key, so that idle jobs have their whole state."""
        for topic in (INPUT, *OUTPUT_TOPICS.values()):
            policy = "compact" if topic == OUTPUT_TOPICS["sql-count"] else "delete"
            run(*self.command("topic", "create", topic, "--partitions", "1", "--config", f"cleanup.policy={policy}"))

        for _ in range(KEYS):
            self.feed.send()
        self.feed.flush()

    def submit(self, job: str, *sink_options: str, flags: Sequence[str] = ()) -> None:
        arguments = submit_arguments(job, self.work, self.outputs)
        run(*self.command("job", "submit", "--name", job, "--no-wait", *flags, *arguments, *sink_options))
        self.jobs.append(job)

    def wait_for_batches(self, since: float = 0) -> None:
        """Wait until every job has a completed batch in a report from after the Unix time `since`."""
        for job in self.jobs:
            wait_until(f"{job} completes a batch", partial(self._has_batch, job, since), TIMEOUT_SECONDS, interval=0.2,
                       details=partial(self._report, "logs", job))

    def require_no_failures(self) -> None:
        """A job that restarts by itself would hide its growth, and one that has stopped costs nothing."""
        for job in json.loads(self._report("list")):
            if job["restarts"] or job["trouble"]:
                sys.exit(f"ageing: the job {job['name']} has failed: {job['trouble']}\n{self._report('logs', job['name'])}")

    def restart(self) -> dict[str, float]:
        """Stop all processes. Return the seconds until the nodes serve, and from there until every job completes a batch."""
        self.require_no_failures()
        self.cluster.local("stop", WORKER)
        self.cluster.local("stop", *self.cluster.ids)

        started = time.monotonic()
        self.cluster.local("start", *self.cluster.ids)
        nodes = time.monotonic() - started

        self.cluster.wait_until_in_sync(INPUT, NODES)
        self.feed.flush()

        started = time.time()
        self.cluster.local("start", WORKER)
        self.wait_for_batches(since=started)
        return {"nodes": nodes, "worker and jobs": time.time() - started}

    def _has_batch(self, job: str, since: float) -> bool:
        lanes = json.loads(self._report("progress", job) or "[]")
        return bool(lanes) and all(lane["at"] > since * 1000 and lane["batches"] for lane in lanes)

    def _report(self, verb: str, *arguments: str) -> str:
        """These commands exit with an error for a job that is starting or unhealthy."""
        command = self.command("job", verb, *arguments, "-o", "json")
        return subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_SECONDS, check=False).stdout


@contextmanager
def deployed(build: Path, settings: Sequence[str] = ()) -> Iterator[Deployment]:
    """Yield a new cluster with the input and output topics. A failure keeps its files."""
    work = Path(tempfile.mkdtemp(prefix="millrace-ageing-"))
    work.chmod(0o755)
    deployment = Deployment(build, work, settings)

    try:
        deployment.create_topics()
        yield deployment
    except BaseException:
        print(f"ageing: the logs and the data are in {work}", file=sys.stderr)
        raise
    finally:
        atexit.unregister(deployment.cluster.end)
        # These clients would keep connecting to the stopped nodes.
        del deployment.cluster.admin
        del deployment.feed.producer
        deployment.cluster.local("down")

    shutil.rmtree(work)
