"""A worker without root separates its jobs with Landlock, or else serves one submitter."""
import ctypes
import json
import os
import re
import struct
import subprocess
import sys

import pytest
from harness.waiting import wait_for_value

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root can act as another user")

OWNER = 4001
CREATE_RULESET = 444
LIBC = ctypes.CDLL(None)
VICTIM = """#!/bin/sh
echo 42 >"$MILLRACE_STATE_DIR/count"
echo "victim $$ $0 $MILLRACE_SECRETS_DIR/password $MILLRACE_STATE_DIR/count $MILLRACE_JOB_TOKEN_FILE /proc/$$/environ"
while :; do sleep 1; done
"""
NEIGHBOR = """#!/bin/sh
for path in {paths}; do
    cat "$path" >/dev/null 2>&1 && echo "has read $path"
    (: >>"$path") 2>/dev/null && echo "has written $path"
done
for process in {process} $PPID; do kill -0 $process 2>/dev/null && echo "has signaled $process"; done
sleep 100 & kill $! && mkdir {shared}/out && cat "$MILLRACE_JOB_TOKEN_FILE" >own && echo 1 >{shared}/out/file && echo works
echo "neighbor done"
while :; do sleep 1; done
"""
PROGRAM = """
from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()
spark.range(5).write.mode("overwrite").parquet("{0}")
print("rows", spark.read.parquet("{0}").count())
"""


def hide_landlock():
    """Make this process see a kernel without Landlock, with a seccomp filter."""
    code = [(0x20, 0, 0, 0), (0x15, 0, 1, CREATE_RULESET), (0x06, 0, 0, 0x50000 | 38), (0x06, 0, 0, 0x7FFF0000)]
    program = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in code))
    assert LIBC.prctl(38, 1, 0, 0, 0) == 0 and LIBC.prctl(22, 2, struct.pack("HP", len(code), ctypes.addressof(program))) == 0


class Pool:
    """A secure local cluster of an ordinary user."""

    def __init__(self, program, directory):
        self.program, self.directory, self.root = program, directory, directory / "cluster"

    def run(self, *words, status=0, **options):
        result = subprocess.run([self.program, *map(str, words)], user=OWNER, group=OWNER, extra_groups=[], cwd="/",
                                capture_output=True, text=True, timeout=120, **options)
        assert status in (None, result.returncode), result
        return result.stdout if words[0] == "local" else result.stdout + result.stderr

    def start(self, **options):
        self.description = json.loads(self.run("local", "up", "--secure", "--workers=1", "--dir", self.root, "-o", "json",
                                               "--config=group.initial.rebalance.delay.ms=0", **options))

    def job(self, user, *words, **options):
        return self.run("job", *words, "-b", self.description["bootstrap"]["mtls"], f"--ca={self.description['ca']}",
                        f"--cert={self.root}/ca/{user}.crt", f"--key={self.root}/ca/{user}.key", **options)

    def submit(self, user, name, text, *flags, **options):
        (self.directory / name).write_text(text)
        (self.directory / name).chmod(0o755)
        return self.job(user, "submit", self.directory / name, *flags, **options)

    def wait_for_log(self, name, pattern):
        return wait_for_value(pattern, lambda: self.job("admin", "logs", name, status=None), re.compile(pattern).search, 60)


@pytest.fixture
def pool(millrace, directory):
    os.chown(directory, OWNER, OWNER)
    pool = Pool(millrace, directory)
    yield pool
    pool.run("local", "down", "--dir", pool.root)


@pytest.mark.skipif(LIBC.syscall(CREATE_RULESET, 0, 0, 1) < 6, reason="requires Landlock with signal rules (Linux 6.12)")
def test_job_cannot_read_or_signal_another(pool, directory):
    shared = directory / "shared"
    shared.mkdir()
    pool.start()
    (pool.root / "secrets/victim").mkdir(parents=True)
    (pool.root / "secrets/victim/password").write_text("correct horse\n")
    subprocess.run(["chown", "-R", str(OWNER), shared, pool.root / "secrets"], check=True)

    pool.submit("admin", "victim", VICTIM)
    process, *paths = re.search(r"victim (\d+ .*)", pool.wait_for_log("victim", r"victim \d+ "))[1].split()
    paths += [*map(str, pool.root.glob("worker-1/work/executables/*")), *map(str, pool.root.rglob("*.key")),
              f"{pool.root}/secrets/victim/password", f"{pool.root}/worker-1/worker.log"]
    assert len(paths) > 10 and all(map(os.path.exists, paths)), paths

    pool.submit("submitter", "neighbor", NEIGHBOR.format(paths=" ".join(paths), process=process, shared=shared))
    log = pool.wait_for_log("neighbor", "neighbor done")
    assert "has " not in log and "works" in log, log


def test_confined_program_writes_to_a_shared_directory(pool, directory):
    (directory / "shared").mkdir()
    os.chown(directory / "shared", OWNER, OWNER)
    pool.start()
    pool.submit("admin", "batch.py", PROGRAM.format(directory / "shared/out"), "--python", sys.executable, status=None)
    assert "rows 5" in pool.wait_for_log("batch", "rows|Error")

    pool.submit("admin", "beside.py", PROGRAM.format(directory / "out"), "--python", sys.executable, status=None)
    assert "create it before the job starts" in pool.wait_for_log("beside", "rows|Permission denied")


def test_worker_without_landlock_serves_one_submitter(pool):
    pool.start(preexec_fn=hide_landlock)
    assert "running on" in pool.submit("submitter", "first", VICTIM)
    assert "serves only the submitter" in pool.submit("admin", "second", VICTIM, status=2)
    assert "running on" in pool.submit("submitter", "third", VICTIM)
