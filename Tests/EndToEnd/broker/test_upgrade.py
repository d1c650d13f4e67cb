"""The current build opens and continues the data that released builds wrote (Tests/Fixtures)."""
import os
import subprocess

import pytest
from harness import ROOT


@pytest.mark.core
@pytest.mark.needs("namespaces")
@pytest.mark.parametrize("archive", ["177a90d-one-node", "1a4c4b5-one-node", "1a4c4b5-three-nodes", "1a4c4b5-job",
                                     "82ed6a4-broker", "82ed6a4-sql", "82ed6a4-connectors", "82ed6a4-dashboard",
                                     "ed7b7fc-broker"])
def test_data_of_a_release_opens_and_continues(script, archive):
    script("upgrade.py", ROOT / f"Tests/Fixtures/{archive}.tar.gz", timeout=240, private_host=True)


@pytest.mark.core
@pytest.mark.needs("mount")
@pytest.mark.needs("namespaces")
@pytest.mark.parametrize("archive", ["ed7b7fc-spark", "ed7b7fc-jobs"])
def test_checkpoints_of_a_release_continue(script, archive):
    script("upgrade.py", ROOT / f"Tests/Fixtures/{archive}.tar.gz", timeout=480, private_host=True)


@pytest.fixture
def old_executable(run, release):
    """A release, built from the Git history unless MILLRACE_OLD_<commit> names an executable."""
    if given := os.environ.get(f"MILLRACE_OLD_{release}"):
        return given
    archive = subprocess.run(["git", "-C", ROOT, "archive", release], capture_output=True)
    if archive.returncode:
        pytest.skip(f"requires commit {release}: run git fetch --unshallow, or set MILLRACE_OLD_{release}")
    source = ROOT / f".build/release-{release}"
    source.mkdir(parents=True, exist_ok=True)
    subprocess.run(["tar", "-x", "-C", source], input=archive.stdout, check=True)
    run("nice", ROOT / ".ci/build", "--package-path", source, "--product", "millrace", "--disable-index-store",
        "-debug-info-format", "none", timeout=1800)
    return source / ".build/debug/millrace"


@pytest.mark.slow
@pytest.mark.parametrize("release", ["1a4c4b5", "82ed6a4"])
def test_rolling_upgrade_under_load(script, old_executable, release):
    script("roll.py", "--old", old_executable, *["--old-lacks-status"] * (release == "1a4c4b5"), timeout=600)
