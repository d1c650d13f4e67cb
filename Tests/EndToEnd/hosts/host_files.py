"""Checks the files of `cluster add`, and runs the script of `cluster init --gcp` against a recording stand-in.

    host_files.py --millrace PATH --dir DIR
"""
import argparse
import json
import os
import pathlib
import shutil
import subprocess

import fake_gcloud

parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
options = parser.parse_args()
root = pathlib.Path(options.dir)
cloud = root / "cloud"
environment = {**{key: value for key, value in os.environ.items() if key != "LAB"},
               **fake_gcloud.install(cloud, replaces_millrace=True)}
environment["SERVICE_ACCOUNTS"] = "false"  # cloud_accounts.py tests them.
assert shutil.which("gcloud", path=environment["PATH"]) == str(cloud / "bin/gcloud")


def run(*words, status=0):
    result = subprocess.run([str(word) for word in words], cwd=root, env=environment, capture_output=True, text=True,
                            timeout=100, check=False)
    assert result.returncode == status, result
    return result.stderr if status else result.stdout


def cluster(*words, status=0):
    return run(options.millrace, "cluster", *words, status=status)


def settings(path):
    return dict(line.split("=", 1) for line in path.read_text(encoding="utf-8-sig").splitlines() if "=" in line)


def contents(directory):
    return {path: path.read_bytes() for path in directory.rglob("*") if path.is_file()}


def check_open_cluster():
    files = root / "open"
    cluster("init", "--insecure", "--out", files, "--port", 7000, "--host=a=10.0.0.1",
            "--host=b=10.0.0.2", "--host=c=10.0.0.3")
    shutil.rmtree(files / "c")
    edited = (files / "b/server.properties").read_text() + "log.retention.hours=72\n"
    (files / "b/server.properties").write_bytes(("\ufeff" + edited.replace("\n", "\r\n")).encode())
    before = contents(files)
    plan = cluster("add", "--dir", files, "--host=d=10.0.0.4", "--worker=w=10.0.0.9", "--dry-run", "-o", "json")
    assert json.loads(plan)["nodes"][0]["id"] == 4, plan
    for flags, status, message in [
        (["--host=a=10.0.0.7"], 1, "already exists"), (["--host=d=10.0.0.2"], 1, "is the address of b"),
        (["--host=d=10.0.0.4", "--worker=d=10.0.0.5"], 64, "duplicate"), (["--host=../d=10.0.0.4"], 64, "not a valid"),
        (["--host=d=10.0.0.333"], 64, "not a valid"), (["--console=x"], 64, "not the name of a node"),
        (["--worker=w=10.0.0.9", "--controller"], 64, "requires --host"), ([], 64, "nothing to add"),
    ]:
        assert message in cluster("add", "--dir", files, *flags, status=status), flags
    assert contents(files) == before

    output = cluster("add", "--dir", files, "--host=d=10.0.0.4,d.example", "--controller", "--worker=w=10.0.0.9")
    assert "millrace cluster grow" in output and "millrace cluster rebalance" in output and "acl" not in output, output
    node = settings(files / "d/server.properties")
    assert (node["node.id"], node["broker.rack"], node["log.retention.hours"]) == ("4", "d", "72"), node
    assert node["advertised.listeners"] == "SSL://d.example:7000,INTERNAL://10.0.0.4:7001,CONTROLLER://10.0.0.4:7002"
    for name in "ad":
        servers = settings(files / name / "server.properties")["controller.quorum.bootstrap.servers"]
        assert servers == "10.0.0.1:7002,10.0.0.2:7002,10.0.0.4:7002", servers
    script = (files / "d/install.sh").read_text()
    assert "d is ready" in script and "localhost:7001" in script and "--new-cluster" not in script, script
    run("openssl", "verify", "-CAfile", files / "ca/ca.crt", "-verify_hostname", "d.example", files / "d/node.crt")
    assert (files / "w/pool.key").stat().st_mode & 0o077 == 0
    assert settings(files / "w/worker.properties")["millrace.worker.pool.key.file"] == "/etc/millrace/pool.key"
    assert (files / "submitter.key").stat().st_mode & 0o077 == 0 and not (files / "w/worker.key").exists()
    shutil.rmtree(files / "d")
    added = json.loads(cluster("add", "--dir", files, "--host=e=10.0.0.4", "-o", "json"))
    assert added["nodes"] == [{"name": "e", "id": 5, "rack": "e", "controller": False}], added
    assert "CONTROLLER" not in settings(files / "e/server.properties")["listeners"]


