"""`millrace spark submit` as a process, and the Python sinks and listeners under `submit` and `serve`."""
import os
import select
import shutil
import signal
import socket
import subprocess
import sys
from pathlib import Path

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import NewTopic
from harness import ROOT

HERE = Path(__file__).parent
PYTHON = ROOT / ".venv/spark/bin/python"
TIMEOUT = 120


@pytest.fixture
def no_broker():
    """The address of a reserved port, for commands that never connect."""
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield f"127.0.0.1:{reserved.getsockname()[1]}"


@pytest.fixture
def numbers(cluster):
    """The address of a broker whose topic `numbers` holds 1 to 4."""
    node = cluster()
    node.admin.create_topics([NewTopic("numbers", 1)])["numbers"].result()
    producer = Producer(node.librdkafka(enable_idempotence=True))
    for number in "1234":
        producer.produce("numbers", number)
    assert producer.flush(TIMEOUT) == 0
    return node.bootstrap


def test_submit_runs_a_classic_program(millrace, numbers, directory):
    (directory / "launcher_helper.py").write_text("ANSWER = 42\n")
    result = subprocess.run(
        [millrace, "spark", "submit", "-b", numbers, "--python", PYTHON, "--master", "yarn", "--conf", "my.key=a=b",
         "--py-files", "launcher_helper.py", HERE / "launcher_program.py", "--help", "-b", "two words"],
        input="typed\n", capture_output=True, text=True, cwd=directory, timeout=TIMEOUT)
    rule = "-" * 43
    tables = "".join(f"{rule}\nBatch: {batch}\n{rule}\n+---+\n|  n|\n+---+\n|  {first}|\n+---+\nonly showing top 1 row\n"
                     for batch, first in [(0, 1), (1, 3)])
    assert (result.returncode, result.stdout) == (1, f"before\n{tables}after\n" + "terminated None\n" * 2), result.stderr
    assert "--master is ignored" in result.stderr and "spark.jars.packages is ignored" in result.stderr
    traceback = result.stderr.rpartition("Traceback")[2]
    assert traceback.count('File "') == 1 and 'select("missing")' in traceback and "AnalysisException" in traceback, traceback


def test_serve_runs_functions_in_a_child(millrace, numbers, directory, run):
    command = [millrace, "spark", "serve", "-b", numbers, "--python", PYTHON, "--port", "0"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as server:
        try:
            name, _, url = server.stdout.readline().strip().partition("=")
            run(PYTHON, HERE / "served_streams.py", env={name: url}, cwd=directory)
            assert not children(server.pid)
        finally:
            server.terminate()
    assert server.returncode == 0


def children(pid):
    def parent(path):
        try:
            return int(path.read_text().rpartition(")")[2].split()[1])
        except OSError:
            return None

    return [int(path.parent.name) for path in Path("/proc").glob("[0-9]*/stat") if parent(path) == pid]


@pytest.mark.parametrize("victim", ["program", "server"])
def test_neither_process_outlives_the_other(millrace, no_broker, directory, victim):
    (directory / "app.py").write_text("import os\nprint(os.environ['SPARK_REMOTE'].partition('token=')[2])\ninput()\n")
    command = [millrace, "spark", "submit", "-b", no_broker, "--python", PYTHON, directory / "app.py"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as program:
        token = program.stdout.readline().strip()
        [server] = children(program.pid)
        assert token and not any(token in Path(f"/proc/{pid}/cmdline").read_bytes() for pid in (program.pid, server))
        os.kill(program.pid if victim == "program" else server, signal.SIGKILL)
        # The pipe ends when both processes have exited.
        assert select.select([program.stdout], [], [], TIMEOUT)[0] and program.stdout.read() == b""
        assert victim == "program" or (program.wait() == 1 and b"killed by SIGKILL" in program.stderr.read())


def test_a_missing_interpreter_or_client_is_named(millrace, no_broker, directory, run):
    (directory / "app.py").touch()
    run(sys.executable, "-m", "venv", "--without-pip", directory / "bare")
    for python, text in [(directory / "python", "cannot start"), (directory / "bare/bin/python", "has no PySpark client")]:
        error = run(millrace, "spark", "submit", "-b", no_broker, "--python", python, directory / "app.py", status=1).stderr
        assert text in error and "pip install pyspark-client" in error and "Traceback" not in error


def test_a_directory_replaces_the_embedded_package(millrace, no_broker, directory, run):
    shutil.copytree(ROOT / "Sources/Python", directory / "assets")
    changed = directory / "assets/_millrace/spark/program.py"
    changed.write_text("def main(arguments):\n    print(__file__)\n")
    (directory / "app.py").touch()
    command = [millrace, "spark", "submit", "-b", no_broker, "--python", PYTHON, directory / "app.py"]
    assert run(*command, env={"MILLRACE_PYTHON_ASSETS": str(directory / "assets")}).stdout == f"{changed}\n"
    error = run(*command, env={"MILLRACE_PYTHON_ASSETS": str(directory)}, status=1).stderr
    assert f"cannot read {directory}/_millrace" in error and "MILLRACE_PYTHON_ASSETS" in error


def test_exception_classes_can_be_imported_before_the_session(millrace, no_broker, directory, run):
    (directory / "early.py").write_text("""from pyspark.errors.exceptions.captured import AnalysisException
from pyspark.sql import SparkSession
try:
    SparkSession.builder.getOrCreate().range(1).select("absent").collect()
except AnalysisException:
    print("caught")
""")
    assert run(millrace, "spark", "submit", "-b", no_broker, "--python", PYTHON, directory / "early.py").stdout == "caught\n"
