"""`millrace local down --delete`."""
import pytest


@pytest.mark.core
def test_deletion_follows_no_link_and_removes_read_only_directories(millrace, run, directory):
    root, outside = directory / "cluster", directory / "outside"
    outside.mkdir()
    (outside / "kept").write_text("data")
    run(millrace, "local", "up", "--dir", root, "--nodes=1")
    (root / "environment/lib").mkdir(parents=True)
    (root / "environment/lib64").symlink_to("lib")
    (root / "environment/data").symlink_to(outside)
    (root / "environment").chmod(0o555)
    run(millrace, "local", "down", "--delete", "--dir", root)
    assert not root.exists() and (outside / "kept").read_text() == "data"
