"""`cluster roll` on three nodes under load. The nodes start as the current build, or as the previous release."""
import atexit
import json
import os
import shlex
import subprocess

import pytest
from harness import ROOT
from harness.cluster import Cluster
from harness.load import TimedLoad

# The exit status of .ci/release.
COMMIT_IS_MISSING = 3


class RolledCluster(Cluster):
    """Three nodes that start as `first_program`, and restart as `program`."""

    def __init__(self, first_program, program, directory):
        super().__init__(str(first_program), str(directory / "cluster"), 3)
        self.first_program, self.program = first_program, str(program)
        self.directory = directory

    def command(self, *arguments, status=0):
        """Returns the JSON output, or the error text if `status` is not 0."""
        result = subprocess.run([self.program, *arguments, "-b", self.bootstrap, "-o", "json"], stdin=subprocess.DEVNULL,
                                capture_output=True, text=True, timeout=300, check=False)
        assert result.returncode == status, f"{arguments}\n{result.stdout}{result.stderr}\n{self.logs()}"
        return result.stderr if status else json.loads(result.stdout)

    def roll(self, *arguments, status=0):
        """The restart of a node fails while the file `fail-ID` exists."""
        steps = [f"test ! -e {shlex.quote(str(self.directory))}/fail-{{id}}", "test -n {host}"]
        for verb in ("stop", "start"):
            steps.append(f"{shlex.quote(self.program)} local {verb} {{id}} --dir {shlex.quote(self.folder)}")
        return self.command("cluster", "roll", "--exec", " && ".join(steps), *arguments, status=status)

    def processes(self):
        return {node["id"]: node["pid"] for node in json.loads(self.local("status", "-o", "json"))["nodes"]}


@pytest.fixture
def release():
    """The commit that the nodes start as. None is the current build."""
    return None


@pytest.fixture
def first_program(millrace, run, release):
    """A release is built from the Git history, unless MILLRACE_OLD_<commit> names its executable."""
    if not release:
        return millrace
    if given := os.environ.get(f"MILLRACE_OLD_{release}"):
        return os.path.realpath(given)

    built = run(ROOT / ".ci/release", release, "--debug", timeout=1800, status=None)
    if built.returncode == COMMIT_IS_MISSING:
        pytest.skip(f"requires commit {release}: run git fetch --unshallow, or set MILLRACE_OLD_{release}")
    assert built.returncode == 0, built.stderr[-6000:]
    return os.path.realpath(f"{built.stdout.strip()}/millrace")


@pytest.fixture
def nodes(first_program, millrace, directory):
    cluster = RolledCluster(first_program, millrace.resolve(), directory)
    yield cluster
    atexit.unregister(cluster.end)
    cluster.end()


@pytest.fixture
def loads(nodes, release):
    clients = ["librdkafka", "kafka-python"] if release else ["librdkafka"]
    started = [TimedLoad(nodes, client, client) for client in clients]
    yield started
    for load in started:
        load.stop.set()


def version_of(program):
    return subprocess.check_output([program, "--version"], text=True).split()[1]


def check_refusals(nodes):
    assert "--yes" in nodes.roll(status=64)

    stuck = nodes.command("cluster", "roll", "--exec", "true {id}", "-y", "--node-timeout", "1s", status=3)
    assert "has not registered again" in stuck

    nodes.command("topic", "create", "pair", "--replication-factor", "2", "--config", "min.insync.replicas=2")
    for node in nodes.bootstrap.split(","):
        subprocess.run(["sh", "-c", 'until "$0" topic describe pair -b "$1"; do sleep 0.05; done', nodes.program, node],
                       capture_output=True, timeout=30, check=True)
    assert "pair-0" in nodes.roll("-y", status=1)
    nodes.command("topic", "delete", "pair", "-y")


def check_versions(nodes, release, progress, resumed):
    """`progress` is the text of the roll that restarted the first node, and `resumed` the result of the next roll."""
    version = version_of(nodes.program)
    earlier = version_of(nodes.first_program)

    assert f"restarting node {resumed['skipped'][0]} (version {earlier})\n" in progress
    assert f" s (version {version}{'' if release else ', unchanged'})\n" in progress
    assert [(node["version_before"], node["version_after"]) for node in resumed["nodes"]] == [(earlier, version)] * 2


def check_roll(nodes, loads, release):
    before = nodes.processes()
    check_refusals(nodes)
    for load in loads:
        load.progress()
        load.gap = 0.0

    order = [node["id"] for node in nodes.roll("--dry-run")["nodes"]]
    assert sorted(order) == nodes.ids
    assert order[-1] == nodes.controller()
    assert nodes.processes() == before

    failure = nodes.directory / f"fail-{order[1]}"
    failure.touch()
    progress = nodes.roll("-y", status=1)
    stopped = nodes.processes()
    assert f"the command for node {order[1]} exited with code 1" in progress
    assert [node for node in order if stopped[node] != before[node]] == order[:1]
    for load in loads:
        load.progress(2000 if release else 200)

    failure.unlink()
    resumed = nodes.roll("-y")
    after = nodes.processes()
    assert resumed["skipped"] == order[:1]
    assert [node for node in order if after[node] != stopped[node]] == order[1:]
    assert {os.readlink(f"/proc/{pid}/exe") for pid in after.values()} == {nodes.program}
    assert len(nodes.roll("--dry-run")["nodes"]) == 3
    check_versions(nodes, release, progress, resumed)

    records = sum(load.finish() for load in loads)
    assert nodes.command("cluster", "health")["healthy"]
    print(f"{records} records, longest gap between acknowledgements {loads[0].gap * 1000:.0f} ms")


@pytest.mark.core
def test_roll_under_load_stops_on_failure_and_resumes(nodes, loads):
    check_roll(nodes, loads, release=None)


@pytest.mark.slow
@pytest.mark.compiles
@pytest.mark.timeout(1800, func_only=True)
@pytest.mark.parametrize("release", ["1bc4c99f"])
def test_rolling_upgrade_under_load(nodes, loads, release):
    check_roll(nodes, loads, release)
