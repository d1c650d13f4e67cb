"""The ways to start PySpark that the wheel adds: `python app.py`, pytest, `spark-submit` and the `pyspark` shell."""
import os
import runpy
import subprocess
from pathlib import Path

import pytest
from harness import ROOT
from harness.recorded import Recording, printed

HERE = Path(__file__).parent
TIMEOUT = 120
FIXTURE = """
import findspark
findspark.init()
import os, pytest
from pyspark import SparkContext
from pyspark.sql import SparkSession, functions as F
from pyspark.streaming import StreamingContext
from pyspark.testing import assertDataFrameEqual

def double(value):
    return 2 * value

@pytest.fixture(scope="session")
def spark():
    session = SparkSession.builder.master("local[2]").appName("tests").getOrCreate()
    yield session
    session.stop()

def test_function(spark):
    actual = spark.range(2).select(F.udf(double, "long")("id").alias("n"))
    assertDataFrameEqual(actual, spark.createDataFrame([(0,), (2,)], "n long"))
    with pytest.raises(AssertionError, match="DIFFERENT_ROWS"):
        assertDataFrameEqual(spark.range(2), spark.range(3))
    ssc, batches = StreamingContext(spark.sparkContext, 0.1), []
    ssc.queueStream([[1, 2]]).map(double).foreachRDD(lambda rdd: batches.append(rdd.collect()))
    ssc.start()
    ssc.stop(stopSparkContext=False, stopGraceFully=True)
    assert batches[0] == [2, 4]

def test_settings(spark):
    assert spark.conf.get("my.key") == "a b" and isinstance(spark.sparkContext, SparkContext)
    assert "SPARK_REMOTE" not in os.environ
    with pytest.raises(Exception, match="does not support a remote session"):
        SparkSession.builder.remote("sc://localhost:1").getOrCreate()
"""
SUBMITTED = """
import sys
from pyspark import SparkFiles
from pyspark.sql import SparkSession
spark = SparkSession.builder.getOrCreate()
print(sys.argv[1:], open(SparkFiles.get("words.txt")).read(), spark.conf.get("my.key"), spark.conf.get("spark.jars.packages"))
def write(batch, batch_id):
    raise ValueError("broken on purpose")
spark.readStream.format("rate").load().writeStream.foreachBatch(write).start().awaitTermination()
"""
REMOTE = """
import sys
import pyspark.ml.feature
from pyspark.sql import SparkSession
builder = SparkSession.builder.remote(sys.argv[1]) if sys.argv[1:] else SparkSession.builder
spark = builder.getOrCreate()
print(spark.conf.get("my.key"), hasattr(spark, "sparkContext"), pyspark.ml.feature.Tokenizer.__module__)
"""
LOST_SERVER = """
import os, signal, threading
from pyspark.sql import SparkSession
spark = SparkSession.builder.getOrCreate()
query = spark.readStream.format("rate").load().writeStream.format("noop").start()
[server] = open(f"/proc/self/task/{os.getpid()}/children").read().split()
for number in (signal.SIGINT, signal.SIGTERM):
    os.kill(int(server), number)
assert query.isActive
threading.Timer(0.1, os.kill, (int(server), signal.SIGKILL)).start()
try:
    query.awaitTermination()
except Exception as error:
    print(error)
spark.stop()
print(SparkSession.builder.getOrCreate() is SparkSession.builder.getOrCreate(), SparkSession.active().range(3).count())
"""


class Environment:
    """A virtual environment with the wheel's Python files and the executables under test."""

    def __init__(self, directory, millrace):
        self.directory, self.prefix = directory, directory / "venv"
        subprocess.run([ROOT / ".venv/spark/bin/python", "-m", "venv", "--without-pip", self.prefix], check=True)
        [self.site] = self.prefix.glob("lib/*/site-packages")
        self.use_packages_of("spark")
        assemble, tree = runpy.run_path(ROOT / "deploy/wheel/assemble.py"), directory / "tree"
        wheel = directory / "millrace-1-py3-none-any.whl"
        assemble["pack"](tree, assemble["write_python_files"](tree, "1", "py3-none-any"), wheel, 0)
        self.run("python", "-m", "pip", "install", "-q", "--no-index", "--no-deps", "--no-compile", wheel)
        (self.prefix / "libexec/millrace").mkdir(parents=True)
        (self.prefix / "bin/millrace").symlink_to(millrace)

    def use_packages_of(self, name):
        [packages] = (ROOT / ".venv" / name).glob("lib/*/site-packages")
        (self.site / "packages.pth").write_text(f"{packages}\n")

    def run(self, command, *arguments, status=0, input="", **variables):
        inherited = {name: value for name, value in os.environ.items() if "SPARK" not in name and name != "PYTHONPATH"}
        result = subprocess.run([self.prefix / "bin" / command, *arguments], input=input, capture_output=True, text=True,
                                cwd=self.directory, env=inherited | variables, timeout=TIMEOUT)
        assert result.returncode == status, result.stdout + result.stderr
        return result

    def write(self, name, text):
        path = self.directory / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path


@pytest.fixture(scope="module")
def environment(millrace, shared_directory):
    return Environment(shared_directory, millrace)


