"""`cluster deploy` on hosts like a cloud's, and on a cluster of the latest release."""
import json
import re
import subprocess
from pathlib import Path

import pytest
from harness import ROOT
from harness.load import LAB_INTERVAL, TimedLoad
from harness.waiting import wait_for_value, wait_until
from hosts.hosts import Browser, HostedCluster, Hosts

pytestmark = [pytest.mark.slow, pytest.mark.private_host, pytest.mark.needs("lab")]

NODES = {"a": "10.77.0.1", "b": "10.77.0.2", "c": "10.77.0.3"}
EXTERNAL = {"a": "10.77.0.129", "b": "10.77.0.130", "c": "10.77.0.131"}
EXTERNAL_NETWORK = "10.77.0.128/29"
WORKER = "10.77.0.9"
RELEASE = "1bc4c99f"
OUTPUT = "/srv/job output"
# As on Ubuntu 24.04 without tzdata-legacy, with other PySparks, and behind a security group.
WORKER_IMAGE = f"""set -e
rm -r /usr/share/zoneinfo/US /usr/share/zoneinfo/Asia/Calcutta
for site in $(python3 -m site --user-site) /usr/lib/python3/dist-packages; do
    echo 'raise ImportError("another PySpark")' | install -D -m 644 /dev/stdin $site/pyspark/__init__.py
done
ip route add unreachable {EXTERNAL_NETWORK}
"""
REPORT_JOB = f'''
import json, os, pathlib, sys
from pyspark.sql import SparkSession

spark = SparkSession.builder.config("spark.sql.session.timeZone", "UTC").getOrCreate()
hours = spark.sql("""SELECT hour(from_utc_timestamp(timestamp_seconds(0), 'US/Eastern')),
                            hour(from_utc_timestamp(timestamp_seconds(0), 'Asia/Calcutta'))""").first()
secrets = {{path.name: path.read_text() for path in pathlib.Path(os.environ["MILLRACE_SECRETS_DIR"]).iterdir()}}
pathlib.Path("{OUTPUT}/new").write_text(json.dumps([list(hours), secrets, sys.prefix]))
os.rename("{OUTPUT}/new", "{OUTPUT}/report")
spark.readStream.format("rate").load().writeStream.format("noop").start().awaitTermination()
'''
APPEND_JOB = f"""
import os, pathlib, time

while True:
    with open("{OUTPUT}/passwords", "a") as file:
        print(os.getuid(), pathlib.Path(os.environ["MILLRACE_SECRETS_DIR"], "password").read_text(), file=file)
    time.sleep(1)
"""
COUNT_JOB = """
from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()
(spark.readStream.format("kafka").options(subscribe="load", startingOffsets="earliest").load()
    .selectExpr("count(*) AS records", "coalesce(sum(CAST(CAST(key AS STRING) AS LONG)), 0) AS total")
    .selectExpr("to_json(array(records, total)) AS value")
    .writeStream.outputMode("update").format("kafka").option("topic", "totals").start().awaitTermination())
"""


@pytest.fixture
def create_hosts(directory):
    """Return a function that starts hosts, and writes a secure cluster whose nodes also have external addresses."""
    labs = []

    def create(program, nodes, workers, **options):
        separate = {name: address for name, address in workers.items() if address not in nodes.values()}
        hosts = Hosts(program, directory, nodes, separate, timeout=900, system="machine", whole_package=True, **options)
        labs.append(hosts)
        hosts.run("millrace", "cluster", "init", "--secure", "--out", "cluster",
                  *(f"--host={name}={address},{EXTERNAL[name]}" for name, address in nodes.items()),
                  *(f"--worker={name}={address}" for name, address in workers.items()))
        for name, address in nodes.items():
            hosts.lab("on", name, f"ip address add {EXTERNAL[name]}/24 dev eth0")
            write(hosts, f"cluster/{name}/address", address)
        hosts.connect()
        return hosts

    yield create
    for hosts in labs:
        hosts.lab("down")


@pytest.fixture
def release(directory, run):
    """The release's `millrace`, and the sources that package it."""
    if run("git", "-C", ROOT, "cat-file", "-e", RELEASE, status=None).returncode:
        pytest.skip(f"requires commit {RELEASE}: run git fetch --unshallow")
    programs = run(ROOT / ".ci/release", RELEASE, timeout=3600).stdout.strip()

    source = directory / "source"
    run("git", "clone", "--quiet", "--shared", "--no-checkout", ROOT, source)
    run("git", "-C", source, "checkout", "--quiet", RELEASE)
    (source / ".venv").symlink_to(ROOT / ".venv")
    return Path(programs, "millrace"), source


