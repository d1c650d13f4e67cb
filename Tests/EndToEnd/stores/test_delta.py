"""Delta Lake in PySpark. delta_cases.py has the cases."""
import json
import pickle
import subprocess
from pathlib import Path

import pytest
from harness import ROOT
from harness.ports import free_port
from spark.test_jobs import pool  # noqa: F401
from stores.store_checks import PYTHON, copy_through_kills

CASES = Path(__file__).with_name("delta_cases.py")
READ = """import deltalake, pickle, pyarrow, sys
exists = deltalake.DeltaTable.is_deltatable(sys.argv[1])
sys.stdout.buffer.write(pickle.dumps(pyarrow.table(deltalake.DeltaTable(sys.argv[1]).scan()).to_pylist() if exists else []))
"""
WITH_S3 = """import os, subprocess, sys
from harness.moto_server import Moto
with Moto() as moto:
    moto.client("s3").create_bucket(Bucket="lake")
    sys.exit(subprocess.run(sys.argv[1:], env={**os.environ, "S3_ENDPOINT": moto.endpoint}).returncode)
"""


@pytest.fixture
def check(millrace, run, directory):
    def check(*cases, bootstrap=None, prefix=(), **options):
        result = run(*prefix, millrace, "spark", "submit", "-b", bootstrap or f"127.0.0.1:{free_port()}", "--python", PYTHON,
                     CASES, *cases, cwd=directory, **options)
        assert result.stdout.splitlines() == [f"passed {case}" for case in cases]

    return check


@pytest.mark.core
def test_delta_writes_merges_and_streams(check, cluster):
    check("modes", "merges", "streams", bootstrap=cluster().bootstrap)


@pytest.mark.slow
def test_delta_values_rules_and_maintenance(check, cluster):
    check("values", "merge_rules", "concurrent_updates", "maintenance", "stream_modes", "foreign_tables",
          "conditions", "nested_merge", bootstrap=cluster().bootstrap)


@pytest.mark.slow
def test_a_merge_runs_once_for_a_client_of_spark_serve(millrace, run, directory):
    command = [millrace, "spark", "serve", "-b", f"127.0.0.1:{free_port()}", "--python", PYTHON, "--port", "0"]
    with subprocess.Popen(command, cwd=directory, stdout=subprocess.PIPE, text=True) as server:
        try:
            url = server.stdout.readline().strip().removeprefix("SPARK_REMOTE=")
            assert url.startswith("sc://")
            result = run(PYTHON, CASES, "merges", "concurrent_updates", cwd=directory, env={"SPARK_REMOTE": url})
        finally:
            server.terminate()
    assert result.stdout.splitlines() == ["passed merges", "passed concurrent_updates"]


@pytest.mark.slow
def test_delta_in_a_bucket(check, cluster):
    check("bucket", bootstrap=cluster().bootstrap, prefix=[ROOT / ".venv/test/bin/python", "-c", WITH_S3],
          env={"PYTHONPATH": str(ROOT / "Tests/EndToEnd")})


def test_delta_has_each_row_once_after_a_kill(pool, directory):  # noqa: F811
    table = directory / "lake/orders"
    table.parent.mkdir()
    table.parent.chmod(0o777)

    def rows():
        return pickle.loads(subprocess.run([PYTHON, "-c", READ, table], check=True, capture_output=True).stdout)

    sent = copy_through_kills(pool, {"format": "delta", "path": str(table)}, lambda: [row["id"] for row in rows()])
    assert sorted(rows(), key=lambda row: row["id"]) == sent
    assert any("txn" in json.loads(line) for line in (table / f"_delta_log/{0:020}.json").read_text().splitlines())
