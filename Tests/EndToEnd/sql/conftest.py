"""Fixtures of the SQL tests."""
import pytest


@pytest.fixture(scope="module")
def sql(shared_node, shared_directory):
    """`millrace sql` on the node that the tests of a file share."""
    from sql.sql_support import SQLClient  # tests without a cluster save the time to import the clients

    return SQLClient(shared_node, shared_directory)
