"""`cluster drill` through SSH and sudo, on a secure cluster whose workers share the nodes' hosts."""
import argparse
import json
import os
import signal
import subprocess

from harness.waiting import wait_until
from hosts import Hosts

parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
options = parser.parse_args()
hosts = Hosts(options.millrace, options.dir, {name: f"10.77.0.{i}" for i, name in enumerate("abc", start=1)}, timeout=600,
              system="machine", whole_package=True)
WORKERS = {"w1": "a", "w2": "b"}


def start_drill(*flags: str, user: str = "admin") -> "subprocess.Popen[str]":
    return subprocess.Popen(["millrace", "cluster", "drill", "cluster", "-y", "--user", user, "-o", "json", *flags], text=True,
                            cwd=f"{options.dir}/admin", env=hosts.environment, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                            start_new_session=True)


def finish(drill: "subprocess.Popen[str]", status: int) -> tuple[str, str]:
    output, errors = drill.communicate(timeout=600)
    assert drill.returncode == status, f"exit code {drill.returncode}\n{output}\n{errors}\n{hosts.logs()}"
    return output, errors


def stopped(host: str) -> list[str]:
    """The groups of the host's processes that a signal has stopped."""
    return sorted(line.split()[1] for line in hosts.lab("on", host, "ps -eo state,group:20").splitlines() if line[:1] == "T")


def timers() -> str:
    return "".join(hosts.lab("on", host, "systemctl list-units --all --no-legend '*drill*'") for host in hosts.addresses)


def wait_until_drillable() -> None:
    wait_until("a healthy cluster", lambda: start_drill("--dry-run").wait() == 0, 120, interval=2, details=hosts.logs)


try:
    hosts.run("millrace", "cluster", "init", "--out", "cluster", "--secure",
              *(f"--host={name}={address}" for name, address in hosts.addresses.items()),
              *(f"--worker={name}={hosts.addresses[host]}" for name, host in WORKERS.items()))
    for number, name in enumerate(hosts.addresses):
        hosts.install(name, *([] if number else ["--new-cluster"]))
    for name, host in WORKERS.items():
        hosts.run("scp", "-r", f"cluster/{name}", f"{host}:{name}")
        hosts.run("ssh", host, f"sh {name}/install.sh")
    wait_until_drillable()
    assert finish(start_drill(user="guest"), 4)[1].count("cannot use sudo") == 3

    # Ctrl-C reaches the SSH client too.
    drill = start_drill("--only", "w2", "--fault", "freeze")
    wait_until("a frozen worker and job", lambda: stopped("b") == ["millrace-job", "root"], 120, details=hosts.logs)
    os.killpg(drill.pid, signal.SIGINT)
    finish(drill, 130)
    assert stopped("b") == [] and timers() == ""
    wait_until_drillable()

    # After SIGKILL, only the host's timer can end the fault.
    for fault, has_failed in [("freeze", "pgrep --runstates T --uid millrace"),
                              ("kill", "systemctl show -P SubState millrace | grep -E 'dead|failed'")]:
        drill = start_drill("--only", "3", "--fault", fault, "--fault-timeout", "5s")
        assert drill.stderr and any("[1/1]" in line for line in drill.stderr)
        hosts.lab("on", "c", f"until {has_failed}; do sleep 0.02; done")
        os.killpg(drill.pid, signal.SIGKILL)
        drill.wait()
        hosts.lab("on", "c", f"systemctl is-active millrace-drill-restore.timer && {has_failed}")
        hosts.run("timeout", "30", "lab", "on", "c", f"while {has_failed}; do sleep 0.5; done")
        wait_until_drillable()

    output, errors = finish(start_drill("--only", "1", "--only", "w1"), 0)
    print(output)
    report = json.loads(output)
    assert "leftovers" in errors and len(report["steps"]) == 4 and report["passed"]
    assert [report[key] for key in ("lost", "duplicated", "job_lost", "job_duplicated")] == [0] * 4
    assert timers() == ""
    # Host c had the interrupted kill.
    for host in ("a", "c"):
        assert "status=9/KILL" in hosts.log(host) and "Scheduled restart job" not in hosts.log(host), hosts.log(host)
    for noun in ("topic", "group", "job", "acl"):
        assert "millrace-drill" not in hosts.run("millrace", noun, "list", "-b", "10.77.0.1:9092", "--ca", "cluster/ca/ca.crt",
                                                 "--cert", "cluster/admin.crt", "--key", "cluster/admin.key")
finally:
    hosts.lab("down")
print("hosts_drill: ok")
