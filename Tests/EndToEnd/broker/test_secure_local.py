"""`local up --secure`: logins with SCRAM and certificates, ACLs, and the warnings about mistaken rules."""
import json
import pathlib
import subprocess
import urllib.request

import pytest
from harness.waiting import wait_until
from kafka import KafkaProducer
from kafka.errors import TopicAuthorizationFailedError

pytestmark = pytest.mark.core

DENY = ["acl", "create", "--deny", "--operation=Write"]
RATE = "producer_byte_rate=10000"
UNNAMED = "/O=Acme/emailAddress=a@b"
# How Java and OpenSSL spell that subject.
JAVA_NAME = "1.2.840.113549.1.9.1=#1603614062,O=Acme"
OPENSSL_NAME = "emailAddress=a@b,O=Acme"


class SecureCluster:
    def __init__(self, program, directory):
        self.program = program
        self.directory = directory
        self.description = self.local("up", "--secure", "--workers=1", "--console", "--config=group.initial.rebalance.delay.ms=0")

    def millrace(self, *words, status=0):
        """Returns the output, or the errors if a failure is expected."""
        result = subprocess.run([self.program, *words], capture_output=True, text=True, timeout=90, check=False)
        assert result.returncode == status, result
        return result.stdout if status in (0, 2) else result.stderr

    def local(self, verb, *flags):
        return json.loads(self.millrace("local", verb, "--dir", self.directory, "-o", "json", *flags))

    def login(self, user):
        return [
            f"--bootstrap-server={self.description['bootstrap']['sasl_ssl']}",
            f"--ca={self.description['ca']}",
            f"--sasl-user={user}",
            f"--sasl-password-file={self.description['users'][user]['password_file']}",
        ]

    def admin(self, *words, status=0):
        return self.millrace(*words, *self.login("admin"), status=status)

    def allow(self, *flags):
        self.admin("acl", "create", "--principal=User:app", *flags)

    def produce(self, topic):
        producer = KafkaProducer(
            bootstrap_servers=self.description["bootstrap"]["sasl_ssl"].split(","),
            security_protocol="SASL_SSL",
            ssl_cafile=self.description["ca"],
            sasl_mechanism="SCRAM-SHA-512",
            sasl_plain_username="app",
            sasl_plain_password=pathlib.Path(self.description["users"]["app"]["password_file"]).read_text(encoding="utf-8"),
        )
        try:
            return producer.send(topic, b"first").get(30).offset
        finally:
            producer.close(5)

    def warnings(self, *words):
        command = [self.program, *words, *self.login("admin")]
        return subprocess.run(command, capture_output=True, text=True, timeout=90, check=True).stderr

    def certificate_login(self, name, subject):
        """Issues a client certificate with OpenSSL."""
        key, crt = self.directory / f"{name}.key", self.directory / f"{name}.crt"
        ca = pathlib.Path(self.description["ca"])
        command = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
        command += ["-subj", subject, "-addext", "basicConstraints=CA:FALSE", "-keyout", key, "-out", crt]
        subprocess.run([*command, "-CA", ca, "-CAkey", ca.with_suffix(".key")], capture_output=True, check=True)
        return ["-b", self.description["bootstrap"]["mtls"], f"--ca={ca}", f"--cert={crt}", f"--key={key}"]


@pytest.fixture(scope="module")
def secure(millrace, shared_directory):
    try:
        yield SecureCluster(millrace, shared_directory)
    finally:
        subprocess.run([millrace, "local", "down", "--dir", shared_directory], timeout=90, check=True)


@pytest.fixture(scope="module")
def orders(secure):
    """A topic that the user `app` may write to."""
    secure.admin("topic", "create", "orders")
    secure.allow("--operation=Write", "--topic=orders")
    return "orders"


def test_scram_client_is_denied_until_it_has_an_acl(secure):
    secure.admin("topic", "create", "invoices")
    with pytest.raises(TopicAuthorizationFailedError):
        secure.produce("invoices")

    secure.allow("--operation=Write", "--topic=invoices")
    assert secure.produce("invoices") == 0


def test_generated_client_certificate_lists_topics(secure, orders):
    found = secure.description
    certificate = [f"--ca={found['ca']}", f"--cert={found['client']['cert']}", f"--key={found['client']['key']}"]
    assert orders in secure.millrace("topic", "list", "-b", found["bootstrap"]["mtls"], *certificate)


