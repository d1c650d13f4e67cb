"""More idle HTTP connections than a node or worker has descriptors do no harm.

http_limit.py --millrace PATH --dir DIR
"""

import argparse
import json
import pathlib
import re
import resource
import socket
import subprocess
import urllib.request

from confluent_kafka import Producer

parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
options = parser.parse_args()

DESCRIPTORS = 512
LIMIT = DESCRIPTORS // 32
IDLE = DESCRIPTORS + 20


def millrace(*arguments):
    command = ["prlimit", f"--nofile={DESCRIPTORS}", options.millrace, *arguments]
    return subprocess.run(command, stdout=subprocess.PIPE, check=True, timeout=90).stdout


def http_port(name, file):
    text = pathlib.Path(options.dir, name, file).read_text(encoding="utf-8")
    return int(re.search(r"^millrace\.http\.listener=.*:(\d+)$", text, re.MULTILINE).group(1))


def get(port, path):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(f"http://127.0.0.1:{port}{path}", timeout=20) as response:
        return response.read().decode()


def send(producer):
    """Two of these do not fit into one segment, so the second one needs new files."""
    results = []
    producer.produce("t", b"x" * 600_000, on_delivery=lambda error, _: results.append(error))
    producer.flush(30)
    assert results == [None], f"produce failed: {results}"


def check_limit(port, log):
    metrics = dict(re.findall(r"^(millrace_http_\w+) (\d+)", get(port, "/metrics"), re.MULTILINE))
    assert 1 <= int(metrics["millrace_http_connections"]) <= LIMIT, metrics
    assert int(metrics["millrace_http_connections_evicted_total"]) >= IDLE - LIMIT, metrics
    get(port, "/livez")
    assert "http.limit" in pathlib.Path(options.dir, log).read_text(encoding="utf-8")


def check(bootstrap):
    millrace("topic", "create", "t", "--config", "segment.bytes=1048576", "-b", bootstrap)
    producer = Producer({"bootstrap.servers": bootstrap, "message.timeout.ms": 20_000})
    send(producer)
    for port, log in (
        (http_port("node-1", "server.properties"), "node-1/node.log"),
        (http_port("worker-1", "worker.properties"), "worker-1/worker.log"),
    ):
        idle = [socket.create_connection(("127.0.0.1", port), timeout=20) for _ in range(IDLE)]
        send(producer)
        check_limit(port, log)
        for connection in idle:
            connection.close()


try:
    started = millrace("local", "up", "--dir", options.dir, "--workers", "1", "-o", "json")
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(hard, 4096), hard))
    check(json.loads(started)["bootstrap"]["plaintext"])
finally:
    for verb in ("kill", "down"):
        subprocess.run([options.millrace, "local", verb, "--dir", options.dir], check=False)
print("http limit: ok")
