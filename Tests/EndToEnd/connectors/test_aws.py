"""Jobs that read and write Kinesis and S3, against servers on loopback."""
import pytest
from harness import soak


def test_rows_arrive_once_through_a_worker_kill_and_bad_settings(script):
    script("aws_jobs.py", "--direct", "--steps", "worker", timeout=300)


@pytest.mark.soak
def test_kinesis_to_files_through_shuffled_faults(script):
    for seed in soak.seeds(2):
        script("aws_jobs.py", "--copy", "--seed", seed, "--steps",
               *soak.shuffled(["worker", "freeze", "broker", "outage", "slowdown"], seed),
               timeout=900)


@pytest.mark.slow
@pytest.mark.parametrize("flags", [["--job"], []], ids=["job", "submit"])
def test_dstream_reads_each_record_once_and_hides_the_key(script, flags):
    script("kinesis_dstream.py", *flags, timeout=240)


@pytest.mark.needs("namespaces")
@pytest.mark.parametrize("flags", [pytest.param([], id="commands"), pytest.param(["--all"], id="jobs", marks=pytest.mark.slow)])
def test_changing_keys_store_errors_and_service_accounts(script, flags):
    script("bucket_logins.py", *flags, timeout=400, private_host=True)
