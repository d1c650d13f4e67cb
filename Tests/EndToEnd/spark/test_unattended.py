"""What keeps jobs healthy without maintenance, and shows when they are not."""
import json
import shutil
import time
from pathlib import Path

import pyarrow.parquet
import pytest
from broker.test_full_disk import mount_disk  # noqa: F401
from harness.waiting import wait_until

from spark.test_jobs import PYTHON, pool  # noqa: F401

# Each test takes the imported fixtures as arguments.
# ruff: noqa: F811

COPY = """
CREATE TABLE a (n BIGINT, ts AS TO_TIMESTAMP_LTZ(n, 3), WATERMARK FOR ts AS ts)
WITH ('connector' = 'kafka', 'topic' = 'in', 'format' = 'json');
CREATE TABLE b (n BIGINT, ts TIMESTAMP_LTZ(3)) WITH ('connector' = 'kafka', 'topic' = 'out', 'format' = 'json');
INSERT INTO b SELECT n, ts FROM a;
"""

WINDOWS = """from pyspark.sql import SparkSession, functions as F
rows = SparkSession.builder.getOrCreate().readStream.format("kafka").options(subscribe="in", startingOffsets="earliest").load()
rows = rows.selectExpr("timestamp_seconds(CAST(CAST(value AS STRING) AS BIGINT)) AS ts").withWatermark("ts", "5 seconds")
counts = rows.groupBy(F.window("ts", "1 second")).count()
counts = counts.selectExpr("CAST(unix_seconds(window.start) AS STRING) AS key", "CAST(count AS STRING) AS value")
counts.writeStream.outputMode("update").format("kafka").option("topic", "out").start().awaitTermination()
"""

HANGING = """import time
from pyspark.sql import SparkSession
rows = SparkSession.builder.getOrCreate().readStream.format("rate").load()
rows.writeStream.foreachBatch(lambda batch, number: time.sleep(9999 * number)).start().awaitTermination()
"""

PRINTING = """#!/bin/sh
seq -f 'line %g' 1 3000
exec sleep 1000
"""

MANY_QUERIES = """import mmap
from pyspark.sql import SparkSession
reserved = mmap.mmap(-1, 1 << 30, flags=mmap.MAP_PRIVATE)
rows = SparkSession.builder.getOrCreate().readStream.format("kafka").option("subscribe", "in").load()
for query in [rows.writeStream.format("noop").start() for _ in range(24)]:
    query.processAllAvailable()
"""


def submit(pool, name, text, *flags):
    path = pool.directory / name
    path.write_text(text)
    path.chmod(0o755)
    pool.admin("topic", "create", "in", "--partitions=1", status=None)
    pool.grant(path.stem, "--input=in", "--output=out")
    pool.job("submit", name, *(PYTHON if path.suffix == ".py" else []), *flags)


def findings(pool):
    health = json.loads(pool.admin("cluster", "health", "-o", "json", status=None).stdout)
    return {finding["kind"]: finding["what"] for finding in health["problems"] + health["warnings"]}


def wait_for_output(pool, job, accept):
    return pool.wait(job, "the output", lambda: pool.admin("consume", "out", "-e", "--committed", "-f", "%k=%s\\n",
                                                           status=None).stdout.splitlines(), accept)


@pytest.mark.core
def test_file_sink_waits_for_its_interval_unless_the_program_waits(millrace, cluster, run, directory):
    run(millrace, "spark", "submit", "-b", cluster().bootstrap, *PYTHON, Path(__file__).with_name("sink_intervals.py"),
        cwd=directory, timeout=180)
    assert sorted(pyarrow.parquet.read_table(directory / "limited-out")["value"].to_pylist()) == list("abcd")


