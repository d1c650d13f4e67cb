"""A PySpark file sink in moto's S3 stays exact through a kill and a freeze."""
import json
import os
import signal
import subprocess
import threading
import time
from pathlib import Path

import pytest
from harness.moto_server import Moto
from harness.spark_session import PYTHON

TIMEOUT = 240


def bucket_flags(moto, directory):
    return ["--secrets-dir", moto.write_secrets(directory / "secrets"), "--conf", f"spark.hadoop.fs.s3a.endpoint={moto.endpoint}",
            "--conf", "spark.hadoop.fs.s3a.access.key=${secret:aws-access-key-id}"]


@pytest.fixture
def submit(millrace, cluster, directory):
    """The command that runs a program."""
    start = [millrace, "spark", "submit", "-b", cluster().bootstrap, "--python", PYTHON]
    return lambda program, moto: [*start, *bucket_flags(moto, directory), Path(__file__).with_name(program)]


def wait_until(condition, program):
    deadline = time.monotonic() + TIMEOUT
    while not condition():
        assert program.poll() is None and time.monotonic() < deadline
        time.sleep(0.1)


def objects(moto, bucket):
    s3 = moto.client("s3")
    keys = [each["Key"] for each in s3.list_objects_v2(Bucket=bucket).get("Contents", [])]
    return {key: s3.get_object(Bucket=bucket, Key=key)["Body"].read() for key in keys}


def visible(files):
    return {path: data for path, data in files.items() if "/." not in path}


def add_input(directory, number, modified):
    path = directory / f"in/{number}.json"
    path.write_text("".join(json.dumps({"n": number * 10 + offset}) + "\n" for offset in range(10)))
    os.utime(path, (modified, modified))


@pytest.mark.core
def test_a_file_sink_is_exact_after_a_kill_between_two_files_of_a_trigger(submit, run, directory):
    reached, killed = threading.Event(), threading.Event()

    def hold_upload(application):
        def serve(environ, start_response):
            if environ["REQUEST_METHOD"] == "PUT" and "odd=1/part-00002" in environ["PATH_INFO"] and not reached.is_set():
                reached.set()
                killed.wait(TIMEOUT)
                start_response("503 Service Unavailable", [])
                return []
            return application(environ, start_response)

        return serve

    (directory / "in").mkdir()
    for number in range(5):
        add_input(directory, number, 1000 + number)
    with Moto(hold_upload) as moto:
        moto.client("s3").create_bucket(Bucket="spark-kill")
        command = submit("file_copy.py", moto)
        with subprocess.Popen(command, cwd=directory, start_new_session=True) as program:
            try:
                wait_until(reached.is_set, program)
            finally:
                os.killpg(program.pid, signal.SIGKILL)
                killed.set()
        left = objects(moto, "spark-kill")
        assert (len(visible(left)), len(left)) == (5, 6), left
        # This file is now first in line, but the interrupted trigger must keep its own.
        add_input(directory, 5, 1)
        result = run(*command, cwd=directory, timeout=TIMEOUT)
        written = objects(moto, "spark-kill")
    batches = {(key.split("/")[1], int(key.split("-")[1])): [*map(int, data.split())] for key, data in written.items()}
    assert len(written) == 12 and batches == {(f"odd={odd}", batch): [*range(number * 10 + odd, number * 10 + 10, 2)]
                                              for batch, number in enumerate([0, 1, 2, 5, 3, 4]) for odd in (0, 1)}, written
    assert json.loads(result.stdout) == [*range(60)]


@pytest.mark.slow
def test_a_frozen_driver_cannot_change_the_files_of_its_successor(submit, run, directory):
    """One query is frozen before its sink call, one in that call, and one after its commit."""
    held, frozen, resumed = set(), threading.Event(), threading.Event()
    points = {"writing": "/writing/", "publishing": "/publishing/part-"}

    def hold_uploads(application):
        def serve(environ, start_response):
            for name, path in points.items():
                if environ["REQUEST_METHOD"] == "PUT" and path in environ["PATH_INFO"] and not frozen.is_set():
                    held.add(name)
                    resumed.wait(TIMEOUT)
            return application(environ, start_response)

        return serve

    def output():
        local = {f"computing/{path.name}": path.read_bytes() for path in (directory / "computing").iterdir()}
        return local | objects(moto, "spark-freeze")

    (directory / "in").mkdir()
    for number in range(2):
        add_input(directory, number, 1000 + number)
    with Moto(hold_uploads) as moto:
        moto.client("s3").create_bucket(Bucket="spark-freeze")
        command = submit("file_takeover.py", moto)
        with subprocess.Popen([*command, "first", "2"], cwd=directory, start_new_session=True, stdout=subprocess.PIPE,
                              text=True) as first:
            try:
                wait_until(lambda: len(held) == len(points) and (directory / "held").exists(), first)
                os.killpg(first.pid, signal.SIGSTOP)
                frozen.set()
                # This file is now first in line, but the interrupted triggers must keep their own.
                add_input(directory, 2, 1)
                assert run(*command, "second", "5", cwd=directory, timeout=TIMEOUT).stdout.split() == ["ok"] * 3
                expected = visible(output())
                (directory / "resumed").touch()
                resumed.set()
                os.killpg(first.pid, signal.SIGCONT)
                endings = first.communicate(timeout=TIMEOUT)[0]
            finally:
                resumed.set()
                if first.poll() is None:
                    os.killpg(first.pid, signal.SIGKILL)
        assert visible(output()) == expected
        assert endings.split() == ["fenced"] * 3, endings
        # The next start removes the hidden files of the replaced run.
        assert output() != expected
        run(*command, "third", "5", cwd=directory, timeout=TIMEOUT)
        assert output() == expected
    for name, committer in [("computing", "second"), ("writing", "second"), ("publishing", "first")]:
        rows = [row for path, data in sorted(expected.items()) if path.startswith(name) for row in data.decode().split()]
        assert rows == [f"{n},{committer if n < 10 else 'second'}" for n in [*range(10), *range(20, 30), *range(10, 20)]]
