"""On a secure cluster, a job belongs to its submitter, and a deleted user or a retired node loses its access."""
import json
import ssl
import subprocess
from functools import partial
from pathlib import Path

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from harness.cluster import Clients
from harness.waiting import wait_for_value, wait_until

JOB = "#!/bin/sh\necho {0}-output\nwhile :; do sleep 1; done\n"
POOL = ["__millrace_jobs", "__millrace_status", "__millrace_executables"]


class SecurePool:
    def __init__(self, program, directory, *flags):
        self.program, self.directory, self.root = program, directory, directory / "cluster"
        self.description = json.loads(self.run("local", "up", "--secure", "--dir", self.root, "-o", "json", *flags))

    def run(self, *words, status=0, text=None):
        result = subprocess.run([self.program, *map(str, words)], capture_output=True, text=True, input=text, timeout=120)
        assert result.returncode == status, result
        return result.stdout + (result.stderr if status else "")

    def files(self, user):
        return f"{self.root}/ca/{user}.crt", f"{self.root}/ca/{user}.key"

    def issue(self, user):
        self.run("cert", "client", user, "--submits", "--dir", self.root / "ca")

    def command(self, user, *words, **options):
        certificate, key = self.files(user)
        return self.run(*words, "-b", self.description["bootstrap"]["mtls"], "--ca", self.description["ca"],
                        "--cert", certificate, "--key", key, **options)

    def clients(self, user):
        return Clients(self.description["bootstrap"]["mtls"], self.description["ca"], self.files(user))

    def submit(self, user, name, **options):
        path = self.directory / f"{user}-job"
        path.write_text(JOB.format(user))
        path.chmod(0o755)
        return self.command(user, "job", "submit", path, "--name", name, **options)

    def jobs(self, user):
        return [job["name"] for job in json.loads(self.command(user, "job", "list", "-o", "json"))]

    def log(self):
        return "".join(Path(node["log_file"]).read_text() for node in self.description["nodes"])


@pytest.fixture(scope="module")
def pool(millrace, shared_directory):
    try:
        yield SecurePool(millrace, shared_directory, "--workers=1", "--config=group.initial.rebalance.delay.ms=0")
    finally:
        subprocess.run([millrace, "local", "down", "--dir", shared_directory / "cluster"], timeout=90, check=True)


def keys(clients, topic):
    consumer = Consumer(clients.librdkafka(group_id="ops-reader", enable_auto_commit=False, enable_partition_eof=True,
                                           check_crcs=True, fetch_wait_max_ms=10))
    consumer.assign([TopicPartition(topic, 0, 0)])
    found = []
    while not (message := consumer.poll(30)).error():
        found.append(message.key().decode())
    consumer.close()
    assert message.error().name() == "_PARTITION_EOF", message.error()
    return found


def write(clients, topic, *keys):
    """Send the keys in one compressed batch, and return the errors."""
    errors = []
    producer = Producer(clients.librdkafka(linger_ms=1000, compression_type="gzip"))
    producer.list_topics(topic, 30)
    for key in keys:
        producer.produce(topic, b"x" * 500, key, partition=0, on_delivery=lambda error, _: errors.append(error and error.name()))
    assert producer.flush(30) == 0
    return set(errors)


@pytest.mark.core
def test_unused_name_belongs_to_its_first_submitter(pool):
    for user in "ann", "bob":
        pool.issue(user)
        pool.command("admin", "acl", "grant", f"--submitter=User:{user}")
    pool.submit("ann", "first")
    pool.submit("admin", "reserved")
    pool.command("admin", "acl", "grant", "--job=granted")
    pool.submit("ann", "granted")

    for name in "first", "reserved":
        assert f"acl grant --job {name}" in pool.submit("bob", name, status=4)
        for words in ["describe", name], ["logs", name], ["scale", name, "0"], ["cancel", name]:
            assert "belongs to another submitter" in pool.command("bob", "job", *words, status=4)
    assert (pool.jobs("ann"), pool.jobs("bob")) == (["first", "granted"], [])
    # Only a job with ACLs has a log topic.
    for name in "first", "granted":
        wait_for_value("the log", partial(pool.command, "ann", "job", "logs", name), lambda log: "ann-output" in log)

    pool.command("ann", "job", "scale", "first", "0")
    pool.command("admin", "job", "cancel", "first")
    pool.command("admin", "job", "cancel", "granted")
    pool.command("admin", "job", "delete", "granted", "-y")
    changes = [json.loads(line) for line in pool.log().splitlines() if '"action"' in line and "User:worker" not in line]
    assert [" ".join(change[key] for key in ("principal", "action", "resource")) for change in changes[-4:]] == [
        "User:ann scale Job:first", "User:admin cancel Job:first", "User:admin cancel Job:granted",
        "User:admin delete Job:granted"]
    pool.submit("bob", "first", status=4)


