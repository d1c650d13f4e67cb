"""PySpark programs read and write JSON, CSV, text and Parquet files."""
import re
from pathlib import Path

import pytest
from harness import ROOT
from harness.recorded import Recording, printed
from harness.spark_session import serving
from spark import file_cases

HERE = Path(__file__).parent
SMALL_PIECES = ["--conf", "spark.millrace.splitBytes=16b", "--conf", "spark.millrace.lanes=4"]


def test_damaged_files_strings_and_restarts_match_spark(millrace, cluster, directory, run):
    (directory / "work").mkdir()
    result = run(millrace, "spark", "submit", "-b", cluster().bootstrap, "--python", ROOT / ".venv/spark/bin/python",
                 HERE / "file_input_cases.py", cwd=directory / "work", env={"TZ": "UTC"}, timeout=240)
    Recording(HERE / "file_input_cases.txt").compare_named(printed(result.stdout))
    for warning in ["skipping the rest of", "a restart gets a new checkpoint", "keeps the multipleWatermarkPolicy"]:
        assert warning in result.stderr


@pytest.mark.parametrize("size", ["small", pytest.param("large", marks=pytest.mark.slow)])
def test_partitions_and_threads_of_a_write(millrace, cluster, directory, run, size):
    (directory / "work").mkdir()
    lanes = ["--conf", "spark.millrace.splitBytes=64b", "--conf", "spark.millrace.threads=3"] if size == "small" else []
    result = run(millrace, "spark", "submit", "-b", cluster().bootstrap, "--python", ROOT / ".venv/spark/bin/python", *lanes,
                 HERE / "file_partitions.py", size, cwd=directory / "work", timeout=240)
    assert result.stdout.splitlines() == ["ok"]


def submit(millrace, cluster, directory, run, program, *options):
    (directory / "work").mkdir()
    return run(millrace, "spark", "submit", "-b", cluster().bootstrap, "--python", ROOT / ".venv/spark/bin/python", *options,
               HERE / program, cwd=directory / "work", env={"TZ": "UTC"}, timeout=240)


def test_pieces_of_files_keep_rows_order_and_record_numbers(millrace, cluster, directory, run):
    result = submit(millrace, cluster, directory, run, "file_pieces.py")
    assert result.stdout == "ok\n"
    assert re.findall(r"record (\d+) of \S+ does not fit", result.stderr) == ["46"]


@pytest.mark.slow
def test_small_pieces_on_four_lanes_match_spark(millrace, cluster, directory):
    with serving(millrace, directory, "-b", cluster().bootstrap, *file_cases.CASES.flags, *SMALL_PIECES) as server:
        file_cases.CASES.check(server.session())


@pytest.mark.slow
def test_small_pieces_of_damaged_files_and_streams_match_spark(millrace, cluster, directory, run):
    result = submit(millrace, cluster, directory, run, "file_input_cases.py", *SMALL_PIECES)
    Recording(HERE / "file_input_cases.txt").compare_named(printed(result.stdout))


def test_a_stream_caches_its_listing_and_forgets_old_files(millrace, cluster, directory, run):
    result = submit(millrace, cluster, directory, run, "file_ages.py")
    assert result.stdout == "ok\n"
    assert "aged/too-old: older than" in result.stderr


@pytest.mark.slow
def test_a_restart_publishes_the_files_of_a_committed_batch(millrace, cluster, directory, run):
    assert submit(millrace, cluster, directory, run, "file_publishing.py").stdout == "ok\n"
