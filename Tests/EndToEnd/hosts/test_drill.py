"""`millrace cluster drill` on local clusters, and on hosts with systemd."""
import json
import signal
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import Producer, TopicPartition
from harness.cluster import Cluster
from harness.waiting import wait_for_value, wait_until

Run = Callable[..., "subprocess.CompletedProcess[str]"]
NewCluster = Callable[..., Cluster]
Start = Callable[..., "subprocess.Popen[str]"]


def members(local: Cluster) -> dict[str, tuple[str, int | None]]:
    """The state and process id of each node and worker."""
    result = subprocess.run([local.program, "local", "status", "--dir", local.folder, "-o", "json"],
                            capture_output=True, check=False)
    found = json.loads(result.stdout)
    return {str(each.get("id", each.get("name"))): (each["state"], each["pid"]) for each in found["nodes"] + found["workers"]}


def wait_for_state(local: Cluster, member: str, *states: str) -> None:
    wait_for_value(f"{member} is {states}", lambda: members(local)[member][0], lambda state: state in states, details=local.logs)


def drill_names(local: Cluster) -> list[str]:
    """The drill's topics and groups, as librdkafka lists them."""
    groups = [group.group_id for group in local.admin.list_consumer_groups().result().valid]
    return sorted(name for name in [*local.admin.list_topics(timeout=30).topics, *groups] if name.startswith("millrace-drill-"))


