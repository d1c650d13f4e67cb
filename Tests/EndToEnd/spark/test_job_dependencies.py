"""--requirements, --files and --archives, and workers that cannot start a job."""
import hashlib
import json
import os
import random
import re
import shutil
import subprocess
import tarfile
import threading
import zipfile
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest
from harness import ROOT
from harness.wheels import native_wheel, wheel
from spark.test_jobs import pool  # noqa: F401

SPARK = ROOT / ".venv/spark/bin"

SHORT = """import os, subprocess, sys
import native, pandas, plugin
from pyspark import SparkFiles
try:
    open(plugin.__file__, "a")
except PermissionError:
    print("result", native.triple(14), open("renamed").read(), open(SparkFiles.get("data/inner/b.txt")).read(),
          subprocess.check_output(["plugin"], text=True).strip(), "as root:", os.getuid() == 0)
"""

SPREAD = """import hashlib, os
import helper, native
from pyspark import SparkFiles
from pyspark.sql import SparkSession, functions as F
spark = SparkSession.builder.config("spark.millrace.splitBytes", "64b").getOrCreate()
print("model", hashlib.sha256(open("model.bin", "rb").read()).hexdigest())
@F.udf("string")
def describe(value):
    paths = [SparkFiles.get("model.bin"), SparkFiles.get("data/b.txt"), helper.__file__, SparkFiles.get("helper.py")]
    assert all(path.startswith(os.getcwd() + "/") for path in paths), paths
    return f"{os.environ['MILLRACE_WORKER']},{native.triple(int(value))},{os.path.getsize(paths[0])},{open(paths[1]).read()}"
rows = spark.readStream.format("kafka").options(subscribe="in", startingOffsets="earliest").load()
rows = rows.select(F.col("value").alias("key"), describe("value").alias("value"))
rows.writeStream.format("kafka").option("topic", "out").start().awaitTermination()
"""

WAITING = """from pyspark.sql import SparkSession
{}
SparkSession.builder.getOrCreate().readStream.format("rate").load().writeStream.format("noop").start().awaitTermination()
"""

SCRIPT = """CREATE FUNCTION scaled AS 'scaling.scaled' LANGUAGE PYTHON;
CREATE TABLE numbers (n BIGINT) WITH ('connector' = 'kafka', 'topic' = 'in', 'format' = 'json',
  'scan.startup.mode' = 'earliest-offset');
CREATE TABLE results (n BIGINT) WITH ('connector' = 'kafka', 'topic' = 'out', 'format' = 'json');
INSERT INTO results SELECT scaled(n) FROM numbers;
"""


@pytest.fixture(autouse=True)
def worker_host(monkeypatch, directory):
    """The workers' Python is a virtual environment on their PATH, and their pip uses only a directory of wheels."""
    for name in [name for name in os.environ if name.startswith("PIP_") or name == "PYSPARK_PYTHON"]:
        monkeypatch.delenv(name)
    (directory / "index").mkdir()
    (directory / "pip.conf").write_text(f"[global]\nno-index = true\nfind-links = {directory}/index\n")
    monkeypatch.setenv("PIP_CONFIG_FILE", str(directory / "pip.conf"))
    monkeypatch.setenv("PATH", f"{SPARK}:{os.environ['PATH']}")


def environments(directory):
    return sorted(directory.glob("cluster/*/work/environments/*/*"))


def restart(pool, worker, setting=""):  # noqa: F811
    pool.local("stop", worker)
    with open(pool.cluster["workers"][int(worker[-1]) - 1]["config_file"], "a", encoding="utf-8") as file:
        file.write(setting)
    pool.local("start", worker)


