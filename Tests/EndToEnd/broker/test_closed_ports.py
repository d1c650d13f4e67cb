"""Who reaches the ports and the files of a node, a worker and a local cluster with the default settings."""
import json
import os
import socket
import subprocess
import urllib.error
import urllib.request
from pathlib import Path

import pytest
from harness.waiting import wait_until

# An address of the test's own network namespace.
OUTSIDE = "192.0.2.7"
OWNER, STRANGER = 4001, 4002
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root can act as other users")
# Sends ApiVersions or an HTTP request, and prints the start of the response.
PROBE = r"""import socket, sys
with socket.create_connection(("127.0.0.1", int(sys.argv[1])), 30) as link:
    try:
        page = f"GET / HTTP/1.1\r\nHost: 127.0.0.1:{sys.argv[1]}\r\n\r\n".encode()
        link.sendall(page if sys.argv[2] == "http" else bytes.fromhex("0000000a00120000000000010000"))
        print(link.recv(12))
    except ConnectionError:
        print(b"")
"""


def as_user(user, *command):
    result = subprocess.run([*map(str, command)], user=user, group=user, extra_groups=[], cwd="/", capture_output=True,
                            text=True, timeout=120, check=False)
    assert result.returncode == 0, result
    return result.stdout.strip()


def get(address, path, token=None):
    request = urllib.request.Request(f"http://{address}{path}", headers={"Authorization": f"Bearer {token}"} if token else {})
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30) as response:
            return response.status, response.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()
    except OSError:
        return None, ""


@needs_root
@pytest.mark.core
def test_local_cluster_belongs_to_its_owner(millrace, directory):
    os.chown(directory, OWNER, OWNER)

    def local(*words):
        return as_user(OWNER, millrace, "local", *words, "--dir", directory, "-o", "json")

    def exposed():
        private = [directory / name for name in ("node-1", "console", "registry", "worker-1/worker.log")]
        return [path for top in private for path in (top, *top.rglob("*")) if path.stat().st_mode & 0o077]

    try:
        cluster = json.loads(local("up", "--workers=1", "--console", "--registry"))
        settings = [Path(each["config_file"]).read_text() for each in cluster["nodes"] + cluster["workers"]]
        pages = [text.split("millrace.http.listener=")[1].split()[0] for text in settings]
        ports = [(address, "http") for address in [*pages, cluster["console"]["url"], cluster["registry"]["url"]]]
        for address, kind in [(cluster["bootstrap"]["plaintext"], "kafka"), *ports]:
            for user in OWNER, 0, STRANGER:
                response = as_user(user, "/usr/bin/python3", "-IS", "-c", PROBE, address.rpartition(":")[2], kind)
                assert (response == "b''" or "403" in response) == (user == STRANGER), (address, user, response)
        as_root = subprocess.run([millrace, "local", "start", "--dir", directory], capture_output=True, text=True, timeout=60)
        assert as_root.returncode == 1 and f"belongs to user {OWNER}" in as_root.stderr, as_root
        assert "net.owner" in Path(cluster["nodes"][0]["log_file"]).read_text()
        assert exposed() == []

        # 0.5.0 created these files with the user's umask.
        local("stop")
        subprocess.run(["chmod", "-R", "go+rX", directory / "node-1", directory / "worker-1/worker.log"], check=True)
        local("start")
        assert exposed() == []
    finally:
        local("down")


@pytest.mark.core
@pytest.mark.private_host
def test_node_without_listeners_serves_only_loopback_and_metrics_need_the_token(millrace, directory):
    subprocess.run(["ip", "address", "add", f"{OUTSIDE}/32", "dev", "lo"], check=True)
    token = directory / "token"
    settings = [f"log.dirs={directory}/data", "millrace.storage.format=true", f"millrace.http.token.file={token}",
                "node.id=1"]
    worker = [f"millrace.worker.dir={directory}/work", "millrace.worker.allow.unsigned=true", settings[2]]
    processes = [subprocess.Popen([millrace, role, *(f"--override={each}" for each in given)])
                 for role, given in (("server", settings), ("worker", worker))]
    try:
        wait_until("the node", lambda: get(f"{OUTSIDE}:9644", "/readyz")[0] == 200)
        wait_until("the worker", lambda: get(f"{OUTSIDE}:9645", "/livez")[0] == 200)
        socket.create_connection(("127.0.0.1", 9092)).close()
        with pytest.raises(ConnectionRefusedError):
            socket.create_connection((OUTSIDE, 9092))
        assert (directory / "data").stat().st_mode & 0o777 == 0o700

        for port in 9644, 9645:
            token.unlink(missing_ok=True)
            assert get(f"127.0.0.1:{port}", "/metrics")[0] == 200
            assert get(f"{OUTSIDE}:{port}", "/metrics", "s3cret")[0] == 401
            token.write_bytes(b"\xef\xbb\xbfs3cret\r\n")
            assert [get(f"{OUTSIDE}:{port}", "/metrics", given)[0] for given in (None, "s3cre", "s3cret")] == [401, 401, 200]
        assert get(f"{OUTSIDE}:9644", "/healthz?verbose")[1] in ("ok\n", "failing\n")
        assert "[+]" in get(f"{OUTSIDE}:9644", "/healthz?verbose", "s3cret")[1]
    finally:
        for process in processes:
            process.kill()
            process.wait()
