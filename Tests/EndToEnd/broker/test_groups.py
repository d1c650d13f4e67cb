"""Consumer groups with the consumer protocol (KIP-848), and groups larger than `max.message.bytes`."""
import pytest


@pytest.mark.needs("java")
def test_clients_use_the_consumer_protocol(script):
    script("consumer_groups.py")


@pytest.mark.slow
def test_raising_max_message_bytes_admits_a_large_group(script):
    script("large_groups.py", timeout=300)


@pytest.mark.slow
def test_large_group_survives_failover(script):
    script("large_groups.py", "--nodes", "3", timeout=300)


@pytest.mark.slow
def test_many_consumers_of_many_topics(script):
    script("large_groups.py", "--many-topics", timeout=300)
