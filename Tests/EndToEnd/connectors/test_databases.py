"""The database connectors, with a PostgreSQL server and SQLite files."""
import pytest
from harness import soak


@pytest.mark.parametrize("scenario", ["rows", "setup", "secure"])
def test_postgres_sink(script, scenario):
    script("postgres_sink.py", scenario, timeout=300)


@pytest.mark.core
def test_sql_writes_and_looks_up_the_right_postgres_values(script):
    script("postgres_values.py", timeout=300)


@pytest.mark.parametrize("scenario", [
    "shell", "job", *(pytest.param(name, marks=pytest.mark.slow) for name in ("upgrade", "many"))])
def test_postgres_changes(script, scenario):
    script("postgres_changes.py", scenario, timeout=400)


def test_iceberg_copy_of_a_postgres_table_survives_kills(script):
    script("lakehouse_faults.py", timeout=600)


@pytest.mark.slow
def test_idle_postgres_sink_restores_lost_commits(script):
    script("postgres_values.py", "--lost-commits", timeout=600)


@pytest.mark.soak
@pytest.mark.parametrize("database", ["postgres", "sqlite"])
def test_each_row_is_stored_once_through_faults(script, database):
    for seed in soak.seeds(1):
        script("database_faults.py", "--database", database, "--seed", seed, timeout=900)
