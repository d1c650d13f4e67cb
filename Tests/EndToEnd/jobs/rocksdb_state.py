"""A job with RocksDB state counts exactly through a kill and a damaged directory, a full disk, or a truncated changelog.

    rocksdb_state.py --millrace PATH --dir DIR [--full-disk | --diverged]

The job is Benchmarks/state/StateBench on two lanes. --full-disk mounts a tmpfs, so it needs its own mount and network namespaces.
"""
import argparse
import atexit
import collections
import re
import shutil
import subprocess
from pathlib import Path

from confluent_kafka import Consumer, Producer
from confluent_kafka.admin import NewTopic

from harness.cluster import Cluster
from harness import waiting

parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True, type=Path)
parser.add_argument("--full-disk", action="store_true")
parser.add_argument("--diverged", action="store_true")
options = parser.parse_args()
if options.full_disk:
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
cluster = Cluster(options.millrace, str(options.dir / "cluster"), 1)
for created in cluster.admin.create_topics([NewTopic("keys", 2), NewTopic("counts", 1)]).values():
    created.result(60)
producer = Producer(cluster.librdkafka(enable_idempotence=True, message_timeout_ms=60_000))
consumer = Consumer(cluster.librdkafka(group_id="check", isolation_level="read_committed", auto_offset_reset="earliest"))
consumer.subscribe(["counts"])
sent, counted, processes = collections.Counter(), collections.Counter(), []


class Process:
    def __init__(self, host):
        self.directory, self.path = options.dir / host, options.dir / f"{len(processes)}-{host}.log"
        command = [Path(options.millrace).with_name("StateBench"), "-b", cluster.bootstrap, "--state-dir", self.directory]
        for parameter in "state=rocksdb", "state-memory-mb=16", "standbys=1":
            command += ["--param", parameter]
        with self.path.open("wb") as log:
            self.child = subprocess.Popen(command, stdout=log, stderr=log)
        atexit.register(self.kill)
        processes.append(self)

    def kill(self):
        self.child.kill()
        self.child.wait()

    def stop(self):
        self.child.terminate()
        check(self.child.wait(60) == 0, "the process did not exit with 0")

    def logged(self, pattern):
        return re.findall(pattern, self.path.read_text())

    def opened_offsets(self, lane=r"\d"):
        return [int(offset) for offset in self.logged(rf"opened the local state of lane {lane}.*offset\D+(\d+)")]


def check(holds, failure):
    if not holds:
        raise SystemExit("\n".join([failure, *(f"--- {each.path.name}\n{each.path.read_text()[-1500:]}" for each in processes)]))


def wait_until(what, holds):
    def receive():
        for message in consumer.consume(1000, 0.05):
            if not message.error():
                key, count = message.value().decode().split()
                check(counted[key] < int(count) <= sent[key], f"{key} is {count} after {counted[key]}; {sent[key]} were sent")
                counted[key] = int(count)

    waiting.wait_until(what, holds, 90, step=receive, details=lambda: check(False, f"timed out waiting until {what}"))


def send(keys=2000, first=0):
    for number in range(first, keys):
        key = f"key{number:06}"
        producer.produce("keys", key, partition=number // 100 % 2)
        if key.endswith("00"):
            sent[key] += 1
    check(producer.flush(60) == 0, "the input was not written")


def count(*arguments):
    send(*arguments)
    wait_until("all keys are counted", lambda: counted == sent)


def failover_and_damage():
    first = Process("a")
    count()
    second = Process("b")
    wait_until("each process follows one lane", lambda: all(each.logged("has caught up") for each in processes))
    count()
    [lane] = second.logged(r"standby of lane (\d) has caught up")
    send()
    first.kill()
    count()
    offsets = second.opened_offsets(lane)
    check(len(offsets) > 1 and offsets[-1] > 0, f"lane {lane} did not continue from its standby: {offsets}")
    second.stop()

    damaged = list(second.directory.glob("*/lane-0.*/*.sst"))
    check(damaged, "lane 0 left no table files")
    for table in damaged:
        table.write_bytes(bytes(table.stat().st_size))
    third = Process("b")
    count()
    check(third.logged(r"lane (\d) is rebuilding") == ["0"], "exactly lane 0 must be rebuilt")
    check(third.opened_offsets(1)[0] > 0, "lane 1 did not reuse its copy")
    third.stop()


def full_disk():
    disk = options.dir / "small"
    disk.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=512k", "tmpfs", disk], check=True)
    first = Process(disk.name)
    count()
    send(50_000)

    # RocksDB flushes in the background, and only a later write reports that the flush has failed.
    def is_reported():
        if counted == sent:
            send()
        return first.logged("the state disk is full")

    wait_until("the full disk is reported", is_reported)
    subprocess.run(["mount", "-o", "remount,size=64m", disk], check=True)
    send()
    # A process exits when all of its job's lanes have stopped. A worker would restart it.
    wait_until("the job continues or exits", lambda: counted == sent or first.child.poll() is not None)
    check(first.child.poll() in (None, 1), f"the process exited with {first.child.poll()}")
    last = first if first.child.poll() is None else Process(disk.name)
    count(50_000)
    last.stop()


def diverged_changelog():
    """The log loses records that a stopped host has in its copy, and then grows past that copy in a later epoch."""
    global producer, consumer
    data, saved = Path(cluster.description["nodes"][0]["data_dir"]), options.dir / "saved"

    def run_on(host, *keys):
        process = Process(host)
        count(*keys)
        process.stop()

    run_on("a")
    consumer.close()
    cluster.local("stop")
    shutil.copytree(data, saved)
    cluster.local("start")
    settings = cluster.librdkafka(group_id="check", auto_offset_reset="earliest")
    consumer = Consumer(settings)
    consumer.subscribe(["counts"])
    run_on("a")
    consumer.close()

    cluster.local("stop")
    shutil.rmtree(data)
    saved.rename(data)
    for verb in "start", "stop", "start":
        cluster.local(verb)
    for key in sent:
        sent[key] = counted[key] = 1
    producer = Producer(cluster.librdkafka(enable_idempotence=True, message_timeout_ms=60_000))
    consumer = Consumer(settings)
    consumer.subscribe(["counts"])
    # Only new keys change, so the later changelog does not overwrite the wrong counts.
    run_on("b", 30_000, 2000)
    run_on("a")


(full_disk if options.full_disk else diverged_changelog if options.diverged else failover_and_damage)()
consumer.close()
print("rocksdb_state: ok")
