"""More idle HTTP connections than a node or worker has descriptors do no harm."""
import contextlib
import json
import re
import resource
import socket
import subprocess
import urllib.request

import pytest
from confluent_kafka import Producer

DESCRIPTORS = 512
LIMIT = DESCRIPTORS // 32
IDLE = DESCRIPTORS + 20


@pytest.fixture(scope="module")
def bootstrap(millrace, shared_directory):
    """The address of a cluster whose node and worker have few descriptors."""
    def limited(*arguments):
        return subprocess.check_output(["prlimit", f"--nofile={DESCRIPTORS}", millrace, *arguments], timeout=90)

    try:
        started = limited("local", "up", "--dir", shared_directory, "--workers", "1", "-o", "json")
        address = json.loads(started)["bootstrap"]["plaintext"]
        limited("topic", "create", "t", "--config", "segment.bytes=1048576", "-b", address)
        yield address
    finally:
        for verb in ("kill", "down"):
            subprocess.run([millrace, "local", verb, "--dir", shared_directory], check=False)


@pytest.fixture
def many_descriptors():
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(hard, 4096), hard))
    yield
    resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))


def http_port(settings):
    return int(re.search(r"(?m)^millrace\.http\.listener=.*:(\d+)$", settings.read_text(encoding="utf-8"))[1])


def get(port, path):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f"http://127.0.0.1:{port}{path}", timeout=20) as response:
        return response.read().decode()


def send(producer):
    """Two of these do not fit into one segment, so the second one needs new files."""
    results = []
    producer.produce("t", b"x" * 600_000, on_delivery=lambda error, _: results.append(error))
    producer.flush(30)
    assert results == [None]


@pytest.mark.core
@pytest.mark.usefixtures("many_descriptors")
@pytest.mark.parametrize("role, settings", [("node", "server.properties"), ("worker", "worker.properties")])
def test_idle_http_connections_affect_neither_storage_nor_probes(bootstrap, shared_directory, role, settings):
    home = shared_directory / f"{role}-1"
    port = http_port(home / settings)
    producer = Producer({"bootstrap.servers": bootstrap, "message.timeout.ms": 20_000})
    send(producer)

    with contextlib.ExitStack() as idle:
        for _ in range(IDLE):
            idle.enter_context(socket.create_connection(("127.0.0.1", port), timeout=20))
        send(producer)

        metrics = dict(re.findall(r"^(millrace_http_\w+) (\d+)", get(port, "/metrics"), re.MULTILINE))
        assert 1 <= int(metrics["millrace_http_connections"]) <= LIMIT
        assert int(metrics["millrace_http_connections_evicted_total"]) >= IDLE - LIMIT

        get(port, "/livez")
        assert "http.limit" in (home / f"{role}.log").read_text(encoding="utf-8")