@pytest.mark.core
def test_pool_topics_show_and_take_only_own_records(pool):
    pool.issue("ops")
    pool.command("admin", "acl", "grant", "--submitter=User:ops", "--job-prefix=ops-")
    pool.submit("ops", "ops-a")
    pool.submit("ops", "unused", status=4)
    ops, admin = pool.clients("ops"), pool.clients("admin")

    assert write(admin, "__millrace_status", "fin-a/w", "ops-b/w", "fin-b/w") == {None}
    for topic, own in zip(POOL, ["ops-a", "ops-b/w", "ops-a"], strict=True):
        seen = keys(ops, topic)
        assert all("ops-" in key for key in seen) and any(key.endswith(own) for key in seen), seen

    others = ["fin-a+check", "fin-a/w", "0/0/fin-a"]
    for topic, own, foreign in zip(POOL, ["ops-c", "ops-c/w", "0/0/ops-c"], others, strict=True):
        for batch in [own, foreign], [None], ["0/0"], ["ops-\u212a/0/ops-\u212a"]:
            assert write(ops, topic, *batch) == {"TOPIC_AUTHORIZATION_FAILED"}, (topic, batch)
        assert own not in keys(admin, topic)


@pytest.mark.core
def test_deleted_user_loses_sessions_certificate_and_acls(pool):
    (pool.directory / "password").write_text("secret")
    pool.issue("eve")
    pool.command("admin", "user", "create", "eve", "--password-file", pool.directory / "password")
    pool.command("admin", "topic", "create", "news", "-p1")
    # This grant outlasts the user's own.
    pool.command("admin", "acl", "create", "--principal=User:*", "--principal=User:eve", "--operation=Read", "--topic=news")
    pool.command("admin", "acl", "create", "--principal=User:*", "--operation=Read", "--group=readers")
    pool.command("admin", "produce", "news", text="before\n")

    password = Clients(pool.description["bootstrap"]["sasl_ssl"], pool.description["ca"], login=("eve", "secret"))
    consumers = [Consumer(clients.librdkafka(group_id="readers", enable_auto_commit=False))
                 for clients in (password, pool.clients("eve"))]
    for consumer in consumers:
        consumer.assign([TopicPartition("news", 0, 0)])
        assert consumer.poll(30).value() == b"before"

    pool.command("admin", "user", "delete", "eve")
    pool.command("admin", "produce", "news", text="after\n")
    for consumer in consumers:
        assert [message.value() for message in consumer.consume(10, 1) if not message.error()] == []
        consumer.close()
    assert "the user was deleted" in pool.log() and "the certificate was revoked" in pool.log()
    acls = json.loads(pool.command("admin", "acl", "list", "--principal=User:eve", "-o", "json"))
    assert [acl["permission"] for acl in acls] == ["deny"]

    for path in pool.files("eve"):
        Path(path).unlink()
    pool.issue("eve")
    assert pool.command("eve", "consume", "news", "-e", "--offset=earliest") == "before\nafter\n"
    assert "cannot delete itself" in pool.command("admin", "user", "delete", "admin", status=1)


def is_served(address, ca, certificate, key):
    """Whether a listener responds to ApiVersions."""
    context = ssl.create_default_context(cafile=ca)
    context.load_cert_chain(certificate, key)
    host, port = address.rsplit(":", 1)
    try:
        with context.wrap_socket(ssl.socket(), server_hostname=host) as link:
            link.settimeout(30)
            link.connect((host, int(port)))
            link.sendall(bytes.fromhex("0000000a00120000000000010000"))
            return bool(link.recv(1))
    except (ConnectionError, ssl.SSLEOFError):
        return False


def test_retired_node_is_refused_on_every_listener(millrace, directory):
    try:
        pool = SecurePool(millrace, directory, "--nodes=4")
        settings = dict(line.split("=", 1) for line in (pool.root / "node-1/server.properties").open() if "=" in line)
        protocols = dict(entry.split(":") for entry in settings["listener.security.protocol.map"].strip().split(","))
        listeners = dict(entry.split("://") for entry in settings["listeners"].strip().split(","))
        addresses = [address for name, address in listeners.items() if protocols[name] == "SSL"]
        # This listener asks for no certificate.
        addresses.remove(pool.description["bootstrap"]["tls"].split(",")[0])

        def served(node):
            files = [pool.root / f"node-{node}/node.{kind}" for kind in ("crt", "key")]
            return [address for address in addresses if is_served(address, pool.description["ca"], *files)]

        before = served(4)
        assert len(before) >= 3 and before == served(3)
        pool.command("admin", "broker", "decommission", 4, "-y")
        wait_until("the node's exit", (Path(pool.description["nodes"][3]["data_dir"]) / "millrace-decommissioned").exists)
        wait_for_value("the refusals", lambda: served(4), lambda found: found == [], 5)
        assert served(3) == before

        pool.run("local", "stop", "--dir", pool.root, 1)
        pool.run("local", "start", "--dir", pool.root, 1)
        pool.command("admin", "cluster", "wait")
        assert served(4) == []
    finally:
        subprocess.run([millrace, "local", "down", "--dir", directory / "cluster"], timeout=90, check=True)
