"""DStreams in jobs and at scale. test_programs.py compares their results with Spark's."""
import collections
import json
import re
import time
from pathlib import Path

import pytest
from harness.background import repeating
from spark.test_jobs import PYTHON, pool  # noqa: F401

HERE = Path(__file__).parent
KEYS = 200


class Words:
    """dstream_job.py on two workers, with its input and the checks of its output."""

    def __init__(self, pool, nodes):  # noqa: F811
        self.pool, self.rounds, self.files = pool, 0, pool.directory / "files"
        pool.start(nodes=nodes, workers=2)
        pool.admin("topic", "create", "words", "--partitions=4")
        pool.grant("app", "--input=words")
        self.files.mkdir()
        self.files.chmod(0o777)  # Under root, the job runs as another user.
        self.program = [HERE / "dstream_job.py", *PYTHON, "--conf=spark.millrace.splitBytes=64b"]
        pool.job("submit", *self.program, "--name=app", "--processes=2", "--", self.files, "3")

    def send(self):
        self.pool.admin("produce", "words", "-K:", text="".join(f"{key}:w{key}\n" for key in range(KEYS)))
        self.rounds += 1

    def flowing(self):
        return repeating(self.send, 0.2)

    def read(self):
        return {int(file.stem): json.loads(file.read_text()) for file in sorted(self.files.glob("*.json"))}

    def latest(self):
        """Send words, and return the first batch that has counted all."""
        self.send()

        def find():
            return [batch for batch in self.read().values() if sum(batch["totals"].values()) >= self.rounds * KEYS]

        batch = self.pool.wait("app", "all words", find, bool)[0]
        assert batch["totals"] == {f"w{key}": self.rounds for key in range(KEYS)}
        return batch

    def check(self):
        """Every batch has run, and has the totals and the window of the inputs up to it."""
        batch, batches = self.latest(), self.read()
        assert list(batches) == list(range(min(batches), max(batches) + 1, 500))
        inputs = [collections.Counter(each["input"]) for each in batches.values()]
        for index, each in enumerate(batches.values()):
            assert each["totals"] == sum(inputs[:index + 1], collections.Counter()), index
            assert each["window"] == sum(inputs[:index + 1][-6:], collections.Counter()), index
        return batch

    def wait_for_both_workers(self):
        return self.pool.wait("app", "tasks on both workers", self.latest, lambda batch: len(batch["workers"]) == 2)


@pytest.mark.core
def test_job_stays_exact_when_the_worker_of_its_driver_is_killed(pool):  # noqa: F811
    job = Words(pool, nodes=1)
    driver = job.wait_for_both_workers()["driver"]
    [query] = pool.wait_for_job("app", "the size of the state", lambda found: any(
        load["state_memory_bytes"] for query in found["queries"] for load in query["lane_loads"]))["queries"]
    assert query["name"] == "StreamingContext"
    assert "is using the checkpoint" in pool.job("delete", query["checkpoint"], "--yes", status=1).stderr
    with job.flowing():
        time.sleep(0.5)
        pool.local("kill", driver)
    assert job.check()["driver"] != driver


@pytest.mark.slow
def test_job_stays_exact_through_kills_of_workers_and_a_broker(pool):  # noqa: F811
    job = Words(pool, nodes=3)
    for victim in ("executor", "broker", "driver"):
        driver = job.wait_for_both_workers()["driver"]
        [topic] = re.findall(r"app\.\w+\.triggers", pool.admin("topic", "list").stdout)
        name = {"driver": driver, "executor": "worker-2" if driver == "worker-1" else "worker-1",
                "broker": re.search(r'"leader": ?(\d+)', pool.admin("topic", "describe", topic, "-o", "json").stdout)[1]}[victim]
        with job.flowing():
            time.sleep(1)
            pool.local("kill", name)
            time.sleep(1)
        job.check()
        with job.flowing():
            pool.local("start", name)
        job.check()


@pytest.mark.slow
def test_state_survives_an_upgrade_and_returns_to_a_savepoint(pool):  # noqa: F811
    job = Words(pool, nodes=1)
    job.check()
    pool.run("job", "savepoint", "create", "app", "first", *pool.login("submitter"))
    with job.flowing():
        refused = pool.job("upgrade", "app", *job.program, "--", job.files, "4", status=None)
        assert refused.returncode and "reduceByKeyAndWindow of 3 s every 0.5 s" in refused.stdout + refused.stderr, refused
        pool.job("upgrade", "app", *job.program, "--", job.files, "3")
    job.check()
    pool.run("job", "savepoint", "restore", "app", "first", "--yes", *pool.login("submitter"))
    before = max(job.read())
    job.send()
    # The batches after the savepoint run again, and the first of them reads all later words.
    pool.wait("app", "a later batch", job.read, lambda found: max(found) > before + 3000)
    job.check()


@pytest.mark.slow
@pytest.mark.alone
def test_memory_and_batch_time_do_not_grow(millrace, cluster, directory, run):
    result = run(millrace, "spark", "submit", *PYTHON, "-b", cluster().bootstrap, HERE / "dstream_scale.py", "batches",
                 directory / "checkpoint", timeout=1800)
    print(result.stdout)
    assert result.stderr.count("the batches are falling behind") == 1
    assert "dstream_scale: ok" in result.stdout


@pytest.mark.slow
def test_shuffles_larger_than_the_memory_limit_finish(millrace, run):
    result = run("prlimit", f"--data={512 << 20}", millrace, "spark", "submit", *PYTHON, HERE / "dstream_scale.py", "shuffle",
                 env={"OPENBLAS_NUM_THREADS": "1"}, timeout=1800)
    assert "dstream_scale: ok" in result.stdout