def test_log_outlives_its_worker_and_needs_the_acls_of_the_job(pool):
    pool.start(nodes=1, workers=1)
    submit(pool, "app", PRINTING)
    expected = [f"worker-1: line {number}" for number in range(1, 3001)]

    def logs(*flags):
        return pool.job("logs", "app", *flags).stdout.splitlines()

    pool.wait("app", "the log", lambda: logs("--since=1h"), expected.__eq__)
    pool.wait_for_job("app", "the last lines", lambda job: job["workers"][0]["lines"][-1:] == ["line 3000"])
    assert "line 3000" not in pool.admin("consume", "__millrace_status", "-e").stdout

    pool.local("kill", "worker-1")
    pool.job("cancel", "app")
    assert logs() == expected[-1000:]
    assert logs("--tail=2") == expected[-2:]
    assert logs("--search=LINE 300") == [expected[299], expected[2999]]
    assert logs("--since=2200-01-01") == []

    pool.run("cert", "client", "other", "--dir", pool.root / "ca")
    pool.admin("acl", "grant", "--submitter=User:other")
    denied = pool.run("job", "logs", "app", *pool.login("other"), status=None)
    assert "TOPIC_AUTHORIZATION_FAILED" in denied.stderr and not denied.stdout

    pool.job("delete", "app", "--yes")
    assert "app.job-log" not in pool.admin("topic", "list").stdout


def test_future_watermark_is_named_reset_and_then_guarded(pool):
    pool.start(nodes=1, workers=1)
    submit(pool, "app.py", WINDOWS)
    now = int(time.time())
    future = now + 365 * 86_400

    # A stream that starts in the future follows its times.
    pool.admin("produce", "in", text=f"{future}\n")
    pool.wait_for_job("app", "the warning", lambda job: "in the future" in str(job["warnings"]))
    pool.admin("produce", "in", text=f"{now}\n")
    pool.wait_for_job("app", "the stall", lambda job: job["state"] == "stalled")
    assert "1 late" in pool.job("describe", "app", status=2).stdout
    assert "--reset-watermark" in findings(pool)["job_stalled"]

    pool.job("upgrade", "app", "app.py", *PYTHON, "--reset-watermark", "--conf=spark.millrace.maxEventTimeAhead=1h")
    for seconds, count in [(future, 2), (now, 1), (now, 2), (now, 3)]:
        pool.admin("produce", "in", text=f"{seconds}\n")
        wait_for_output(pool, "app", lambda lines, line=f"{seconds}={count}": line in lines)
    assert "job_stalled" not in findings(pool)


def test_renewal_signs_jobs_again_without_a_restart(pool):
    pool.start(nodes=1, workers=1)
    submit(pool, "app", PRINTING)

    assert json.loads(pool.run("cert", "renew", "--dir", pool.root, "--days=10", "-o", "json").stdout)["signed_jobs"] == ["app"]
    assert "signature expires" in findings(pool)["job_at_risk"]
    assert "signature expires" in pool.job("describe", "app").stdout

    pool.run("cert", "renew", "--dir", pool.root, "--days=100", "--new-keys")
    assert "job_at_risk" not in findings(pool)
    assert pool.job("logs", "app", "--search=-- process").stdout == ""
    pool.local("kill", "worker-1")
    pool.local("start", "worker-1")
    pool.wait("app", "a second run", lambda: pool.job("logs", "app", "--search=line 3000").stdout.count("\n"), (2).__eq__)

    record = json.loads(pool.admin("consume", "__millrace_jobs", "-e").stdout.splitlines()[-1])
    pool.admin("produce", "__millrace_jobs", "-K|", text=f"app|{json.dumps(record | {'arguments': ['forged']})}\n")
    assert "is not from a certificate of this CA" in pool.job("sign", "app", status=1).stderr


def test_new_output_inherits_the_retention_and_keeps_a_backfill(millrace, cluster, run):
    node = cluster(settings=["log.initial.task.delay.ms=0", "log.retention.check.interval.ms=100", "log.retention.ms=3600000"])

    def command(*words):
        return run(millrace, *words, "-b", node.bootstrap).stdout

    command("sql", "--bounded", """CREATE TABLE old (n INT, ts TIMESTAMP_LTZ(3) METADATA FROM 'timestamp')
        WITH ('connector' = 'kafka', 'topic' = 'old', 'format' = 'json');
        INSERT INTO old SELECT 1, TO_TIMESTAMP_LTZ(1000000000000, 3)""")
    time.sleep(2)
    assert command("consume", "old", "-e") == '{"n":1}\n'

    command("config", "set", "broker", "default", "log.retention.ms=1000")
    wait_until("the record expires", lambda: command("consume", "old", "-e") == "", interval=0.3)


