"""PySpark programs that `millrace job submit` runs on the workers."""
import collections
import json
import re
import subprocess
from pathlib import Path

import pytest
from harness.postgres_server import PostgresServer
from harness import ROOT
from harness.waiting import wait_for_value

PROGRAM = Path(__file__).with_name("job_program.py")
PYTHON = ["--python", ROOT / ".venv/spark/bin/python"]
TIMEOUT = 120

FAILING = """import os, pathlib
from pyspark.sql import SparkSession
def save(batch, number):
    secret = pathlib.Path(os.environ["MILLRACE_SECRETS_DIR"], "greeting")
    if not secret.exists():
        import absent_package
    print("saved", secret.read_text(), number, [bytes(row.value) for row in batch.collect()])
rows = SparkSession.builder.getOrCreate().readStream.format("kafka").option("subscribe", "in")
writer = rows.option("startingOffsets", "earliest").load().writeStream.foreachBatch(save)
writer.trigger(availableNow=True).start().awaitTermination()
"""

RELATIVE = """from pyspark.sql import SparkSession
SparkSession.builder.getOrCreate().range(1).write.json("out")
"""

EXHAUSTING = """from pyspark.sql import SparkSession, functions as F
rows = SparkSession.builder.getOrCreate().readStream.format("kafka").options(subscribe="in", startingOffsets="earliest").load()
rows = rows.select(F.expr("repeat(repeat(CAST(offset AS STRING), 10000), 100)")).dropDuplicates()
rows.writeStream.queryName("texts").format("noop").start().awaitTermination()
"""

WORDS = """import sys
from pyspark.sql import SparkSession
spark = SparkSession.builder.config("spark.millrace.lanes", 2).getOrCreate()
words = spark.readStream.text(sys.argv[1])
words.writeStream.format("text").option("checkpointLocation", "copy").trigger(processingTime="0 seconds").start(sys.argv[2])
counts = words.groupBy("value").count().selectExpr("value AS key", "CAST(count AS STRING) AS value")
counts.writeStream.outputMode("update").format("kafka").option("topic", "counts").start()
spark.streams.awaitAnyTermination()
"""

WAITING = """import os, sys, time
print("program started")
while not os.path.exists(sys.argv[1]):
    time.sleep(0.1)
"""


class Pool:
    """A secure local cluster with workers."""

    def __init__(self, millrace, directory):
        self.millrace, self.directory, self.root = millrace, directory, directory / "cluster"

    def run(self, *words, status=0, text=None):
        result = subprocess.run([self.millrace, *map(str, words)], input=text, capture_output=True, text=True, cwd=self.directory,
                                timeout=2 * TIMEOUT, check=False)
        assert status in (None, result.returncode), result
        return result

    def start(self, nodes, workers):
        self.cluster = json.loads(self.local("up", "--secure", f"--nodes={nodes}", f"--workers={workers}", "-o", "json",
                                             "--config=group.initial.rebalance.delay.ms=0").stdout)

    def local(self, *words):
        return self.run("local", *words, "--dir", self.root)

    def limit_memory(self, mib):
        """Restart the first worker with this limit for each process."""
        self.local("kill", "worker-1")
        with open(self.cluster["workers"][0]["config_file"], "a", encoding="utf-8") as file:
            file.write(f"millrace.worker.memory.max.bytes={mib << 20}\nmillrace.worker.processors=2\n")
        self.local("start", "worker-1")

    def login(self, user):
        files = [f"--cert={self.root}/ca/{user}.crt", f"--key={self.root}/ca/{user}.key"]
        return ["-b", self.cluster["bootstrap"]["mtls"], f"--ca={self.cluster['ca']}", *files]

    def admin(self, *words, **more):
        return self.run(*words, *self.login("admin"), **more)

    def job(self, verb, *words, **more):
        return self.run("job", verb, *self.login("submitter"), *words, **more)

    def grant(self, job, *topics):
        self.admin("acl", "grant", f"--job={job}", *topics, "--submitter=User:submitter")

    def wait(self, job, what, read, accept):
        return wait_for_value(what, read, accept, TIMEOUT, interval=0.3,
                              details=lambda: self.job("logs", job, status=None).stdout)

    def wait_for_job(self, job, what, accept):
        return self.wait(job, what, lambda: json.loads(self.job("describe", job, "-o", "json", status=None).stdout or "{}"),
                         lambda described: described and accept(described))

    def records(self, topic):
        return [line.split() for line in self.admin("consume", topic, "-e", "--committed", "-f", "%k %s\\n").stdout.splitlines()]


@pytest.fixture
def pool(millrace, directory):
    pool = Pool(millrace, directory)
    yield pool
    for verb in ("kill", "down"):
        pool.run("local", verb, "--dir", pool.root, status=None)


