"""Jobs on a pool of workers."""
import pytest


@pytest.mark.slow
def test_words_are_counted_once_through_process_faults(script):
    script("job_processes.py", timeout=300)


@pytest.mark.core
@pytest.mark.needs("WordCount")
def test_job_survives_a_wrong_clock_and_a_full_disk(script):
    script("job_faults.py", timeout=300)


def test_failures_show_their_cause_and_finished_jobs_stay_finished(script):
    script("job_failures.py", timeout=300)


@pytest.mark.needs("package")
def test_programs_link_only_their_own_connector_libraries(script):
    script("job_linking.py")


def test_signed_job_is_upgraded_rescaled_and_restored(script):
    script("job_pool_upgrade.py", timeout=400)


def test_job_runs_as_its_own_principal_across_token_replacements(script):
    script("secure_jobs.py", timeout=240)
