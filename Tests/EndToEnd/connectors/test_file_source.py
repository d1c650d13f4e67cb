"""Read CSV files in several dialects while processes fail, and compare the rows with Python's csv module.

Each fault strikes as soon as the job has delivered the first rows of a new set of files. Then a truncated gzip file
must stop the source until the complete file replaces it.
"""
import contextlib
import csv
import gzip
import io
import json
import os
import random
import signal
import subprocess
import time
from pathlib import Path

import pytest
from confluent_kafka import Consumer, TopicPartition
from confluent_kafka.admin import NewTopic

from connectors.soak_round import soak_round
from harness import soak
from harness.waiting import wait_until

pytestmark = pytest.mark.needs("ConnectorTestJob")

TIMEOUT = 200
FREEZE_SECONDS = 20
ROWS_PER_FILE = 40_000
DIALECTS = [(",", "\n", "utf-8", ""), (";", "\r\n", "utf-8-sig", ".gz"), ("\t", "\r\n", "utf-8", "")]
NOTES = ["", "plain", 'a "quote"', "two\nlines", "two\r\nlines", ",;\t|", " padded ", "back\\slash", "é😀", "x" * 300]


class Scenario:
    def __init__(self, cluster, directory, seed):
        self.cluster, self.directory, self.chance = cluster, directory, random.Random(seed)
        self.input = directory / "input"
        self.input.mkdir()
        self.expected, self.bad_locations, self.rows, self.errors, self.files = [], [], [], [], 0
        self.consumer = Consumer(self.cluster.librdkafka(group_id="check", isolation_level="read_committed"))

    def job(self, verb, *words):
        command = [self.cluster.program, "job", verb, "-b", self.cluster.bootstrap, *map(str, words)]
        done = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT, check=False)
        assert verb != "submit" or done.returncode == 0, done.stderr
        return done.stdout

    def make_file(self, separator, ending, encoding, suffix):
        """Return a file's name and content, and record what the csv module reads from it."""
        self.files += 1
        name, text = f"{self.files:03}.csv{suffix}", io.StringIO(newline="")
        header = ["ID", "Customer Name", "cents", "note", "unused"]
        self.chance.shuffle(header)
        writer = csv.DictWriter(text, header, delimiter=separator, lineterminator=ending)
        writer.writeheader()
        for index in range(ROWS_PER_FILE):
            cents = "many" if index == ROWS_PER_FILE // 2 else self.chance.randint(-10**12, 10**12)
            writer.writerow({"ID": self.files * 10**7 + index, "Customer Name": self.chance.choice(NOTES),
                             "cents": cents, "note": self.chance.choice(NOTES), "unused": self.chance.choice(NOTES)})
        reader, line = csv.DictReader(io.StringIO(text.getvalue(), newline=""), delimiter=separator), 2
        for row in reader:
            if row["cents"] == "many":
                self.bad_locations.append(f"{name}:{line}")
            else:
                note = {"note": row["note"]} if row["note"] else {}
                self.expected.append(
                    {"id": int(row["ID"]), "customerName": row["Customer Name"], "cents": int(row["cents"]), **note})
            line = reader.line_num + 1
        content = text.getvalue().encode(encoding)
        return name, gzip.compress(content, 1) if suffix else content

    def publish(self, name, content):
        (self.input / ".partial").write_bytes(content)
        (self.input / ".partial").rename(self.input / name)

    def wait(self, what, condition):
        def receive():
            for message in self.consumer.consume(10_000, 0.05):
                if message.error():
                    continue
                if message.topic() == "rows":
                    self.rows.append(json.loads(message.value()))
                else:
                    self.errors.append(message)

        return wait_until(what, condition, TIMEOUT, step=receive, details=lambda: (
            f"{len(self.rows)} of {len(self.expected)} rows\n" + self.job("describe", "J") + self.job("logs", "J")))

    def wait_for_all_rows(self):
        self.wait("all rows", lambda: len(self.rows) >= len(self.expected) and len(self.errors) >= self.files)

    def start(self):
        self.cluster.admin.create_topics([NewTopic("rows", 1, 1)])["rows"].result(30)
        parameters = ["case=read-files", "format=csv", f"directory={self.input}", "topic=rows"]
        program = Path(self.cluster.program).with_name("ConnectorTestJob")
        self.job("submit", program, "--name", "J", "--", *(word for text in parameters for word in ("--param", text)))
        self.wait("the errors topic", lambda: "J.errors" in self.cluster.admin.list_topics(timeout=30).topics)
        partitions = self.cluster.admin.list_topics(timeout=30).topics["J.errors"].partitions
        self.consumer.assign([TopicPartition("rows", 0, 0)] + [TopicPartition("J.errors", p, 0) for p in partitions])

    def describe(self):
        return json.loads(self.job("describe", "J", "-o", "json") or "{}")

    def active_workers(self):
        return [worker["name"] for worker in self.describe().get("workers", []) if worker["running"]]

    def job_processes(self):
        """The IDs of the processes that this cluster's workers have started for the job."""
        found = []
        for process in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                if (process / "cwd").readlink().is_relative_to(self.directory.resolve()) and (
                        b"case=read-files" in (process / "cmdline").read_bytes()):
                    found.append(int(process.name))
        return found

    def strike(self, fault):
        workers = self.wait("a running worker", self.active_workers)
        victim = self.cluster.ids[0] if fault == "broker" else workers[0]
        before = len(self.rows)
        for file in [self.make_file(*dialect) for dialect in DIALECTS]:
            self.publish(*file)
        self.wait("the first rows", lambda: len(self.rows) > before)
        print(f"{fault} after {len(self.rows)} of {len(self.expected)} rows", flush=True)
        if fault == "freeze":
            processes = self.wait("the job's process", self.job_processes)
            for number, seconds in (signal.SIGSTOP, FREEZE_SECONDS), (signal.SIGCONT, 0):
                for process in processes:
                    with contextlib.suppress(ProcessLookupError):
                        os.kill(process, number)
                time.sleep(seconds)
        else:
            self.cluster.local("kill", victim)
            if fault == "kill":
                self.wait_for_all_rows()
            self.cluster.local("start", victim)
        self.wait_for_all_rows()

    def replace_truncated_file(self):
        name, content = self.make_file(*DIALECTS[1])
        self.publish(name, content[:len(content) // 2])
        self.wait("the error", lambda: "gzip file is truncated" in self.job("describe", "J"))
        self.publish(name, content)
        self.wait_for_all_rows()


def read_through(faults, cluster, directory, seed=1):
    scenario = Scenario(cluster(workers=2), directory, seed)
    with contextlib.closing(scenario.consumer):
        scenario.start()
        for fault in faults:
            scenario.strike(fault)
        scenario.replace_truncated_file()

    for found, expected in zip(scenario.rows, scenario.expected, strict=True):
        assert found == expected

    for message, location in zip(scenario.errors, scenario.bad_locations, strict=True):
        assert b"many" in message.value()
        assert location in "\n".join(value.decode() for _, value in message.headers())


@pytest.mark.core
def test_each_row_is_read_once_through_a_worker_kill(cluster, directory):
    read_through(["kill"], cluster, directory)


@pytest.mark.soak
def test_source_through_kills_and_freezes(millrace, directory):
    for seed in soak.seeds(2):
        with soak_round(millrace, directory) as (cluster, work):
            read_through(["kill", "freeze", "broker", "kill"], cluster, work, seed)