@pytest.mark.core
def test_program_stays_exact_through_kills_an_upgrade_and_a_rescale(pool, directory):
    pool.start(nodes=3, workers=2)
    pool.admin("topic", "create", "numbers", "copies", "counts", "--partitions=3")
    pool.grant("app", "--input=numbers", "--output=copies", "--output=counts")
    sent = []

    def send():
        sent.extend(range(len(sent), len(sent) + 500))
        pool.admin("produce", "numbers", "-K:", text="".join(f"{number}:{number}\n" for number in sent[-500:]))

    def check():
        send()
        copies = pool.wait("app", "all copies", lambda: pool.records("copies"), lambda found: len(found) >= len(sent))
        assert sorted(int(value) for _, value in copies) == sent
        counts = pool.wait("app", "the last counts", lambda: pool.records("counts"),
                           lambda found: len({key for key, value in found if int(value) >= len(sent) // 10}) == 10)
        histories = collections.defaultdict(list)
        for key, value in counts:
            histories[key].append(int(value))
        assert all(each == sorted(set(each)) and each[-1] == len(sent) // 10 for each in histories.values()), histories
        send()
        return {int(value): version for version, value in copies}

    settings, files = directory / "job_settings.py", [*PYTHON, "--py-files=job_settings.py"]
    settings.write_text("VERSION = 'first'\n")
    pool.job("submit", PROGRAM, "--name=app", *files, "--", "--tls", "numbers")
    check()

    described = pool.wait_for_job("app", "both queries", lambda job: len(job["queries"]) == 2 and job["running"] == 1)
    assert [query["name"] for query in described["queries"]] == ["#1", "counts"]
    send()
    pool.local("kill", next(report["name"] for report in described["workers"] if report["running"]))
    check()
    pool.wait_for_job("app", "counts from before the kill", lambda job: job["progress"]["records_in"] == 2 * len(sent))
    assert described["script"]["text"] == PROGRAM.read_text()
    triggers = pool.admin("topic", "describe", described["queries"][1]["checkpoint"] + ".triggers", "-o", "json", status=None)
    pool.local("kill", re.search(r'"leader": ?(\d+)', triggers.stdout)[1])
    check()

    (directory / "unsafe.py").write_text(PROGRAM.read_text().replace('F.count("*")', 'F.max("value")'))
    assert "the query has changed" in pool.job("upgrade", "app", "unsafe.py", *files, status=1).stderr
    settings.write_text("VERSION = 'second'\n")
    assert "query counts continues from its checkpoint" in pool.job("upgrade", "app", PROGRAM, *files).stdout
    versions = check()
    assert (versions[0], versions[len(versions) - 1]) == ("first", "second")

    pool.job("rescale", "app", "--lanes=3")
    check()
    pool.wait_for_job("app", "three lanes", lambda job: [query["lanes"] for query in job["queries"]] == [3, 3])
    loads = pool.wait_for_job("app", "the lanes' rows", lambda job: job["queries"] and any(
        load["rows"] for load in job["queries"][-1]["lane_loads"]))["queries"][-1]["lane_loads"]
    assert [load["lane"] for load in loads] == [0, 1, 2] and all(load["worker"].startswith("worker-") for load in loads)
    assert sum(load["state_memory_bytes"] for load in loads) > 0
    text = pool.job("describe", "app", status=None).stdout
    assert "CHECKPOINT" in text and "MEMORY BYTES" in text
    pool.job("scale", "app", "0")
    pool.wait_for_job("app", "the halt", lambda job: job["state"] == "halted")
    pool.job("cancel", "app")
    deleted = json.loads(pool.job("delete", "app", "-y", "-o", "json").stdout)["topics"]
    kinds = sorted(topic.split(".", 2)[-1] for topic in deleted)
    assert kinds == ["job-log", "state.1", "status", "triggers", "triggers"]


def test_savepoint_restores_state_and_source_positions(pool, directory):
    pool.start(nodes=1, workers=1)
    pool.admin("topic", "create", "counts", "--partitions=1")
    pool.grant("app", "--output=counts")
    source, copies = directory / "source", directory / "copies"
    for each in (source, copies):
        each.mkdir()
        each.chmod(0o777)  # Under root, the job runs as another user.
    (directory / "app.py").write_text(WORDS)

    def add(name, words):
        (directory / name).write_text("\n".join(words))
        (directory / name).rename(source / name)

    def expect(counts, words):
        pool.wait("app", "the counts", lambda: sorted(map("".join, pool.records("counts"))),
                  lambda found: found == counts.split())
        pool.wait("app", "the copies",
                  lambda: sorted(word for file in copies.glob("part-*") for word in file.read_text().split()),
                  lambda found: found == list(words))

    def savepoint(action, *words, **more):
        return pool.job("savepoint", action, "app", *words, "-y", **more)

    add("1", "abcd")
    pool.job("submit", "app.py", *PYTHON, "--", source, copies)
    expect("a1 b1 c1 d1", "abcd")
    savepoint("create", "first")
    add("2", "abcd")
    expect("a1 a2 b1 b2 c1 c2 d1 d2", "aabbccdd")
    assert "already has a savepoint 'first'" in savepoint("create", "first", status=1).stderr
    assert "it has first" in savepoint("restore", "absent", status=1).stderr
    savepoint("restore", "first")
    expect("a1 a2 a2 b1 b2 b2 c1 c2 c2 d1 d2 d2", "aaabbbcccddd")

    pool.job("cancel", "app")
    pool.admin("topic", "create", "app.savepoint.interrupted")
    assert "is incomplete" in savepoint("restore", "interrupted", status=1).stderr
    savepoint("create", "second")
    listed = json.loads(savepoint("list", "-o", "json").stdout)
    assert [(each["name"], each["lanes"]) for each in listed] == [("first", 2), ("second", 2)]
    for name in ("interrupted", "first"):
        savepoint("delete", name)
    deleted = json.loads(pool.job("delete", "app", "-y", "-o", "json").stdout)["topics"]
    kinds = sorted(topic.split(".", 2)[-1] for topic in deleted)
    assert kinds == ["job-log", "second", "state.1", "status", "triggers", "triggers"]


@pytest.mark.core
def test_failures_are_named_and_lose_nothing(pool, directory):
    secrets = directory / "secrets"
    pool.start(nodes=1, workers=1)
    pool.local("kill", "worker-1")
    with open(pool.cluster["workers"][0]["config_file"], "a", encoding="utf-8") as file:
        file.write(f"millrace.worker.secrets.dir={secrets}\n")
    pool.local("start", "worker-1")
    pool.admin("topic", "create", "in", "--partitions=1")
    pool.admin("produce", "in", text="a\nb\n")
    pool.grant("app", "--input=in")
    (directory / "broken.py").write_text("x = 1\nprint(x\n")
    (directory / "app.py").write_text(FAILING)
    assert "broken.py:2: SyntaxError" in pool.job("submit", "broken.py", *PYTHON, status=1).stderr
    refusal = pool.job("submit", "app.py", "--conf=fs.s3a.secret.key=hunter2", status=64).stderr
    assert "fs.s3a.secret.key" in refusal and "hunter2" not in refusal

    pool.job("submit", "app.py", "--python=/absent/python3", "--no-wait")
    failed = pool.wait_for_job("app", "advice", lambda job: "cannot start /absent/python3" in str(job["trouble"]))
    assert "set --python to a path on the workers" in failed["trouble"]
    pool.job("cancel", "app")

    (directory / "relative.py").write_text(RELATIVE)
    pool.job("submit", "relative.py", *PYTHON, "--name=app", "--no-wait")
    pool.wait_for_job("app", "the refusal", lambda job: re.search("the worker deletes '/.*/bundle/out'", str(job["trouble"])))
    pool.job("cancel", "app")

    pool.job("submit", "app.py", *PYTHON, "--no-wait")
    failed = pool.wait_for_job("app", "the exception", lambda job: "app.py:6: ModuleNotFoundError" in str(job["trouble"]))
    assert "--requirements" in failed["trouble"]
    assert not failed["caught_up"] and failed["health"] != "good" and failed["progress"]["lag"] != 0, failed
    (secrets / "app").mkdir(parents=True)
    (secrets / "app/greeting").write_text("hello")
    finished = pool.wait_for_job("app", "the end", lambda job: job["state"] == "finished")
    assert "app.py:6" in finished["queries"][0]["last_error"]
    pool.wait("app", "the output", lambda: pool.job("logs", "app").stdout,
              lambda logs: "saved [hidden] 0 [b'a', b'b']" in logs)


@pytest.mark.slow
def test_job_on_a_secure_cluster_verifies_postgresql(pool, directory):
    """0.0.0.0 reaches the server, which has no TLS, but does not count as a loopback address."""
    pool.start(nodes=1, workers=1)
    pool.grant("app")
    with PostgresServer() as server:
        url = f"jdbc:postgresql://0.0.0.0:{server.port}/postgres?user=millrace"
        (directory / "app.py").write_text(RELATIVE.replace('json("out")', f'jdbc("{url}", "numbers")'))
        pool.job("submit", "app.py", "--name=app", *PYTHON, status=None)
        pool.wait("app", "the refusal", lambda: pool.job("logs", "app", status=None).stdout,
                  lambda log: "SSL was required" in log)

        (pool.root / "secrets/app").mkdir(parents=True)
        (pool.root / "secrets/app/MILLRACE_UNVERIFIED_DATABASES").write_text("0.0.0.0\r\n")
        pool.wait("app", "the write", lambda: pool.job("logs", "app", status=None).stdout,
                  lambda log: "exited with code 0" in log)


@pytest.mark.slow
def test_job_writes_to_sqlite_only_on_one_worker(pool, directory):
    pool.start(nodes=1, workers=1)
    (directory / "out").mkdir()
    (directory / "out").chmod(0o777)
    (directory / "app.py").write_text("from pyspark.sql import SparkSession\nspark = SparkSession.builder.getOrCreate()\n"
                                      f"spark.range(3).write.jdbc('jdbc:sqlite:{directory}/out/a.db', 'ids')\nprint('written')\n")
    for name, flags, expected in (("moving", [], "submit it with --on WORKER"), ("fixed", ["--on=worker-1"], "written")):
        assert not (directory / "out/a.db").exists()
        pool.grant(name)
        pool.job("submit", "app.py", *PYTHON, f"--name={name}", "--no-wait", *flags)
        pool.wait(name, "the result", lambda name=name: pool.job("logs", name).stdout, lambda logs, text=expected: text in logs)
    assert (directory / "out/a.db").exists()


@pytest.mark.slow
def test_job_without_memory_names_its_query_and_the_setting(pool, directory):
    pool.start(nodes=1, workers=1)
    pool.limit_memory(768)
    pool.admin("topic", "create", "in", "--partitions=1")
    pool.admin("produce", "in", text="a\n" * 4000)
    pool.grant("app", "--input=in")
    (directory / "app.py").write_text(EXHAUSTING)
    pool.job("submit", "app.py", *PYTHON, "--conf=spark.millrace.state=memory", "--no-wait")
    failed = pool.wait_for_job("app", "the cause", lambda job: job["trouble"] and job["restarts"])
    assert failed["trouble"].startswith("out of memory in query texts: "), failed
    assert "768 MiB (millrace.worker.memory.max.bytes)" in failed["trouble"]
    assert not failed["caught_up"] and failed["health"] != "good"
    assert "out of memory in query texts" in pool.job("logs", "app").stdout


@pytest.mark.slow
def test_executors_need_the_pool_key_and_end_with_the_driver(pool, directory):
    pool.start(nodes=1, workers=2)
    pool.grant("app")
    for config in (Path(worker["config_file"]) for worker in pool.cluster["workers"]):
        config.write_text(re.sub(r"millrace.worker.pool.key.file=.*\n", "", config.read_text()))
        config.with_name("pool.key").unlink()

    def restart(*workers):
        pool.local("stop", *workers)
        pool.local("start", *workers)

    def wait_for_processes(*counts):
        return pool.wait_for_job("app", f"{counts} processes", lambda job: job["state"] == "running" and sorted(
            worker["running"] for worker in job["workers"]) == list(counts))

    restart("worker-1", "worker-2")
    (directory / "app.py").write_text(WAITING)
    pool.job("submit", "app.py", *PYTHON, "--processes=3", "--no-wait", "--", directory / "done")
    [warning] = wait_for_processes(1)["warnings"]
    assert "runs in one process" in warning and "millrace cluster pool-key" in warning
    assert warning in pool.job("describe", "app").stdout and warning in pool.job("scale", "app", "2").stderr

    pool.run("cluster", "pool-key", "--dir", pool.root)
    restart("worker-1", "worker-2")
    driver = wait_for_processes(1, 1)["driver"]
    [other] = {"worker-1", "worker-2"} - {driver}

    old_key = (pool.root / driver / "pool.key").read_text().strip()
    pool.run("cluster", "pool-key", "--rotate", "--dir", pool.root)
    restart(other)
    job = pool.wait_for_job("app", "the other key", lambda job: job["warnings"] and job["running"] == 2)
    assert job["driver"] == driver and job["warnings"][0].startswith(f"worker {other} runs no executor, because its pool key")
    restart(driver)
    job = wait_for_processes(1, 1)
    assert job["warnings"] == [] and old_key not in json.dumps(job) + (pool.root / driver / "worker.log").read_text()

    (directory / "done").touch()
    pool.wait_for_job("app", "the end", lambda job: job["state"] == "finished" and job["running"] == 0)
    pool.job("cancel", "app")
    pool.admin("topic", "create", "app.exchange", status=None)
    assert "app.exchange" in json.loads(pool.job("delete", "app", "-y", "-o", "json").stdout)["topics"]
