"""Logs in with each mechanism, with good and bad credentials, and checks the audit trail.

usage: logins.py --millrace PROGRAM --dir DIRECTORY [--all]

--all adds every client library on every listener, the login timeout and a larger memory measurement.
"""

import argparse
import contextlib
import dataclasses
import resource
import struct
import time

from login_clients import Java, Login, aio_kafka, confluent, kafka_python
from login_node import Certificates, Node, Provider, eventually, read, run, write
from login_wire import Closed, Wire

PASSWORD = "alice-Secret-1"
PASSWORD_MECHANISMS = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"]
PLAIN_USERS = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" ' \
    'password="admin-Secret-2" user_admin="admin-Secret-2";'
AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}


class Scenario:
    def __init__(self, options):
        self.options, self.nodes, self.node = options, 0, None
        self.certificates = Certificates(options.millrace, options.dir)
        self.provider = Provider(options.dir, self.certificates)

    def start(self, listeners, settings):
        self.nodes += 1
        self.node = Node(
            self.options.millrace, f"{self.options.dir}/node-{self.nodes}", self.certificates, listeners, settings)
        return self.node

    def start_secure(self):
        listeners = {
            "SASL": "SASL_PLAINTEXT", "TLS": "SASL_SSL", "SHORT": "SASL_PLAINTEXT", "MTLS": "SSL",
            "OPEN": "PLAINTEXT", "INTERNAL": "SSL", "CONTROLLER": "SSL"}
        return self.start(listeners, {
            **AUTHORIZER, "super.users": "User:admin;User:alice", "inter.broker.listener.name": "INTERNAL",
            "ssl.client.auth": "required", "ssl.principal.mapping.rules": "RULE:^CN=([a-z]+)$/$1/",
            "sasl.enabled.mechanisms": ",".join([*PASSWORD_MECHANISMS, "OAUTHBEARER"]),
            "listener.name.sasl.plain.sasl.jaas.config": PLAIN_USERS,
            "listener.name.short.connections.max.reauth.ms": 1500, "delegation.token.secret.key": "token-Secret-3",
            "sasl.oauthbearer.expected.audience": "millrace",
            "sasl.oauthbearer.jwks.endpoint.url": f"file:{self.provider.file}",
            "listener.name.tls.oauthbearer.sasl.oauthbearer.jwks.endpoint.url": self.provider.url})

    def create_user_and_topic(self):
        admin = [
            "-b", f"127.0.0.1:{self.node.port['MTLS']}", "--ca", self.certificates.ca,
            "--cert", self.certificates.pair("alice")[0], "--key", self.certificates.pair("alice")[1]]
        password = write(f"{self.options.dir}/password", PASSWORD)
        run(self.options.millrace, "user", "create", "alice", "--password-file", password, *admin)
        run(self.options.millrace, "topic", "create", "logins", *admin)

    def wire(self, listener="SASL", certificate=None):
        uses_tls = listener == "TLS" or certificate
        return Wire(self.node.port[listener], self.certificates.context(certificate) if uses_tls else None)

    def login(self, listener, mechanism, secret, **more):
        protocol = {"TLS": "SASL_SSL", "MTLS": "SSL"}.get(listener, "SASL_PLAINTEXT")
        return Login(self.node.port[listener], protocol, self.certificates, mechanism, secret, **more)

    def accepts(self, client, login):
        with self.node.audits("success", "User:alice", f'"{login.mechanism}"'):
            client(login)

    def rejects(self, client, login, cause):
        with self.node.audits("failure", f'"{login.mechanism}"', cause):
            try:
                client(dataclasses.replace(login, seconds=5))
            except Exception:  # Each library has its own error types.
                return
            raise AssertionError(f"{client.__name__} produced with bad {login.mechanism} credentials")

    def mechanisms(self, client, listener):
        for mechanism in PASSWORD_MECHANISMS:
            self.accepts(client, self.login(listener, mechanism, PASSWORD))
            self.rejects(client, self.login(listener, mechanism, "wrong"), "wrong password")
        self.accepts(client, self.login(listener, "OAUTHBEARER", self.provider.token(padding="x" * 4000)))
        self.rejects(client, self.login(listener, "OAUTHBEARER", self.provider.token(-600)), "expired")

    def client_certificates(self, client):
        self.accepts(client, self.login("MTLS", "SSL", "alice"))
        self.rejects(client, self.login("MTLS", "SSL", "x9"), "ssl.principal.mapping.rules")
        self.rejects(client, self.login("MTLS", "SSL", "foreign"), "certificate")

    def reauthentication(self, client):
        name = 'millrace_auth_reauthentications_total{mechanism="SCRAM-SHA-512",result="success"}'

        def renews_session():
            # Clients leave a margin of a tenth of the lifetime, which a busy machine can miss.
            before = self.node.metric(name)
            with contextlib.suppress(RuntimeError):
                client(self.login("SHORT", "SCRAM-SHA-512", PASSWORD, records=25))
                # aiokafka does not re-authenticate: it is disconnected and logs in again.
                return self.node.metric(name) > before or client is aio_kafka
            return False

        eventually(renews_session, f"a re-authentication of {client.__name__}")

    def bearer_expiry(self):
        wire = self.wire()
        # The expiry is rounded down to a whole second, so a shorter token can expire before the login.
        assert wire.bearer(self.provider.token(seconds=3))[0] == 0 and 0 < wire.lifetime <= 3000
        with self.node.audits("failure", "OAUTHBEARER", "session expired"):
            time.sleep(wire.lifetime / 1000)
            assert not wire.is_served()

    def bad_credentials(self):
        for method in (Wire.plain, Wire.scram):
            with self.node.audits("failure", "User:nobody", "unknown user"):
                unknown = method(self.wire(), "nobody", "wrong")
            wire, start = self.wire(), time.monotonic()
            assert unknown == method(wire, "alice", "wrong") and unknown[0] == 58, "the errors must not differ"
            assert time.monotonic() - start >= 0.1 and not wire.is_served()
        for token in (self.provider.token(alg="none"), self.provider.token(aud="other"), self.provider.token()[:-4]):
            with self.node.audits("failure", "OAUTHBEARER"):
                assert self.wire().bearer(token)[0] == 58
        first, replay = self.wire(), self.wire()
        assert first.scram("alice", PASSWORD)[0] == 0 and first.is_served()
        with self.node.audits("failure", "nonce"):
            assert replay.handshake("SCRAM-SHA-256") == 0
            assert [replay.authenticate(message)[0] for message in first.sent] == [0, 58]

    def requests_before_login(self):
        with self.node.audits("failure", "Metadata request before logging in"):
            assert not self.wire().is_served()
        for listener in ("SASL", "TLS"):
            with self.node.audits("failure", "sasl.server.max.receive.size"):
                wire = self.wire(listener)
                wire.socket.sendall(struct.pack(">i", 8189))
                wire.wait_until_closed()
        wire = self.wire()
        assert wire.handshake("PLAIN", version=0) == 0
        assert wire.exchange(f"\0alice\0{PASSWORD}".encode()) == b""
        # The limit ends with the login.
        assert wire.call(3, 1, struct.pack(">i", 100) + (b"\0\xc8" + b"t" * 200) * 100).number("i") == 1

    def delegation_tokens(self, java):
        owner, wire = self.wire(), self.wire()
        assert owner.scram("alice", PASSWORD)[0] == 0
        name, password = owner.create_token()
        if java:
            login = self.login("TLS", "SCRAM-SHA-512", password, user=name, is_token=True)
            self.accepts(java, login)
            self.rejects(java, dataclasses.replace(login, secret="wrong"), "")
        with self.node.audits("success", "User:alice"):
            assert wire.scram(name, password, ",tokenauth=true")[0] == 0 and wire.lifetime > 0 and wire.is_served()
        with self.node.audits("failure", "session expired"):
            owner.expire_token(password)
            eventually(lambda: not wire.is_served(), "the end of the token's session")
        assert self.wire().scram(name, password, ",tokenauth=true")[0] == 58

    def key_rotation(self):
        self.provider.publish("first", "second")
        token, before = self.provider.token(kid="second"), self.provider.downloads
        eventually(lambda: all(self.wire(name).bearer(token)[0] == 0 for name in ("SASL", "TLS")), "the new key")
        token = self.provider.token(kid="third")
        for _ in range(5):
            assert self.wire("TLS").bearer(token)[0] == 58
        assert self.provider.downloads - before <= 2, "unknown keys must not flood the provider"

    def node_certificates(self):
        assert self.wire("INTERNAL", "node").fetch_as_replica() == 0
        assert self.wire("MTLS", "node").call(29, 1, b"\1\xff\xff\1\xff\xff\xff\xff\1\1").take(6)[4:] == b"\0\x1f"
        for listener in ("INTERNAL", "CONTROLLER"):
            with self.node.audits("failure", listener, "purpose"), contextlib.suppress(OSError):
                assert not self.wire(listener, "bob").is_served()
        acls = [self.wire("INTERNAL", name).call(29, 1, b"\1\xff\xff\1\xff\xff\xff\xff\1\1") for name in ("node", "bare")]
        assert [response.take(6)[4:] for response in acls] == [b"\0\0", b"\0\x1f"], "only a node is a super user"

    def anonymous_gauge(self):
        name = 'millrace_auth_anonymous_connections{listener="OPEN"}'
        wires = [self.wire("OPEN") for _ in range(3)]
        assert wires[0].handshake("PLAIN") == 34 and wires[0].is_served()
        eventually(lambda: self.node.metric(name) == 3, "three anonymous connections")
        for wire in wires:
            wire.close()
        eventually(lambda: self.node.metric(name) == 0, "no anonymous connection")

    def memory(self, count):
        """Connections stay open until the end, so that each measurement needs new memory."""
        held, accepted = [], "millrace_net_connections_accepted_total"
        cases = [("idle", "SASL", b""), ("half-sent", "SASL", struct.pack(">i", 8188) + bytes(8187))]
        if self.options.all:
            cases += [(f"TLS {name}", "TLS", data) for name, _, data in cases]
        context = self.certificates.context()
        for name, listener, data in cases:
            before, opened = self.node.resident_bytes(), self.node.metric(accepted)
            number = count if listener == "SASL" else count // 6
            for _ in range(number):
                held.append(Wire(self.node.port[listener], context if listener == "TLS" else None))
                held[-1].socket.sendall(data)
            eventually(lambda total=opened + number: self.node.metric(accepted) >= total, name)
            wire = self.wire()
            assert wire.scram("alice", PASSWORD)[0] == 0 and wire.is_served()
            each = (self.node.resident_bytes() - before) // number
            print(f"{number} {name} connections: {each} bytes each")
            # OpenSSL's own state is not under our control.
            assert each < (16 << 10 if listener == "SASL" else 48 << 10)
            assert self.node.metric('millrace_node_memory_bytes{owner="requests"}') == 0
        for wire in held:
            wire.close()

    def login_timeout(self):
        wire, start = self.wire(), time.monotonic()
        with self.node.audits("failure", "did not log in within 30 s"):
            wire.wait_until_closed()
        assert time.monotonic() - start > 29

    def shared_listener(self):
        """Brokers share the SSL listener with clients, and the controller listener uses SASL."""
        with self.start({"PLAINTEXT": "PLAINTEXT", "SSL": "SSL", "CONTROLLER": "SASL_PLAINTEXT"}, {
                "security.inter.broker.protocol": "SSL", "ssl.client.auth": "required", "max.connections.per.ip": 3,
                "sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.controller.protocol": "PLAIN",
                "listener.name.controller.plain.sasl.jaas.config": PLAIN_USERS}):
            wires = [self.wire("SSL", name) for name in ("bob", "node", "bare")]
            assert wires[0].is_served() and [wire.fetch_as_replica() for wire in wires] == [31, 0, 0]
            with contextlib.suppress(OSError):
                assert not self.wire("SSL", "bob").is_served(), "max.connections.per.ip must apply"
            with self.node.audits("failure", "CONTROLLER", "Fetch request before"), contextlib.suppress(Closed):
                raise AssertionError(self.wire("CONTROLLER").fetch_as_replica())
            assert self.wire("CONTROLLER").plain("admin", "wrong")[0] == 58
            wire = self.wire("CONTROLLER")
            assert wire.plain("admin", "admin-Secret-2")[0] == 0 and wire.call(18, 0).number("h") == 0

    def denied_node_certificate(self):
        """A node refuses to start if the other nodes would not accept its certificate."""
        for rules, cause in (("DEFAULT", "as User:CN=node"), ("RULE:^OU=(.*)$/$1/", "maps this node's certificate")):
            node = self.start({"SSL": "SSL", "CONTROLLER": "SSL"}, {
                **AUTHORIZER, "security.inter.broker.protocol": "SSL", "ssl.client.auth": "required",
                "millrace.cluster.id": "pWLZJZEP924tNhAXa3uhYA",
                "controller.quorum.voters": "1@127.0.0.1:1,2@127.0.0.1:2", "ssl.principal.mapping.rules": rules})
            assert cause in node.startup_error(), read(node.log)

    def unusable_key_sets(self):
        def start(url):
            return self.start({"SASL": "SASL_PLAINTEXT", "PLAINTEXT": "PLAINTEXT", "CONTROLLER": "PLAINTEXT"}, {
                "sasl.enabled.mechanisms": "OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url": url})

        assert "missing.json: No such file" in start(f"file://{self.options.dir}/missing.json").startup_error()
        run(self.options.millrace, "cert", "node", "other", "--host", "other.test", "--dir", self.certificates.directory)
        cases = [("foreign", 0, "not trusted"), ("other", 0, "mismatch"), ("node", 2 << 20, "larger than")]
        for certificate, padding, cause in cases[:None if self.options.all else 1]:
            with start(self.provider.serve(certificate, padding)) as node:
                assert cause in str(node.lines("auth.jwks")), node.lines("auth.jwks")
                assert self.wire().bearer(self.provider.token())[0] == 58

    def every_client(self, java):
        for client in (kafka_python, confluent, aio_kafka, java):
            for listener in ("SASL", "TLS"):
                self.mechanisms(client, listener)
            self.rejects(client, self.login("TLS", "OAUTHBEARER", self.provider.token(alg="none")), "")
            self.client_certificates(client)
            self.reauthentication(client)
            print(f"{client.__name__} passed", flush=True)
        self.delegation_tokens(java)
        self.login_timeout()


