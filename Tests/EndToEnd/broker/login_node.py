"""A node, certificates and an identity provider for the login tests."""

import base64
import contextlib
import http.server
import json
import os
import re
import signal
import ssl
import subprocess
import threading
import time
import urllib.request

from harness.waiting import wait_until
from harness.ports import free_port


def run(*command, data=None):
    result = subprocess.run(command, input=data, capture_output=True, check=False)
    assert result.returncode == 0, (command, result.stderr)
    return result.stdout


def eventually(condition, what, seconds=20):
    return wait_until(what, condition, seconds, interval=0.02)


def write(path, text):
    with open(path, "w", encoding="utf-8", opener=lambda name, flags: os.open(name, flags, 0o600)) as file:
        file.write(text)
    return path


def read(path):
    with open(path, encoding="utf-8") as file:
        return file.read()


class Certificates:
    """`node` is a node's; `alice`, `bob` and `x9` are clients'; `bare` states no purpose; `foreign` has another CA."""

    def __init__(self, millrace, directory):
        self.directory, self.ca = f"{directory}/ca", f"{directory}/ca/ca.crt"
        for arguments in (["ca"], ["node", "node"], ["client", "alice"], ["client", "bob"], ["client", "x9"]):
            run(millrace, "cert", *arguments, "--dir", self.directory)
        for name, subject, issuer in (
                ("bare", "bare", ["-CA", self.ca, "-CAkey", f"{self.directory}/ca.key"]), ("foreign", "alice", [])):
            certificate, key = self.pair(name)
            run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj",
                f"/CN={subject}", "-addext", "basicConstraints=CA:FALSE", "-keyout", key, "-out", certificate, *issuer)

    def pair(self, name):
        return f"{self.directory}/{name}.crt", f"{self.directory}/{name}.key"

    def keystore(self, name):
        return write(f"{self.directory}/{name}.pem", "".join(read(path) for path in reversed(self.pair(name))))

    def context(self, name=None):
        context = ssl.create_default_context(cafile=self.ca)
        if name:
            context.load_cert_chain(*self.pair(name))
        return context


def base64url(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


class Provider:
    """Signs tokens with RS256, and publishes its key in a file and over HTTPS on the loopback interface."""

    def __init__(self, directory, certificates):
        self.file, self.key, self.downloads = f"{directory}/jwks.json", f"{directory}/signing.key", 0
        run("openssl", "genrsa", "-out", self.key, "2048")
        self.publish("first")
        self.certificates = certificates
        self.url = self.serve("node")

    def publish(self, *names):
        modulus = bytes.fromhex(run("openssl", "rsa", "-in", self.key, "-noout", "-modulus").decode().split("=")[1])
        keys = [{"kty": "RSA", "kid": name, "alg": "RS256", "e": "AQAB", "n": base64url(modulus)} for name in names]
        os.replace(write(self.file + ".new", json.dumps({"keys": keys})), self.file)

    def serve(self, certificate, padding=0):
        provider = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                provider.downloads += 1
                self.send_response(200)
                self.end_headers()
                with contextlib.suppress(OSError):
                    self.wfile.write(read(provider.file).encode() + b" " * padding)

            def log_message(self, *_):
                pass

        server = http.server.HTTPServer(("127.0.0.1", 0), Handler)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(*self.certificates.pair(certificate))
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        return f"https://127.0.0.1:{server.server_port}/keys"

    def token(self, seconds=600, kid="first", alg="RS256", **more):
        claims = {"sub": "alice", "aud": "millrace", "exp": int(time.time()) + seconds, **more}
        text = ".".join(base64url(json.dumps(part).encode()) for part in ({"alg": alg, "kid": kid}, claims))
        signature = b"" if alg == "none" else run("openssl", "dgst", "-sha256", "-sign", self.key, data=text.encode())
        return f"{text}.{base64url(signature)}"


class Node:
    """One node with the given listeners, a map from name to security protocol.

    `settings` is a map, or a function from the listeners' ports to one.
    """

    def __init__(self, millrace, directory, certificates, listeners, settings):
        os.makedirs(directory)
        self.port = {name: free_port() for name in [*listeners, "http"]}
        settings = settings(self.port) if callable(settings) else settings
        settings = {
            "node.id": 1, "process.roles": "broker,controller", "log.dirs": f"{directory}/data",
            "controller.quorum.voters": f"1@127.0.0.1:{self.port['CONTROLLER']}",
            "controller.listener.names": "CONTROLLER",
            "listeners": ",".join(f"{name}://127.0.0.1:{self.port[name]}" for name in listeners),
            "listener.security.protocol.map": ",".join(f"{name}:{kind}" for name, kind in listeners.items()),
            "ssl.keystore.type": "PEM", "ssl.keystore.location": certificates.keystore("node"),
            "ssl.truststore.type": "PEM", "ssl.truststore.location": certificates.ca,
            "millrace.storage.format": "true", "millrace.log.format": "json", "millrace.shards": 2,
            "millrace.http.listener": f"127.0.0.1:{self.port['http']}", **settings}
        config = write(f"{directory}/server.properties", "".join(f"{key}={value}\n" for key, value in settings.items()))
        self.log = f"{directory}/log"
        with open(self.log, "wb") as file:
            self.process = subprocess.Popen([millrace, "server", "--config", config], stderr=file)

    def __enter__(self):
        try:
            eventually(lambda: self.process.poll() is not None or "unfenced" in read(self.log), "the node", 60)
            assert self.process.poll() is None, read(self.log)
        except BaseException:
            self.process.kill()
            raise
        return self

    def __exit__(self, failure, *_):
        self.process.send_signal(signal.SIGTERM)
        status = self.process.wait(30)
        if failure:
            print(read(self.log)[-2500:])
        assert status == 0, f"the node exited with status {status}"

    def startup_error(self):
        try:
            assert self.process.wait(30) != 0
        finally:
            self.process.kill()
        return read(self.log)

    def lines(self, code):
        return [json.loads(line) for line in read(self.log).split("\n")[:-1] if f'"{code}"' in line]

    @contextlib.contextmanager
    def audits(self, result, *texts):
        """Requires that the block causes an `audit.login` line with this result and all the texts."""
        before = len(self.lines("audit.login"))
        yield
        eventually(lambda: any(
            line["result"] == result and all(text in json.dumps(line) for text in texts)
            for line in self.lines("audit.login")[before:]), f"an audit line: {result} {texts}", 10)

    def metric(self, name):
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
                f"http://127.0.0.1:{self.port['http']}/metrics") as response:
            found = re.search(f"^{re.escape(name)} (\\S+)$", response.read().decode(), re.MULTILINE)
        return float(found[1]) if found else 0

    def resident_bytes(self):
        return int(re.search(r"RssAnon:\s+(\d+)", read(f"/proc/{self.process.pid}/status"))[1]) * 1024
