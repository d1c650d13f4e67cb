"""The checks and the plan of `cluster deploy`, for hosts whose facts a stand-in for ssh reports."""
import json
import shutil
import subprocess
import time

import pytest

EMPTY_HOST = {"systemd": "yes", "apt": "yes", "glibc": "2.34", "architecture": "x86_64", "package-architecture": "amd64",
              "package-version": "0.6.0.20270101000000", "system-free": 50 << 20, "data-free": 50 << 20}
WITH_DATA = {"formatted": "yes", "metadata-log": "0.log"}


@pytest.fixture
def survey(millrace, directory):
    """Return a function that runs --dry-run with changed facts for each host, and returns the exit code and the JSON."""
    subprocess.run([millrace, "cluster", "init", "--out", directory / "cluster", "--worker=w=c",
                    *(f"--host={name}={name}" for name in "abc")], check=True, capture_output=True)
    (directory / "millrace.deb").write_text("!<arch>\n")
    ssh = directory / "ssh"
    ssh.write_text('#!/bin/sh\necho "Welcome"; echo "millrace: root"; cat "$0-$1"\n')
    ssh.chmod(0o755)

    def survey(**changes):
        for name in "abc":
            facts = {**EMPTY_HOST, "machine": name, "first-time": time.time() + 60, "last-time": time.time() - 60,
                     **changes.get(name, {})}
            (directory / f"ssh-{name}").write_text("".join(f"millrace-fact {key} {value}\n" for key, value in facts.items()))
        result = subprocess.run([millrace, "cluster", "deploy", directory / "cluster", "--package", directory / "millrace.deb",
                                 "--ssh", ssh, "--dry-run", "-o", "json"], capture_output=True, text=True, check=False)
        return result.returncode, json.loads(result.stdout or "null") or result.stderr

    return survey


@pytest.mark.core
def test_each_fault_of_a_host_is_named(survey):
    for facts, check, status, message in [
        ({"systemd": ""}, "system", "failure", "systemd is not running"),
        ({"glibc": "2.4"}, "system", "failure", "glibc is 2.4"),
        ({"apt": ""}, "package", "failure", "give the tar archive"),
        ({"architecture": "aarch64"}, "package", "failure", "build one on arm64"),
        ({"package-version": ""}, "package", "failure", "damaged"),
        ({"version": "0.10.0"}, "package", "failure", "--allow-downgrade"),
        ({**WITH_DATA, "version": "0.4.0", "running": "millrace"}, "package", "failure", "a rolling upgrade starts from 0.5.0"),
        ({"listening": 9093}, "ports", "failure", "port 9093 is in use"),
        ({"data-free": 1024}, "disk", "failure", "1 MiB free"),
        ({"data-free": 2 << 20}, "disk", "warning", "2048 MiB free"),
        ({**WITH_DATA, "data-node": 3}, "disk", "failure", "belongs to node 3, not 2"),
        ({"running": "millrace"}, "disk", "failure", "another data directory"),
        ({"last-time": time.time() + 300}, "clock", "warning", "ahead of"),
        ({"first-time": time.time() - 3600}, "clock", "failure", "behind"),
        ({"resolved": "a"}, "names", "failure", "a does not resolve"),
        ({"resolved": "a 127.0.1.1"}, "names", "failure", "resolves to 127.0.1.1"),
        ({"machine": "a"}, "names", "failure", "a and b are one machine"),
    ]:
        code, report = survey(b=facts)
        [found] = [each for each in report["checks"] if each["status"] != "pass"]
        assert (found["host"], found["check"], found["status"]) == ("b", check, status) and message in found["message"], found
        assert (code, bool(report["plan"])) == ((1, False) if status == "failure" else (0, True))


@pytest.mark.core
def test_workers_that_cannot_reach_each_other_stop_the_deployment(survey, millrace, directory, run):
    run(millrace, "cluster", "add", "--dir", directory / "cluster", "--worker=v=b")
    addresses = {"b": {"source": "02004D0A", "probed": "yes"},
                 "c": {"source": "000000FD000000000000000003000000", "probed": "yes"}}
    assert survey(**addresses)[0] == 0

    for host, worker, other, address in [("c", "w", "v", "10.77.0.2:9647"), ("b", "v", "w", "fd00::3:9647")]:
        code, report = survey(**{**addresses, host: {**addresses[host], "blocked": address}})
        [found] = [each for each in report["checks"] if each["check"] == "workers" and each["status"] != "pass"]
        assert (code, report["plan"], found["host"]) == (1, [], worker) and f"worker {other} at {address}" in found["message"]


@pytest.mark.core
def test_cluster_is_created_only_if_no_node_has_data(survey):
    def first_action(**changes):
        return survey(**changes)[1]["plan"][0]["action"]

    assert first_action() == "create"
    assert first_action(b={"formatted": "yes"}) == "create", "b has never reached a cluster"
    assert first_action(b=WITH_DATA) == "start", "a replaces the first host"
    assert first_action(a={"formatted": "yes"}) == "start", "the run was interrupted after the format"
    assert survey(a={"founded": "yes"})[0] == 1


