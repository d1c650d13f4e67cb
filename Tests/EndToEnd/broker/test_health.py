"""`cluster health` reports what the nodes know, and errors name their cause and a remedy that works."""
import json
import re
import shutil
import subprocess
import time
from pathlib import Path

import pytest
from harness.ports import free_port
from harness.waiting import wait_for_value, wait_until


class Commands:
    """Runs client commands against one bootstrap address."""

    def __init__(self, millrace, bootstrap):
        self.prefix = [str(millrace), "-b", bootstrap]

    def __call__(self, line, status=0, stdin=""):
        """Returns the output of both streams. A status of None accepts any."""
        done = subprocess.run(
            [*self.prefix, *line.split()], input=stdin, capture_output=True, text=True, timeout=90, check=False)
        assert status in (None, done.returncode), (line, done.returncode, done.stdout, done.stderr)
        return done.stdout + done.stderr

    def findings(self):
        done = subprocess.run([*self.prefix, "cluster", "health", "-o", "json"], capture_output=True, timeout=90, check=False)
        health = json.loads(done.stdout or '{"problems": [], "warnings": []}')
        assert not done.stdout or done.returncode == (2 if health["problems"] else 0), health
        return {finding["kind"]: finding for finding in health["problems"] + health["warnings"]}

    def wait_for(self, *kinds):
        """Waits until `cluster health` reports exactly these kinds and `open_access`."""
        return wait_for_value(kinds, self.findings, lambda found: set(found) == {"open_access", *kinds}, interval=0.2)


def test_health_reports_the_disk_and_stray_directories(cluster, millrace):
    local = cluster(settings=["millrace.shards=3"])
    command, data = Commands(millrace, local.bootstrap), Path(local.description["nodes"][0]["data_dir"])
    command("topic create t")
    command("produce t", stdin="a\n")
    free = shutil.disk_usage(data).free
    command(f"config set broker default millrace.disk.min.free.bytes={free * 3}")
    command.wait_for("disk_low")
    command(f"config set broker default millrace.disk.min.free.bytes={free * 100}")
    assert "reassign" not in command.wait_for("disk_full")["disk_full"]["remedy"]
    assert "KAFKA_STORAGE_ERROR" in command("produce t --timeout 3s", status=3, stdin="b\n")
    command("config set broker default millrace.disk.min.free.bytes=0")
    command.wait_for()

    local.local("stop")
    for partition in range(4):
        shutil.copytree(data / "t-0", data / f"gone-{partition}")
    local.local("start")
    assert "(4)" in command.wait_for("stray_directories")["stray_directories"]["what"]
    for stray in data.glob("*-stray"):
        shutil.rmtree(stray)
    command.wait_for()


def test_timeouts_and_doctor_report_throttling(cluster, millrace):
    command = Commands(millrace, cluster().bootstrap)
    command("topic create t")
    command("produce t", stdin=("x" * 600_000 + "\n") * 2)
    command("quota set --user <default> consumer_byte_rate=1000")
    wait_until("a throttled consumer", lambda: "consumer_byte_rate" in command("consume t -e --timeout 2s", status=None))
    report = command("doctor")
    assert "consumer_byte_rate=1000" in report and "throttled reads" in report, report


@pytest.mark.slow
def test_health_reports_certificates(cluster, millrace, directory, run):
    local = cluster(tls=True)
    command = Commands(millrace, local.description["bootstrap"]["plaintext"])
    authority, node = Path(local.ca).parent, Path(local.description["nodes"][0]["config_file"]).parent
    # A node loads no expired certificate, and only `openssl ca` issues one that is valid for less than a day.
    (directory / "index").touch()
    (directory / "ca.cnf").write_text(
        "[short]\ndatabase=index\nserial=serial\nnew_certs_dir=.\npolicy=any\n[any]\ncommonName=supplied\n")
    run("openssl", "req", "-new", "-key", node / "node.key", "-subj", "/CN=short", "-out", "short.csr", cwd=directory)
    end = time.strftime("%y%m%d%H%M%SZ", time.gmtime(time.time() + 20))
    run("openssl", "ca", "-batch", "-config", "ca.cnf", "-name", "short", "-cert", local.ca, "-keyfile", authority / "ca.key",
        "-md", "sha256", "-create_serial", "-notext", "-enddate", end, "-in", "short.csr", "-out", "short.crt", cwd=directory)
    (directory / "short.crt").replace(node / "node.crt")
    command.wait_for("certificate_expiring")
    command.wait_for("certificate_expired")


def test_remedies_for_lost_nodes_work(cluster, millrace):
    local = cluster(3)
    command, lost = Commands(millrace, local.description["nodes"][0]["plaintext"]), local.description["nodes"][2]
    command("topic create single --replication-factor 1 -p 3")
    command("topic create compacted --config cleanup.policy=compact")
    command("topic create strict --config min.insync.replicas=3")
    command.wait_for("topics_unreplicated")
    local.local("kill", 3)
    found = command.wait_for("node_down", "partitions_offline", "partitions_below_minimum", "partitions_under_replicated",
                             "topics_unreplicated", "tombstones_kept")
    remedy = found["tombstones_kept"]["remedy"]
    assert "replace the host" in remedy and "decommission" not in remedy

    command("topic delete compacted strict -y")
    refusal = wait_for_value(
        "the deletion", lambda: command("broker decommission 3 -y", status=1), lambda text: "single-" in text)
    for text in (found["partitions_offline"]["remedy"], refusal):
        assert "topic delete single" in text and "replace the host" in text and "--unclean" not in text, text

    shutil.rmtree(lost["data_dir"])
    local.local("start", 3)
    assert ": single-" in command.wait_for("topics_unreplicated", "records_may_be_lost")["records_may_be_lost"]["what"]
    local.local("kill", 2, 3)
    wait_until("no_controller", lambda: "no_controller" in command.findings())


