"""Runs PySpark programs without -b, in a network that has only loopback, with a default broker and a secure cluster."""
import argparse
import contextlib
import json
import os
import shutil
import signal
import subprocess
from pathlib import Path

from harness import ROOT
from harness.waiting import wait_until

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True, type=Path)
parser.add_argument("--waits", action="store_true", help="also check the messages of slow waits")
options = parser.parse_args()
subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("MILLRACE_")}
ENVIRONMENT["XDG_CONFIG_HOME"] = ENVIRONMENT["XDG_STATE_HOME"] = str(options.dir)


def millrace(*words, **variables):
    result = subprocess.run([options.millrace, *map(str, words)], cwd=options.dir, env={**ENVIRONMENT, **variables},
                            capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout + result.stderr
    return result


@contextlib.contextmanager
def default_broker(replicas):
    settings = ["node.id=1", f"log.dirs={options.dir}/default", "listeners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093",
                "controller.listener.names=CONTROLLER", "controller.quorum.voters=1@127.0.0.1:9093",
                f"transaction.state.log.replication.factor={replicas}", "transaction.state.log.min.isr=1"]
    file = options.dir / "server.properties"
    file.write_text("\n".join(settings))
    if not (options.dir / "default").exists():
        millrace("storage", "format", "--config", file, "--cluster-id", "q1Sh-9_ISia_zwGINzRvyQ")
    command = [options.millrace, "server", "--config", file]
    with (options.dir / "default.log").open("a") as log, subprocess.Popen(command, stderr=log, env=ENVIRONMENT) as server:
        def is_ready():
            assert server.poll() is None, (options.dir / "default.log").read_text()
            return subprocess.run([options.millrace, "topic", "list"], env=ENVIRONMENT, capture_output=True).returncode == 0

        try:
            wait_until("the default broker", is_ready)
            yield server
        finally:
            server.kill()


def program(step):
    return ["spark", "submit", "--python", ROOT / ".venv/spark/bin/python", "--secrets-dir", PASSWORD_FILE.parent,
            Path(__file__).with_name("cluster_checks.py"), step, json.dumps(secure)]


def check_waits(broker):
    with subprocess.Popen([options.millrace, *program("wait")], cwd=options.dir, env=ENVIRONMENT, stdin=subprocess.PIPE,
                          stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as waiting:
        notice = next(line for line in waiting.stderr if "waiting for" in line)
        assert "COORDINATOR_NOT_AVAILABLE" in notice and "transaction.state.log.replication.factor=1" in notice, notice
        broker.send_signal(signal.SIGSTOP)
        print(file=waiting.stdin, flush=True)
        assert any("waiting for a response from the Kafka cluster at localhost:9092" in line for line in waiting.stderr)
        waiting.kill()


def submit(step, *warnings, **variables):
    result = millrace(*program(step), **variables)
    assert result.stdout.endswith("ok\n") and all(warning in result.stderr for warning in warnings), result.stdout + result.stderr
    assert not any(secret in result.stdout + result.stderr for secret in SECRETS), result.stdout + result.stderr


secure = json.loads(millrace("local", "up", "--secure", "--dir", "secure", "-o", "json").stdout)
PASSWORD_FILE = Path(secure["users"]["admin"]["password_file"])
SECRETS = [PASSWORD_FILE.read_text().strip(), "horse"]
try:
    if options.waits:
        with default_broker(replicas=3) as lacking:
            check_waits(lacking)
    with default_broker(replicas=1):
        submit("named", "is ignored, and the query uses localhost:9092: a flag or a variable",
               MILLRACE_BOOTSTRAP_SERVER="localhost:9092")
        shutil.rmtree(options.dir / "millrace/checkpoints")
        submit("resumed", "the checkpoint named stays on the cluster that holds it", "the checkpoint s3a://bucket/named stays")
        submit("unresolved", "kafka.bootstrap.servers=compose-kafka:9092 is ignored", "does not resolve")
        submit("own", "'kafka.sasl.mechanism' is ignored: it requires another kafka.security.protocol")
    submit("without_default")
finally:
    millrace("local", "kill", "--dir", "secure")
    millrace("local", "stop", "--dir", "secure")
for path in [*options.dir.glob("**/millrace-checkpoint.json"), *options.dir.glob("**/*.triggers-0/*.log")]:
    assert not any(secret.encode() in path.read_bytes() for secret in SECRETS), path
print("clusters: ok")
