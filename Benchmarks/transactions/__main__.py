"""Measure the cost of transactions, compaction and a million committed offsets on one node.

    Benchmarks/run transactions [--only txn,pace,clean,offsets] [--times 3] [--mb 500]

Select workloads with --only:

txn      Run sequential transactions of 10 x 1 KiB. Reports server CPU per transaction and commit
         latency.
pace     Compare the throughput of a transactional producer that commits every 100 ms with a
         non-transactional producer.
clean    Compact a partition of --mb megabytes with as many keys as records, compared with a C
         baseline on the same data. Also reports end-to-end latency on another partition.
offsets  Restart with a million committed offsets. Reports the time until they can be fetched and
         the maximum latency of other requests during loading.
"""
import glob
import json
import os
import shutil
import socket
import statistics
import struct
import subprocess
import tempfile
import threading
import time

from Benchmarks.common.arguments import suite_parser
from Benchmarks.common.processes import BENCHMARKS, MILLRACE


def run(*arguments):
    return subprocess.run([MILLRACE, *map(str, arguments)], check=True, capture_output=True, text=True).stdout


class Node:
    def __init__(self, work, *settings):
        self.work, self.folder = work, tempfile.mkdtemp(dir=work)
        more = sum((["--config", setting] for setting in settings), [])
        told = json.loads(run("local", "up", "--dir", self.folder, "-o", "json", *more))
        self.bootstrap, self.pid = told["bootstrap"]["plaintext"], told["nodes"][0]["pid"]

    def create(self, topic, partitions=1, **configs):
        more = sum((["--config", f"{key.replace('_', '.')}={value}"] for key, value in configs.items()), [])
        run("topic", "create", topic, "--partitions", partitions, "--bootstrap-server", self.bootstrap, *more)

    def txn(self, topic, *arguments):
        command = [f"{self.work}/txn", "-b", self.bootstrap, "-t", topic, "--server-pid", self.pid, *arguments]
        return json.loads(subprocess.run(list(map(str, command)), check=True, stdout=subprocess.PIPE, text=True).stdout)

    def cpu(self):
        with open(f"/proc/{self.pid}/stat", encoding="utf-8") as file:
            fields = file.read().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def connect(self):
        host, port = self.bootstrap.rsplit(":", 1)
        return socket.create_connection((host, int(port)), 10)

    def end(self):
        run("local", "down", "--dir", self.folder, "--delete")


def median(runs, *path):
    values = []
    for value in runs:
        for name in path:
            value = value[name]
        values.append(value)
    return statistics.median(values)


def transactions(node, options):
    node.create("txn")
    runs = [node.txn("txn", "-d", 3) for _ in range(options.times)]
    flushed = [node.txn("txn", "-d", 3, "--flush", 1) for _ in range(options.times)]
    print(f"txn: {median(runs, 'cpu_us_per_transaction') / 1e3:.2f} ms CPU per transaction "
          "(target 0.4), commit p50 "
          f"{median(runs, 'commit_ms', 'p50'):.2f} ms (target 1), "
          f"p99 {median(runs, 'commit_ms', 'p99'):.2f} ms; "
          f"commit p50 after a flush {median(flushed, 'commit_ms', 'p50'):.2f} ms")


def pace(node, options):
    node.create("pace")
    both = [(node.txn("pace", "-d", 3, "--every", 100), node.txn("pace", "-d", 3, "--plain", 1)) for _ in range(options.times)]
    ratio = statistics.median(ours["mb_s"] / plain["mb_s"] for ours, plain in both)
    ours, plain = ([pair[i] for pair in both] for i in range(2))
    print(f"pace: {median(ours, 'mb_s'):.0f} MB/s with a commit every 100 ms, "
          f"{median(plain, 'mb_s'):.0f} MB/s without transactions: ratio {ratio:.2f} "
          f"(target 0.85); CPU per record {median(ours, 'cpu_us_per_record'):.2f} and "
          f"{median(plain, 'cpu_us_per_record'):.2f} µs")


def latency(node, seconds):
    command = [f"{node.work}/kload", "e2e", "-P", "1", "-s", "1024", "-r", "5000", "-d", str(seconds), "-l", "0", "-b",
               node.bootstrap, "-t", f"other-{time.monotonic_ns()}"]
    return json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout)["lat_ms"]["p99"]