def test_job_gets_its_requirements_files_and_archives(pool, directory):  # noqa: F811
    pool.start(nodes=1, workers=1)
    wheel(directory / "index", "plugin", "1.0", {"plugin.py": b"def main(): print('script')"}, requires=("pyspark>=4", "pandas"),
          script="plugin = plugin:main")
    (directory / "requirements.txt").write_text(f"pyspark==3.5.1\r\nplugin\r\n{native_wheel(directory / 'dist')}\r\n", "utf-16")
    (directory / "app.py").write_text(SHORT)
    (directory / "a.txt").write_text("file")
    with tarfile.open(directory / "data.tgz", "w:gz") as archive:
        archive.add(directory / "a.txt", "inner/b.txt")
    pool.grant("app")
    submitted = pool.job("submit", "app.py", "--requirements=requirements.txt", "--files=a.txt#renamed",
                         "--archives=data.tgz#data")
    assert "pyspark is not installed" in submitted.stderr
    pool.wait("app", "the result", lambda: pool.job("logs", "app").stdout,
              lambda logs: "result 42 file file script as root: False" in logs)


def test_pin_that_breaks_the_client_is_named_once_with_a_version_that_works(pool, directory):  # noqa: F811
    pool.start(nodes=1, workers=1)
    pool.grant("app")
    wheel(directory / "index", "protobuf", "4.25.3", {"google/protobuf/__init__.py": b""})
    (directory / "app.py").write_text("print('result', 6 * 7)")
    (directory / "requirements.txt").write_text("pyspark==3.5.1\nprotobuf==4.25.3\n")

    refusal = pool.job("submit", "app.py", "--requirements=requirements.txt", status=2).stderr
    assert refusal.count("remove `protobuf==4.25.3` or change it to ") == 1, refusal
    assert "cluster deploy" not in refusal

    (directory / "requirements.txt").write_text(re.search(r"change it to (protobuf==[\d.]*\d)", refusal)[1])
    pool.job("cancel", "app")
    pool.job("submit", "app.py", "--requirements=requirements.txt")
    pool.wait("app", "the result", lambda: pool.job("logs", "app").stdout, lambda logs: "result 42" in logs)


@pytest.mark.slow
def test_executors_and_standbys_have_the_dependencies(pool, directory):  # noqa: F811
    pool.start(nodes=1, workers=3)
    pool.admin("topic", "create", "in", "out", "--partitions=4")
    pool.grant("app", "--input=in", "--output=out")
    model = random.Random(1).randbytes(120 << 20)
    (directory / "model.bin").write_bytes(model)
    with zipfile.ZipFile(directory / "data.zip", "w") as archive:
        archive.writestr("b.txt", "zipped")
    native_wheel(directory / "index")
    for name, text in [("app.py", SPREAD), ("helper.py", ""), ("requirements.txt", "native==1.0"),
                       ("same.txt", "# A copy\nnative==1.0")]:
        (directory / name).write_text(text)
    flags, sent = ["--files=model.bin", "--archives=data.zip#data", "--py-files=helper.py"], []

    def workers_of_new_records():
        sent.extend(new := range(len(sent), len(sent) + 200))
        pool.admin("produce", "in", "-K:", text="".join(f"{number}:{number}\n" for number in new))
        records = pool.wait("app", "the results", lambda: pool.records("out"), lambda found: len(found) >= len(sent))
        assert sorted((int(key), value.partition(",")[2]) for key, value in records) == [(n, f"{3 * n},{len(model)},zipped")
                                                                                         for n in sent]
        return {value.partition(",")[0] for key, value in records if int(key) in new}

    pool.job("submit", "app.py", "--processes=2", "--requirements=requirements.txt", *flags)
    assert len(built := environments(directory)) == 3
    pool.wait("app", "both workers", workers_of_new_records, lambda workers: len(workers) == 2)
    assert hashlib.sha256(model).hexdigest() in pool.job("logs", "app").stdout
    job = pool.wait_for_job("app", "the standby", lambda job: [each["state"] for each in job["standbys"]] == ["standby"])
    assert job["script"]["text"] == SPREAD

    # Neither a failover nor an upgrade with the same set needs the index.
    shutil.rmtree(directory / "index")
    pool.local("kill", job["driver"])
    pool.wait("app", "the failover", workers_of_new_records, lambda workers: job["standbys"][0]["name"] in workers)
    assert "kept: --requirements" in pool.job("upgrade", "app", "app.py").stdout
    assert "No module named 'native'" in pool.job("upgrade", "app", "app.py", "--drop-dependencies", *flags, status=1).stderr
    pool.job("upgrade", "app", "app.py", "--requirements=same.txt", *flags)
    assert workers_of_new_records() and environments(directory) == built