@pytest.mark.core
def test_open_cluster_is_deployed_only_with_consent(survey, millrace, directory, run):
    assert "authorizer.class.name" in (directory / "cluster/a/server.properties").read_text()
    shutil.rmtree(directory / "cluster")
    run(millrace, "cluster", "init", "--insecure", "--out", directory / "cluster", *(f"--host={name}={name}" for name in "abc"))
    assert survey()[0] == 0

    # A directory of 0.5.0 has none of these files.
    for path in [directory / "cluster/insecure.txt", *directory.rglob("metrics.token")]:
        path.unlink()
    code, errors = survey()
    assert code == 1 and "cluster secure" in errors and "--insecure" in errors and not list(directory.rglob("metrics.token"))
    run(millrace, "cluster", "deploy", directory / "cluster", "--insecure", "--ssh=false", status=None)
    assert survey()[0] == 0

    [token] = {path.read_text().strip() for path in directory.rglob("metrics.token")}
    prometheus = directory / "cluster/prometheus.yml"
    assert f'credentials: "{token}"' in prometheus.read_text() and '["a:9644", "b:9644", "c:9644"]' in prometheus.read_text()
    assert {path.stat().st_mode & 0o777 for path in [prometheus, *directory.rglob("metrics.token")]} == {0o600}


@pytest.mark.core
def test_address_file_is_read_as_people_save_it(survey, directory):
    address = directory / "cluster/w/address"
    for content in [b"\xef\xbb\xbfc\r\n", b"# the worker\n c # rack 2"]:
        address.write_bytes(content)
        assert survey()[0] == 0, content
    address.write_bytes("c\r\n".encode("utf-16"))
    assert "is not UTF-8; save it as UTF-8" in str(survey()[1])
    for text in ["-oProxyCommand=x", "c; reboot", "admin@c", ""]:
        address.write_text(text)
        code, errors = survey()
        assert code == 1 and "is not a valid address" in errors, text
    # Earlier releases wrote the address only into README.txt.
    address.unlink()
    assert "w is unknown: write the host's name" in survey()[1]
    (directory / "cluster/README.txt").write_text("    scp -r w root@c:millrace-init\n")
    assert survey()[0] == 0


def test_upgrade_lists_the_jobs_whose_database_may_be_refused(survey, cluster, millrace, directory, run):
    running = cluster(tls=True)
    files = directory / "files"
    run(millrace, "cluster", "init", "--insecure", "--out", files, "--host=a=127.0.0.1", "--worker=w=127.0.0.1",
        "--port", running.bootstrap.rpartition(":")[2])
    for copy in files / "ca/ca.crt", files / "a/ca.crt":
        shutil.copy(running.ca, copy)
    for name, text in {"orders": 'print("jdbc:mysql://db/shop")', "counts": "print(1)"}.items():
        (directory / f"{name}.py").write_text(text)
        run(millrace, "job", "submit", directory / f"{name}.py", "--no-wait", "-b", running.bootstrap, "--ca", running.ca)

    def warnings(version):
        facts = {**EMPTY_HOST, **WITH_DATA, "version": version, "first-time": time.time() + 60, "last-time": time.time() - 60}
        (directory / "ssh-127.0.0.1").write_text("".join(f"millrace-fact {key} {value}\n" for key, value in facts.items()))
        return run(millrace, "cluster", "deploy", files, "--package", directory / "millrace.deb", "--ssh", directory / "ssh",
                   "--dry-run").stderr

    assert "these jobs may be refused: orders; " in warnings("0.5.0.20260101000000")
    assert "refused" not in warnings("0.6.0.20260101000000")


def test_writable_paths_and_secrets_are_checked_before_any_change(survey, directory):
    paths = directory / "cluster/writable-paths"
    for content in [b"\xef\xbb\xbf/srv/a\r\n/srv/b c/\r\n", b"/srv/a\n/srv/b", b"# ours\n\n /a # x\n/a/\n/b"]:
        paths.write_bytes(content)
        assert survey()[1]["checks"][-1]["message"] == "secrets: 0, writable paths: 2", content

    for text, message in {"output": "not a valid", "/srv/a /srv/b": "not a valid", "/": "not a valid", "/srv/%h": "not a valid",
                          "/tmp/output": "hides /tmp", "/home": "hides /home"}.items():
        paths.write_text(text)
        code, errors = survey()
        assert code == 1 and message in errors, text

    paths.unlink()
    (directory / "cluster/secrets").mkdir()
    (directory / "cluster/secrets/password").write_text("secret")
    assert "secrets/password is misplaced: store each secret as secrets/JOB/NAME" in survey()[1]
