"""Custom connectors and connector secrets in real job processes."""


def test_backpressure_and_runs_to_the_end_of_the_input(script):
    script("connector_runtime.py", timeout=300)


def test_connectors_get_secrets_and_stay_on_their_worker(script):
    script("job_pool_connectors.py", timeout=400)