@pytest.mark.slow
def test_job_avoids_workers_that_cannot_start_it(pool, directory, monkeypatch):  # noqa: F811
    pool.start(nodes=1, workers=2)
    bare = directory / "bare"
    subprocess.run([SPARK / "python", "-m", "venv", "--without-pip", bare], check=True)
    with monkeypatch.context() as changes:
        changes.setenv("PATH", f"{bare}/bin:{os.environ['PATH']}")
        restart(pool, "worker-1")
    (directory / "app.py").write_text(WAITING.format(""))
    # Some of these names hash to each worker.
    for name in ("a", "b", "c", "d"):
        pool.grant(name)
        submitted = pool.job("submit", "app.py", f"--name={name}")
        assert "running on worker-2" in submitted.stderr
        assert "worker worker-1 cannot start the job" in submitted.stderr and "millrace cluster deploy" in submitted.stderr
        assert "worker-2" in pool.job("list").stdout.splitlines()[1].split()
        pool.job("cancel", name)

    (directory / "absent.py").write_text(WAITING.format("if True: import only_on_one"))
    refusal = pool.job("submit", "absent.py", "--name=a", status=2).stderr
    assert "no worker can start the job: [worker-1] " in refusal and "has no PySpark client" in refusal
    assert "[worker-2] exited with code 1: absent.py:2: ModuleNotFoundError" in refusal

    # The repaired worker takes the job without a restart.
    [packages], [client] = bare.glob("lib/*/site-packages"), SPARK.parent.glob("lib/*/site-packages")
    (packages / "only_on_one.py").touch()
    (packages / "client.pth").write_text(str(client))
    pool.wait_for_job("a", "the move",
                      lambda job: job["state"] == "running" and job["queries"] and job["workers"][0]["name"] == "worker-1")
    for name in ("b", "c", "d"):
        assert "running on worker-1" in pool.job("submit", "absent.py", f"--name={name}").stderr
        assert "Upgraded" in pool.job("upgrade", name, "absent.py").stderr
        pool.job("cancel", name)


