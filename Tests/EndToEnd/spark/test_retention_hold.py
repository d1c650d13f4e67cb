"""The default retention keeps the records that a query with a checkpoint has not read."""
import pytest
from broker.test_default_retention import SETTINGS, age, assert_kept, wait_for_deletion

from spark.test_checkpoints import run_available, stream, write


@pytest.fixture(scope="module")
def shared_node(shared_cluster):
    return shared_cluster(settings=SETTINGS)


@pytest.mark.usefixtures("spark")
def test_records_stay_until_the_stopped_query_has_read_them(shared_node):
    orders = stream(subscribe="orders", startingOffsets="earliest")
    write("orders", "read")
    assert run_available(orders, "checkpoint") == [(0, ["read"])]

    write("orders", "unread")
    age(shared_node, "orders", 8)
    assert_kept(shared_node, "orders")

    assert run_available(orders, "checkpoint") == [(1, ["unread"])]
    wait_for_deletion(shared_node, "orders")
