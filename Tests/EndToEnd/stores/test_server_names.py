"""A host name with a final dot matches a certificate without one, in each store that has its own TLS client."""
import contextlib
import socket
import ssl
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

HOST = "db.example.test"
# Protocol 10, with all capabilities of the lower half, which include TLS, and no authentication plugin.
MYSQL_GREETING = b"\x0a8.0.0\0" + bytes(4) + b"12345678\0" + b"\xff\xff" + bytes(16)


def use_mysql(host, port, ca):
    options = {"url": f"jdbc:mysql://{host}:{port}/shop", "user": "app", "sslMode": "VERIFY_IDENTITY", "serverSslCert": ca}
    Connection(Address(Options("jdbc", options), Context("jdbc")))


def use_mongodb(host, port, ca):
    uri = f"mongodb://app.:secret.@{host}:{port}/shop.orders?tls=true&tlsCAFile={ca}&serverSelectionTimeoutMS=1000"
    target = Target(Options("mongodb", {"connection.uri": uri, "database": "shop", "collection": "orders"}), Context("mongodb"))
    assert "app.:secret.@" in target.uri
    with target.reporting("read"), (collection := target.connect()).database.client:
        collection.find_one()


def use_elasticsearch(host, port, ca):
    options = {"es.nodes": f"https://{host}:{port}", "es.net.ssl.truststore.location": ca, "es.http.retries": "0"}
    Client(Settings(Options("es", options), {})).request("GET", "/")


@contextlib.contextmanager
def tls_server(directory, greeting):
    """Yields its port, and the server names of the clients that have sent data after the handshake."""
    context, asked, served = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), [], []
    context.load_cert_chain(directory / "db.crt", directory / "db.key")
    context.sni_callback = lambda _socket, name, _context: asked.append(name)

    def serve():
        with contextlib.suppress(OSError):
            while True:
                with listener.accept()[0] as client, contextlib.suppress(OSError):
                    if greeting:
                        client.sendall(struct.pack("<I", len(greeting)) + greeting)
                        client.recv(36, socket.MSG_WAITALL)
                    with context.wrap_socket(client, server_side=True) as secure:
                        served.extend(asked[-1:] if secure.recv(1) else [])

    with socket.create_server(("127.0.0.1", 0)) as listener:
        thread = threading.Thread(target=serve)
        thread.start()
        yield listener.getsockname()[1], served
        listener.shutdown(socket.SHUT_RDWR)
        thread.join()


@pytest.mark.parametrize("use", [use_mysql, use_mongodb, use_elasticsearch])
@pytest.mark.parametrize("host, accepted", [(f"{HOST}.", {HOST}), ("other.example.test.", set())])
def test_final_dot_is_not_part_of_the_server_name(millrace, directory, run, monkeypatch, use, host, accepted):
    run(millrace, "cert", "ca", "--dir", directory)
    run(millrace, "cert", "node", "db", "--dir", directory, "--host", HOST)
    resolve = socket.getaddrinfo
    monkeypatch.setattr(socket, "getaddrinfo", lambda _host, *more, **options: resolve("127.0.0.1", *more, **options))

    with tls_server(directory, MYSQL_GREETING if use is use_mysql else b"") as (port, served), pytest.raises(StoreError):
        use(host, port, str(directory / "ca.crt"))
    assert set(served) == accepted
