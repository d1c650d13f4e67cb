"""A job takes over a checkpoint of Spark, although it has another user and working directory."""
import os
import stat

import pytest
from spark import takeover_program as program
from spark.test_jobs import PYTHON, pool  # noqa: F401

APP = """import sys
from pyspark.sql import SparkSession
root = sys.argv[1]
rows = SparkSession.builder.getOrCreate().readStream.csv(f"{root}/in", "n int, key string")
writer = rows.writeStream.partitionBy("key").trigger(availableNow=True)
writer.start(f"{root}/out", "json", checkpointLocation=LOCATION).awaitTermination()
print("finished")
"""


@pytest.fixture
def root(pool, directory):  # noqa: F811
    """The files of a query that Spark has run, and one new row in a new partition."""
    root = directory / "data"
    program.restore(root)
    (root / "in/new.csv").write_text("12,new\n")
    pool.start(nodes=1, workers=1)
    return root


def make_writable(directory):
    for path in [directory, *directory.rglob("*/")]:
        path.chmod(0o777)


def submit(pool, root, name, expected, location='f"{root}/checkpoint"'):  # noqa: F811
    (pool.directory / "app.py").write_text(APP.replace("LOCATION", location))
    pool.grant(name)
    result = pool.job("submit", "app.py", f"--name={name}", *PYTHON, "--", root, status=None)
    assert f"Submitted {name}" in result.stdout + result.stderr, result

    log = pool.wait(name, expected, lambda: pool.job("logs", name, status=None).stdout, lambda text: expected in text)
    pool.job("delete", name, "--yes", status=None)
    return log


def test_a_relative_location_continues_and_the_output_stays_readable(pool, root):  # noqa: F811
    make_writable(root / "out")
    log = submit(pool, root, "app", "finished", location='"./data/checkpoint/"')
    assert "has taken over from Spark, and continues with batch 12" in log

    [new] = (root / "out/key=new").iterdir()
    assert new.read_text() == '{"n":12}\n'
    shared = 0o020 if os.geteuid() == 0 else 0  # Jobs with their own users share a group.
    assert [stat.S_IMODE(path.stat().st_mode) for path in (new, new.parent, root / "out/_spark_metadata/12")] == [
        0o644 | shared, 0o755 | shared, 0o644 | shared]
    assert list((root / "out/_spark_metadata").glob(".*")) == []


@pytest.mark.skipif(os.geteuid() != 0, reason="only a worker of root runs its jobs as another user")
def test_missing_permissions_are_refused(pool, root):  # noqa: F811
    submit(pool, root, "output", f"write access to {root}/out and all its directories")
    make_writable(root / "out")

    (root / "checkpoint").chmod(0o700)
    submit(pool, root, "checkpoint", "cannot look for a checkpoint of Spark")

    (root / "home").mkdir(0o700)
    hidden = (root / "checkpoint").rename(root / "home/checkpoint")
    submit(pool, root, "parent", f"Spark has the checkpoint {hidden} where the job was submitted", repr(str(hidden)))
    assert not (root / "out/key=new").exists()


def test_a_job_does_not_repeat_the_takeover_of_a_terminal(pool, root):  # noqa: F811
    (pool.directory / "app.py").write_text(APP.replace("LOCATION", 'f"{root}/checkpoint"'))
    assert "has taken over" in pool.run("spark", "submit", *PYTHON, "app.py", root).stderr

    make_writable(root / "out")
    submit(pool, root, "app", "a program has already run on Millrace with Spark's checkpoint")