def build_package(path, depends="libc6 (>= 2.35), libssl3", architecture="amd64"):
    control = root / "package/DEBIAN/control"
    control.parent.mkdir(parents=True, exist_ok=True)
    control.parent.chmod(0o755)
    control.write_text(f"Package: millrace\nVersion: 1\nArchitecture: {architecture}\nDepends: {depends}\n")
    run("dpkg-deb", "--build", root / "package", path)
    return path


def check_edited_hosts_and_images():
    files = root / "edited"
    cluster("init", "--insecure", "--gcp", "--out", files, "--host=a=10.0.0.2")
    listed = files / "gcp-hosts.txt"
    original = listed.read_text()
    script = ["sh", files / "gcp.sh", "project", build_package(root / "13.deb", "libc6 (>= 2.38), libssl3t64")]
    # No failure may follow a call that creates a billed resource.
    for line, message in [("node b 10.0.0.3", "not a valid host"), ("nod b 10.0.0.3 us-central1-a", "not a valid host"),
                          ("node a 10.0.0.3 us-central1-a", "once")]:
        listed.write_text(f"{original}{line}\n")
        assert message in run(*script, status=1), line
        errors = cluster("add", "--dir", files, "--host=c=10.0.0.4", status=1)
        assert "gcp-hosts.txt:4: " in errors and message in errors, errors
    listed.write_text("zones us-central1-a\n")
    assert "lists no node" in run(*script, status=1)
    listed.write_text(original.rstrip() + " # old rack\nworker b 10.0.0.3 us-central1-a\n")
    for package, message in [({"depends": "libc6 (>= 2.42)"}, "newer libraries"), ({"architecture": "arm64"}, "arm64")]:
        assert message in run(*script[:3], build_package(root / "other.deb", **package), status=64)
    assert not (cloud / "calls").exists()

    def machines(*flags):
        run(*script, *flags)
        return [(call["words"][0][-1], call["image-family"], "no-address" in call)
                for call in fake_gcloud.calls(cloud) if call["call"] == "instances create"]

    listed.write_bytes(listed.read_text().replace("\n", "\r").encode("utf-8-sig"))
    assert machines("--no-address") == [("a", "debian-13", True)]
    cluster("add", "--dir", files, "--host=b=10.0.0.3")
    assert "node a 10.0.0.2 us-central1-a # old rack\n# removed: worker b" in listed.read_text()
    environment["IMAGE_FAMILY"] = "custom"
    assert machines() == [("b", "custom", True)]


