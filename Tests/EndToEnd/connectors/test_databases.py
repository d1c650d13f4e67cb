"""The database connectors, with a PostgreSQL server and SQLite files."""
import pytest
from harness import soak


def test_iceberg_copy_of_a_postgres_table_survives_kills(script):
    script("lakehouse_faults.py", timeout=600)


@pytest.mark.soak
@pytest.mark.needs("namespaces")
@pytest.mark.parametrize("database", ["postgres", "sqlite"])
def test_each_row_is_stored_once_through_faults(script, database):
    for seed in soak.seeds(1):
        script("database_faults.py", "--database", database, "--seed", seed, timeout=900)
