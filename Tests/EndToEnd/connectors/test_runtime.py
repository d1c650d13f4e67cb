"""The socket source, custom connectors and connector secrets in real job processes."""
import pytest


@pytest.mark.core
def test_socket_repeats_no_line_and_only_a_worker_kill_loses_any(script):
    script("network_word_count.py", timeout=300)


@pytest.mark.slow
def test_socket_source_through_kills_of_every_broker_and_worker(script):
    script("network_word_count.py", "--steps", "broker", "worker", "broker", "server", "worker", "broker", timeout=900)


def test_backpressure_and_runs_to_the_end_of_the_input(script):
    script("connector_runtime.py", timeout=300)


def test_connectors_get_secrets_and_stay_on_their_worker(script):
    script("job_pool_connectors.py", timeout=400)
