"""Graph algorithms equal networkx, and learning jobs equal NumPy, while workers are killed."""
import pytest
from harness import soak


def test_graph_algorithms_equal_networkx(script):
    script("graph_ranks.py", timeout=300)


@pytest.mark.soak
@pytest.mark.parametrize("lanes", [1, 2, 5])
def test_graph_algorithms_through_random_kills(script, lanes):
    for seed in soak.seeds(2):
        script("graph_ranks.py", "--lanes", lanes, "--kills", "3", "--vertices", "300", "--seed", seed,
               timeout=900)


@pytest.mark.needs("analytics")
def test_models_and_predictions_equal_numpy(script):
    script("learning_jobs.py", timeout=300)


@pytest.mark.needs("analytics")
@pytest.mark.soak
@pytest.mark.parametrize("lanes", [1, 2, 5])
def test_models_are_identical_with_and_without_kills(script, lanes):
    for seed in soak.seeds(2):
        script("learning_jobs.py", "--lanes", lanes, "--kills", "3", "--seed", seed, "--compare",
               timeout=900)
