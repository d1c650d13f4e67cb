"""Avro, Protobuf and JSON Schema records in SQL, jobs, PySpark and the commands."""
from pathlib import Path

import pytest
from harness import ROOT


def test_records_are_exchanged_with_confluents_serializers(script):
    script("schema_formats.py", timeout=400)


def test_jobs_survive_a_schema_change_an_outage_and_a_kill(script):
    script("schema_jobs.py", timeout=400)


@pytest.mark.core
def test_pyspark_reads_and_writes_avro_and_protobuf(millrace, cluster, run):
    result = run(millrace, "spark", "submit", "-b", cluster().bootstrap, "--python", ROOT / ".venv/spark/bin/python",
                 Path(__file__).with_name("spark_functions.py"))
    assert result.stdout == "done\n"
