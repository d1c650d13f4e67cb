"""A signed job is upgraded, rescaled and restored through the worker pool, and its sums stay exact.

usage: job_pool_upgrade.py --millrace PROGRAM --dir DIRECTORY
"""
import collections
import json
import os
import shutil

from harness.job_pool import Pool

pool = Pool(workers=2, tls=True)
submitter = os.path.join(os.path.dirname(pool.cluster.ca), "submitter")
SIGNED = ["--cert", f"{submitter}.crt", "--key", f"{submitter}.key"]
expected = collections.Counter()


def add_and_check(step, topic="sum-out"):
    rows = [(f"key-{number}", number) for number in range(1, 21)]
    pool.send("sum", rows)
    expected.update(dict(rows))
    pool.wait("sum", f"exact sums {step}", lambda: pool.table(topic) == expected)
    print(step, flush=True)


def upgrade(variant, *flags, status=0):
    arguments = ["--", "--param", "prefix=sum-", "--param", f"variant={variant}"] if variant else []
    return pool.job("upgrade", "sum", rebuilt, *SIGNED, *flags, *arguments, status=status)


def processes():
    job = pool.describe("sum")
    return job["executable"], job["arguments"], job["restarts"], job["running"]


def wait_for_lanes(count):
    pool.wait("sum", f"{count} lanes", lambda: len(pool.describe("sum")["lanes"]) == count)


# The same program with another SHA-256.
rebuilt = shutil.copy(pool.program, os.path.join(pool.dir, "rebuilt"))
with open(rebuilt, "ab") as file:
    file.write(b"\0")

pool.submit("sum", "--lanes", "2", flags=[*SIGNED, "--processes", "2"], partitions=3)
add_and_check("at the start")
before = processes()

unsigned = pool.job("upgrade", "sum", rebuilt, status=1)
assert "not signed" in unsigned.stderr, unsigned.stderr
refused = upgrade("integer-key", status=1)
assert "the key changed from string" in refused.stderr and "to int64" in refused.stderr, refused
upgrade("second-sink", "--dry-run")
assert processes() == before and "sum-copy" not in pool.topics()
add_and_check("after a refusal and a dry run")

upgrade(None)
assert processes()[0] != before[0] and processes()[1] == before[1]
add_and_check("after an upgrade that keeps the arguments")

pool.job("rescale", "sum", "--lanes", "3")
wait_for_lanes(3)
add_and_check("after a rescale to 3 lanes")

upgrade("second-sink")
add_and_check("after an upgrade that adds a sink", "sum-copy")

pool.job("savepoint", "create", "sum", "first")
assert [point["name"] for point in json.loads(pool.job("savepoint", "list", "sum", "-o", "json").stdout)] == ["first"]
add_and_check("after a savepoint")
pool.job("savepoint", "restore", "sum", "missing", "--yes", status=1)
pool.job("savepoint", "restore", "sum", "first", "--yes")
add_and_check("after a restore")

pool.job("rescale", "sum", "--lanes", "1")
wait_for_lanes(1)
add_and_check("after a rescale to 1 lane")

assert "still submitted" in pool.job("delete", "sum", "--yes", status=1).stderr
pool.job("cancel", "sum")
pool.wait("sum", "job delete", lambda: pool.job("delete", "sum", "--yes", status=None).returncode == 0)
pool.wait("sum", "its topics to go", lambda: not [topic for topic in pool.topics() if topic.startswith("sum.st")])
print("upgrade and rescale through the pool: ok")
