"""A node reports its state to NOTIFY_SOCKET, and its data directory must be visible to its systemd unit."""
import contextlib
import os
import socket
import subprocess

import pytest
from harness.ports import free_port

pytestmark = [pytest.mark.core, pytest.mark.usefixtures("shared_directory")]  # all cases run in one process


@contextlib.contextmanager
def notifying_node(millrace, directory, socket_name, voters):
    """Start only the first of the voters. Yield its process and the socket that stands in for systemd."""
    addresses = [f"127.0.0.1:{free_port()}" for _ in range(voters)]
    quorum = ",".join(f"{node}@{address}" for node, address in enumerate(addresses, 1))
    settings = ["node.id=1", "process.roles=broker,controller", f"log.dirs={directory}/data",
                f"listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://{addresses[0]}", f"controller.quorum.voters={quorum}",
                "controller.listener.names=CONTROLLER", "millrace.http.listener=127.0.0.1:0"]
    flags = [f"--override={setting}" for setting in settings]
    subprocess.run([millrace, "storage", "format", "--cluster-id=bWlsbHJhY2Utbm90aWZ5MQ", *flags], check=True)

    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(socket_name.replace("@", "\0"))
        systemd.settimeout(60)
        with subprocess.Popen([millrace, "server", *flags], env={**os.environ, "NOTIFY_SOCKET": socket_name}) as node:
            try:
                yield node, systemd
            finally:
                node.kill()


def test_node_reports_readiness_to_systemd(millrace, directory):
    with notifying_node(millrace, directory, f"{directory}/notify", voters=1) as (node, systemd):
        assert systemd.recv(4096).startswith(b"READY=1\nSTATUS=Serving")

        node.terminate()
        assert b"STOPPING=1" in systemd.recv(4096)
        assert node.wait(60) == 0


@pytest.mark.slow
def test_node_without_quorum_does_not_block_systemd(millrace, directory):
    with notifying_node(millrace, directory, f"@millrace-test-{os.getpid()}", voters=3) as (node, systemd):
        assert systemd.recv(4096).startswith(b"READY=1\nSTATUS=Not serving yet")

        node.terminate()
        assert b"STOPPING=1" in systemd.recv(4096)
        # A node that never loaded its metadata does not record a clean shutdown, so any exit code is valid.
        node.wait(60)


@pytest.mark.parametrize("path", ["~root/data", "/srv/../tmp//data"], ids=["home", "tmp"])
def test_data_directory_that_the_unit_hides_is_refused(millrace, directory, run, path):
    result = run(millrace, "cluster", "init", "--host=a=127.0.0.1", f"--out={directory}/init",
                 "--data-dir", os.path.expanduser(path), status=64)
    assert "the systemd unit hides" in result.stderr
