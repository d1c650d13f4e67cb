"""Transactions stay atomic and copies stay exact while brokers and clients are killed."""
import pytest
from harness import soak
from harness.marks import core

WITH_JAVA = pytest.param("librdkafka,java", marks=pytest.mark.needs("java"))


@pytest.mark.parametrize("clients", [core("librdkafka"), WITH_JAVA])
def test_transactions_stay_atomic_through_kills(script, clients):
    script("transactions.py", "--clients", clients, "--kills", "2", timeout=300)


@pytest.mark.parametrize("clients", [core("librdkafka"), WITH_JAVA])
def test_records_are_copied_once_through_kills(script, clients):
    script("exactly_once.py", "--clients", clients, "--kills", "2", timeout=300)


@pytest.mark.slow
@pytest.mark.needs("quixstreams")
def test_python_clients_copy_records_once(script):
    script("exactly_once.py", "--clients", "kafka-python,aiokafka,quixstreams", "--kills", "2", timeout=300)


@pytest.mark.slow
@pytest.mark.parametrize("clients", [WITH_JAVA, "kafka-python,aiokafka"])
def test_transactions_stay_atomic_through_repeated_kills(script, clients):
    script("transactions.py", "--clients", clients, "--kills", "4", timeout=300)


@pytest.mark.slow
@pytest.mark.needs("java")
def test_records_are_copied_once_through_repeated_kills(script):
    script("exactly_once.py", "--clients", "librdkafka,java", "--kills", "4", timeout=300)


@pytest.mark.core
def test_pipeline_of_three_processes_survives_a_kill(script):
    script("pipeline.py", "--records", "40000", "--kills", "1", timeout=240)


@pytest.mark.soak
def test_pipeline_through_random_kills(script):
    for seed in soak.seeds(1):
        script("pipeline.py", "--records", "500000", "--kills", "20", "--seed", seed, timeout=600)
