"""A worker exits promptly on SIGTERM, also if the brokers have stopped first."""
import os
import signal
import subprocess
from pathlib import Path

import pytest
from harness.waiting import wait_until

# A worker that waits for its job or for its producer takes 30 or 120 seconds.
LIMIT_SECONDS = 20


@pytest.mark.parametrize(("fault", "cancels"), [("kill", True), pytest.param("kill", False, marks=pytest.mark.slow),
                                                pytest.param("pause", False, marks=pytest.mark.slow)])
def test_worker_exits_without_brokers(cluster, millrace, directory, run, fault, cancels):
    brokers = cluster(1, tls=True)
    settings = {"bootstrap.servers": brokers.bootstrap, "security.protocol": "SSL", "millrace.ssl.ca.file": brokers.ca,
                "millrace.worker.dir": directory / "worker", "millrace.worker.allow.unsigned": "true",
                "millrace.http.listener": ""}
    connection, log = ["-b", brokers.bootstrap, "--ca", brokers.ca], directory / "worker.log"
    with open(log, "w") as output:
        worker = subprocess.Popen([millrace, "worker", *(f"--override={key}={value}" for key, value in settings.items())],
                                  stderr=output, env=os.environ | {"MILLRACE_LOCAL_CLUSTER": str(brokers.folder)})
    try:
        run(millrace, "topic", "create", "sum-in", *connection)
        run(millrace, "job", "submit", Path(millrace).with_name("PoolTestJob"), "--name=sum", *connection, "--", "--param",
            "prefix=sum-")
        wait_until("the job's process", lambda: "starting job process" in log.read_text(), 60)
        if cancels:
            # The job's last report then has no broker to go to.
            worker.send_signal(signal.SIGSTOP)
            run(millrace, "job", "cancel", "sum", *connection)
        os.kill(brokers.description["nodes"][0]["pid"], signal.SIGKILL if fault == "kill" else signal.SIGSTOP)
        worker.send_signal(signal.SIGCONT)
        worker.terminate()
        assert worker.wait(LIMIT_SECONDS) == 0, log.read_text()
        assert "worker stopped" in log.read_text()
    finally:
        worker.kill()
        worker.wait()