class EmptyIndex(BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.logins.append(self.headers["Authorization"])
        self.send_error(404)

    def log_message(self, *values):
        pass


@pytest.mark.slow
def test_failure_of_pip_reaches_the_submitter_without_credentials(pool, directory):  # noqa: F811
    with HTTPServer(("127.0.0.1", 0), EmptyIndex) as index:
        index.logins = []
        threading.Thread(target=index.serve_forever, daemon=True).start()
        (directory / "pip.conf").write_text(f"[global]\nindex-url = http://me:hunter2@127.0.0.1:{index.server_port}/simple\n"
                                            f"verbose = 2\nfind-links = {directory}/index\n")
        pool.start(nodes=1, workers=2)
        pool.grant("app")
        (directory / "app.py").write_text(WAITING.format(""))
        (directory / "requirements.txt").write_text("absent==1.0\n")
        refusal = pool.job("submit", "app.py", "--requirements=requirements.txt", status=2).stderr
        assert "[worker-1, worker-2] pip cannot install" in refusal
        assert "No matching distribution found for absent==1.0" in refusal
        described, logs = pool.job("describe", "app", "-o", "json", status=2).stdout, pool.job("logs", "app").stdout
        assert "No matching distribution" in json.loads(described)["trouble"] and "No matching distribution" in logs
        files = [path.read_text() for path in pool.root.glob("worker-*/worker.log")]
        assert index.logins[0] and files and "hunter2" not in "".join([refusal, described, logs, *files])
        assert environments(directory) == []
        wheel(directory / "index", "absent", "1.0", {})
        pool.wait_for_job("app", "the retry", lambda job: job["state"] == "running")
        index.shutdown()


@pytest.mark.slow
def test_environments_of_sql_jobs_survive_a_kill_and_expire(pool, directory):  # noqa: F811
    pool.start(nodes=1, workers=1)
    restart(pool, "worker-1", "millrace.worker.cleaning.interval.ms=1000\n")
    pool.admin("topic", "create", "in", "out", "--partitions=1")
    pool.admin("produce", "in", "-K|", text='k|{"n":2}\n')
    native_wheel(directory / "index")
    for name, text in [("job.sql", SCRIPT), ("requirements.txt", "native"), ("five.txt", "5"), ("scaling.py", (
            "def scaled(n: int) -> int:\n    import native\n    return native.triple(n) * int(open('factor').read())\n"))]:
        (directory / name).write_text(text)
    pool.local("stop", "worker-1")
    for name in ("one", "two"):
        pool.grant(name, "--input=in", "--output=out")
        pool.job("submit", "job.sql", f"--name={name}", "--requirements=requirements.txt", "--files=five.txt#factor", "--no-wait")
    pool.local("start", "worker-1")
    pool.wait("one", "a build", lambda: list(pool.root.glob("*/work/run/*/build-*")) or environments(directory), bool)
    pool.local("kill", "worker-1")
    pool.local("start", "worker-1")
    pool.wait("one", "both results", lambda: [line[-1] for line in pool.records("out")], lambda found: found == ['{"n":30}'] * 2)
    for name, environment in zip(("one", "two"), environments(directory), strict=True):
        assert environment.parent.name == name and environment.stat().st_mode & 0o777 == 0o500
        assert not any(path.stat().st_mode & 0o222 for path in environment.rglob("*") if not path.is_symlink())
        pool.job("cancel", name)
    pool.wait("one", "the cleanup", lambda: environments(directory), lambda found: not found)


@pytest.mark.slow
def test_compiled_wheel_and_packed_interpreter_run_and_bad_flags_are_refused(pool, directory):  # noqa: F811
    pool.start(nodes=1, workers=1)
    pool.grant("app")
    (directory / "app.py").write_text("import native, sys\nprint('result', native.triple(2), sys.prefix.rpartition('/')[2])\n")
    with tarfile.open(directory / "packed.tar", "w") as archive:
        for name in ("bin", "pyvenv.cfg"):
            archive.add(SPARK.parent / name, name)
        link = tarfile.TarInfo("lib")
        link.type, link.linkname = tarfile.SYMTYPE, str(SPARK.parent / "lib")
        archive.addfile(link)
    for flag, error in [("--files=absent", "cannot read 'absent'"), ("--files=s3://bucket/key", "does not support s3 URLs"),
                        ("--files=packed.tar#../x", "not a valid name"),
                        ("--files=packed.tar#app.py", "would both ship as app.py"),
                        ("--archives=packed.tar#app.py", "already has a file"),
                        ("--archives=app.py#x", "not a complete zip or tar"),
                        ("--requirements=absent", "cannot read absent")]:
        refusal = pool.job("submit", "app.py", flag, status=None)
        assert refusal.returncode and error in refusal.stderr, refusal
    assert "applies only to" in pool.job("submit", Path(pool.millrace), "--files=app.py", status=64).stderr
    pool.job("submit", "app.py", f"--py-files={native_wheel(directory / 'dist')}", "--archives=packed.tar#environment",
             "--python=./environment/bin/python")
    pool.wait("app", "the result", lambda: pool.job("logs", "app").stdout, lambda logs: "result 6 environment" in logs)
