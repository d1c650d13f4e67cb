"""Conversations recorded from Apache Kafka 4.3.1 (Tests/Golden), replayed against Millrace."""
import json
import re
import sys
from pathlib import Path

import pytest
from harness import ROOT
from harness.marks import slow

GOLDEN = ROOT / "Tests/Golden"


def settings(name="broker.properties"):
    """The recorded broker's settings, without its addresses and roles."""
    lines = (GOLDEN / name).read_text().splitlines()
    return [line for line in lines if line and not line.startswith(("process.roles", "controller.", "listener", "#"))]


@pytest.fixture
def replay(run):
    def replay(nodes, profile, at_least, file="scenarios", only="", excluded=""):
        result = run(sys.executable, GOLDEN / "golden", "replay", GOLDEN / file, "--bootstrap", nodes.bootstrap,
                     "--profile", profile, "--served", "--only", only, "--except", excluded, timeout=300)
        passed, total = map(int, re.search(r"(\d+)/(\d+) scenarios", result.stdout).groups())
        assert passed == total >= at_least

    return replay


@pytest.fixture
def separate_controller(cluster, replay):
    """Start one broker, as in the recordings, whose controller is one of two other nodes."""

    def start(*more):
        alone = ["default.replication.factor=1", "min.insync.replicas=1"]
        nodes = cluster(3, settings=[*settings(), *alone, *more])
        # Node 1 restarts last, so that one of the others leads the quorum.
        for node in reversed(nodes.description["nodes"]):
            nodes.local("stop", "--node", node["id"])
            file = Path(node["config_file"])
            text = re.sub(r"(?m)^(default\.replication\.factor|min\.insync\.replicas)=.*\n", "", file.read_text())
            if node["id"] > 1:
                text = re.sub(r"(?m)^process\.roles=.*", "process.roles=controller", text)
                text = re.sub(r"(?m)^listeners=.*?(CONTROLLER[^,\n]*).*", r"listeners=\1", text)
            file.write_text(text)
            nodes.local("start", "--node", node["id"])
        replay(nodes, "plain", 1, file="unregister.json")
        return nodes

    return start


@pytest.mark.core
@pytest.mark.parametrize("shards", [3, slow(1)])
def test_one_node(cluster, replay, shards):
    replay(cluster(settings=[*settings(), f"millrace.shards={shards}"]), "plain", 255)


def test_share_fetch_that_needs_records_without_a_wait_gets_those_that_it_releases(cluster, replay, directory):
    """In the recording, the request accepts an empty response, and the next one gets the released record."""
    scenario = json.loads((GOLDEN / "scenarios/share-delivery-limit.json").read_text())
    *before, release, following = scenario["steps"][:12]
    release["send"]["body"]["MinBytes"] = 1
    release["expect"] = following["expect"]
    (directory / "release.json").write_text(json.dumps({**scenario, "steps": [*before, release]}))

    replay(cluster(settings=settings()), "plain", 1, file=directory / "release.json")


@pytest.mark.core
def test_topic_auto_creation(cluster, replay):
    replay(cluster(settings=[*settings(), "auto.create.topics.enable=true"]), "autocreate", 1)


@pytest.mark.core
def test_three_brokers(cluster, replay):
    replay(cluster(3, settings=settings() + settings("broker-three.properties")), "three", 15)


@pytest.mark.needs("java")
def test_secure_profile_and_java_admin_client(script):
    script("security_admin.py", timeout=300)


@pytest.mark.core
def test_forwarded_requests(separate_controller, replay):
    forwarded = ("^(create|deletetopics|(incremental)?alterconfigs|electleaders|updatefeatures|unregisterbroker|reassign"
                 "|listpartitionreassignments)")
    replay(separate_controller(), "plain", 32, only=forwarded)


@pytest.mark.slow
def test_all_requests_with_a_separate_controller(separate_controller, replay, directory):
    # The recorded quorum is static. This one is dynamic, so ApiVersions also lists its kraft.version.
    features = '"FinalizedFeatures": {"set": ['
    level = '{"Name": "kraft.version", "MaxVersionLevel": 1, "MinVersionLevel": 1}, '
    (scenarios := directory / "scenarios").mkdir()
    for path in (GOLDEN / "scenarios").glob("*.json"):
        (scenarios / path.name).write_text(path.read_text("utf-8").replace(features, features + level), "utf-8")
    # The two excluded scenarios require a quorum of one.
    replay(separate_controller(), "plain", 253, file=scenarios, excluded="describequorum-v2,raft-voters")


@pytest.mark.slow
def test_topic_auto_creation_with_a_separate_controller(separate_controller, replay):
    replay(separate_controller("auto.create.topics.enable=true"), "autocreate", 1)
