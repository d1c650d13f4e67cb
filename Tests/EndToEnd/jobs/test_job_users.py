"""A worker of root gives each job its own Unix user."""
import os
import re
from pathlib import Path

import pytest
from harness.waiting import wait_for_value

pytestmark = [pytest.mark.core, pytest.mark.skipif(os.geteuid() != 0, reason="only root can give jobs their own users")]

VICTIM = """#!/bin/sh
echo "state: $(cat "$MILLRACE_STATE_DIR/old/count")"
echo "password: $(cat "$MILLRACE_SECRETS_DIR/password")."
mkdir -p {shared}/out && echo victim >{shared}/out/first
echo "victim $$ $(id -u) $0 $MILLRACE_SECRETS_DIR/password $MILLRACE_STATE_DIR/old/count /proc/$$/environ"
while :; do sleep 1; done
"""
NEIGHBOR = """#!/bin/sh
for path in {paths}; do cat "$path" >/dev/null 2>&1 && echo "has read $path"; done
kill -0 {process} 2>/dev/null && echo "has signaled"
echo neighbor >>{shared}/out/first
{millrace} topic list >/dev/null && echo "reaches the cluster"
echo "neighbor $(id -u) done"
while :; do sleep 1; done
"""


def test_job_cannot_read_or_signal_another(cluster, millrace, directory, run):
    pool = cluster(workers=1)
    root, shared = Path(pool.folder), directory / "shared"
    shared.mkdir()
    shared.chmod(0o777)
    (root / "secrets/victim").mkdir(parents=True)
    (root / "secrets/victim/password").write_text("correct horse\n")

    def job(*words):
        return run(millrace, "job", *words, "-b", pool.bootstrap, status=None).stdout

    def submit(name, text, *flags):
        (directory / name).write_text(text)
        (directory / name).chmod(0o755)
        job("submit", directory / name, *flags)

    def wait_for_log(name, pattern):
        log = wait_for_value(pattern, lambda: job("logs", name), lambda log: re.search(pattern, log), 60, details=pool.logs)
        return log, re.search(pattern, log)[1].split()

    # The state of a job that 0.5.0 ran as the shared user.
    pool.local("stop", "worker-1")
    submit("victim", VICTIM.format(shared=shared), "--no-wait")
    state = root / "worker-1/work/state/victim"
    (state / "old").mkdir(parents=True)
    (state / "old/count").write_text("42")
    run("sh", "-c", f"chown -R nobody {state} && chmod -R go= {state}")
    pool.local("start", "worker-1")

    log, (process, victim, *paths) = wait_for_log("victim", r"victim (\d+ \d+ .*)")
    assert "state: 42" in log and "password: [hidden]." in log and "horse" not in log
    paths += [*map(str, root.glob("worker-1/work/executables/*")), f"{root}/secrets/victim/password",
              f"{root}/node-1/server.properties", f"{root}/worker-1/worker.log"]
    assert all(Path(path).exists() for path in paths), paths

    submit("neighbor", NEIGHBOR.format(paths=" ".join(paths), process=process, shared=shared, millrace=millrace))
    log, [neighbor] = wait_for_log("neighbor", r"neighbor (\d+) done")
    assert "has " not in log and "reaches the cluster" in log and len({victim, neighbor, "0", "65534"}) == 4, log
    assert (shared / "out/first").read_text() == "victim\nneighbor\n"
