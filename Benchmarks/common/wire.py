"""A minimal Kafka client. It encodes requests once, so that it costs less than the broker."""
import base64
import functools
import hashlib
import hmac
import os
import socket
import ssl
import struct
import time
from collections.abc import Sequence
from dataclasses import dataclass

TIMEOUT_SECONDS = 120
TOPIC = "orders"
Address = tuple[str, int]


class ResponseError(Exception):
    """The broker closed a connection or returned an error."""


@dataclass(frozen=True)
class User:
    name: str
    password: str


@dataclass(frozen=True)
class Acl:
    """Allows a user to write to a topic or a prefix."""

    user: str
    topic: str
    is_prefix: bool = False


def string(text: str) -> bytes:
    return struct.pack(">h", len(text.encode())) + text.encode()


def sized(data: bytes) -> bytes:
    return struct.pack(">i", len(data)) + data


def frame(api: int, version: int, body: bytes) -> bytes:
    return sized(struct.pack(">hhi", api, version, 1) + string("bench") + body)


def varint(number: int) -> bytes:
    number, encoded = number << 1, b""
    while number > 127:
        number, encoded = number >> 7, encoded + bytes([number & 127 | 128])
    return encoded + bytes([number])


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def produce_request(value_bytes: int, topic: str = TOPIC, acks: int = 1) -> bytes:
    """Return a Produce v3 with one record for partition 0."""
    record = b"\0\0\0\1" + varint(value_bytes) + b"x" * value_bytes + b"\0"
    now = int(time.time() * 1000)
    checked = struct.pack(">hiqqqhii", 0, 0, now, now, -1, -1, -1, 1) + varint(len(record)) + record
    batch = struct.pack(">q", 0) + sized(struct.pack(">ibI", -1, 2, crc32c(checked)) + checked)
    return frame(0, 3, struct.pack(">hhii", -1, acks, 30_000, 1) + string(topic) + struct.pack(">ii", 1, 0) + sized(batch))


@functools.cache
def scram_keys(password: str, salt: bytes, iterations: int) -> tuple[bytes, bytes]:
    """Return the client key and the stored key. The cache keeps PBKDF2 out of the load generator."""
    client_key = hmac.digest(hashlib.pbkdf2_hmac("sha512", password.encode(), salt, iterations), b"Client Key", "sha512")
    return client_key, hashlib.sha512(client_key).digest()


class Connection:
    """A blocking connection with at most one request in flight."""

    def __init__(self, address: Address, user: User | None = None, tls: ssl.SSLContext | None = None) -> None:
        self.socket = socket.create_connection(address, TIMEOUT_SECONDS)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=address[0])
        else:
            # A timeout in the kernel saves Python's poll before each call.
            self.socket.settimeout(None)
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack("ll", TIMEOUT_SECONDS, 0))
        self.reader = self.socket.makefile("rb")
        if user:
            self._log_in(user)

    def close(self) -> None:
        self.reader.close()
        self.socket.close()

    def receive(self) -> bytes:
        """Return the next response without its header."""
        size = self.reader.read(4)
        if not size:
            raise ResponseError("the broker closed the connection or did not respond")
        return self.reader.read(int.from_bytes(size))[4:]

    def call(self, api: int, version: int, body: bytes) -> bytes:
        self.socket.sendall(frame(api, version, body))
        return self.receive()

    def produced(self) -> int:
        """Receive a Produce response. Return its throttle time in milliseconds."""
        response = self.receive()
        check("Produce", response, 14 + len(TOPIC))
        return int.from_bytes(response[-4:])

    def fetch(self, offset: int) -> int:
        """Fetch up to 1 MiB from TOPIC. Return the bytes of the records."""
        partition = struct.pack(">iiqi", 1, 0, offset, 1 << 20)
        response = self.call(1, 4, struct.pack(">iiiibi", -1, 100, 1, 1 << 20, 0, 1) + string(TOPIC) + partition)
        check("Fetch", response, 18 + len(TOPIC))
        return len(response) - 44 - len(TOPIC)

    def create_topic(self, name: str = TOPIC) -> None:
        topic = string(name) + struct.pack(">ihii", 1, 1, 0, 0)
        check("CreateTopics", self.call(19, 2, struct.pack(">i", 1) + topic + struct.pack(">ib", 30_000, 0)), 10 + len(name))

    def create_acls(self, acls: Sequence[Acl]) -> None:
        for start in range(0, len(acls), 500):
            part = acls[start:start + 500]
            entries = [b"\2" + string(acl.topic) + bytes([4 if acl.is_prefix else 3]) + string(f"User:{acl.user}")
                       + string("*") + b"\4\3" for acl in part]
            response, position = self.call(30, 1, struct.pack(">i", len(part)) + b"".join(entries)), 8
            for _ in part:
                check("CreateAcls", response, position)
                position += 4 + max(0, struct.unpack_from(">h", response, position + 2)[0])

    def _authenticate(self, token: str) -> str:
        response = self.call(36, 0, sized(token.encode()))
        check("SaslAuthenticate", response, 0)
        return response[8 + max(0, struct.unpack_from(">h", response, 2)[0]):].decode()

    def _log_in(self, user: User) -> None:
        check("SaslHandshake", self.call(17, 1, string("SCRAM-SHA-512")), 0)
        first = f"n={user.name},r={os.urandom(16).hex()}"
        challenge = self._authenticate(f"n,,{first}")
        fields = {field[0]: field[2:] for field in challenge.split(",")}
        client_key, stored_key = scram_keys(user.password, base64.b64decode(fields["s"]), int(fields["i"]))
        final = f"c=biws,r={fields['r']}"
        signature = hmac.digest(stored_key, f"{first},{challenge},{final}".encode(), "sha512")
        proof = (int.from_bytes(client_key) ^ int.from_bytes(signature)).to_bytes(64)
        self._authenticate(f"{final},p={base64.b64encode(proof).decode()}")


def check(api: str, response: bytes, position: int) -> None:
    if code := struct.unpack_from(">h", response, position)[0]:
        raise ResponseError(f"{api} failed with error code {code}")
