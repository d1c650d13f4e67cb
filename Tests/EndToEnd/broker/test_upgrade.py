"""The current build opens and continues the data that released builds wrote (Tests/Fixtures)."""
import importlib

import pytest
from harness import ROOT

pytestmark = [pytest.mark.private_host, pytest.mark.needs("namespaces")]

# The keys of expected.json that have a module upgrade_KEY.py. Some of those take a second to import.
MODULES = ["spark", "jobs", "programs", "processes", "journals", "local", "pins"]


@pytest.fixture
def restored(millrace, directory, archive):
    """The archive's cluster, running on the current build."""
    from broker.upgrade_cluster import RestoredCluster  # only the process in the private host needs the clients

    cluster = RestoredCluster(str(millrace), str(directory), ROOT / f"Tests/Fixtures/{archive}.tar.gz")
    yield cluster
    cluster.end()


def parts_of(cluster):
    """The check and the continuation of each part of the archive."""
    from broker.upgrade_features import PARTS

    names = ["broker", *(key for key in MODULES if key in cluster.expected)]
    modules = [importlib.import_module(f"broker.upgrade_{name}") for name in names]
    return [(each.check, each.resume) for each in modules] + [PARTS[key] for key in sorted(PARTS.keys() & cluster.expected)]


def check_and_continue(cluster, restarts=1):
    from broker import upgrade_restarts

    parts = parts_of(cluster)
    for check, _ in parts:
        check(cluster)

    for _, resume in parts:
        resume(cluster)

    cluster.local("kill", 1)
    cluster.local("start", 1)
    if restarts > 1:
        for key in sorted(upgrade_restarts.PARTS.keys() & cluster.expected):
            upgrade_restarts.PARTS[key](cluster)

    for check, _ in parts:
        check(cluster)


def with_jobs(archive, *jobs):
    return pytest.param(archive, marks=pytest.mark.needs(*jobs))


@pytest.mark.core
@pytest.mark.parametrize("archive", [
    "177a90d-one-node",
    "1a4c4b5-one-node",
    "1a4c4b5-three-nodes",
    "82ed6a4-broker",
    "82ed6a4-sql",
    with_jobs("82ed6a4-connectors", "FilesToDatabase", "ConnectorTestJob"),
    "ed7b7fc-broker",
    "1bc4c99-killed",
])
def test_data_of_a_release_opens_and_continues(restored):
    check_and_continue(restored)


@pytest.mark.core
@pytest.mark.needs("mount")
@pytest.mark.parametrize("archive", [
    "ed7b7fc-spark",
    "ed7b7fc-jobs",
    with_jobs("8932f6d-journals", "FilesToDatabase"),
    "8932f6d-warehouse",
    "8932f6d-models",
])
def test_checkpoints_of_a_release_continue(restored):
    check_and_continue(restored)


@pytest.mark.needs("mount")
@pytest.mark.parametrize("archive", [
    "1a4c4b5-job",
    "82ed6a4-sql",
    "82ed6a4-connectors",
    "82ed6a4-dashboard",
    "ed7b7fc-spark",
    "8932f6d-dstreams",
    "8932f6d-processes",
    "8932f6d-journals",
    "8932f6d-lakes",
    "1bc4c99-sql",
    "1bc4c99-spark",
    "1bc4c99-dstreams",
    "1bc4c99-local",
    pytest.param("1bc4c99-pins", marks=pytest.mark.core),
])
def test_jobs_of_a_release_continue_through_two_restarts(restored):
    check_and_continue(restored, restarts=2)