@pytest.fixture
def start_drill(cluster: NewCluster) -> Iterator[Start]:
    """Start a drill, which ends before its cluster does."""
    started = []

    def start(local: Cluster, *flags: str) -> "subprocess.Popen[str]":
        started.append(subprocess.Popen([local.program, "cluster", "drill", local.folder, "-y", "-o", "json", *flags], text=True,
                                        stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        return started[-1]

    yield start
    for drill in started:
        drill.terminate()
        drill.wait(120)


def run_drill(local: Cluster, *flags: str, status: int | None = 0) -> "subprocess.CompletedProcess[str]":
    """The fixture `run` would end the nodes that the drill has restarted."""
    result = subprocess.run([local.program, "cluster", "drill", local.folder, *flags], stdin=subprocess.DEVNULL,
                            capture_output=True, text=True, timeout=300, check=False)
    assert status in (None, result.returncode), result.stdout + result.stderr
    return result


def has_failed(pid: int | None) -> bool:
    """Whether a process is stopped or dead."""
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] in "TZ"
    except OSError:
        return True


def read_until(drill: "subprocess.Popen[str]", text: str) -> None:
    assert drill.stderr and any(text in line for line in drill.stderr), f"the drill ended without printing {text}"


def assert_clean(report: dict[str, Any], has_job: bool) -> None:
    assert report["passed"] and report["problems"] == []
    for part in [report, *report["steps"]]:
        assert part["records"] > 0 and (part["lost"], part["duplicated"]) == (0, 0)
        assert (part["job_lost"], part["job_duplicated"]) == ((0, 0) if has_job else (None, None))


def test_drill_refuses_a_single_node_and_bad_arguments(cluster: NewCluster, millrace: Path, run: Run, directory: Path) -> None:
    local = cluster(1)
    assert "cannot lose node 1" in run_drill(local, "-y", status=1).stderr
    assert "choose from 1" in run_drill(local, "--only", "7", status=64).stderr
    assert "--user does not apply" in run_drill(local, "--user", "admin", status=64).stderr
    assert str(directory / "absent") in run(millrace, "cluster", "drill", directory / "absent", status=1).stderr
    assert drill_names(local) == []


def test_drill_checks_ssh_on_every_host_first(millrace: Path, run: Run, directory: Path) -> None:
    hosts = [f"--host=node-{number}=127.0.0.{number}" for number in (1, 2, 3)]
    run(millrace, "cluster", "init", "--out", directory / "cluster", *hosts)
    errors = run(millrace, "cluster", "drill", directory / "cluster", "-y", "--ssh", "/bin/false", status=3).stderr
    assert all(f"cannot connect to 127.0.0.{number}" in errors for number in (1, 2, 3))


def test_job_continues_while_each_disk_is_full(cluster: NewCluster) -> None:
    local = cluster(3, workers=1)
    before = members(local)

    report = json.loads(run_drill(local, "-y", "--fault", "disk", "-o", "json").stdout)
    assert_clean(report, has_job=True)
    assert [(step["node"], step["fault"]) for step in report["steps"]] == [(1, "disk"), (2, "disk"), (3, "disk")]
    assert max(step["job_pause_ms"] for step in report["steps"]) < 10_000
    assert members(local) == before and drill_names(local) == []


@pytest.mark.core
def test_drill_refuses_risks_and_then_kills_a_node(cluster: NewCluster, millrace: Path, run: Run) -> None:
    local = cluster(3)
    run(millrace, "topic", "create", "lonely", "--replication-factor", "1", "-b", local.bootstrap)
    before = members(local)
    assert "one replica: lonely-0" in run_drill(local, "-y", status=1).stderr
    run(millrace, "topic", "delete", "lonely", "--yes", "-b", local.bootstrap)
    run(millrace, "topic", "create", "millrace-drill-notes", "-b", local.bootstrap)
    assert "pass --yes" in run_drill(local, status=64).stderr
    plan = json.loads(run_drill(local, "--dry-run", "-o", "json").stdout)
    planned = [(step["node"], step["fault"]) for step in plan["steps"]]
    assert planned == [(node, fault) for node in (1, 2, 3) for fault in ("kill", "freeze")]
    assert members(local) == before

    result = run_drill(local, "-y", "--only", "2", "--fault", "kill")
    header, row = (line.split() for line in result.stdout.splitlines())
    assert header == ["FAULT", "PRODUCE", "CONSUME", "JOB", "RECOVERY", "RECORDS", "LOST", "DUPLICATED", "RESULT"]
    assert row[:3] + row[-3:] == ["kill", "node", "2", "0", "0", "ok"]
    assert "uses plaintext" in result.stderr and "no job runs" in result.stderr
    after = members(local)
    assert [name for name in before if after[name] != before[name]] == ["2"] and after["2"][0] == "serving"
    assert drill_names(local) == ["millrace-drill-notes"]

    local.local("kill", 3)
    assert "node 3 is not running" in run_drill(local, "-y", status=1).stderr


@pytest.mark.slow
def test_whole_drill_passes_on_a_secure_cluster(millrace: Path, run: Run, directory: Path) -> None:
    program = """
        millrace local up --dir cluster --nodes 3 --workers 2 --secure >&2
        eval "$(millrace local env --dir cluster)"
        millrace acl list >before
        millrace cluster drill cluster -y -o json
        millrace acl list | diff before - >&2
        { millrace topic list; millrace group list; millrace job list --all; } >left
        millrace local down --dir cluster >&2
    """
    result = run("sh", "-ec", f'PATH="$1:$PATH"\n{program}', "sh", millrace.parent, cwd=directory, timeout=600)
    report = json.loads(result.stdout)
    assert_clean(report, has_job=True)
    assert report["tls"] and "millrace-drill" not in (directory / "left").read_text()
    steps = {(step["node"] or step["worker"], step["fault"]): step for step in report["steps"]}
    assert list(steps) == [(host, fault) for host in (1, 2, 3, "worker-1", "worker-2") for fault in ("kill", "freeze")]
    # No failover can be faster than the timeout that detects it, so each fault has hit the load.
    assert all(steps[node, "freeze"]["produce_pause_ms"] > 800 for node in (1, 2, 3))
    assert all(steps[worker, "freeze"]["job_pause_ms"] > 1000 for worker in ("worker-1", "worker-2"))


@pytest.mark.slow
def test_only_worker_pauses_the_job_until_it_is_back(cluster: NewCluster) -> None:
    local = cluster(3, tls=True, workers=1)
    report = json.loads(run_drill(local, "-y", "--only", "worker-1", "-o", "json").stdout)
    assert_clean(report, has_job=True)
    assert report["notes"] == ["With one worker, every job pauses until that worker is back."]
    assert report["steps"][1]["job_pause_ms"] > 4000  # the pool's session timeout is 6 s


@pytest.mark.slow
@pytest.mark.parametrize("damage", ["lost", "duplicated"])
def test_drill_detects_damage_to_its_topic(cluster: NewCluster, start_drill: Start, damage: str) -> None:
    local = cluster(3)
    drill = start_drill(local, "--only", "3")
    read_until(drill, "[1/2]")
    drill.send_signal(signal.SIGSTOP)
    try:
        topic, = drill_names(local)
        if damage == "lost":
            for deletion in local.admin.delete_records([TopicPartition(topic, 0, 5)]).values():
                deletion.result()
        else:
            producer = Producer(local.librdkafka())
            for number in range(5):
                producer.produce(topic, b'{"n":%d}' % number, partition=0)
            assert producer.flush(30) == 0
    finally:
        drill.send_signal(signal.SIGCONT)
    report = json.loads(drill.communicate(timeout=120)[0])
    assert (drill.returncode, report["passed"], report["lost"] + report["duplicated"], report[damage]) == (2, False, 5, 5)


@pytest.mark.slow
def test_drill_stops_after_a_missing_failover(cluster: NewCluster) -> None:
    local = cluster(3, settings=["broker.session.timeout.ms=60000"])
    result = run_drill(local, "-y", "--fault", "freeze", "--fault-timeout", "2s", "-o", "json", status=2)
    step, = json.loads(result.stdout)["steps"]
    assert step["failure"].startswith("no failover within 2000 ms") and step["produce_pause_ms"] >= 2000 and step["lost"] == 0
    assert members(local)["1"][0] == "serving" and drill_names(local) == []


@pytest.mark.slow
@pytest.mark.parametrize("how", ["SIGINT", "SIGTERM", "SIGHUP", "stdout", "stderr"])
def test_interrupted_drill_restores_and_cleans_up(cluster: NewCluster, start_drill: Start, how: str) -> None:
    # Without a failover, the freeze lasts until the interruption.
    local = cluster(3, settings=["broker.session.timeout.ms=60000"])
    drill = start_drill(local, "--only", "2", "--fault", "freeze")
    wait_for_state(local, "2", "paused")
    if how.startswith("SIG"):
        drill.send_signal(getattr(signal, how))
    else:
        getattr(drill, how).close()
    assert drill.wait(25) == 130
    assert members(local)["2"][0] == "serving" and drill_names(local) == []


@pytest.mark.slow
@pytest.mark.parametrize(("member", "fault"), [("2", "kill"), ("worker-1", "freeze")])
def test_watchdog_restores_after_sigkill(cluster: NewCluster, start_drill: Start, millrace: Path, run: Run,
                                         member: str, fault: str) -> None:
    local = cluster(3, workers=1)
    pid = members(local)[member][1]
    drill = start_drill(local, "--only", member, "--fault", fault)
    read_until(drill, "[1/1]")
    wait_until("the fault", lambda: has_failed(pid), interval=0.005)
    drill.send_signal(signal.SIGSTOP)
    try:
        assert "another drill" in run_drill(local, "-y", status=1).stderr
        assert members(local)[member][0] not in ("serving", "running")
    finally:
        drill.kill()
        drill.wait()
    wait_for_state(local, member, "serving", "running")
    wait_until("a healthy cluster", lambda: run_drill(local, "--dry-run", status=None).returncode == 0)
    assert drill_names(local)
    assert "leftovers" in run_drill(local, "-y", "--only", "1", "--fault", "kill").stderr
    assert drill_names(local) == []
    assert json.loads(run(millrace, "job", "list", "-o", "json", "-b", local.bootstrap).stdout) == []


@pytest.mark.slow
@pytest.mark.needs("lab")
def test_drill_restores_hosts_with_systemd(script: Callable[..., None]) -> None:
    script("hosts_drill.py", timeout=1200, private_host=True)
