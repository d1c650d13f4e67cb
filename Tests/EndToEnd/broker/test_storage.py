"""Slow and failing disks, damaged logs and clock jumps under a running node."""
import pytest
from harness.marks import slow


def test_clock_jump_deletes_nothing_early(script):
    script("clock_jump.py")


@pytest.mark.parametrize("fault", ["slow", "write", slow("flood"), slow("sync")])
def test_faulty_disk_blocks_no_other_client_and_loses_nothing(script, fault):
    script("disk_faults.py", fault)


def test_damaged_log_is_reported_once_and_not_compacted(script):
    script("damaged_compaction.py")
