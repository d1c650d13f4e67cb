"""Nodes are killed, stopped and frozen under real clients. Every record is checked at the end."""
import pytest
from harness import soak
from harness.marks import slow

JAVA = pytest.mark.needs("java")


@pytest.mark.core
def test_checker_detects_lost_and_repeated_records(script):
    script("judge_test.py")


@pytest.mark.core
@pytest.mark.parametrize("client", ["kafka-python", slow("librdkafka"), pytest.param("java", marks=[pytest.mark.slow, JAVA])])
def test_producer_survives_loss_of_leader_and_majority(script, client):
    script("cluster_faults.py", "--client", client, "--tls", "--faults", "kill:leader,kill:majority")


@pytest.mark.core
def test_nothing_is_lost_or_repeated_through_each_fault(script):
    script("cluster_faults.py", "--client", "librdkafka", "--tls", "--faults",
           "pause:leader,kill:controller,stop:leader,kill:follower,kill:all,pause:controller", timeout=300)


@pytest.mark.slow
@pytest.mark.parametrize("client, first", [("kafka-python", ""), pytest.param("java", "pause:leader,", marks=JAVA)])
def test_other_producers_survive_each_fault(script, client, first):
    """kafka-python gets no frozen node, because its TLS handshake with one can block for over a minute."""
    script("cluster_faults.py", "--client", client, "--tls", "--faults",
           f"{first}kill:controller,kill:follower,kill:all,stop:each", timeout=300)


@pytest.mark.core
def test_dead_process_is_detected_before_its_session_expires(script):
    script("cluster_faults.py", "--client", "librdkafka", "--tls", "--session", "20000", "--faults",
           "kill:leader,kill:controller")


@pytest.mark.slow
def test_five_nodes_lose_their_majority_and_restart(script):
    script("cluster_faults.py", "--nodes", "5", "--client", "librdkafka", "--tls", "--faults",
           "mix:two,kill:majority,stop:each", timeout=300)


@pytest.mark.needs("java")
def test_groups_of_all_clients_survive_coordinator_kills(script):
    script("cluster_groups.py")


@pytest.mark.core
def test_empty_disk_is_not_elected_over_older_logs(script):
    script("lost_disk.py")


@pytest.mark.core
def test_static_voters_elect_a_leader(script):
    script("static_voters.py")


def test_produce_and_consume_commands_survive_faults(script):
    script("cluster_commands.py")


@pytest.mark.core
def test_compacted_topic_keeps_the_last_record_of_each_key(script):
    script("compaction.py")


def test_returning_replica_restores_no_deleted_record(script):
    script("deletions.py")


@pytest.mark.soak
@pytest.mark.parametrize("nodes", [3, 5])
def test_random_faults(script, nodes):
    for seed in soak.seeds(1):
        script("cluster_faults.py", "--nodes", nodes, "--client", "librdkafka", "--tls", "--seed", seed, "--faults",
               "random:20", timeout=1800)
