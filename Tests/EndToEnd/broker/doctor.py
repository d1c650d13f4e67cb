"""Runs `millrace doctor` against each kind of failure, and runs three clients with the settings that it prints."""

import argparse
import json
import os
import shutil
import signal
import socket
import subprocess
import time

from doctor_support import Forwarder, drain, produce_with, serve_tls
from harness.listener import serve
from login_node import Certificates, Node, eventually, read, run, write
from harness import FAULTS_SOURCE

USER = 'o"dd\\user name'
PASSWORD = 'pass"word\\ Secret-1'
CLUSTER_ID = "ZG9jdG9yLXRlc3QtMDAwMQ"


def at(*ports):
    return ["-b", ",".join(f"127.0.0.1:{port}" for port in ports)]


class Scenario:
    def __init__(self, options):
        self.millrace, self.dir = os.path.abspath(options.millrace), os.path.abspath(options.dir)
        self.certificates = Certificates(self.millrace, self.dir)
        self.ca = ["--ca", self.certificates.ca]
        self.password = write(f"{self.dir}/password", f"\ufeff{PASSWORD}\r\n")
        self.fronts = [Forwarder(), Forwarder()]
        # Bound but not listening, so connections are refused and no other process gets the port.
        self.reserved = socket.socket()
        self.reserved.bind(("127.0.0.1", 0))
        self.closed = self.reserved.getsockname()[1]

    def secure_node(self):
        listeners = {
            "TLS": "SASL_SSL", "MTLS": "SSL", "OLD": "SSL", "OPEN": "PLAINTEXT", "CLOSED": "PLAINTEXT",
            "UNNAMED": "PLAINTEXT", "INTERNAL": "SSL", "CONTROLLER": "SSL"}
        wrong = {"CLOSED": f"127.0.0.1:{self.closed}", "UNNAMED": "broker.invalid:9092"}
        return Node(self.millrace, f"{self.dir}/secure", self.certificates, listeners, lambda port: {
            "advertised.listeners": ",".join(
                f"{name}://{wrong.get(name, f'127.0.0.1:{port[name]}')}" for name in listeners),
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:CN=alice;User:CN=node", "inter.broker.listener.name": "INTERNAL",
            "ssl.principal.mapping.rules": "RULE:^(CN=[a-z]+)$/$1/",
            "ssl.client.auth": "required", "listener.name.old.ssl.enabled.protocols": "TLSv1.2",
            "sasl.enabled.mechanisms": "SCRAM-SHA-512", "offsets.topic.replication.factor": 1,
            "offsets.topic.num.partitions": 1})

    def open_node(self, number, first=None):
        """One of two brokers. Its listener FRONT advertises a forwarder. The offsets topic cannot be created."""
        listeners = {"OPEN": "PLAINTEXT", "FRONT": "PLAINTEXT", "CONTROLLER": "PLAINTEXT"}
        front = self.fronts[number - 1]

        def settings(port):
            front.target = port["FRONT"]
            common = {
                "node.id": number, "millrace.cluster.id": CLUSTER_ID, "inter.broker.listener.name": "OPEN",
                "advertised.listeners": f"OPEN://127.0.0.1:{port['OPEN']},FRONT://127.0.0.1:{front.port}",
                "offsets.topic.replication.factor": 3}
            return common if first is None else {
                **common, "process.roles": "broker", "controller.quorum.voters": f"1@127.0.0.1:{first.port['CONTROLLER']}",
                "listeners": f"OPEN://127.0.0.1:{port['OPEN']},FRONT://127.0.0.1:{port['FRONT']}"}

        return Node(self.millrace, f"{self.dir}/open-{number}", self.certificates, listeners, settings)

    def identity(self, name):
        certificate, key = self.certificates.pair(name)
        return ["--cert", certificate, "--key", key]

    def login(self, password=None):
        return ["--sasl-user", USER, "--sasl-password-file", password or self.password]

    def admin(self, *words):
        return run(self.millrace, *words, *at(self.port["MTLS"]), *self.ca, *self.identity("alice")).decode()

    def grant(self, operations, *resource):
        self.admin("acl", "create", "--principal", f"User:{USER}", "--operation", operations, *resource)

    def doctor(self, *flags, status=0, **more):
        result = subprocess.run(
            [self.millrace, "doctor", *flags], capture_output=True, text=True, timeout=60, check=False, **more)
        output = result.stdout + result.stderr
        assert result.returncode == status, f"{flags}: exit code {result.returncode}\n{output}"
        assert "Secret-" not in output and "PRIVATE KEY" not in output, output
        return result.stdout

    def passes(self, *flags, **more):
        report = json.loads(self.doctor(*flags, "-o", "json", **more))
        assert report["ok"] and report["failure"] is None, report
        return report

    def fails(self, status, check, message, fix, *flags, **more):
        report = json.loads(self.doctor(*flags, "-o", "json", status=status, **more))
        failure = report["failure"]
        assert not report["ok"] and report["settings"] is None, report
        assert failure["check"] == check and message in failure["message"] and fix in failure["fix"], (flags, failure)
        return report

    def connections(self):
        self.fails(3, "dns", "broker.invalid", "spelling", "-b", "broker.invalid:9092", "--timeout", "2s")
        self.fails(3, "connection", f":{self.closed}", "firewall", *at(self.port["OPEN"], self.closed))
        self.fails(3, "connection", "no Kafka response", "HTTP port", *at(self.port["http"]))
        self.fails(
            2, "connection", "controller listener", "client listener", *at(self.port["CONTROLLER"]), *self.ca,
            *self.identity("node"))
        self.fails(3, "advertised", f":{self.closed}", "advertised.listeners", *at(self.port["CLOSED"]))
        self.fails(3, "advertised", "resolve broker.invalid", "advertised.listeners", *at(self.port["UNNAMED"]),
                   "--timeout", "8s")
        start = time.monotonic()
        self.fails(3, "connection", "", "", *at(serve(drain)), "--timeout", "500ms")
        os.mkfifo(f"{self.dir}/pipe")
        self.doctor(*at(self.port["TLS"]), *self.login(f"{self.dir}/pipe"), "--timeout", "200ms", status=3)
        assert time.monotonic() - start < 5

    def issue(self, name, days, names):
        certificate, key = self.certificates.pair(name)
        request = run("openssl", "req", "-new", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                      "-subj", f"/CN={name}", "-addext", f"subjectAltName={names}", "-keyout", key)
        run("openssl", "x509", "-req", "-copy_extensions", "copy", "-days", str(days), "-CA", self.certificates.ca,
            "-CAkey", f"{self.certificates.directory}/ca.key", "-out", certificate, data=request)
        return certificate, key

    def issue_for_2099(self):
        """In OpenSSL 3.0, only `openssl ca` sets a start date."""
        certificate, key = self.issue("future", 1, "IP:127.0.0.1")
        config = write(f"{self.dir}/ca.conf", (
            f"[ca]\ndefault_ca=own\n[own]\ndatabase={write(f'{self.dir}/index', '')}\nnew_certs_dir={self.dir}\n"
            "rand_serial=yes\ndefault_md=sha256\ncopy_extensions=copy\npolicy=names\n[names]\ncommonName=supplied\n"))
        request = run("openssl", "x509", "-x509toreq", "-copy_extensions", "copy", "-in", certificate, "-key", key)
        run("openssl", "ca", "-batch", "-config", config, "-cert", self.certificates.ca, "-keyfile",
            f"{self.certificates.directory}/ca.key", "-startdate", "20990101000000Z", "-enddate", "20990201000000Z",
            "-in", write(f"{self.dir}/future.csr", request.decode()), "-out", certificate)
        return certificate, key

    def tls(self):
        mutual = at(self.port["MTLS"])
        for listener in ("TLS", "MTLS", "OLD"):
            self.fails(2, "tls", "uses TLS, but", "--ca", *at(self.port[listener]))
        self.fails(2, "tls", "uses plaintext, but", "remove --tls", *at(self.port["OPEN"]), *self.ca)
        self.fails(2, "tls", "not trusted by the system's CAs", "--ca", *at(self.port["TLS"]), "--tls")
        self.fails(64, "tls", "missing.crt", "--ca", *mutual, "--ca", f"{self.dir}/missing.crt")
        self.fails(4, "tls", "requires a client certificate", "--cert", *mutual, *self.ca)
        self.fails(2, "tls", "requires a client certificate", "--cert", *at(self.port["OLD"]), *self.ca)
        self.fails(4, "tls", "rejected the client certificate", "--cert", *mutual, *self.ca, *self.identity("foreign"))
        self.fails(4, "tls", "CN=x9: it closed the connection after the handshake, as a node does if no rule in "
                   "ssl.principal.mapping.rules", "add a rule", *mutual, *self.ca, *self.identity("x9"))
        expired = serve_tls(*self.issue("expired", -1, "IP:127.0.0.1"))
        self.fails(2, "tls", "CN=expired was valid until", "renew", *at(expired), *self.ca)
        self.fails(2, "tls", "is valid from 2099-01-01", "clock", *at(serve_tls(*self.issue_for_2099())), *self.ca)
        misnamed = serve_tls(*self.issue("misnamed", 90, "DNS:other.invalid"))
        self.fails(2, "tls", "it includes other.invalid", "includes 127.0.0.1", *at(misnamed), *self.ca)
        self.issue("soon", 3, "DNS:soon.invalid")
        report = self.fails(4, "topic", "", "", *mutual, *self.ca, *self.identity("soon"))
        assert "CN=soon of this client expires" in finding(report, "tls", "warning")

    def logins(self):
        tls = [*at(self.port["TLS"]), *self.ca]
        self.fails(4, "login", "requires SASL (SCRAM-SHA-512)", "--sasl-user", *tls)
        self.fails(4, "login", "failed", "password", *tls, *self.login(write(f"{self.dir}/wrong", "Secret-2")))
        self.fails(4, "login", "SCRAM-SHA-512", "--sasl-mechanism", *tls, *self.login(), "--sasl-mechanism", "PLAIN")
        self.fails(4, "login", "does not use SASL", "remove", *at(self.port["OPEN"]), *self.login())

        mutual = [*at(self.port["MTLS"]), *self.ca]
        report = self.fails(4, "tls", "requires a client certificate", "9095", *mutual, *self.login())
        assert report["failure"]["fix"].startswith("use the port of a SASL listener"), report
        self.fails(2, "tls", "requires a client certificate", "9095", *at(self.port["OLD"]), *self.ca, *self.login())
        self.fails(4, "login", "does not use SASL", "9095", *mutual, *self.identity("alice"), *self.login())

    def permissions(self):
        user = [*at(self.port["TLS"]), *self.ca, *self.login()]
        scratch = ["--topic", "millrace-doctor-", "--prefix"]
        self.fails(4, "topic", "scratch topic", "--topic NAME", *user)
        self.fails(4, "topic", "shared", "Read and Write", *user, "--topic", "shared")
        self.grant("Read,Write", "--topic", "shared")
        report = self.passes(*user, "--topic", "shared")
        assert finding(report, "clock", "skipped") and finding(report, "coordinator", "skipped")
        self.fails(4, "coordinator", "orders", "grant Read", *user, "--topic", "shared", "--group", "orders")
        self.grant("Read", "--group", "orders")
        self.grant("Read,Write,Create", *scratch)
        self.fails(4, "topic", "lacks Delete", "--topic NAME", *user)
        self.grant("Delete", *scratch)
        assert finding(self.passes(*user, "--group", "orders"), "coordinator", "ok")
        self.admin("acl", "create", "--deny", "--principal", f"User:{USER}", "--operation", "Create", *scratch)
        self.fails(4, "topic", "lacks Create", "--topic NAME", *user)
        admin = [*at(self.port["MTLS"]), *self.ca, *self.identity("alice")]
        self.fails(2, "topic", "does not exist", "omit --topic", *admin, "--topic", "absent")
        self.fails(64, "topic", "internal", "another", *admin, "--topic", "__consumer_offsets")
        text = self.doctor(*admin)
        assert "ok       cleanup" in text and "FAILED" not in text and "java.util.Properties" in text, text
        # `main` checks that a closed pipe, as in `doctor | head`, leaves no scratch topic.
        with subprocess.Popen([self.millrace, "doctor", *admin], stdout=subprocess.PIPE) as process:
            assert any(b"created the scratch topic" in line for line in process.stdout)
            process.stdout.close()

    def clocks(self):
        library = f"{self.dir}/faults.so"
        run("gcc", "-shared", "-fPIC", "-o", library, FAULTS_SOURCE)
        admin = [*at(self.port["MTLS"]), *self.ca, *self.identity("alice")]

        def ahead(seconds):
            return {**os.environ, "LD_PRELOAD": library, "FAULTS": write(f"{self.dir}/faults", f"clock {seconds}\n")}

        assert "ahead of this host" in finding(self.passes(*admin, env=ahead(-30)), "clock", "warning")
        assert finding(self.fails(2, "clock", "behind this host", "NTP", *admin, env=ahead(7200)), "cleanup", "ok")
        self.fails(2, "clock", "INVALID_TIMESTAMP", "NTP", *admin, "--topic", "shared", env=ahead(7200))

    def settings(self):
        """The CA's path is relative, and it and the user name need quoting in each language."""
        name = 'c"a \\u0041 é😀.crt'
        shutil.copy(self.certificates.ca, f"{self.dir}/{name}")
        report = self.passes(*at(self.port["TLS"]), "--ca", name, *self.login(), "--topic", "shared", cwd=self.dir)
        produce_with(report["settings"], self.dir, {"KAFKA_PASSWORD": PASSWORD})
        values = self.admin("consume", "shared", "--exit").split("\n")
        assert {"kafka-python", "librdkafka", "java"} <= set(values), values

    def key_formats(self):
        certificate, key = self.certificates.pair("alice")
        secret = write(f"{self.dir}/key-password", "Secret-3")
        der, store, encrypted = (f"{self.dir}/{name}" for name in ("ca.der", "alice.p12", "encrypted.key"))
        run("openssl", "x509", "-in", self.certificates.ca, "-outform", "DER", "-out", der)
        run("openssl", "pkcs12", "-export", "-in", certificate, "-inkey", key, "-passout", f"file:{secret}", "-out", store)
        run("openssl", "pkcs8", "-topk8", "-in", key, "-passout", f"file:{secret}", "-out", encrypted)
        # The export that the Java settings request for an encrypted key.
        os.makedirs(f"{self.dir}/application", exist_ok=True)
        shutil.copy(store, f"{self.dir}/application/client.p12")
        pem = read(self.certificates.ca).replace("\n", "\r\n")
        everyone, unlock = ("kafka_python", "librdkafka", "java"), ["--key-password-file", secret]
        for flags, clients in (
                ([*self.ca, *self.identity("alice")], everyone),
                (["--ca", der, "--cert", certificate, "--key", encrypted, *unlock], everyone),
                (["--ca", write(f"{self.dir}/bom.crt", "\ufeff" + pem), *self.identity("alice")], everyone),
                (["--ca", write(f"{self.dir}/crlf.crt", pem), "--cert", store, *unlock], everyone[1:])):
            report = self.passes(*at(self.port["MTLS"]), *flags)
            produce_with(report["settings"], self.dir, {"KAFKA_KEY_PASSWORD": "Secret-3"}, clients)

    def two_brokers(self, first, second):
        direct, front = at(first.port["OPEN"], second.port["OPEN"]), at(first.port["FRONT"])

        def topics():
            return run(self.millrace, "topic", "list", *at(first.port["OPEN"])).decode()

        eventually(lambda: all(
            run(self.millrace, "cluster", "describe", *at(node.port["OPEN"])).count(b"127.0.0.1") >= 2
            for node in (first, second)), "both brokers")
        self.fails(2, "cluster", "different clusters", "one cluster", *at(first.port["OPEN"], self.port["OPEN"]))
        self.fronts[0].target, self.fronts[1].target = second.port["FRONT"], first.port["FRONT"]
        report = self.fails(2, "advertised", "leads to broker 2", "advertised.listeners of broker 1", *front)
        assert finding(report, "cleanup", "ok")
        self.fronts[0].target = self.port["OPEN"]
        self.fails(2, "advertised", "another cluster", "advertised.listeners of broker 1", *front)
        for number in (signal.SIGINT, signal.SIGTERM):
            with subprocess.Popen([self.millrace, "doctor", *direct], stdout=subprocess.PIPE, text=True) as process:
                assert any("brokers 1, 2 with acks=all" in line for line in process.stdout)
                assert "millrace-doctor-" in topics()
                process.send_signal(number)
                assert "deleted the scratch topic" in process.stdout.read() and process.wait() == 130
            eventually(lambda: "millrace-doctor-" not in topics(), "the deletion")
        self.fails(2, "coordinator", "COORDINATOR_NOT_AVAILABLE", "offsets.topic.replication.factor", *direct,
                   "--timeout", "6s")
        eventually(lambda: "millrace-doctor-" not in topics(), "the deletion")


def finding(report, check, status):
    return next((line["message"] for line in report["checks"] if (line["check"], line["status"]) == (check, status)), "")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--millrace", required=True)
    parser.add_argument("--dir", required=True)
    parser.add_argument("--all", action="store_true", help="also run the settings for each key format")
    options = parser.parse_args()
    scenario = Scenario(options)
    with scenario.secure_node() as node:
        scenario.port = node.port
        scenario.admin("user", "create", USER, "--password-file", scenario.password)
        scenario.admin("topic", "create", "shared")
        for step in (scenario.connections, scenario.tls, scenario.logins, scenario.permissions, scenario.clocks,
                     scenario.settings, *[scenario.key_formats] * options.all):
            step()
        topics = scenario.admin("topic", "list")
        assert "millrace-doctor-" not in topics and "absent" not in topics, topics
        with scenario.open_node(1) as first, scenario.open_node(2, first) as second:
            scenario.two_brokers(first, second)
    print("doctor: ok")


if __name__ == "__main__":
    main()
