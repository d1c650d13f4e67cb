"""The pytest fixture `millrace_cluster`. pytest loads this module through the wheel's entry point."""
from collections.abc import Iterator

import pytest

from .testing import Cluster


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "millrace(nodes=1, config=None, timeout=60): configure the millrace_cluster fixture")


@pytest.fixture
def millrace_cluster(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    """A new Kafka-compatible cluster for this test. `@pytest.mark.millrace(...)` takes the arguments of `Cluster`."""
    mark = request.node.get_closest_marker("millrace")
    with Cluster(*mark.args, **mark.kwargs) if mark else Cluster() as cluster:
        yield cluster
