"""The file source and sink, compared with Python's csv module, pyarrow and DuckDB."""
import pytest
from harness import soak


@pytest.mark.core
def test_other_readers_get_every_value_back_from_every_format(script):
    script("file_sink_formats.py")


@pytest.mark.core
def test_each_row_is_written_once_through_a_worker_kill(script):
    script("file_sink_faults.py", "--steps", "kill")


@pytest.mark.soak
def test_sink_through_shuffled_faults(script):
    for seed in soak.seeds(1):
        script("file_sink_faults.py", "--steps",
               ",".join(soak.shuffled(["kill", "kill", "kill", "freeze", "broker", "full", "unmount"], seed)), "--seed", seed, timeout=900)


@pytest.mark.core
def test_each_row_is_read_once_through_a_worker_kill(script):
    script("file_source.py", timeout=300)


@pytest.mark.soak
def test_source_through_kills_and_freezes(script):
    for seed in soak.seeds(2):
        script("file_source.py", "--faults", "kill,freeze,broker,kill", "--seed", seed, timeout=900)
