"""Measure the longest gap between acknowledgements during `cluster roll`."""
import json
import shlex
import subprocess
import time
from typing import Any

from Benchmarks.changes.cluster import Cluster, wait_until
from Benchmarks.common.processes import BENCHMARKS, run

TOPIC = "probed"
PARTITIONS = 12


def send(probe: "subprocess.Popen[str]", command: str) -> None:
    assert probe.stdin
    probe.stdin.write(f"{command}\n")


def read_report(probe: "subprocess.Popen[str]") -> Any:
    """Return what common/probe.c has observed since the last `mark`."""
    assert probe.stdout
    send(probe, "tell")
    return json.loads(probe.stdout.readline())


def is_ready(report: Any) -> bool:
    return len(report["gap_ms"]) == PARTITIONS and report["in_sync"] == 3 and -1 not in report["leaders"]


def measure(cluster: Cluster) -> None:
    program = cluster.directory / "probe"
    run("cc", "-O2", "-o", program, BENCHMARKS / "common/probe.c")
    cluster.command("topic", "create", TOPIC, "--partitions", str(PARTITIONS))
    restart = " && ".join(
        shlex.join([str(cluster.millrace), "local", verb, "--dir", str(cluster.directory)]) + " --node {id} >&2"
        for verb in ("stop", "start"))
    with subprocess.Popen([program, cluster.bootstrap, TOPIC], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                          bufsize=1) as probe:
        try:
            wait_until("all replicas are in sync", lambda: is_ready(read_report(probe)), interval=0.1)
            send(probe, "mark")
            start = time.monotonic()
            cluster.command("cluster", "roll", "--exec", restart, "-y")
            report = read_report(probe)
        finally:
            probe.kill()
    print(f"roll: 3 nodes in {time.monotonic() - start:.1f} s; {report['acks']} acknowledgements; longest gap on one of "
          f"{PARTITIONS} partitions {max(report['gap_ms']):.0f} ms (target: at most 200 ms)", flush=True)