def write(hosts, name, text):
    path = hosts.folder / "admin" / name
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def deploy(hosts, *flags, status=0):
    [package] = hosts.folder.glob("admin/*.deb")
    return hosts.run("millrace", "cluster", "deploy", "cluster", "--user", "admin", "--package", package, *flags, status=status)


def check_one_login_for_each_host(hosts):
    for name in [*hosts.addresses, *hosts.workers]:
        assert hosts.lab("log", name, "--identifier=sshd").count("Accepted publickey") == 1, name
    wait_until("the logout", lambda: subprocess.run(["pgrep", "-f", "millrace-ssh-"], capture_output=True).returncode == 1)


def check_report(hosts, secrets):
    report = wait_for_value("the job's report", lambda: hosts.lab("on", "w", f"cat '{OUTPUT}/report' 2>/dev/null || true"),
                            bool, 300, interval=1, details=hosts.logs)
    assert json.loads(report) == [[19, 5], secrets, "/opt/millrace/python"]


def check_internal_traffic(hosts):
    browser = Browser(hosts)
    console = f"https://{EXTERNAL['a']}:9646"
    browser.sign_in(console)
    assert not isinstance(browser.fetch(f"{console}/api/topic/list"), int)
    assert not isinstance(browser.fetch(f"{console}/api/schema/list"), int)
    for name in hosts.addresses:
        assert hosts.lab("on", name, f"ss -Htnp state established dst {EXTERNAL_NETWORK}") == ""

    anonymous = f"! env -u MILLRACE_CERT -u MILLRACE_KEY millrace topic list --timeout 3s -b {NODES['a']}:9096"
    assert "certificate" in hosts.run("sh", "-c", f"{anonymous} --ca cluster/ca/ca.crt")


def check_changed_secrets(hosts, key):
    """Secrets change without a restart. What exists only on the host stays, with a warning."""
    process = hosts.lab("on", "w", "systemctl show --property MainPID millrace-worker")
    hosts.lab("on", "w", "echo manual >/etc/millrace/secrets/report/extra && printf '[Service]\\nReadWritePaths=/mnt\\n'"
                         " >/etc/systemd/system/millrace-worker.service.d/override.conf")
    write(hosts, "cluster/secrets/report/password", "second-password")
    hosts.run("rm", "cluster/secrets/report/token", "cluster/w/secrets/report/token")

    output = deploy(hosts, "-i", key)
    assert "report/extra is only on this host" in output and "ReadWritePaths=/mnt is set only on this host" in output, output
    assert hosts.lab("on", "w", "cat /etc/millrace/secrets/report/*") == "manual\nsecond-password"
    assert hosts.lab("on", "w", "systemctl show --property MainPID millrace-worker") == process
    assert deploy(hosts, "-i", key, "--dry-run").count(": nothing to change\n") == 2

    hosts.lab("on", "w", "rm /etc/millrace/secrets/report/password")
    output = deploy(hosts, "-i", key, "--dry-run")
    assert "report/password was changed on the host" in output and "w: update the worker's files" in output, output


def test_worker_on_a_cloud_host_is_complete_after_its_replacement(create_hosts, millrace, directory):
    hosts = create_hosts(millrace, {"a": NODES["a"]}, {"w": WORKER})
    hosts.lab("on", "w", WORKER_IMAGE)
    write(hosts, "cluster/secrets/report/password", "first-password")
    write(hosts, "cluster/secrets/report/token", "shared-token")
    write(hosts, "cluster/w/secrets/report/token", "own-token")
    write(hosts, "cluster/writable-paths", f"{OUTPUT}\n")
    write(hosts, "report.py", REPORT_JOB)

    key = (directory / "lab/key").rename(directory / "my key.pem")
    assert "give a key with -i" in deploy(hosts, status=4)
    key.chmod(0o644)
    assert f"chmod 600 '{key}'" in deploy(hosts, "-i", key, status=4)
    key.chmod(0o600)
    assert "first-password" not in deploy(hosts, "-i", key) + hosts.lab("log", "w", "--all")
    check_one_login_for_each_host(hosts)

    hosts.run("millrace", "acl", "grant", "--job", "report")
    hosts.run("millrace", "job", "submit", "report.py")
    check_report(hosts, {"password": "first-password", "token": "own-token"})
    check_internal_traffic(hosts)
    assert hosts.lab("on", "w", "cd /etc/millrace/secrets && stat -c %U:%a report report/token") == "root:700\nroot:600\n"
    rules = 'do "/etc/needrestart/conf.d/millrace.conf"; %r = %{$nrconf{override_rc}}; print @r{grep { $ARGV[0] =~ $_ } keys %r}'
    assert hosts.lab("on", "w", f"perl -e '{rules}' millrace-worker.service") == "0"
    check_changed_secrets(hosts, key)

    hosts.replace("w")
    hosts.lab("on", "w", WORKER_IMAGE)
    write(hosts, "cluster/w/writable-paths", "/mnt/shared/output\n")
    assert "/mnt/shared, the parent of a writable path, does not exist" in deploy(hosts, "-i", key, status=1)
    hosts.lab("on", "w", "mkdir /mnt/shared")
    deploy(hosts, "-i", key)
    check_report(hosts, {"password": "second-password"})


