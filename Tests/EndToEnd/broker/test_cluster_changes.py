"""Growing, shrinking, rebalancing and restarting a running cluster."""
import pytest


def test_cluster_grows_and_shrinks_under_load(script):
    script("growth.py", timeout=300)


@pytest.mark.slow
def test_growth_survives_kills_and_dead_nodes(script):
    script("growth.py", "--full", timeout=600)


@pytest.mark.slow
@pytest.mark.parametrize("protection", ["tls", "secure"])
def test_protected_node_grows_to_three(script, protection):
    script("growth_tls.py", f"--{protection}")


def test_commands_move_partitions_and_refuse_bad_input(script):
    script("move_commands.py")


def test_throttled_move_keeps_transactions_and_deletes_old_directories(script):
    script("move_data.py", timeout=180)


def test_misconfigured_nodes_do_not_harm_the_cluster(script):
    script("misfits.py", timeout=240)
