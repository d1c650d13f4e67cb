"""Write partitioned Parquet files through faults. Every row must be in exactly one file at the end, and in at most one before.

    kill     Kill a worker while a file is written, and start it again.
    freeze   Suspend the job's processes in turn while a file is written, until the other process has taken over.
    broker   Kill a broker while a file is written, and start it again.
    full     Fill the output's file system until `job describe` reports it. This needs a mount namespace.
    unmount  Hide the output behind an empty file system until `job describe` reports the missing ID file.
"""
import argparse
import collections
import contextlib
import itertools
import json
import os
import random
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

import duckdb
import pyarrow.parquet as pq
from confluent_kafka import Producer
from confluent_kafka.admin import NewTopic

from harness.cluster import Cluster
from harness.waiting import wait_until

STATIONS = ("JFK", "LGA", "EWR")
TIMEOUT = 120


class Scenario:
    def __init__(self, options):
        self.options, self.chance = options, random.Random(options.seed)
        self.output = options.dir / "output"
        self.output.mkdir()
        # A worker that runs as root starts its jobs as another user.
        options.dir.chmod(0o755)
        self.output.chmod(0o777)
        if options.in_namespace:
            self.mount()
        nodes = 3 if "broker" in options.steps else 1
        self.workers = ["worker-1", "worker-2"] if "freeze" in options.steps else ["worker-1"]
        self.cluster = Cluster(options.millrace, str(options.dir / "cluster"), nodes, workers=len(self.workers))
        self.cluster.admin.create_topics([NewTopic("stations", 2, nodes)])["stations"].result(30)
        self.sent, self.files = 0, {}
        self.stopping = threading.Event()
        self.feeder = threading.Thread(target=self.feed, daemon=True)

    def mount(self):
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=64m,mode=777", "tmpfs", self.output], check=True)

    def feed(self):
        producer = Producer(self.cluster.librdkafka(enable_idempotence=True))
        while not self.stopping.wait(0.01):
            row = {"id": self.sent, "station": STATIONS[self.sent % len(STATIONS)]}
            producer.produce("stations", json.dumps(row), partition=self.sent % 2)
            self.sent += 1
        producer.flush(TIMEOUT)

    def job(self, verb, *words, check=True):
        command = [self.options.millrace, "job", verb, "-b", self.cluster.bootstrap, *map(str, words)]
        result = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT, check=False)
        assert not (check and result.returncode), f"{command}: {result.stderr}"
        return result.stdout

    def wait(self, description, condition, pause=0.1):
        wait_until(description, condition, TIMEOUT, interval=pause,
                   details=lambda: "\n".join(self.job(verb, "archive", check=False) for verb in ("describe", "logs")))

    def rows(self):
        """The IDs in all files. Reading a file as soon as it is visible shows that it is complete."""
        for path in self.output.glob("*/part-*"):
            if path not in self.files:
                self.files[path] = pq.read_table(path, partitioning=None)["id"].to_pylist()
        counts = collections.Counter(itertools.chain(*self.files.values()))
        assert len(counts) == counts.total(), f"duplicate rows: {counts.most_common(5)}"
        return counts

    def catch_up(self):
        goal = set(range(self.sent + (0 if self.stopping.is_set() else 10)))
        self.wait(f"{len(goal)} rows", lambda: goal <= self.rows().keys())

    def wait_for_write(self):
        """Returns during a batch's write, or around the commit that follows or precedes one."""
        before = self.output.stat().st_mtime_ns
        self.wait("a write", lambda: self.output.stat().st_mtime_ns != before, pause=0.0002)
        time.sleep(self.chance.choice([0, 0, 0, 0.002, 0.01, self.chance.uniform(0, 0.3)]))

    def processes(self):
        """The job's processes: the children of this cluster's workers."""
        status = json.loads(self.cluster.local("status", "-o", "json"))
        tasks = [task for worker in status["workers"] for task in Path(f"/proc/{worker['pid']}/task").iterdir()]
        return [int(child) for task in tasks for child in (task / "children").read_text().split()]

    def wait_for_processes(self):
        self.wait("the job's processes", lambda: len(self.processes()) == len(self.workers))
        return self.processes()

    def kill(self):
        processes = self.wait_for_processes()
        self.wait_for_write()
        # A signal is quicker than the command, and hits the write.
        for process in processes:
            os.kill(process, signal.SIGKILL)
        victim = self.chance.choice(self.workers)
        self.cluster.local("kill", victim)
        self.cluster.local("start", victim)

    def freeze(self):
        for process in self.wait_for_processes():
            self.wait_for_write()
            with contextlib.suppress(ProcessLookupError):
                os.kill(process, signal.SIGSTOP)
                self.catch_up()
                os.kill(process, signal.SIGCONT)

    def broker(self):
        victim = self.chance.choice(self.cluster.ids)
        self.wait_for_write()
        self.cluster.local("kill", victim)
        self.catch_up()
        self.cluster.local("start", victim)
        for topic in self.cluster.admin.list_topics(timeout=30).topics:
            self.cluster.wait_until_in_sync(topic, len(self.cluster.ids))

    def wait_for_error(self, text):
        self.wait(f"the error '{text}'", lambda: text in self.job("describe", "archive", "-o", "json", check=False))

    def full(self):
        filler = self.output / "_filler"
        with contextlib.suppress(OSError), filler.open("wb", buffering=0) as file:
            while file.write(bytes(1 << 20)):
                pass
        self.wait_for_error("the disk is full")
        filler.unlink()

    def unmount(self):
        self.mount()
        self.wait_for_error("is missing from")
        subprocess.run(["umount", "--lazy", self.output], check=True)

    def run(self):
        self.feeder.start()
        self.job("submit", self.options.job or Path(self.options.millrace).with_name("ConnectorTestJob"),
                 "--name", "archive", "--processes", len(self.workers), "--",
                 "--param", "case=file-faults", "--param", f"directory={self.output}")
        self.catch_up()
        for step in self.options.steps:
            getattr(self, step)()
            self.catch_up()
            print(f"{step}: {self.sent} rows in {len(self.files)} files", flush=True)
        self.stopping.set()
        self.feeder.join()
        self.catch_up()
        self.job("cancel", "archive")
        found = duckdb.sql(f"select id, station from '{self.output}/*/part-*.parquet' order by id").fetchall()
        assert found == [(number, STATIONS[number % len(STATIONS)]) for number in range(self.sent)], "the rows differ"
        print("file sink faults: ok")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--millrace", required=True)
    parser.add_argument("--dir", type=Path, required=True)
    parser.add_argument("--job", help="the ConnectorTestJob executable (default: next to --millrace)")
    parser.add_argument("--steps", type=lambda text: text.split(","), default=["kill"])
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--in-namespace", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if {"full", "unmount"} & set(options.steps) and not options.in_namespace:
        user = ["--map-current-user", "--keep-caps"] if os.geteuid() else []
        os.execvp("unshare", ["unshare", "--mount", *user, sys.executable, *sys.argv, "--in-namespace"])
    Scenario(options).run()


if __name__ == "__main__":
    main()
