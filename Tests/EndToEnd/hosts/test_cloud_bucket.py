"""gcp.sh creates the bucket of tiered storage, with a stand-in for gcloud."""
import runpy
from pathlib import Path


def test_gcp_script_creates_one_key_for_all_nodes(run, millrace, directory):
    gcloud = runpy.run_path(Path(__file__).with_name("fake_gcloud.py"))
    environment = {**gcloud["install"](directory / "cloud"), "IMAGE_FAMILY": "debian-12"}
    out, package = directory / "cluster", directory / "millrace.deb"
    package.touch()
    run(millrace, "cluster", "init", "--gcp", "--remote", "gs://logs/tiered", "--out", out, "--host", "a=10.77.0.2")
    first = run("sh", out / "gcp.sh", "project", package, env=environment)
    run(millrace, "cluster", "add", "--dir", out, "--host", "b=10.77.0.3")
    run("sh", out / "gcp.sh", "project", package, env=environment)
    calls = [call["call"] for call in gcloud["calls"](directory / "cloud")]
    assert calls.count("storage buckets create") == calls.count("storage hmac create") == 1
    assert "dummy/secret" not in first.stdout + first.stderr
    for host in "ab":
        assert (out / host / "server.properties").read_text().count("\nmillrace.remote.secret.access.key=dummy/secret\n") == 1
