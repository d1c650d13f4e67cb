"""Check request signatures with botocore. As a script, run the loopback servers of AWSClientTests.

Each server verifies every request, and answers a valid one with a JSON description of it. These paths misbehave:
/denied, /redirect, /large, /large-error, /many-headers, /short and /stall.
"""
import argparse
import hashlib
import json
import re
import ssl
import subprocess
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qsl, quote, unquote

from botocore.auth import S3SigV4Auth, SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

AUTHORIZATION = re.compile(r"AWS4-HMAC-SHA256 Credential=([^/]+)/\d{8}/([^/]+)/([^/]+)/aws4_request, "
                           r"SignedHeaders=(\S+), Signature=(\w+)")


def verify(method, target, headers, body, key_id, secret):
    """Return None, or the status and body of the error that AWS sends. Like AWS's, it quotes the request."""
    headers = {name.lower(): value for name, value in headers}
    found_id, region, service, names, signature = AUTHORIZATION.fullmatch(headers["authorization"]).groups()
    signed = {name: headers[name] for name in names.split(";")}
    # botocore encodes the decoded path and query again, so a wrong encoding gives another signature.
    path, _, query = target.partition("?")
    request = AWSRequest(method, f"http://{headers['host']}{quote(unquote(path), safe='/~')}", signed, body,
                         dict(parse_qsl(query, keep_blank_values=True)))
    request.context["timestamp"] = headers["x-amz-date"]
    signer = (S3SigV4Auth if service == "s3" else SigV4Auth)(Credentials(key_id, secret), service, region)
    canonical = signer.canonical_request(request)
    digests = [hashlib.sha256(body).hexdigest(), *(["UNSIGNED-PAYLOAD"] if "content-md5" in signed else [])]
    is_valid = (signature == signer.signature(signer.string_to_sign(request, canonical), request)
                and all(name in signed for name in headers if name == "host" or name.startswith("x-amz-"))
                and (service != "s3" or headers.get("x-amz-content-sha256") in digests))
    if is_valid and found_id == key_id:
        return None
    message = f"Key {found_id} with token {headers.get('x-amz-security-token')} was rejected.\n{canonical}"
    if service == "s3":
        code = "SignatureDoesNotMatch" if found_id == key_id else "InvalidAccessKeyId"
        return 403, f"<Error><Code>{code}</Code><Message>{message.replace('&', '&amp;')}</Message></Error>".encode()
    code = "InvalidSignatureException" if found_id == key_id else "UnrecognizedClientException"
    return 400, json.dumps({"__type": code, "message": message}).encode()


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, *_):
        pass

    def handle(self):
        if self.rfile.peek(1)[:1] == b"\x16":  # A TLS handshake on the plain port
            self.wfile.write(b"HTTP/1.1 400 Bad Request\r\n\r\n")
        else:
            super().handle()

    def reply(self, status, body, headers=(), length=None):
        self.send_response(status)
        for name, value in [("Content-Length", length or len(body)), *headers]:
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def answer(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        target = self.requestline.split()[1]
        path, _, query = target.partition("?")
        token = self.headers.get("x-amz-security-token", "")
        if error := verify(self.command, target, self.headers.items(), body, *self.server.credentials):
            self.reply(*error)
        elif path == "/redirect":
            self.reply(307, b"", [("Location", "/elsewhere")])
        elif path in ("/large", "/large-error"):
            self.reply(200 if path == "/large" else 502, bytes(1 << 20))
        elif path == "/many-headers":
            self.reply(200, b"", [(f"x-{number}", "x" * 1000) for number in range(100)])
        elif path == "/short":
            self.reply(200, b"half", length=8)
            self.close_connection = True
        elif path == "/stall":
            self.rfile.read(1)
        elif path == "/denied":
            text = f"{self.server.credentials[0]} and {token} or {quote(token, safe='')} may not"
            self.reply(400, json.dumps({"__type": "AccessDeniedException", "message": text}).replace("/", "\\/").encode())
        else:
            description = {"path": unquote(path), "size": str(len(body)), "token": token, "port": str(self.client_address[1]),
                           "query": "&".join(map("=".join, parse_qsl(query, keep_blank_values=True)))}
            self.reply(200, json.dumps(description).encode())

    do_GET = do_HEAD = do_PUT = do_POST = answer


def main():
    parser = argparse.ArgumentParser()
    for name in ("dir", "key_id", "secret"):
        parser.add_argument(name)
    options = parser.parse_args()
    certificate, key = Path(options.dir, "ca.pem"), Path(options.dir, "key.pem")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "1",
                    "-subj", "/CN=test", "-addext", "subjectAltName=IP:127.0.0.1", "-out", certificate, "-keyout", key],
                   check=True, capture_output=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    plain, secure, closed = (ThreadingHTTPServer(("127.0.0.1", 0), Handler, bind_and_activate=listens)
                             for listens in (True, True, False))
    secure.socket = context.wrap_socket(secure.socket, server_side=True)
    closed.server_bind()  # The port refuses connections, and no other process can take it.
    for server in (plain, secure):
        server.credentials = options.key_id, options.secret
        threading.Thread(target=server.serve_forever, daemon=True).start()
    print(f"ports {plain.server_port} {secure.server_port} {closed.server_port} ready", flush=True)
    time.sleep(600)


if __name__ == "__main__":
    main()