@pytest.mark.needs("mount")
def test_job_leaves_a_worker_whose_disk_is_full(mount_disk, pool):
    pool.start(nodes=1, workers=2)
    submit(pool, "app.sql", COPY)
    first = pool.wait_for_job("app", "the start", lambda job: job["running"])["workers"][0]["name"]

    disk = mount_disk(16)
    (disk / "filler").write_bytes(bytes(shutil.disk_usage(disk).free - (1 << 20)))
    pool.local("stop", first)
    config = next(Path(worker["config_file"]) for worker in pool.cluster["workers"] if worker["name"] == first)
    config.write_text(f"{config.read_text()}millrace.worker.dir={disk}/work\n")
    pool.local("start", first)

    problem = f"the disk of {disk}/work on worker {first} is full"
    pool.wait_for_job("app", "the move", lambda job: job["state"] == "running" and problem in str(job["warnings"]))
    assert problem in findings(pool)["job_at_risk"]

    (disk / "filler").unlink()
    pool.wait_for_job("app", "the return", lambda job: [worker["name"] for worker in job["workers"]] == [first])


@pytest.mark.slow
def test_job_whose_batch_hangs_is_stalled(pool):
    pool.start(nodes=1, workers=1)
    submit(pool, "app.py", HANGING)

    time.sleep(150)
    assert "job_stalled" not in findings(pool)

    time.sleep(30)
    pool.wait("app", "the stall", lambda: findings(pool), lambda kinds: "job_stalled" in kinds)
    assert "its batch has not ended" in pool.job("describe", "app", status=None).stdout


@pytest.mark.slow
def test_jobs_of_a_full_cluster_are_stalled_and_can_be_removed(pool):
    pool.start(nodes=3, workers=1)
    submit(pool, "app.sql", COPY)
    pool.admin("produce", "in", text='{"n": 1}\n')
    wait_for_output(pool, "app", bool)

    pool.admin("config", "set", "broker", "default", f"millrace.disk.min.free.bytes={1 << 60}")
    stalled = pool.wait("app", "the stall", lambda: pool.admin("job", "describe", "app", status=None),
                        lambda done: done.returncode)
    assert "stalled" in stalled.stdout and "writes are rejected" in stalled.stdout
    assert {"disk_full", "job_stalled"} <= set(findings(pool))

    pool.job("cancel", "app")
    pool.wait("app", "the deletion", lambda: pool.job("delete", "app", "--yes", status=None), lambda done: done.returncode == 0)
    pool.admin("topic", "delete", "out", "--yes")
    assert "app." not in pool.admin("topic", "list").stdout


@pytest.mark.slow
def test_blocked_commits_are_named(pool):
    pool.start(nodes=3, workers=1)
    pool.admin("topic", "create", "out", "--config=min.insync.replicas=3")
    submit(pool, "sql.sql", COPY)
    submit(pool, "spark.py", WINDOWS.replace("CAST(CAST(value AS STRING) AS BIGINT)", "offset + 1000"))

    pool.local("stop", "3")
    pool.admin("produce", "in", text='{"n": 1}\n')
    for name in ("sql", "spark"):
        assert "have been blocked" in pool.wait_for_job(name, "the stall", lambda job: job["state"] == "stalled")["trouble"]

    pool.local("start", "3")
    for name in ("sql", "spark"):
        pool.wait_for_job(name, "the recovery", lambda job: job["state"] == "running")
    wait_for_output(pool, "sql", lambda lines: len(lines) == 2)


@pytest.mark.slow
def test_reserved_memory_does_not_count_towards_the_limit(pool):
    pool.start(nodes=1, workers=1)
    pool.limit_memory(512)
    submit(pool, "app.py", MANY_QUERIES)
    assert pool.wait_for_job("app", "the end", lambda job: job["state"] == "finished" or job["restarts"])["restarts"] == 0
