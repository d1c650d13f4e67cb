"""The files of a cluster whose nodes have an internal and an external address."""
import json

import pytest

HOSTS = ["--host=a=10.0.0.1,a.example", "--host=b=10.0.0.2,aa.example", "--worker=w=10.0.0.9"]
WORKERS = "10.0.0.1:9096,10.0.0.2:9096"
JOBS = "10.0.0.1:9097,10.0.0.2:9097"
CLIENT_AUTH = "listener.name.private_ssl.ssl.client.auth"


@pytest.fixture
def command(millrace, run, directory):
    def command(verb, *words, status=0):
        return run(millrace, "cluster", verb, *words, "--out" if verb == "init" else "--dir", directory, status=status)

    return command


@pytest.fixture
def settings(directory):
    return lambda name: dict(line.split("=", 1) for line in (directory / name).read_text().splitlines() if "=" in line)


@pytest.mark.parametrize("secured", ["init", "later"])
def test_workers_jobs_and_services_use_internal_addresses(command, settings, directory, secured):
    command("init", *HOSTS, *([] if secured == "init" else ["--insecure"]))
    if secured == "later":
        assert f"--bootstrap-server={WORKERS}" in settings("a/registry.env")["REGISTRY_FLAGS"].split()
        command("secure", "prepare")
        assert settings("a/server.properties")[CLIENT_AUTH] == "requested"
        command("secure", "enforce")

    worker = settings("w/worker.properties")
    assert worker["bootstrap.servers"] == WORKERS
    assert worker["millrace.worker.job.bootstrap.servers"] == JOBS
    assert f"-b {WORKERS} " in (directory / "w/install.sh").read_text()
    assert settings("a/server.properties")[CLIENT_AUTH] == "required"
    assert f"--bootstrap-server={JOBS}" in settings("a/registry.env")["REGISTRY_FLAGS"].split()

    command("add", "--console=b")
    for name, host in {"a": "a.example", "b": "aa.example"}.items():
        expected = {f"--bootstrap-server={JOBS}", "--schema-registry=https://10.0.0.1:8081", f"--public-url=https://{host}:9646"}
        assert expected <= set(settings(f"{name}/console.env")["CONSOLE_FLAGS"].split())

    command("add", "--host=c=10.0.0.3,c.example", "--worker=x=10.0.0.8")
    assert settings("x/worker.properties") == worker | {"millrace.worker.name": "x"}
    assert set(settings("c/server.properties")["advertised.listeners"].split(",")) == {
        "SSL://c.example:9092", "INTERNAL://10.0.0.3:9093", "SASL_SSL://c.example:9095",
        "PRIVATE_SSL://10.0.0.3:9096", "PRIVATE_SASL://10.0.0.3:9097"}


def test_existing_cluster_gets_private_listeners_once(command, settings, directory):
    def changes(*flags):
        return json.loads(command("add", "--private-listeners", "-o", "json", *flags).stdout)["changed_files"]

    command("init", "--secure", "--host=a=10.0.0.1", "--worker=w=10.0.0.9")
    assert "PRIVATE" not in settings("a/server.properties")["listeners"]
    with (directory / "a/server.properties").open("a") as file:
        file.write("listener.name.sasl_ssl.sasl.enabled.mechanisms=SCRAM-SHA-512\n")

    planned = changes("--dry-run")
    assert len(planned) == 5 and changes() == planned
    assert changes() == []
    assert settings("a/server.properties")["listener.name.private_sasl.sasl.enabled.mechanisms"] == "SCRAM-SHA-512"
    assert (directory / "a/server.properties").stat().st_mode & 0o777 == 0o600


def test_wrong_flag_is_refused_with_its_form(command, directory):
    for flags, message in [
        (["--host=10.0.0.1,10.0.0.2"], "--host 10.0.0.1,10.0.0.2 is not NAME=ADDRESS; give the flag once for each host"),
        (["--host=a=10.0.0.1", "--worker=10.0.0.2"], "--worker 10.0.0.2 is not NAME=ADDRESS"),
        (["--host=a=10.0.0.1", "--rack=east"], "--rack east is not NAME=RACK"),
        ([*HOSTS, "--port=65531"], "choose 1 to 65530"),
    ]:
        assert message in command("init", *flags, status=64).stderr
    assert not list(directory.iterdir())