def clean(node, options):
    records = options.mb * 1_000_000 // 500
    node.create("keys", cleanup_policy="compact", segment_bytes=64 << 20, min_cleanable_dirty_ratio=1)
    node.txn("keys", "-s", 500, "--keys", records, "--mb", options.mb)
    folder = glob.glob(f"{node.folder}/**/keys-0", recursive=True)[0]
    command = [f"{node.work}/cleanpass", folder, f"{node.work}/cleaned", str(records)]
    floors = [json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout) for _ in range(3)]
    quiet = latency(node, 4)
    with subprocess.Popen(command, stdout=subprocess.DEVNULL):
        beside = latency(node, 4)
    time.sleep(1)
    begin, before, idle = time.monotonic(), node.cpu(), 0
    run("config", "set", "topic", "keys", "min.cleanable.dirty.ratio=0.01", "--bootstrap-server", node.bootstrap)
    first = last = None
    while idle < 1.5 and time.monotonic() - begin < 120:
        now = time.monotonic()
        if glob.glob(f"{folder}/*.cleaned"):
            first, last = first or now, now
        idle = now - last if last else 0
        time.sleep(0.02)
    used = node.cpu() - before
    cpu, floor = median(floors, "cpu_s"), median(floors, "seconds")
    print(f"clean: {floors[0]['mb_before']:.0f} MB compacted to {floors[0]['mb_after']:.0f} MB "
          f"in {last - first:.1f} s, {used:.2f} s CPU; C baseline {floor:.1f} s, {cpu:.2f} s CPU: "
          f"CPU ratio {used / cpu:.2f} (target 1.5)")
    # Again, under a load: all of it is dirty once there is more.
    node.txn("keys", "-s", 500, "--keys", records, "--mb", options.mb)
    os.sync()
    print(f"clean: end-to-end p99 on another partition at 5,000 records/s: {quiet:.2f} ms before, "
          f"{latency(node, 4):.2f} ms during compaction, {beside:.2f} ms during the C baseline")


GROUPS = PARTITIONS = 1000


def ask(connection, key, version, body):
    frame = struct.pack(">hhih", key, version, 1, -1) + body
    connection.sendall(struct.pack(">i", len(frame)) + frame)
    file = connection.makefile("rb")
    return file.read(struct.unpack(">i", file.read(4))[0])[4:]


def text(value):
    return struct.pack(">h", len(value)) + value.encode()


def offsets(node, _):
    node.create("wide", PARTITIONS)
    connection = node.connect()
    while struct.unpack_from(">h", ask(connection, 10, 0, text("group-0")))[0]:
        time.sleep(0.1)
    places = text("wide") + struct.pack(">i", PARTITIONS) + b"".join(
        struct.pack(">iqh", index, index, -1) for index in range(PARTITIONS))
    for group in range(GROUPS):
        answer = b"\x00\x10"
        while answer[-2:] in (b"\x00\x10", b"\x00\x0e", b"\x00\x0f"):  # no coordinator yet
            answer = ask(connection, 8, 2, text(f"group-{group}") + struct.pack(">ihqi", -1, 0, -1, 1) + places)
        assert answer[-2:] == b"\x00\x00", answer[-2:]
    connection.close()
    run("local", "stop", "--dir", node.folder)
    started = threading.Thread(target=run, args=("local", "start", "--dir", node.folder))
    started.start()
    while True:
        try:
            connection, other = node.connect(), node.connect()
            ask(other, 18, 0, b"")
            break
        except (OSError, struct.error):
            time.sleep(0.001)
    begin, waits, loaded = time.monotonic(), [], None

    def ping():
        while loaded is None:
            asked = time.monotonic()
            ask(other, 18, 0, b"")
            waits.append(time.monotonic() - asked)
            time.sleep(0.0005)
    pinger = threading.Thread(target=ping)
    pinger.start()
    wanted = text(f"group-{GROUPS - 1}") + struct.pack(">i", 1) + text("wide") + struct.pack(">ii", 1, 7)
    while True:
        answer = ask(connection, 9, 1, wanted)
        offset = struct.unpack_from(">q", answer, len(answer) - 12)[0]  # then: no metadata, no error
        if answer[-2:] == b"\x00\x00" and offset == 7:
            break
        time.sleep(0.001)
    loaded = time.monotonic() - begin
    pinger.join()
    started.join()
    print(f"offsets: {GROUPS * PARTITIONS:,} loaded {loaded:.2f} s after the first response "
          f"(target 1); latency of other requests: max {max(waits) * 1e3:.1f} ms (target 10), "
          f"p99 {sorted(waits)[len(waits) * 99 // 100] * 1e3:.1f} ms")


CELLS = {
    "txn": (transactions, []), "pace": (pace, []), "clean": (clean, ["log.cleaner.backoff.ms=500"]),
    "offsets": (offsets, ["offsets.topic.num.partitions=1"]),
}


def main():
    parser = suite_parser(__doc__)
    parser.add_argument("--only", "--cells", default=",".join(CELLS))
    parser.add_argument("--times", type=int, default=3)
    parser.add_argument("--mb", type=int, default=500)
    options = parser.parse_args()
    work = tempfile.mkdtemp(prefix="millrace-bench-")
    try:
        for name, libraries in (("txn", ["-lrdkafka"]), ("cleanpass", []),
                                ("kload", ["-lrdkafka", "-lssl", "-lcrypto", "-lpthread"])):
            source = BENCHMARKS / ("common" if name == "kload" else "transactions") / f"{name}.c"
            subprocess.run(["cc", "-O2", "-msse4.2", "-o", f"{work}/{name}", source, *libraries], check=True)
        for cell in options.only.split(","):
            measure, settings = CELLS[cell]
            node = Node(work, *settings)
            try:
                measure(node, options)
            finally:
                node.end()
    finally:
        shutil.rmtree(work, ignore_errors=True)


if __name__ == "__main__":
    main()