def main():
    parser = argparse.ArgumentParser()
    for name in ("--millrace", "--dir"):
        parser.add_argument(name, required=True)
    parser.add_argument("--all", action="store_true")
    options = parser.parse_args()
    descriptors = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (descriptors, descriptors))
    scenario = Scenario(options)
    with scenario.start_secure() as node:
        scenario.create_user_and_topic()
        scenario.bad_credentials()
        scenario.requests_before_login()
        scenario.bearer_expiry()
        scenario.key_rotation()
        scenario.node_certificates()
        scenario.anonymous_gauge()
        if options.all:
            with contextlib.closing(Java(options.dir)) as java:
                scenario.every_client(java)
        else:
            scenario.accepts(kafka_python, scenario.login("TLS", "SCRAM-SHA-512", PASSWORD))
            scenario.mechanisms(confluent, "TLS")
            scenario.client_certificates(confluent)
            scenario.reauthentication(confluent)
            scenario.delegation_tokens(None)
        scenario.memory(min(3000 if options.all else 1000, descriptors // 12))
        assert "-Secret-" not in read(node.log) and "eyJ" not in read(node.log), "the log contains a secret"
    scenario.shared_listener()
    scenario.denied_node_certificate()
    scenario.unusable_key_sets()
    print("logins: ok")


if __name__ == "__main__":
    main()
