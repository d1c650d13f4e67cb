"""The database sinks, with a PostgreSQL server and SQLite files."""
import pytest
from harness import soak


@pytest.mark.parametrize("scenario", ["rows", "setup", "secure"])
def test_postgres_sink(script, scenario):
    script("postgres_sink.py", scenario, environment="connectors", timeout=300)


@pytest.mark.soak
@pytest.mark.parametrize("database", ["postgres", "sqlite"])
def test_each_row_is_stored_once_through_faults(script, database):
    for seed in soak.seeds(1):
        script("database_faults.py", "--database", database, "--seed", seed, environment="connectors", timeout=900)
