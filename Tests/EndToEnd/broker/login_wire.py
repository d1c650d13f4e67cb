"""A minimal Kafka client for the login steps that real clients never send."""

import base64
import hashlib
import hmac
import os
import socket
import struct


def string(text):
    return struct.pack(">h", len(text.encode())) + text.encode()


def blob(data):
    return struct.pack(">i", len(data)) + data


class Closed(Exception):
    """The node closed the connection."""


class Reader:
    def __init__(self, data):
        self.data = data

    def take(self, count):
        taken, self.data = self.data[:count], self.data[count:]
        return taken

    def number(self, kind):
        return struct.unpack(">" + kind, self.take(struct.calcsize(kind)))[0]

    def string(self):
        return self.take(max(0, self.number("h"))).decode()

    def blob(self):
        return self.take(self.number("i"))

    def compact(self):
        """Reads a compact string or byte array of fewer than 127 bytes."""
        return self.take(self.number("B") - 1)


class Wire:
    def __init__(self, port, tls=None):
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=45)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname="127.0.0.1")
        self.lifetime = None

    def close(self):
        self.socket.close()

    def read(self, count):
        data = b""
        while len(data) < count:
            piece = self.socket.recv(count - len(data))
            if not piece:
                raise Closed()
            data += piece
        return data

    def exchange(self, frame):
        try:
            self.socket.sendall(blob(frame))
            return self.read(struct.unpack(">i", self.read(4))[0])
        except TimeoutError:
            raise
        except OSError as error:
            raise Closed() from error

    def call(self, key, version, body=b""):
        return Reader(self.exchange(struct.pack(">hhi", key, version, 7) + string("wire") + body)[4:])

    def is_served(self):
        """Whether a Metadata request gets a broker in its response."""
        try:
            return self.call(3, 1, struct.pack(">i", 0)).number("i") == 1
        except Closed:
            return False

    def wait_until_closed(self):
        try:
            assert self.socket.recv(1) == b"", "the node sent data"
        except ConnectionResetError:
            pass

    def handshake(self, mechanism, version=1):
        return self.call(17, version, string(mechanism)).number("h")

    def authenticate(self, message):
        """Returns the error code, the error message and the server's bytes."""
        response = self.call(36, 1, blob(message))
        result = response.number("h"), response.string(), response.blob()
        self.lifetime = response.number("q")
        return result

    def plain(self, user, password):
        assert self.handshake("PLAIN") == 0
        return self.authenticate(f"\0{user}\0{password}".encode())

    def bearer(self, token):
        assert self.handshake("OAUTHBEARER") == 0
        result = self.authenticate(f"n,,\1auth=Bearer {token}\1\1".encode())
        return self.authenticate(b"\1") if result[0] == 0 and result[2] else result

    def scram(self, user, password, extension=""):
        """Logs in with SCRAM-SHA-256. Keeps the two messages in `self.sent`."""
        assert self.handshake("SCRAM-SHA-256") == 0
        bare = f"n={user},r={os.urandom(12).hex()}{extension}".encode()
        code, message, challenge = self.authenticate(b"n,," + bare)
        if code:
            return code, message, challenge
        fields = dict(field.split(b"=", 1) for field in challenge.split(b","))
        salted = hashlib.pbkdf2_hmac("sha256", password.encode(), base64.b64decode(fields[b"s"]), int(fields[b"i"]))
        key = hmac.digest(salted, b"Client Key", "sha256")
        final = b"c=biws,r=" + fields[b"r"]
        signature = hmac.digest(hashlib.sha256(key).digest(), b",".join([bare, challenge, final]), "sha256")
        final += b",p=" + base64.b64encode(bytes(a ^ b for a, b in zip(key, signature, strict=True)))
        self.sent = [b"n,," + bare, final]
        return self.authenticate(final)

    def create_token(self):
        """Returns the id and the password of a new delegation token."""
        response = self.call(38, 3, b"\0\0\0\1" + struct.pack(">q", -1) + b"\0")
        assert response.take(3) == bytes(3)
        for _ in range(4):
            response.compact()
        response.take(24)
        return response.compact().decode(), base64.b64encode(response.compact()).decode()

    def expire_token(self, password):
        assert self.call(40, 1, blob(base64.b64decode(password)) + struct.pack(">q", -1)).number("h") == 0

    def fetch_as_replica(self):
        """Returns the top-level error code of a Fetch v7 from replica 2."""
        response = self.call(1, 7, struct.pack(">iiiibiiii", 2, 0, 0, 1000, 0, 0, -1, 0, 0))
        response.number("i")
        return response.number("h")
