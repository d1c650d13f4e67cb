"""One client cannot harm the others, and a misconfigured client learns the cause."""
import pytest
from harness import ROOT


@pytest.mark.needs("java")
def test_java_reads_every_batch_that_the_broker_accepts(script):
    script("compressed_batches.py", "--case", "produce")


def test_stored_batches_that_java_cannot_read_are_recovered_and_compacted(script):
    script("compressed_batches.py", "--case", "stored")


def test_default_lz4_level_uses_the_fast_compressor(script):
    script("compressed_batches.py", "--case", "level")


def test_consume_commits_only_printed_records_and_waits_for_its_broker(script):
    script("consume_faults.py")


def test_failures_name_their_cause_and_sighup_reloads_certificates(script):
    script("diagnostics.py")


@pytest.mark.slow
def test_every_client_command_honors_its_timeout(script):
    script("diagnostics.py", "--all-commands", timeout=600)


@pytest.mark.needs("java")
def test_doctor_reports_each_failure_and_prints_working_settings(script):
    script("doctor.py")


@pytest.mark.slow
@pytest.mark.needs("java")
def test_doctor_settings_work_for_every_key_format(script):
    script("doctor.py", "--all", timeout=600)


@pytest.mark.core
def test_client_gets_the_address_of_its_listener(script):
    script("two_listeners.py", "--config", ROOT / "deploy/config/two-listeners.properties")