@pytest.mark.parametrize("listener", ["plaintext", "tls"])
def test_anonymous_client_is_denied(secure, listener):
    trust = ["--ca", secure.description["ca"]] if listener == "tls" else []
    secure.millrace("topic", "create", "other", "-b", secure.description["bootstrap"][listener], *trust, status=4)


@pytest.mark.usefixtures("orders")
def test_health_names_missing_permissions(secure):
    assert json.loads(secure.admin("cluster", "health", "--strict", "-o", "json"))["warnings"] == []
    assert "requires Describe on the cluster" in secure.millrace("cluster", "health", *secure.login("app"), status=4)

    secure.allow("--operation=Describe", "--cluster")
    partial = secure.millrace("cluster", "health", "--strict", *secure.login("app"), status=2)
    assert "DescribeConfigs on the cluster" in partial
    assert "on topic '*'" in partial


@pytest.mark.parametrize("flags", ["--topic=* --prefix", "--topic=pay,hr", "--topic=pay --host=0.0.0.0"],
                         ids=["wildcard-prefix", "list", "host"])
def test_rule_that_cannot_match_is_refused(secure, flags):
    assert "can never match" in secure.admin(*DENY, "--principal=User:app", *flags.split(), status=64)


def test_grant_that_cannot_match_is_refused(secure):
    assert "can never match" in secure.admin("acl", "grant", "--job=j", "--input=a,b", status=64)


def test_partial_wildcard_gets_a_warning(secure):
    assert "not a wildcard" in secure.warnings(*DENY, "--principal=User:a*", "--topic=pay")
    assert "not a wildcard" in secure.warnings("acl", "list")


def test_quota_of_a_prefixed_user_can_only_be_removed(secure):
    assert "must not start with User:" in secure.admin("quota", "set", "--user=User:app", RATE, status=64)
    assert "warning" not in secure.warnings("quota", "unset", "--user=User:app", "producer_byte_rate")


def test_quota_of_a_user_named_default_gets_a_warning(secure):
    assert "'<default>'" in secure.warnings("quota", "set", "--user=default", RATE)
    assert "'<default>'" in secure.warnings("quota", "list")


def test_acl_test_reports_a_denied_host(secure, orders):
    assert "warning" not in secure.warnings(*DENY, "--principal=User:app", f"--topic={orders}", "--host=10.0.0.1")

    verdicts = secure.admin("acl", "test", "--as=User:app", "--operation=Write", f"--topic={orders}")
    assert [line.split(":")[0] for line in verdicts.splitlines()] == ["allowed", "denied from 10.0.0.1"]


@pytest.mark.parametrize("topic, subject, user", [
    ("cn", "/O=Acme/CN=etl/emailAddress=a@b", "etl"), ("java", UNNAMED, JAVA_NAME), ("openssl", UNNAMED, OPENSSL_NAME),
], ids=["common-name", "java", "openssl"])
def test_acl_matches_a_certificate_subject(secure, topic, subject, user):
    login = secure.certificate_login(topic, subject)
    secure.millrace("topic", "create", topic, *login, status=4)

    secure.admin("acl", "create", "--operation=Create", f"--principal=User:{user}", f"--topic={topic}", "--prefix")
    secure.millrace("topic", "create", topic, *login)


def test_denial_in_one_spelling_overrides_a_grant_in_the_other(secure):
    login = secure.certificate_login("both", UNNAMED)
    secure.admin("acl", "create", "--operation=Create", "--deny", f"--principal=User:{JAVA_NAME}", "--topic=both.denied")
    secure.admin("acl", "create", "--operation=Create", f"--principal=User:{OPENSSL_NAME}", "--topic=both", "--prefix")

    secure.millrace("topic", "create", "both", *login)
    secure.millrace("topic", "create", "both.denied", *login, status=4)


def test_worker_joins_its_pool(secure):
    command = [secure.program, "group", "describe", "__millrace_workers", "--members", *secure.login("admin")]
    log = pathlib.Path(secure.description["workers"][0]["log_file"])
    wait_until("the worker", lambda: b"worker-1@" in subprocess.run(command, capture_output=True, check=False).stdout,
               interval=0.1, details=log.read_text)


def test_console_lists_topics(secure, orders):
    with urllib.request.urlopen(f"{secure.description['console']['url']}/api/topic/list", timeout=30) as response:
        assert f'"{orders}"' in response.read().decode()


def test_users_and_acls_survive_a_restart(secure, orders):
    assert secure.produce(orders) == 0

    secure.local("stop")
    assert secure.local("start")["users"] == secure.description["users"]
    assert secure.produce(orders) == 1
