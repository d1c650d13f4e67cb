"""Install a wheel, and use its pytest fixture and millrace.testing.Cluster.

The real executables take long to compress, so the wheel is built from a small program that links one library.
wheel_root.py tests the real wheel.
"""
import argparse
import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from harness import ROOT
from harness.markdown import code_blocks
from harness.waiting import wait_until

EXECUTABLES = ("millrace", "millrace-sql", "millrace-registry", "millrace-simulate")
PROGRAM = r"""
#include <lz4.h>
#include <stdio.h>
#include <stdlib.h>
extern char **environ;
int main(int count, char **words) {
    printf("millrace 9.8.7 lz4 %d\n%s", LZ4_versionNumber(), count > 1 ? "" : getenv("PATH"));
    return environ != words + count + 1;  // The Swift runtime relies on this layout.
}
"""
# The forked child outlives the kill, in a session of its own.
KILLED_TEST = """
import os, sys
from millrace.testing import Cluster
with Cluster():
    if os.fork() == 0:
        sys.exit()
    os.wait()
    if os.fork() == 0:
        os.setsid()
        print("ready", flush=True)
    sys.stdin.read()
"""


def install_wheel(directory):
    (directory / "program.c").write_text(PROGRAM)
    subprocess.run(["gcc", "-o", directory / "millrace", directory / "program.c", "-llz4"], check=True)
    for name in EXECUTABLES[1:]:
        os.link(directory / "millrace", directory / name)
    subprocess.run([ROOT / "deploy/package", directory / "millrace", directory, "wheel"], check=True)
    [wheel] = directory.glob("millrace-9.8.7-py3-none-manylinux*.whl")
    prefix = directory / "installed"
    subprocess.run([sys.executable, "-m", "pip", "install", "-q", "--no-index", "--target", prefix, wheel], check=True)
    for name in EXECUTABLES:
        program = prefix / "bin" / name
        assert f"=> {prefix}/bin/../libexec/millrace/liblz4-" in subprocess.check_output(["ldd", program], text=True)
        assert subprocess.check_output([program], env={"PATH": "/bin"}, text=True).endswith(f"\n{prefix}/bin:/bin")
        assert f"\n{prefix}/bin:/usr/local/bin:" in subprocess.check_output([program], env={}, text=True)
    licenses = prefix / "millrace-9.8.7.dist-info/licenses"
    assert "Yann Collet" in (licenses / "liblz4-1.copyright").read_text()
    assert "\nliblz4-1 lz4 " in (licenses / "THIRD-PARTY.txt").read_text()
    for name in ("index.html", "search-index.js", "start/install.html"):
        assert (prefix / "share/millrace/site" / name).is_file(), f"the site in the wheel has no {name}"
    return prefix


def processes_using(directory):
    found = subprocess.run(["pgrep", "-af", f"{directory}/"], capture_output=True, text=True)
    assert found.returncode in (0, 1), found.stderr
    return found.stdout


def leftovers(temporary):
    return processes_using(temporary) + " ".join(map(str, temporary.glob("millrace-*")))


def check_manual(directory):
    page = (ROOT / "docs/pyspark/starting.md").read_text().split("## Test with a cluster")[1]
    (directory / "test_page.py").write_text("\n".join(code for _, code in code_blocks(page)))
    result = subprocess.run([sys.executable, "-m", "pytest", "-q", "--strict-markers", "test_page.py"], cwd=directory,
                            capture_output=True, text=True)
    assert result.returncode == 0 and "2 passed" in result.stdout, result.stdout + result.stderr


def check_killed_test(temporary):
    with subprocess.Popen([sys.executable, "-c", KILLED_TEST], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          start_new_session=True) as test:
        assert test.stdout.readline() == b"ready\n"
        assert " server " in processes_using(temporary), "the exit of a forked child stopped the cluster"
        os.killpg(test.pid, signal.SIGKILL)
        wait_until("the removal of the cluster", lambda: not leftovers(temporary), details=lambda: leftovers(temporary))


def check_errors(prefix):
    sys.path.insert(0, str(prefix))
    from millrace.testing import Cluster, ClusterError

    with pytest.raises(ClusterError, match="num.partitons"), Cluster(config={"num.partitons": 3}):
        pass
    with pytest.raises(ClusterError, match="cannot run /nonexistent"), Cluster(executable="/nonexistent"):
        pass
    with pytest.raises(ValueError, match="the node ids are 1"):
        Cluster().kill(0)
    with pytest.raises(ClusterError, match="not running"):
        Cluster().start(1)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--millrace", required=True)
    parser.add_argument("--dir", required=True, type=Path)
    options = parser.parse_args()
    temporary = options.dir / "tmp"
    temporary.mkdir()
    prefix = install_wheel(options.dir)
    (prefix / "bin/millrace").unlink()
    (prefix / "bin/millrace").symlink_to(options.millrace)
    os.environ.update(PYTHONPATH=str(prefix), TMPDIR=str(temporary))
    check_manual(options.dir)
    check_errors(prefix)
    assert not leftovers(temporary)
    check_killed_test(temporary)
    print("wheel: ok")


if __name__ == "__main__":
    main()
