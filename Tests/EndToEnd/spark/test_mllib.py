"""The streaming models of pyspark.mllib."""
import itertools
import json
import re
import signal
import subprocess
from pathlib import Path

import pytest
from harness import ROOT
from harness.bare_job import BareJob
from harness.recorded import Recording, json_within, printed
from harness.waiting import wait_until
from spark.full_package import installed
from spark.test_examples import Example

HERE = Path(__file__).parent
PYTHON = ROOT / ".venv/spark/bin/python"
EXAMPLES = "examples/src/main/python/mllib"


@pytest.fixture
def submit(millrace, cluster):
    """The command that runs a program."""
    return [millrace, "spark", "submit", "-b", cluster().bootstrap, "--python", PYTHON]


def assert_like_spark(output, is_selected=lambda case, batch: True):
    recording = Recording(HERE / "mllib_program.txt", json_within(1e-9))
    names = {case: case.source.split(", batch ") for case in recording.cases}
    recording.compare_named(printed(output), [case for case, (name, batch) in names.items() if is_selected(name, int(batch))])


@pytest.mark.core
def test_models_and_predictions_equal_those_of_spark(submit, run, directory):
    assert_like_spark(run(*submit, HERE / "mllib_program.py", cwd=directory).stdout)


@pytest.mark.slow
def test_a_job_of_three_processes_has_the_same_models(millrace, cluster, directory):
    options = ["--py-files", HERE / "batches.py"]
    with BareJob(millrace, cluster().bootstrap, directory, HERE / "mllib_program.py", 3, options) as job:
        driver = job.start_driver(stdout=subprocess.PIPE, text=True)
        output, _ = driver.communicate(timeout=300)
        assert driver.returncode == 0, job.log()
        assert_like_spark(output)


@pytest.mark.slow
def test_a_restart_continues_the_models_exactly_once(submit, run, directory):
    program, names = HERE / "mllib_restart.py", ("kmeans", "linear", "logistic")
    killed = subprocess.run([*submit, program], cwd=directory, capture_output=True, text=True, start_new_session=True,
                            timeout=120)
    assert killed.returncode == -signal.SIGKILL, killed.stderr
    assert_like_spark(killed.stdout, lambda case, batch: case in names and batch <= 3)
    resized = run(*submit, program, "--resized", cwd=directory, status=1)
    assert "a StreamingKMeans with 3 centers of size 3, but the program starts it with 4 centers" in resized.stderr
    assert_like_spark(run(*submit, program, cwd=directory).stdout, lambda case, batch: case in names and batch >= 3)


@pytest.mark.slow
def test_bad_input_and_other_algorithms_are_refused(submit, run, directory):
    result = run(*submit, HERE / "mllib_checks.py", cwd=directory)
    assert result.stdout == "ok\n"
    assert "the model has diverged to NaN or infinity; reduce stepSize" in result.stderr


@pytest.mark.slow
def test_doctests(submit, run, directory):
    outcomes = json.loads(run(*submit, HERE / "mllib_doctests.py", cwd=directory).stdout)
    assert outcomes["wrong"] == [] and outcomes["passed"] >= 130
    assert set(outcomes["refused"]) == {"lrm.save", "LinearRegressionModel.load", "LogisticRegressionModel.load",
                                        "LogisticRegressionWithLBFGS.train"}


@pytest.mark.slow
@pytest.mark.needs("pyspark")
def test_kmeans_example(submit, run, directory):
    """The results were recorded on Spark 4.3."""
    (directory / "data").symlink_to(installed("data"))
    output = run(*submit, installed(f"{EXAMPLES}/streaming_k_means_example.py"), cwd=directory).stdout
    assert re.findall(r"(?m)^\(.*", output) == ["(1.0, 0)", "(2.0, 1)"]
    assert output.endswith("Final centers: [[ 4.19486462  4.00002246  4.08267685]\n [ 2.2408932   1.86755799 -0.97727788]]\n")


@pytest.mark.slow
@pytest.mark.needs("pyspark")
def test_linear_regression_example(submit, directory):
    """It prints no results. Only its training gives the deprecation warning, and then the error."""
    def add(name, text):
        (directory / name).write_text(text)
        (directory / name).rename(directory / "train" / name)

    for name in "train", "test":
        (directory / name).mkdir()
    path = installed(f"{EXAMPLES}/streaming_linear_regression_example.py")
    program = Example([*submit, path, "train", "test"], directory, "regression")
    try:
        program.prints("TransformedDStream")
        # A file is skipped unless it is newer than the context's start.
        numbers = itertools.count()
        wait_until("the training", lambda: add(f"{next(numbers)}.txt", "(1.0,[1.0,2.0,3.0])\n(2.0,[0.0,1.0,0.5])\n")
                   or "Use ml.regression" in program.err.read_text(), 60, details=program.err.read_text)
        add("short.txt", "(1.0,[1.0,2.0])\n")
        assert program.process.wait(60) == 1
        assert "the vector has size 2, but the model requires size 3" in program.err.read_text()
    finally:
        program.kill()