def test_a_broker_adapts_its_heartbeats_to_the_controller(millrace, directory, run):
    """Node 1 is a dedicated controller with a short session. The broker's interval alone would have it fenced."""
    ports, processes = {node: free_port() for node in (1, 2)}, {}
    logs = {node: directory / f"{node}.log" for node in ports}
    roles = {1: ("controller", "CONTROLLER", "broker.session.timeout.ms=2000\nbroker.heartbeat.interval.ms=200"),
             2: ("broker", "PLAINTEXT", "broker.heartbeat.interval.ms=8000")}
    try:
        for node, (role, listener, more) in roles.items():
            config = directory / f"{node}.properties"
            config.write_text(f"node.id={node}\nprocess.roles={role}\nlisteners={listener}://127.0.0.1:{ports[node]}\n"
                              f"controller.quorum.voters=1@127.0.0.1:{ports[1]}\ncontroller.listener.names=CONTROLLER\n"
                              f"log.dirs={directory}/data-{node}\nmillrace.http.listener=\n{more}\n")
            run(millrace, "storage", "format", "-c", config, "--cluster-id", "MkU3OEVBNTcwNTJENDM2Qk")
            with logs[node].open("w") as log:
                processes[node] = subprocess.Popen([millrace, "server", "-c", config], stdout=log, stderr=log)
        wait_until("the controller logs the broker", lambda: "broker is online" in logs[1].read_text())
        wait_until("the broker names both settings", lambda: re.search(
            "broker.heartbeat.interval.ms=8000.*broker.session.timeout.ms=2000.*500 ms", logs[2].read_text()))
        time.sleep(3)  # Longer than a session.
        assert "broker.gone" not in logs[1].read_text()
        processes[2].kill()
        wait_until("the controller logs the failure", lambda: "broker.session.timeout.ms=2000" in "".join(
            line for line in logs[1].read_text().splitlines() if "broker.gone" in line))
    finally:
        for process in processes.values():
            process.kill()
            process.wait()


@pytest.mark.slow
def test_health_and_doctor_name_mismatched_heartbeat_settings(cluster, millrace):
    local = cluster(3)
    local.local("stop", 3)
    config = Path(local.description["nodes"][2]["config_file"])
    config.write_text(re.sub(r"(?m)^broker\.(heartbeat|session)\..*\n", "", config.read_text()))
    local.local("start", 3)
    command = Commands(millrace, local.bootstrap)
    warning = command.wait_for("heartbeat_interval")["heartbeat_interval"]
    assert warning["nodes"] == [3] and "broker.session.timeout.ms=1200" in warning["what"], warning
    assert "broker.heartbeat.interval.ms=2000 on node 3" in command("doctor")


@pytest.mark.slow
def test_health_reports_a_cluster_that_has_not_finished_growing(cluster, millrace):
    local = cluster()
    command = Commands(millrace, local.bootstrap)
    command("topic create t --replication-factor 1")
    command("produce t", stdin="a\n")
    command("consume t -G g -c 1")
    local.local("add")
    command("topic alter __consumer_offsets --replication-factor 1 -y")
    command.wait_for("too_few_voters", "internal_topics_unreplicated", "topics_unreplicated")


@pytest.mark.slow
def test_static_dedicated_controllers(millrace, directory, run):
    ports = {node: free_port() for node in (1, 2, 3, 4)}
    voters = ",".join(f"{node}@127.0.0.1:{ports[node]}" for node in (1, 2, 3))
    processes = {}
    try:
        for node, port in ports.items():
            role, listener = ("broker", "PLAINTEXT") if node == 4 else ("controller", "CONTROLLER")
            config = directory / f"{node}.properties"
            config.write_text(f"node.id={node}\nprocess.roles={role}\nlisteners={listener}://127.0.0.1:{port}\n"
                              f"controller.quorum.voters={voters}\ncontroller.listener.names=CONTROLLER\n"
                              f"log.dirs={directory}/data-{node}\nmillrace.http.listener=\n")
            run(millrace, "storage", "format", "-c", config, "--cluster-id", "MkU3OEVBNTcwNTJENDM2Qk")
            with (directory / f"{node}.log").open("w") as log:
                processes[node] = subprocess.Popen([millrace, "server", "-c", config], stdout=log, stderr=log)
        command = Commands(millrace, f"127.0.0.1:{ports[4]}")
        command.wait_for()
        refusal = command("broker decommission 3 -y", status=1)
        assert "dedicated controllers" in refusal and "cluster grow" not in refusal, refusal
        processes[3].kill()
        assert command.wait_for("voter_lags")["voter_lags"]["nodes"] == [3]
    finally:
        for process in processes.values():
            process.kill()
            process.wait()
