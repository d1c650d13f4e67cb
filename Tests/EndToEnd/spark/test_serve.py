"""`millrace spark serve` with the unpatched client."""
import os
import re
import signal
import socket
import subprocess
from pathlib import Path

import pytest
from harness import ROOT

PYTHON = ROOT / ".venv/spark/bin/python"


@pytest.mark.core
def test_serve_runs_batch_queries_without_a_broker(millrace, directory, run):
    with socket.socket() as reserved:
        # The port is bound but does not listen, so it refuses connections.
        reserved.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{reserved.getsockname()[1]}"
        command = [millrace, "spark", "serve", "-b", address, "--port", "0", "--python", PYTHON]
        assert "groupByOrdinal" in run(*command, "--conf", "spark.sql.groupByOrdinal=false", status=64).stderr

        environment = {**os.environ, "TZ": "Asia/Tokyo", "TMPDIR": str(directory)}
        # It takes precedence over TMPDIR.
        del environment["MILLRACE_STATE_DIR"]
        with subprocess.Popen([*command, "--conf", "a.b=c=d"], stdout=subprocess.PIPE, text=True, env=environment) as server:
            try:
                line = re.fullmatch(r"SPARK_REMOTE=(sc://localhost:\d+/;token=\w+)\n", server.stdout.readline())
                run(PYTHON, Path(__file__).with_name("batch_session.py"), address,
                    env={"SPARK_REMOTE": line[1], "TZ": "Asia/Tokyo"})
                server.send_signal(signal.SIGTERM)
                assert server.wait(60) == 0
            finally:
                server.kill()
            assert server.stdout.read() == "+---+\n| id|\n+---+\n|  0|\n+---+\n\n"
    assert not list(directory.iterdir())
