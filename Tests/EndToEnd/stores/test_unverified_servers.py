"""The stores that run in Python log in only to a verified server, unless it is on loopback or the user allows it."""
import contextlib
import socket
import struct
import threading

import pytest
from _millrace.stores.base import Context, Options
from _millrace.stores.elasticsearch.client import Client
from _millrace.stores.elasticsearch.settings import Settings
from _millrace.stores.errors import StoreError
from _millrace.stores.mongodb.target import Target
from _millrace.stores.mysql.address import Address
from _millrace.stores.mysql.connection import Connection

VARIABLE = "MILLRACE_UNVERIFIED_DATABASES"
# It reaches a server on 127.0.0.1, but does not count as a loopback address.
REMOTE = "0.0.0.0"
# Protocol 10, with all capabilities of the lower half except TLS.
MYSQL_GREETING = b"\x0a8.0.0\0" + bytes(4) + b"12345678\0" + b"\xff\xf7" + bytes(16)


def use_mysql(host, port, has_mode):
    options = {"url": f"jdbc:mysql://{host}:{port}/shop" + "?sslMode=PREFERRED" * has_mode, "user": "app", "password": "secret"}
    Connection(Address(Options("jdbc", options), Context("jdbc")))


def use_mongodb(host, port, has_mode):
    uri = f"mongodb://app:secret@{host}:{port}/?serverSelectionTimeoutMS=700" + "&tls=false" * has_mode
    target = Target(Options("mongodb", {"connection.uri": uri, "database": "shop", "collection": "orders"}), Context("mongodb"))
    with target.reporting("read"), (collection := target.connect()).database.client:
        collection.find_one()


def use_elasticsearch(host, port, has_mode):
    options = {"es.nodes": f"{host}:{port}", "es.net.http.auth.user": "app", "es.net.http.auth.pass": "secret",
               "es.http.retries": "0", **({"es.net.ssl": "false"} if has_mode else {})}
    Client(Settings(Options("es", options), {})).request("GET", "/")


@contextlib.contextmanager
def plain_server(greeting):
    """Yields its port, and what its clients have sent first, except for the start of a TLS handshake."""
    received = []

    def serve():
        with contextlib.suppress(OSError):
            while True:
                with listener.accept()[0] as client, contextlib.suppress(OSError):
                    client.sendall(greeting and struct.pack("<I", len(greeting)) + greeting)
                    data = client.recv(65536)
                    received.extend([data] if data and not data.startswith(b"\x16\x03") else [])

    with socket.create_server(("127.0.0.1", 0)) as listener:
        thread = threading.Thread(target=serve)
        thread.start()
        yield listener.getsockname()[1], received
        listener.shutdown(socket.SHUT_RDWR)
        thread.join()


@pytest.mark.parametrize("use, option", [(use_mysql, "sslMode=PREFERRED"), (use_mongodb, "tls=false"),
                                         (use_elasticsearch, "es.net.ssl=false")])
def test_login_without_tls_needs_loopback_a_mode_or_the_variable(monkeypatch, use, option):
    for host, has_mode, listed, is_allowed in [
        (REMOTE, False, "", False), (REMOTE, False, "other", False), (REMOTE, True, "", True), (REMOTE, False, "*", True),
        (REMOTE, False, f"other, {REMOTE}", True), ("localhost", False, "", True), ("127.1", False, "", True),
    ]:
        monkeypatch.setenv(VARIABLE, listed)
        with plain_server(MYSQL_GREETING if use is use_mysql else b"") as (port, received), pytest.raises(StoreError) as raised:
            use(host, port, has_mode)
        assert bool(received) == is_allowed, (host, has_mode, listed, raised.value)
        assert is_allowed or option in str(raised.value) and f"{VARIABLE}={REMOTE}" in str(raised.value), raised.value
