"""Iceberg tables in PySpark: statements, reads and batch writes, beside the streaming sink."""
import pytest


@pytest.mark.core
@pytest.mark.parametrize("case", ["guide", *(pytest.param(name, marks=pytest.mark.slow) for name in (
    "values", "versions", "overwrites", "streams", "concurrency", "remote"))])
def test_iceberg_tables_agree_with_duckdb(script, cluster, case):
    script("iceberg_tables.py", "--case", case, "--bootstrap", cluster().bootstrap, timeout=600)
