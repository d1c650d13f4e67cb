"""A broker that keeps running while its controller is restored from a backup."""
import shutil
import subprocess
import urllib.error
import urllib.request

import pytest
from harness.ports import free_port
from harness.waiting import wait_until


class Node:
    """One `millrace server` of a cluster whose only controller is node 1."""

    def __init__(self, millrace, directory, number, voter_port):
        self.millrace, self.process = millrace, None
        self.port, self.http = voter_port if number == 1 else free_port(), free_port()
        self.data, self.log, self.config = (directory / f"{number}.{suffix}" for suffix in ("data", "log", "properties"))
        role, listener = ("controller", "CONTROLLER") if number == 1 else ("broker", "PLAINTEXT")
        self.config.write_text("\n".join([
            f"node.id={number}", f"process.roles={role}", f"listeners={listener}://127.0.0.1:{self.port}",
            f"log.dirs={self.data}", f"controller.quorum.voters=1@127.0.0.1:{voter_port}",
            "controller.listener.names=CONTROLLER", f"millrace.http.listener=127.0.0.1:{self.http}"]))
        subprocess.run([millrace, "storage", "format", "-t", "MkU3OEVBNTcwNTJENDM2Qk", "-c", self.config], check=True)

    def get(self, path):
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{self.http}{path}", timeout=10) as response:
                return response.status, response.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()
        except OSError:
            return None, ""

    def start(self):
        with self.log.open("a") as log:
            self.process = subprocess.Popen([self.millrace, "server", "-c", self.config], stdout=log, stderr=log)
        wait_until("the node is ready", lambda: self.get("/readyz")[0] == 200, details=self.log.read_text)

    def stop(self):
        self.process.terminate()
        assert self.process.wait(60) == 0


@pytest.fixture
def nodes(millrace, directory):
    port = free_port()
    pair = [Node(millrace, directory, number, port) for number in (1, 2)]
    yield pair
    for node in pair:
        if node.process:
            node.process.kill()
            node.process.wait()


@pytest.mark.core
def test_broker_keeps_its_logs_after_a_controller_restore(millrace, directory, nodes):
    controller, broker = nodes

    def client(*arguments, text=""):
        return subprocess.run([millrace, *arguments, "-b", f"127.0.0.1:{broker.port}"], input=text, text=True,
                              stdout=subprocess.PIPE, timeout=60, check=True).stdout

    controller.start()
    broker.start()
    client("produce", "old", text="before\n")
    controller.stop()
    shutil.copytree(controller.data, directory / "backup")
    controller.start()
    client("produce", "new", text="only on the broker\n")
    controller.stop()
    shutil.rmtree(controller.data)
    shutil.copytree(directory / "backup", controller.data)
    controller.start()

    metadata = broker.data / "__cluster_metadata-0"
    wait_until("the broker reports the conflict", lambda: f"move {metadata} outside" in broker.get("/healthz?verbose")[1],
               details=broker.log.read_text)
    assert broker.get("/healthz")[0] == broker.get("/readyz")[0] == 503
    assert (broker.data / "new-0").is_dir()

    broker.stop()
    assert broker.log.read_text().count("quorum.contradiction") == 1
    metadata.rename(directory / "metadata")
    broker.start()
    client("produce", "old", text="after\n")
    assert client("consume", "old", "-e").split() == ["before", "after"]
    [segment] = broker.data.glob("new-0.*-stray/*.log")
    assert b"only on the broker" in segment.read_bytes()