@pytest.mark.core
def test_python_runs_a_program_with_jvm_helpers(environment):
    result = environment.run("python", HERE / "jvm_checks.py")
    Recording(HERE / "jvm_checks.txt").compare_named(printed(result.stdout))
    assert [line.split(" ", 2)[2] for line in result.stderr.splitlines()] == [
        "WARN orders: first message", "INFO orders: second message", "ERROR other: message 3 of 3"]


def test_a_session_fixture_works_in_pytest(environment):
    result = environment.run("python", "-m", "pytest", "-q", environment.write("test_app.py", FIXTURE),
                             PYSPARK_SUBMIT_ARGS="--conf 'my.key=a b' pyspark-shell")
    assert "2 passed" in result.stdout and "millrace" not in result.stdout, result.stdout


@pytest.mark.core
def test_spark_submit_takes_the_flags_of_spark_and_prints_a_failure_once(environment):
    environment.write("data/words.txt", "apple")
    result = environment.run("spark-submit", "--master=local[2]", "--class", "Main", "-v", "--files", "data/words.txt", "-c",
                             "my.key=a=b", "--packages", "a:b:1", environment.write("app.py", SUBMITTED), "--help", status=1)
    assert result.stdout == "['--help'] apple a=b a:b:1\n", result.stderr
    assert result.stderr.count(", in write\n") == 1 and result.stderr.endswith("ValueError: broken on purpose\n"), result.stderr
    for words, text in [([], "no program was given"), (["--files", "absent", "app.py"], "absent does not exist"),
                        (["--conf"], "--conf requires a value")]:
        assert text in environment.run("spark-submit", *words, status=1).stderr


def test_other_programs_import_only_the_finder(environment):
    code = "import json, sys; print([name for name in sys.modules if 'millrace' in name or 'spark' in name])"
    assert environment.run("python", "-c", code).stdout == "['_millrace_finder']\n"


def test_full_pyspark_keeps_its_launchers_and_a_mixture_is_detected(environment):
    environment.write("full/pyspark/__init__.py", "")
    environment.write("full/pyspark/jars/spark.jar", "")
    environment.write("full/pyspark-3.5.1.dist-info/METADATA", "")
    full, code = environment.directory / "full", "import pyspark; print(hasattr(pyspark, 'SparkContext'))"
    for command in ("spark-submit", "pyspark"):
        environment.write(f"full/pyspark/bin/{command}", '#!/bin/sh\necho "$0" "$SPARK_HOME" "$@"\n').chmod(0o755)
        output = environment.run(command, "--kill", "a b", PYTHONPATH=str(full)).stdout
        assert output == f"{full}/pyspark/bin/{command} {full}/pyspark --kill a b\n"
    result = environment.run("python", "-c", code, PYTHONPATH=str(full))
    assert (result.stdout, result.stderr) == ("False\n", "")

    environment.write("full/pyspark_client-4.3.0.dist-info/METADATA", "")
    for result in (environment.run("python", "-c", code, PYTHONPATH=str(full)),
                   environment.run("spark-submit", "app.py", PYTHONPATH=str(full), status=1)):
        assert result.stderr.count("pyspark 3.5.1 and pyspark-client 4.3.0 have overwritten") == 1, result.stderr


@pytest.mark.slow
def test_the_shell_has_a_session(environment):
    result = environment.run("pyspark", "--conf", "my.key=1", PYTHONSTARTUP=str(environment.write("startup.py", "n = 3")),
                             input="print(spark.range(n).count(), sc.appName, spark.conf.get('my.key'))\n")
    assert result.stdout.endswith("available as 'spark'.\n3 PySparkShell 1\n"), result.stderr


@pytest.mark.slow
def test_a_remote_client_is_not_adapted(environment, millrace):
    program = environment.write("remote.py", REMOTE)
    with subprocess.Popen([millrace, "spark", "serve", "--port", "0", "--conf", "my.key=served"], stdout=subprocess.PIPE,
                          text=True) as server:
        try:
            url = server.stdout.readline().strip().partition("=")[2]
            for result in (environment.run("python", program, url), environment.run("python", program, SPARK_REMOTE=url),
                           environment.run("spark-submit", "--remote", url, program)):
                assert result.stdout == "served False pyspark.ml.feature\n"
        finally:
            server.terminate()


@pytest.mark.slow
def test_a_process_survives_its_server(environment):
    error, rest = environment.run("python", "-c", LOST_SERVER).stdout.splitlines()
    assert "server was killed by SIGKILL" in error and rest == "True 3"


@pytest.mark.slow
@pytest.mark.needs("pyspark")
def test_full_pyspark_runs_on_millrace_after_an_opt_in(millrace, directory):
    environment = Environment(directory, millrace)
    environment.use_packages_of("pyspark")
    code = "import pyspark; print(pyspark.SparkContext.__module__)"
    assert environment.run("python", "-c", code).stdout == "pyspark.core.context\n"
    result = environment.run("python", HERE / "jvm_checks.py", MILLRACE_SPARK="1")
    Recording(HERE / "jvm_checks.txt").compare_named(printed(result.stdout))