def check_google_cloud():
    files, package = root / "it's a $cluster", root / "a: b.deb"
    build_package(package)
    for flags, message in [
        (["--host=a=10.0.0.1"], "ends in 2 to 253"), (["--host=A=10.0.0.2"], "not a valid VM name"),
        (["--host=a=10.0.0.2", "--host=b=10.0.1.2"], "outside"), (["--host=a=10.0.0.2", "--zones=$(x)"], "valid zone"),
        (["--host=a=10.0.0.2", "--zones=us-east1-b,us-west1-b"], "one region"),
    ]:
        assert message in cluster("init", "--gcp", "--out", files, *flags, status=64), flags
    cluster("init", "--gcp", "--secure", "--out", files, "--data-dir=/srv/a b;c",
            "--host=a=10.0.0.2", "--host=b=10.0.0.3", "--host=c=10.0.0.4")
    if shutil.which("shellcheck"):
        run("shellcheck", files / "gcp.sh", files / "gcp-host.sh")
    run("sh", files / "gcp.sh", "my project", package.name)
    calls = fake_gcloud.calls(cloud)
    assert {call["project"] for call in calls} == {"my project"}
    machines = [call for call in calls if call["call"] == "instances create"]
    zones = [settings(files / name / "server.properties")["broker.rack"] for name in "abc"]
    assert [vm["zone"] for vm in machines] == zones and len(set(zones)) == 3, machines
    assert all(vm["image-family"] == "debian-12" and "no-address" not in vm for vm in machines), machines
    assert all("auto-delete=no" in vm["disk"] for vm in machines), machines
    (rule,) = [call for call in calls if "9093" in call.get("allow", "") or "9094" in call.get("allow", "")]
    assert rule["source-tags"] == machines[0]["tags"] and "source-ranges" not in rule, rule
    assert [call["words"] for call in calls if "millrace-data" in call.get("command", "")] == [vm["words"] for vm in machines]
    assert calls[-1]["command"].startswith(f"millrace cluster deploy {files} --package "), calls[-1]

    output = cluster("add", "--dir", files, "--worker=w=10.0.0.9")
    for grant in ("--submitter User:submitter", "--worker User:worker/w"):
        assert all(grant in (files / name).read_text() for name in ("a/grants", "w/grants.pending")) and "gcp.sh" in output
    assert settings(files / "w/worker.properties")["millrace.worker.job.bootstrap.servers"].startswith("10.0.0.2:9095")
    listed = files / "gcp-hosts.txt"
    listed.write_bytes(b"\xef\xbb\xbf" + listed.read_bytes().strip().replace(b"\n", b"\r\n"))
    run("sh", files / "gcp.sh", "my project", package.name)
    calls = fake_gcloud.calls(cloud)
    created = [(call["call"], call["words"][0][-2:]) for call in calls if call["call"].endswith("create")]
    assert created == [("addresses create", "-w"), ("instances create", "-w")], created


def check_quotas():
    """The limits are those of a new project and of a free trial."""
    files = root / "limited"
    cluster("init", "--gcp", "--out", files, "--host=a=10.0.0.2", "--host=b=10.0.0.3", "--host=c=10.0.0.4",
            "--worker=w=10.0.0.5")
    script = ["sh", files / "gcp.sh", "project", build_package(root / "limited.deb")]

    def start_project(**limits):
        for path in cloud.glob("* *"):
            path.unlink()
        (cloud / "quotas").write_text(json.dumps(limits))

    def created():
        return [call["call"] for call in fake_gcloud.calls(cloud) if call["call"].endswith("create")]

    start_project(CPUS=8, N2_CPUS=8, CPUS_ALL_REGIONS=12, SSD_TOTAL_GB=250, IN_USE_ADDRESSES=4)
    errors = run(*script, status=1)
    for line in ("N2_CPUS: 16 needed, 8 free", "CPUS_ALL_REGIONS: 16 needed, 12 free", "SSD_TOTAL_GB: 450 needed, 250 free"):
        assert line in errors, errors
    assert "ADDRESSES" not in errors and not created(), errors

    trial = ["env", "MACHINE_TYPE=e2-standard-2", "DISK_SIZE=80GB", *script]
    run(*trial)
    assert created().count("instances create") == 4
    run(*trial)
    assert not created()
    cluster("add", "--dir", files, "--worker=x=10.0.0.6")
    errors = run(*trial, status=1)
    assert " CPUS: 2 needed, 0 free" in errors and "IN_USE_ADDRESSES: 1 needed, 0 free" in errors and not created(), errors

    start_project(CPUS=24, N2_CPUS=24, CPUS_ALL_REGIONS=32, SSD_TOTAL_GB=500, IN_USE_ADDRESSES=8)
    run(*script)
    assert created().count("instances create") == 5


check_open_cluster()
check_google_cloud()
check_edited_hosts_and_images()
check_quotas()
print("cluster add and gcp.sh: ok")
