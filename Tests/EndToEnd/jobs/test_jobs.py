"""Swift jobs stay exact through faults and changes, or fail with the cause."""
import pytest
from harness import soak
from harness.marks import slow


@pytest.mark.parametrize("examples", ["AdAttribution,EnrichOrders", slow("UserSessions,PaymentTimeouts")])
def test_examples_are_exact_through_kills_rescale_and_upgrade(script, examples):
    """The first job keeps its state in memory, and the second in RocksDB."""
    script("example_jobs.py", "--examples", examples, "--steps", "worker,broker,rescale,upgrade", timeout=300)


@pytest.mark.soak
@pytest.mark.alone
@pytest.mark.parametrize("state", ["memory", "rocksdb"])
def test_examples_through_shuffled_steps(script, state):
    """Its input and its jobs never pause, so two such tests starve each other on two cores."""
    for seed in soak.seeds(2):
        script("example_jobs.py", "--states", state, "--steps",
               ",".join(soak.shuffled(["worker", "broker", "rescale", "upgrade"] * 3, seed)), "--lanes", [1, 2, 5][seed % 3],
               "--rate", "10", "--seed", seed, timeout=900)


@pytest.mark.slow
def test_windows_are_counted_once_through_kills(script):
    script("windowed_job.py", "--records", "60000", "--kills", "3", timeout=300)


@pytest.mark.soak
def test_windows_through_random_kills(script):
    for seed in soak.seeds(1):
        script("windowed_job.py", "--records", "500000", "--kills", "10", "--seed", seed, timeout=900)


@pytest.mark.core
@pytest.mark.needs("WordCount")
def test_job_follows_changes_to_its_topics(script):
    script("job_topics.py")


@pytest.mark.core
@pytest.mark.needs("WordCount", "RoutesByWeek")
def test_state_belongs_to_one_build_and_is_never_reset_silently(script):
    script("job_state.py")


def test_failed_lane_stops_alone_and_resumes_after_the_fix(script):
    script("bad_records.py", timeout=180)


@pytest.mark.parametrize("scenario", ["rescale", "windows", "builds"])
def test_job_stays_exact_through_changes(script, scenario):
    script("job_upgrade.py", "--scenario", scenario, timeout=240)


def test_standby_takes_over_and_damaged_state_copy_is_rebuilt(script):
    script("rocksdb_state.py", timeout=300)


def test_state_copy_that_diverges_from_its_changelog_is_rebuilt(script):
    script("rocksdb_state.py", "--diverged", timeout=300)


@pytest.mark.needs("namespaces")
def test_full_state_disk_stops_lanes_and_loses_nothing(script):
    script("rocksdb_state.py", "--full-disk", timeout=300, private_host=True)