def wait_for_totals(hosts, count):
    """Return the job's number of records and sum of keys, once it has counted `count` records."""
    def latest():
        lines = hosts.run("millrace", "consume", "totals", "--offset", "earliest", "--committed", "-e").splitlines()
        return json.loads(lines[-1]) if lines else [0, 0]

    return wait_for_value(f"{count} counted records", latest, lambda totals: totals[0] >= count, 300, interval=1,
                          details=hosts.logs)


def wait_for_appending_users(hosts, count):
    """Wait until the job has appended its secret to one file under `count` Unix users."""
    lines = wait_for_value(f"{count} users", lambda: set(hosts.lab("on", "b", f"cat '{OUTPUT}/passwords' || true").splitlines()),
                           lambda lines: sum(line[0].isdigit() for line in lines) == count, 120, interval=1, details=hosts.logs)
    assert {line.split()[1] for line in lines} == {"kept-password"}


def remove_private_listeners(directory):
    """Make workers and services use the external addresses, as in a cluster that was created before 0.5.0."""
    for path in directory.glob("*/server.properties"):
        path.write_text(re.sub(r",PRIVATE_[^,\n]+|listener\.name\.private_.*\n", "", path.read_text()))

    for pattern in ("*/worker.properties", "w*/install.sh", "*/*.env"):
        for path in directory.glob(pattern):
            text = path.read_text()
            for name, address in NODES.items():
                for private, public in [(9096, 9092), (9097, 9095), (8081, 8081)]:
                    text = text.replace(f"{address}:{private}", f"{EXTERNAL[name]}:{public}")
            path.write_text(text)


@pytest.mark.compiles
def test_cluster_of_the_latest_release_is_upgraded_without_downtime(create_hosts, release, millrace):
    program, source = release
    hosts = create_hosts(program, NODES, {"w1": NODES["b"], "w2": NODES["c"]}, source=source)
    remove_private_listeners(hosts.folder / "admin/cluster")
    write(hosts, "cluster/secrets/append/password", "kept-password")
    write(hosts, "cluster/writable-paths", f"{OUTPUT}\n")
    deploy(hosts)
    assert [version[:5] for version in hosts.versions_in_use()] == ["0.5.0"] * 7

    load = TimedLoad(HostedCluster(hosts), "load", interval=LAB_INTERVAL)
    write(hosts, "totals.py", COUNT_JOB)
    hosts.run("millrace", "topic", "create", "totals", "-p", "1")
    hosts.run("millrace", "acl", "grant", "--job", "totals", "--input", "load", "--output", "totals")
    hosts.run("millrace", "job", "submit", "totals.py", "--processes", "2")
    write(hosts, "append.py", APPEND_JOB)
    submitter = ["--cert=cluster/submitter.crt", "--key=cluster/submitter.key"]
    hosts.run("millrace", "acl", "grant", "--job", "append")
    hosts.run("millrace", "job", "submit", "append.py", "--on=w1", "--no-wait", *submitter)
    wait_for_totals(hosts, 1000)
    wait_for_appending_users(hosts, 1)

    hosts.build_package(millrace)
    assert "cluster add --private-listeners --dir 'cluster'" in deploy(hosts)
    assert hosts.versions_in_use() == [hosts.run("millrace", "--version").split()[1]] * 7
    wait_for_totals(hosts, len(load.judge.acknowledged) + 1000)
    wait_for_appending_users(hosts, 2)
    assert "MILLRACE_SECRETS_DIR" in hosts.run("millrace", "job", "describe", "append", *submitter)
    hosts.run("millrace", "job", "cancel", "totals", *submitter, status=4)
    hosts.run("millrace", "job", "cancel", "append", *submitter)

    hosts.run("millrace", "cluster", "add", "--private-listeners", "--dir", "cluster")
    assert "--private-listeners" not in deploy(hosts)
    assert deploy(hosts, "--dry-run").count(": nothing to change\n") == 5

    count = load.finish()
    print(f"{count} records, longest gap between acknowledgements {load.gap:.1f} s")
    assert wait_for_totals(hosts, count) == [count, sum(range(count))]
    check_internal_traffic(hosts)
    assert load.gap < 15
