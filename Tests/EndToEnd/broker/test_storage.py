"""Slow, failing and full disks, lost writes and clock jumps under a running node."""
import subprocess

import pytest
from harness.marks import slow


def test_clock_jump_deletes_nothing_early(script):
    script("clock_jump.py")


@pytest.mark.parametrize("fault", ["slow", "write", slow("flood"), slow("sync")])
def test_faulty_disk_blocks_no_other_client_and_loses_nothing(script, fault):
    script("disk_faults.py", fault)


def test_damaged_log_is_reported_once_and_not_compacted(script):
    script("damaged_compaction.py")


@pytest.mark.core
@pytest.mark.parametrize("scenario", ["sync", "tail", "hole", "delete", "orphan"])
def test_acknowledged_state_survives(script, scenario):
    script("durability.py", scenario, timeout=180)


@pytest.mark.core
def test_produce_requests_that_share_a_write_keep_their_order(script):
    script("pipelined_produce.py")


@pytest.mark.needs("mount")
@pytest.mark.parametrize("name, megabytes", [("full_disk", 8), ("disk_reserve", 32)])
def test_full_disk_rejects_producers_and_loses_nothing(script, directory, name, megabytes):
    disk = directory.with_name("disk")
    disk.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={megabytes}m", "tmpfs", disk], check=True)
    try:
        script(f"{name}.py", "--disk", disk)
    finally:
        subprocess.run(["umount", "--lazy", disk], check=True)
